#include "apps/trainer/contact.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "parallel/comm/rendezvous/sockets.h"

namespace parajoule::trainer {
namespace contact_test {

using testing::HasSubstr;
using testing::StartsWith;
using Variables = std::map<std::string, std::string>;

base::Environment with(Variables variables) {
  variables["PARAJOULE_SECRET"] = "known to all of this test";
  return [variables](std::string_view name) -> std::optional<std::string> {
    const auto found = variables.find(std::string(name));
    if (found == variables.end()) return {};
    return found->second;
  };
}

/// A cluster on which only the names that begin with "n" resolve.
SlurmQueries cluster() {
  using Words = std::vector<std::string>;
  const auto output_of = [](const Words& words) -> std::string {
    if (words == Words{"sattach", "--layout", "7.0"})
      return "Job step layout:\n\t4 tasks, 2 nodes (n[08-09])\n\n"
             "\tNode 0 (n08), 3 task(s): 1 2 3\n\tNode 1 (n09), 1 task(s): 0\n";
    if (words == Words{"scontrol", "show", "node", "cloud1"})
      return "NodeName=cloud1 Arch=x86_64\n   NodeAddr=192.0.2.5 NodeHostName=vm5\n";
    return "";
  };
  return {[](const std::string& name) { return name.starts_with('n'); }, output_of};
}

/// Where the ranks meet, or why they cannot.
std::string where(Variables variables, Variables more = {}) {
  more.merge(variables);
  try {
    const auto environment = with(more);
    const auto contact =
        contact_of(launch::place_in(environment).value_or(launch::Place{}), environment, cluster());
    return comm::endpoint_text(contact.host, contact.port);
  } catch (const base::Error& error) {
    return error.what();
  }
}

TEST(Contact, IsTheMastersUnlessTorchrunListensThere) {
  const Variables started = {{"RANK", "1"}, {"WORLD_SIZE", "2"}, {"MASTER_PORT", "29500"}};
  EXPECT_EQ(where(started), "127.0.0.1:29500");
  EXPECT_EQ(where(started, {{"MASTER_ADDR", "a"}, {"TORCHELASTIC_USE_AGENT_STORE", "False"}}),
            "a:29500");
  EXPECT_EQ(where(started, {{"TORCHELASTIC_USE_AGENT_STORE", "True"}}), "127.0.0.1:22500");
  EXPECT_EQ(where(started, {{"PARAJOULE_PORT", "7"}}), "127.0.0.1:7");
  EXPECT_THAT(where(started, {{"MASTER_PORT", "70000"}}), StartsWith("MASTER_PORT=70000: "));
  EXPECT_THAT(where(started, {{"PARAJOULE_CONNECT_SECONDS", "nan"}}), HasSubstr("SECONDS=nan"));
  EXPECT_THAT(where(started, {{"RANK", "2"}}), HasSubstr("must be from 0 to 1"));
}

const Variables step = {{"SLURM_PROCID", "3"},         {"SLURM_JOB_ID", "7"},
                        {"SLURM_STEP_ID", "0"},        {"SLURM_STEP_NUM_TASKS", "4"},
                        {"SLURM_STEP_NUM_NODES", "2"}, {"SLURM_STEP_NODELIST", "n[08-09]"}};

TEST(Contact, OfRanksOnOneMachineIsLoopback) {
  const auto host = [](Variables variables, Variables more) {
    more.merge(variables);
    more["MASTER_ADDR"] = "a";
    return contact_of_fixed_ranks(launch::place_in(with(more)).value_or(launch::Place{}),
                                  with(more))
        .host;
  };
  const Variables torchrun = {{"RANK", "1"}, {"WORLD_SIZE", "2"}, {"MASTER_PORT", "29500"}};
  EXPECT_EQ(host(torchrun, {{"LOCAL_WORLD_SIZE", "2"}}), "127.0.0.1");
  EXPECT_EQ(host(torchrun, {{"LOCAL_WORLD_SIZE", "1"}}), "a");
  EXPECT_EQ(host(step, {{"SLURM_STEP_NUM_NODES", "1"}}), "127.0.0.1");
  EXPECT_EQ(host(step, {}), "a");
}

TEST(Contact, KeepsTlsWhateverAModuleSetsForUcx) {
  for (const char* name : {"UCX_TLS", "UCX_NET_DEVICES", "UCX_TCP_PORT_RANGE"})
    EXPECT_FALSE(contact_to_join("a:1", with({{name, "x"}})).ucx) << name;
}

TEST(Contact, HasThePortsThatAreGiven) {
  const auto ports = [](const char* text) {
    const auto range = contact_to_join("a:1", with({{"PARAJOULE_PEER_PORTS", text}})).peer_ports;
    return std::pair(range.first, range.last);
  };
  EXPECT_EQ(ports("5000-5010"), std::pair(5000, 5010));
  EXPECT_EQ(ports("5000:5010"), std::pair(5000, 5010));
  EXPECT_EQ(ports("5000"), std::pair(5000, 5000));
  for (const char* wrong : {"5010-5000", "0-9", "1-70000", "5000-", "all"})
    EXPECT_THROW(ports(wrong), base::Error) << wrong;
}

TEST(Contact, OfSrunFollowsAnArbitraryDistribution) {
  EXPECT_THAT(where(step, {{"SLURM_DISTRIBUTION", "arbitrary"}}), StartsWith("n09:2"));
  EXPECT_THAT(where(step, {{"SLURM_DISTRIBUTION", "arbitrary"}, {"SLURM_STEP_ID", "1"}}),
              HasSubstr("set MASTER_ADDR"));
}

TEST(Contact, OfSrunIsTheNodeAddrIfTheNameDoesNotResolve) {
  EXPECT_THAT(where(step, {{"SLURM_STEP_NODELIST", "cloud[1-2]"}}), StartsWith("192.0.2.5:2"));
  EXPECT_THAT(where(step, {{"SLURM_STEP_NODELIST", "cloud[2-3]"}}),
              HasSubstr("cloud2 does not resolve"));
}

TEST(Contact, OfSrunIsOnItsFirstNodeAndDiffersFromStepToStep) {
  EXPECT_THAT(where(step), StartsWith("n08:2"));
  EXPECT_EQ(where(step, {{"SLURM_PROCID", "0"}}), where(step));
  EXPECT_NE(where(step, {{"SLURM_STEP_ID", "1"}}), where(step));
  EXPECT_THAT(where(step, {{"SLURM_STEP_NUM_NODES", "1"}}), StartsWith("127.0.0.1:"));
}

TEST(Contact, OfMpirunOnSeveralHostsHasToBeGiven) {
  EXPECT_THAT(where({{"OMPI_COMM_WORLD_RANK", "1"},
                     {"OMPI_COMM_WORLD_SIZE", "4"},
                     {"OMPI_COMM_WORLD_LOCAL_SIZE", "2"}}),
              HasSubstr("set MASTER_ADDR"));
}

TEST(Contact, ToJoinIsHostAndPort) {
  const comm::Contact contact = contact_to_join("[::1]:5", with({}));
  EXPECT_EQ(contact.host, "::1");
  EXPECT_EQ(contact.port, 5);
  for (const char* wrong : {"host", "5", ":5", "host:", "host:0"})
    EXPECT_THROW(contact_to_join(wrong, with({})), base::Error) << wrong;
}

}  // namespace contact_test
}  // namespace parajoule::trainer

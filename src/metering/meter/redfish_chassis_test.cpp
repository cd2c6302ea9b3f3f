// Which chassis is the node's, and how a server leads to it.

#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/meter/redfish.h"
#include "metering/meter/redfish_answer.h"
#include "metering/meter/redfish_controller.h"
#include "metering/testing/made_up_redfish.h"

namespace parajoule::meter {
namespace redfish_chassis_test {

using base::Seconds;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;
using Wire = MadeUpRedfish::Wire;

/// A chassis with its power, as two members of the server's answers.
std::string chassis(const std::string& name, const std::string& more, int watts) {
  const std::string path = "/redfish/v1/Chassis/" + name;
  return fmt::format(R"("{0}": {{"body": {{{1},
      "EnvironmentMetrics": {{"@odata.id": "{0}/EnvironmentMetrics"}}}}}},
    "{0}/EnvironmentMetrics": {{"body": {{"PowerWatts": {{"Reading": {2}}}}}}})",
                     path, more, watts);
}

std::string member(const std::string& name) {
  return fmt::format(R"({{"@odata.id": "/redfish/v1/Chassis/{}"}})", name);
}

double watts(const Opened& opened) {
  Source& source = *opened.sources.at(0);
  while (!source.ready()) std::this_thread::yield();
  return std::get<double>(source.read(Seconds(0)));
}

const std::string gpu = R"("ChassisType": "Module", "Links": {"ContainedBy":
    {"@odata.id": "/redfish/v1/Chassis/Tray"}, "ComputerSystems": [{"@odata.id": "/x"}]})";

TEST(RedfishChassis, AGpusIsNotTheNodes) {
  const MadeUpRedfish server(
      fmt::format(
          R"({{"/redfish/v1/Chassis": {{"body": {{"Members": [{}, {}, {}]}}}}, {}, {}, {}}})",
          member("GPU_1"), member("Tray"), member("Node"), chassis("GPU_1", gpu, 700),
          chassis("Tray", R"("ChassisType": "Sled", "Links": {"ContainedBy":
                      {"@odata.id": "/redfish/v1/Chassis/Node/"}})",
                  5900),
          chassis("Node", R"("ChassisType": "RackMount")", 8200)),
      Wire::open);
  const Opened opened = open_redfish(server.options());
  ASSERT_THAT(opened.sources, SizeIs(1));
  EXPECT_EQ(opened.sources[0]->description().device, "node");
  EXPECT_EQ(watts(opened), 8200);
}

TEST(RedfishChassis, OfABladeIsTheNodesAndNotItsEnclosures) {
  const MadeUpRedfish server(
      fmt::format(R"({{"/redfish/v1/Chassis": {{"body": {{"Members": [{}, {}]}}}}, {}, {}}})",
                  member("1"), member("EnclosureChassis"),
                  chassis("1", R"("ChassisType": "Blade", "Links": {"ContainedBy":
                      {"@odata.id": "/redfish/v1/Chassis/EnclosureChassis"},
                      "ComputerSystems": [{"@odata.id": "/redfish/v1/Systems/1"}]})",
                          400),
                  chassis("EnclosureChassis", R"("ChassisType": "Enclosure")", 1600)),
      Wire::open);
  const Opened opened = open_redfish(server.options());
  ASSERT_THAT(opened.sources, SizeIs(1));
  EXPECT_EQ(watts(opened), 400);
}

TEST(RedfishChassis, IsFoundBesideOnesThatDoNotAnswer) {
  const std::string node = "/redfish/v1/Chassis/Node";
  const MadeUpRedfish server(
      fmt::format(R"({{"/redfish/v1/Chassis": {{"body": {{"Members": [{0}, {1}]}}}},
                       "/redfish/v1/Chassis/Gone": {{"status": 500}},
                       "{2}": {{"body": {{"ChassisType": "RackMount",
                         "Links": {{"ComputerSystems": [{{"@odata.id": "/x"}}]}},
                         "EnvironmentMetrics": {{"@odata.id": "{2}/EnvironmentMetrics"}},
                         "Power": {{"@odata.id": "{2}/Power"}}}}}},
                       "{2}/EnvironmentMetrics": {{"status": 404}},
                       "{2}/Power": {{"body":
                         {{"PowerControl": [{{"PowerConsumedWatts": 344}}]}}}}}})",
                  member("Gone"), member("Node"), node),
      Wire::open);
  const Opened opened = open_redfish(server.options());
  ASSERT_THAT(opened.sources, SizeIs(1)) << opened.unavailable.at(0).reason;
  EXPECT_EQ(watts(opened), 344);
}

TEST(RedfishChassis, IsNotTheOneAroundTheOneThatDoesNotAnswer) {
  const MadeUpRedfish server(
      fmt::format(R"({{"/redfish/v1/Chassis": {{"body": {{"Members": [{}, {}]}}}},
                       "/redfish/v1/Chassis/1": {{"status": 500}}, {}}})",
                  member("1"), member("EnclosureChassis"),
                  chassis("EnclosureChassis", R"("ChassisType": "Enclosure")", 1600)),
      Wire::open);
  const Opened opened = open_redfish(server.options());
  EXPECT_THAT(opened.sources, IsEmpty());
  EXPECT_THAT(opened.unavailable.at(0).reason, HasSubstr("Chassis/1 answers HTTP 500"));
}

TEST(RedfishChassis, AServerOfPartsAloneHasNoNodeAndNamesThem) {
  const MadeUpRedfish server(
      fmt::format(R"({{"/redfish/v1/Chassis": {{"body": {{"Members": [{}]}}}}, {}}})",
                  member("GPU_1"), chassis("GPU_1", gpu, 700)),
      Wire::open);
  const Opened opened = open_redfish(server.options());
  EXPECT_THAT(opened.sources, IsEmpty());
  ASSERT_THAT(opened.unavailable, SizeIs(1));
  EXPECT_THAT(opened.unavailable[0].reason, HasSubstr("GPU_1"));
}

TEST(RedfishChassis, IsFoundBehindARedirectionAndOnTheNextPage) {
  const MadeUpRedfish server(
      fmt::format(R"({{"/redfish/v1/Chassis":
                         {{"status": 308, "headers": {{"Location": "/redfish/v1/Chassis/"}}}},
                       "/redfish/v1/Chassis/": {{"body": {{"Members": [{}],
                         "Members@odata.nextLink": "/redfish/v1/Chassis/?$skip=1"}}}},
                       "/redfish/v1/Chassis/?$skip=1": {{"body": {{"Members": [{}]}}}}, {}, {}}})",
                  member("GPU_1"), member("Node"), chassis("GPU_1", gpu, 700),
                  chassis("Node", R"("ChassisType": "RackMount")", 8200)),
      Wire::tls);
  const Opened opened = open_redfish(server.options());
  ASSERT_THAT(opened.sources, SizeIs(1)) << opened.unavailable.at(0).reason;
  EXPECT_EQ(watts(opened), 8200);
}

TEST(RedfishChassis, ARedirectionToAnotherServerIsNotFollowed) {
  const std::string answers =
      fmt::format(R"({{"/redfish/v1/Chassis": {{"body": {{"Members": [{}]}}}}, {}}})",
                  member("Node"), chassis("Node", R"("ChassisType": "RackMount")", 8200));
  const MadeUpRedfish other(answers, Wire::open);
  const std::string elsewhere = other.options().redfish->address + "/redfish/v1/Chassis";
  const MadeUpRedfish server(
      fmt::format(
          R"({{"/redfish/v1/Chassis": {{"status": 307, "headers": {{"Location": "{}"}}}}}})",
          elsewhere),
      Wire::open);
  const Opened opened = open_redfish(server.options());
  EXPECT_THAT(opened.sources, IsEmpty());
  EXPECT_THAT(opened.unavailable.at(0).reason, HasSubstr("is redirected to " + elsewhere));
  EXPECT_THAT(opened.unavailable[0].reason, testing::Not(HasSubstr("secret")));
}

TEST(RedfishChassis, ARedirectionInACircleEnds) {
  const MadeUpRedfish server(R"({"/redfish/v1/Chassis":
      {"status": 301, "headers": {"Location": "/redfish/v1/Chassis"}}})",
                             Wire::open);
  EXPECT_THAT(open_redfish(server.options()).unavailable.at(0).reason,
              HasSubstr("again and again"));
}

TEST(PathOn, IsOfTheSameServerAndTheSameWayThere) {
  EXPECT_EQ(path_on("https://bmc", "https://bmc/a/?b#c"), "/a/?b");
  EXPECT_EQ(path_on("https://BMC:443", "https://bmc/a"), "/a");
  EXPECT_EQ(path_on("http://127.0.0.1:80", "http://127.0.0.1/"), "/");
  for (const char* other :
       {"http://bmc/a", "https://bmc:8443/a", "https://bmc.evil.org/a", "https://bmc@evil.org/a",
        "https://evil.org/https://bmc/a", "//bmc/a", "/a", "https://bmc", "", "https://bmc?/a"})
    EXPECT_EQ(path_on("https://bmc", other), std::nullopt) << other;
}

}  // namespace redfish_chassis_test
}  // namespace parajoule::meter

#include "apps/trainer/contact.h"

#include <charconv>
#include <fstream>
#include <functional>
#include <iostream>
#include <optional>
#include <sstream>

#include <fmt/format.h>
#include <netdb.h>
#include <unistd.h>

#include "base/error.h"
#include "base/host_list.h"
#include "parallel/comm/rendezvous/sockets.h"
#include "runs/launch/process.h"
#include "runs/launch/spawn.h"

namespace parajoule::trainer {
namespace {

[[noreturn]] void ask_for_address(const std::string& why) {
  throw base::Error(base::Fault::environment,
                    why + "; set MASTER_ADDR to the address of rank 0 for all ranks");
}

bool name_resolves(const std::string& name) {
  addrinfo* found = nullptr;
  if (getaddrinfo(name.c_str(), nullptr, nullptr, &found) != 0) return false;
  freeaddrinfo(found);
  return true;
}

std::string output_if_installed(const std::vector<std::string>& words) {
  return launch::is_installed(words.front()) ? launch::run({.words = words}).output : "";
}

/// The node that runs task 0 of `step`, "JOB.STEP". SLURM_STEP_NODELIST is sorted, whatever the
/// order of the tasks. Throws Error{environment} if Slurm does not tell.
/// sattach prints a line for each node, with its tasks in order: "Node 1 (n09), 2 task(s): 0 2".
std::string node_of_first_task(const std::string& step, const SlurmQueries& slurm) {
  std::istringstream lines(slurm.output_of({"sattach", "--layout", step}));
  for (std::string line; std::getline(lines, line);) {
    if ((line + ' ').find("task(s): 0 ") == line.npos) continue;
    const std::size_t name = line.find('(') + 1;
    return line.substr(name, line.find(')') - name);
  }
  ask_for_address(fmt::format("`sattach --layout {}` does not say which node runs task 0", step));
}

/// The node's name if it resolves, which spares the controller a request from each task; else its
/// NodeAddr. Throws Error{environment} if Slurm does not tell.
std::string address_of_node(const std::string& node, const SlurmQueries& slurm) {
  if (slurm.resolves(node)) return node;
  constexpr std::string_view key = "NodeAddr=";
  std::istringstream words(slurm.output_of({"scontrol", "show", "node", node}));
  for (std::string word; words >> word;)
    if (word.starts_with(key)) return word.substr(key.size());
  ask_for_address(fmt::format(
      "the node name {0} does not resolve, and `scontrol show node {0}` gives no NodeAddr", node));
}

constexpr int last_port = 65535;
/// Where the launcher names no port: below those that Linux gives to outgoing connections.
constexpr int first_chosen_port = 20000;
constexpr std::size_t chosen_ports = 9000;

template <class Number>
std::optional<Number> number_between(std::string_view text, Number least, Number most) {
  Number value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return {};
  if (!(least <= value && value <= most)) return {};
  return value;
}

template <class Number>
std::optional<Number> variable_between(const base::Environment& environment, std::string_view name,
                                       Number least, Number most) {
  const auto text = environment(name);
  if (!text) return {};
  if (const auto value = number_between(*text, least, most)) return value;
  throw base::Error(base::Fault::environment, fmt::format("{}={}: expected a number from {} to {}",
                                                          name, *text, least, most));
}

std::string job_of(const launch::Place& place, const base::Environment& environment) {
  const auto value = [&](std::string_view name) { return environment(name).value_or(""); };
  if (place.starter == "torchrun") return value("TORCHELASTIC_RUN_ID");
  if (place.starter == "srun") return value("SLURM_JOB_ID") + "." + value("SLURM_STEP_ID");
  if (place.starter == "mpirun") return value("PMIX_NAMESPACE");
  return "";
}

std::string host_of(const launch::Place& place, const base::Environment& environment,
                    const SlurmQueries& slurm) {
  if (const auto host = environment("MASTER_ADDR")) return *host;
  const auto several = [&](std::string_view name) {
    return environment(name).value_or("1") != "1";
  };
  const std::string ranks = std::to_string(place.ranks);
  const bool by_srun = place.starter == "srun" && several("SLURM_STEP_NUM_NODES");
  const bool by_mpirun = environment("OMPI_COMM_WORLD_LOCAL_SIZE").value_or(ranks) != ranks;
  if (!by_srun && !by_mpirun) return "127.0.0.1";
  if (by_srun && environment("SLURM_DISTRIBUTION").value_or("").starts_with("arbitrary"))
    return address_of_node(node_of_first_task(job_of(place, environment), slurm), slurm);
  const auto nodes = base::hosts_in(
      environment(by_srun ? "SLURM_STEP_NODELIST" : "SLURM_JOB_NODELIST").value_or(""));
  if (!nodes.empty()) return address_of_node(nodes.front(), slurm);
  throw base::Error(base::Fault::environment,
                    fmt::format("{} started ranks on several machines, but does not say where rank "
                                "0 is; set MASTER_ADDR to its address for all ranks",
                                place.starter));
}

int port_of(const launch::Place& place, const base::Environment& environment) {
  if (const auto port = variable_between(environment, "PARAJOULE_PORT", 1, last_port)) return *port;
  if (const auto port = variable_between(environment, "MASTER_PORT", 1, last_port)) {
    if (environment("TORCHELASTIC_USE_AGENT_STORE") != "True") return *port;
    // torchrun's own store listens there, and the next port is often that of the next job.
    return first_chosen_port + *port % int(chosen_ports);
  }
  const std::string job = place.ranks == 1 ? std::to_string(getpid()) : job_of(place, environment);
  if (!job.empty()) return first_chosen_port + int(std::hash<std::string>{}(job) % chosen_ports);
  throw base::Error(base::Fault::environment,
                    fmt::format("{} names no port at which its ranks could meet; set MASTER_PORT "
                                "to a free port for all ranks",
                                place.starter));
}

comm::PortRange ports_in(std::string_view text) {
  const std::size_t dash = text.find_first_of("-:");
  const auto first = number_between(text.substr(0, dash), 1, last_port);
  const auto last = number_between(text.substr(dash + 1), first.value_or(1), last_port);
  if (first && last) return {*first, *last};
  throw base::Error(
      base::Fault::environment,
      fmt::format("PARAJOULE_PEER_PORTS={}: expected a range of ports, such as 29600-29855", text));
}

comm::Contact with_variables(comm::Contact contact, const base::Environment& environment) {
  if (const auto seconds = variable_between(environment, "PARAJOULE_CONNECT_SECONDS", 0.1, 1e6))
    contact.connect = base::Seconds(*seconds);
  if (const auto ports = environment("PARAJOULE_PEER_PORTS")) contact.peer_ports = ports_in(*ports);
  contact.tell = [](const std::string& line) { std::cerr << "parajoule: " + line + "\n"; };
  contact.secret = comm::secret_in(environment);
  return contact;
}

}  // namespace

SlurmQueries real_slurm() { return {.resolves = name_resolves, .output_of = output_if_installed}; }

comm::Contact contact_of(const launch::Place& place, const base::Environment& environment,
                         const SlurmQueries& slurm) {
  return with_variables({.host = host_of(place, environment, slurm),
                         .port = port_of(place, environment),
                         .listen = environment("PARAJOULE_LISTEN").value_or(""),
                         .rank = place.rank,
                         .ranks = place.ranks,
                         .job = job_of(place, environment)},
                        environment);
}

comm::Contact contact_of_fixed_ranks(const launch::Place& place,
                                     const base::Environment& environment) {
  comm::Contact contact = contact_of(place, environment);
  const std::string all = std::to_string(place.ranks);
  const char* here = place.starter == "mpirun" ? "OMPI_COMM_WORLD_LOCAL_SIZE" : "LOCAL_WORLD_SIZE";
  const bool one_machine = place.starter == "srun" ? environment("SLURM_STEP_NUM_NODES") == "1"
                                                   : environment(here) == all;
  if (one_machine) contact.host = contact.listen = "127.0.0.1";
  return contact;
}

comm::Contact contact_to_join(std::string_view endpoint, const base::Environment& environment) {
  const std::size_t colon = endpoint.rfind(':');
  const auto port = number_between(endpoint.substr(colon + 1), 1, last_port);
  if (colon == endpoint.npos || colon == 0 || !port)
    throw base::Error(
        base::Fault::usage,
        fmt::format("--join {}: expected HOST:PORT, as rank 0 printed it at the start", endpoint));
  std::string_view host = endpoint.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  return with_variables({.host = std::string(host), .port = *port}, environment);
}

std::string elastic_remark(const launch::Place& place, const comm::Contact& contact,
                           const base::Environment& environment) {
  std::string_view limit;
  if (place.starter == "torchrun") limit = "; if a rank dies, torchrun ends the others of its node";
  if (place.starter == "mpiexec") limit = "; if a rank dies, mpiexec may end the others";
  if (place.starter == "mpirun" && !environment("OMPI_MCA_orte_enable_recovery"))
    limit = "; if a rank dies, mpirun ends the others, unless it has --enable-recovery";
  return fmt::format("to add a rank, run the same experiment with --join {}{}",
                     comm::endpoint_text(contact.host, contact.port), limit);
}

std::string interface_text(const std::string& address) {
  const auto interface = comm::interface_of(address);
  if (!interface) return "";
  const std::string folder = "/sys/class/net/" + interface->name;
  double megabits = 0;
  // Virtual interfaces report a made-up speed.
  if (access((folder + "/device").c_str(), F_OK) == 0) std::ifstream(folder + "/speed") >> megabits;
  if (megabits <= 0) return interface->name;
  return fmt::format("{}, link of {:g} Gbit/s", interface->name, megabits / 1000);
}

}  // namespace parajoule::trainer

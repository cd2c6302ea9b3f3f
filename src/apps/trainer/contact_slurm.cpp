#include "apps/trainer/contact_slurm.h"

#include <sstream>

#include <fmt/format.h>
#include <netdb.h>

#include "base/error.h"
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

}  // namespace

SlurmQueries real_slurm() { return {.resolves = name_resolves, .output_of = output_if_installed}; }

// sattach prints a line for each node, with its tasks in order: "Node 1 (n09), 2 task(s): 0 2".
std::string node_of_first_task(const std::string& step, const SlurmQueries& slurm) {
  std::istringstream lines(slurm.output_of({"sattach", "--layout", step}));
  for (std::string line; std::getline(lines, line);) {
    if ((line + ' ').find("task(s): 0 ") == line.npos) continue;
    const std::size_t name = line.find('(') + 1;
    return line.substr(name, line.find(')') - name);
  }
  ask_for_address(fmt::format("`sattach --layout {}` does not say which node runs task 0", step));
}

std::string address_of_node(const std::string& node, const SlurmQueries& slurm) {
  if (slurm.resolves(node)) return node;
  constexpr std::string_view key = "NodeAddr=";
  std::istringstream words(slurm.output_of({"scontrol", "show", "node", node}));
  for (std::string word; words >> word;)
    if (word.starts_with(key)) return word.substr(key.size());
  ask_for_address(fmt::format(
      "the node name {0} does not resolve, and `scontrol show node {0}` gives no NodeAddr", node));
}

}  // namespace parajoule::trainer

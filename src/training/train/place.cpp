#include "training/train/place.h"

#include <algorithm>
#include <numeric>
#include <sstream>

#include <sched.h>

#include "metering/measure/rows.h"
#include "metering/meter/job_processes.h"
#include "metering/meter/open.h"

namespace parajoule::train {

Machine this_machine() {
  const store::Node node = measure::this_node(0);
  return {.boot_id = node.boot_id,
          .host = node.host,
          .cpus = node.cpus,
          .memory_bytes = node.memory_bytes,
          .cores = meter::own_cores(),
          .gpus = meter::own_gpu_variables(),
          .gpu_files = meter::own_gpu_files(),
          .process = meter::own_process_name()};
}

std::vector<std::string> gathered(comm::Communicator& group, const std::string& own) {
  std::vector<double> sizes(std::size_t(group.size()));
  sizes[group.rank()] = double(own.size());
  group.all_reduce(base::Vector(std::span(sizes)));
  const std::vector<std::size_t> lengths(sizes.begin(), sizes.end());
  const auto begin =
      std::accumulate(lengths.begin(), lengths.begin() + group.rank(), std::size_t(0));
  std::string all(std::accumulate(lengths.begin(), lengths.end(), std::size_t(0)), ' ');
  all.replace(begin, own.size(), own);
  if (!all.empty()) group.all_gather({all.data(), all.size(), base::Element::byte}, lengths);
  std::vector<std::string> texts;
  std::size_t at = 0;
  for (const std::size_t length : lengths) {
    texts.push_back(all.substr(at, length));
    at += length;
  }
  return texts;
}

namespace {

/// The processors of the ranks of `node` together.
std::vector<int> cores_of(comm::Communicator& group, const std::vector<int>& own, int node,
                          int nodes) {
  constexpr std::size_t most = CPU_SETSIZE;
  std::vector<double> used(std::size_t(nodes) * most);
  for (const int core : own)
    if (std::size_t(core) < most) used[std::size_t(node) * most + std::size_t(core)] = 1;
  group.maximum(base::Vector(std::span(used)));
  std::vector<int> cores;
  for (std::size_t core = 0; core < most; ++core)
    if (used[std::size_t(node) * most + core] > 0) cores.push_back(int(core));
  return cores;
}

/// A text that is set and empty hides every GPU; one that is not set hides none.
constexpr char is_set = '=';

}  // namespace

Place find_place(comm::Communicator& group, const Machine& machine) {
  const std::vector<std::string> ids = gathered(group, machine.boot_id);
  std::vector<std::string> machines;
  for (const std::string& id : ids)
    if (std::ranges::find(machines, id) == machines.end()) machines.push_back(id);

  Place place;
  place.nodes = int(machines.size());
  place.node = int(std::ranges::find(machines, machine.boot_id) - machines.begin());
  place.owner = std::ranges::find(ids, machine.boot_id) - ids.begin() == group.rank();
  place.first_machine = place.node == 0;
  place.cores = cores_of(group, machine.cores, place.node, place.nodes);

  std::vector<meter::GpuVariables> gpus(ids.size());
  for (const auto member :
       {&meter::GpuVariables::cuda, &meter::GpuVariables::rocr, &meter::GpuVariables::hip}) {
    const auto& own = machine.gpus.*member;
    const auto texts = gathered(group, own ? is_set + *own : std::string());
    for (std::size_t rank = 0; rank < ids.size(); ++rank)
      if (!texts[rank].empty()) gpus[rank].*member = texts[rank].substr(1);
  }
  for (std::size_t rank = 0; rank < ids.size(); ++rank)
    if (ids[rank] == machine.boot_id) place.gpus.push_back(gpus[rank]);

  std::string own;  // a line each
  for (const std::string& file : machine.gpu_files) own += file + '\n';
  const auto files = gathered(group, own);
  const auto processes = gathered(group, machine.process);
  for (std::size_t rank = 0; rank < ids.size(); ++rank) {
    if (ids[rank] != machine.boot_id) continue;
    place.processes.push_back(processes[rank]);
    std::istringstream lines(files[rank]);
    for (std::string file; std::getline(lines, file);) place.gpu_files.push_back(file);
  }
  return place;
}

}  // namespace parajoule::train

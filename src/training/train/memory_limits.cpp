#include "training/train/memory_limits.h"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <limits>

#include <sys/resource.h>

#include "metering/meter/control_group.h"
#include "parallel/comm/shared_memory/segment.h"

namespace parajoule::train {
namespace {

/// The bytes in a line like "MemTotal:  16 kB".
std::optional<double> bytes_after(std::string_view key, const std::filesystem::path& file) {
  std::ifstream lines(file);
  for (std::string line; std::getline(lines, line);)
    if (line.starts_with(key)) return 1024 * std::strtod(line.c_str() + key.size(), nullptr);
  return std::nullopt;
}

}  // namespace

double MemoryLimit::counted(const MemoryNeed& need) const {
  if (covers == Covers::all) return need.total();
  const double shared = need.weights + need.of_method();
  return covers == Covers::shared_memory ? shared : need.total() - shared;
}

std::vector<MemoryLimit> memory_limits(Neighbours neighbours, const meter::Options& system) {
  using enum MemoryLimit::Covers;
  const auto node = system.proc / "meminfo", process = system.proc / "self/status";
  const double swap = bytes_after("SwapTotal:", node).value_or(0);
  const double resident = bytes_after("RssAnon:", process).value_or(0);
  std::vector<MemoryLimit> limits;
  if (const auto bytes = meter::memory_limit(system))
    limits.push_back({"the memory limit of the control group", all,
                      (*bytes + swap) / neighbours.in_control_group, resident});
  if (const auto bytes = bytes_after("MemTotal:", node))
    limits.push_back({"the node's memory", all, (*bytes + swap) / neighbours.on_node, resident});
  constexpr std::size_t any = std::numeric_limits<std::size_t>::max();
  if (const std::size_t bytes = comm::within_limit(any, neighbours.on_node); bytes != any)
    limits.push_back({"ulimit -v", shared_memory, double(bytes)});
  if (rlimit data{}; getrlimit(RLIMIT_DATA, &data) == 0 && data.rlim_cur != RLIM_INFINITY)
    limits.push_back({"ulimit -d", private_memory, double(data.rlim_cur),
                      bytes_after("VmData:", process).value_or(0)});
  return limits;
}

double memory_left(const std::vector<MemoryLimit>& limits, const MemoryNeed& need) {
  constexpr double program = 180e6;  // docs/memory.md
  double left = std::numeric_limits<double>::infinity();
  for (const MemoryLimit& limit : limits)
    if (limit.covers != MemoryLimit::Covers::shared_memory)
      left = std::min(left, limit.bytes - program - limit.counted(need));
  return std::max(left, 0.0);
}

std::optional<double> peak_resident_bytes() { return bytes_after("VmHWM:", "/proc/self/status"); }

}  // namespace parajoule::train

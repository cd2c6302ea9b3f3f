#include "metering/meter/machine.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <sched.h>

#include "metering/meter/kernel_file.h"
#include "metering/meter/memory_modules.h"

namespace parajoule::meter {

namespace fs = std::filesystem;

namespace {

/// Of the line `key: 123 kB` or `key : words`.
std::optional<std::string> value_of(std::string_view text, std::string_view key) {
  for (std::size_t at = 0; at < text.size(); at = text.find('\n', at) + 1) {
    const std::string_view line = text.substr(at, text.find('\n', at) - at);
    const std::size_t colon = line.find(':');
    if (line.starts_with(key) && colon != std::string_view::npos) {
      const std::size_t begin = line.find_first_not_of(' ', colon + 1);
      return begin == std::string_view::npos ? "" : std::string(line.substr(begin));
    }
    if (text.find('\n', at) == std::string_view::npos) break;
  }
  return {};
}

std::optional<std::string> value_in(const fs::path& file, std::string_view key) {
  const auto read = KernelFile(file).text();
  const auto* text = std::get_if<std::string>(&read);
  return text ? value_of(*text, key) : std::nullopt;
}

/// Arm's /proc/cpuinfo has no name, only the numbers of Linux's arch/arm64/include/asm/cputype.h.
std::optional<std::string> processor_name(const fs::path& cpuinfo) {
  if (auto name = value_in(cpuinfo, "model name")) return name;
  const auto maker = value_in(cpuinfo, "CPU implementer"), part = value_in(cpuinfo, "CPU part");
  if (!maker || !part) return {};
  const std::map<std::string, std::string> neoverse = {
      {"0xd0c", "N1"}, {"0xd40", "V1"}, {"0xd49", "N2"}, {"0xd4f", "V2"}, {"0xd84", "V3"}};
  if (*maker == "0x41" && neoverse.contains(*part)) return "Arm Neoverse " + neoverse.at(*part);
  return fmt::format("Arm part {} of implementer {}", *part, *maker);
}

int physical_cores(const fs::path& sys, const std::vector<int>& processors) {
  return int(grouped_by_core(processors, sys).size());
}

void find_memory(const Options& options, Machine& found) {
  const fs::path file = options.proc / "meminfo";
  const auto total = value_in(file, "MemTotal");
  const double kib = total ? std::strtod(total->c_str(), nullptr) : 0;
  if (!(kib > 0)) throw unusable(file, "has no MemTotal");
  const double bytes = std::min(kib * 1024, memory_limit(options).value_or(kib * 1024));
  found.memory_gib = bytes / double(1 << 30);
  found.memory_share = bytes / (kib * 1024);
  found.modules = memory_modules(options.sys);
}

}  // namespace

base::Error unusable(const fs::path& file, const std::string& why) {
  return {base::Fault::environment,
          fmt::format("cannot model power: {}: {}; is /proc mounted?", file.string(), why)};
}

Machine machine(const Options& options) {
  Machine found{.processors = options.cores ? *options.cores : own_cores(),
                .cores = 0,
                .processor = "an unnamed processor",
                .memory_gib = 0};
  find_memory(options, found);
  found.group = own_control_group(options);
  std::ranges::sort(found.processors);
  const auto repeated = std::ranges::unique(found.processors);
  found.processors.erase(repeated.begin(), repeated.end());
  base::ensure(!found.processors.empty(), "a run has at least one processor");
  found.cores = physical_cores(options.sys, found.processors);
  const double all = double(found.processors.size());
  found.processor_time = std::min(processor_limit(options).value_or(all), all);
  if (const auto name = processor_name(options.proc / "cpuinfo")) found.processor = *name;
  const int first = found.processors.front();
  const fs::path clock = fmt::format("devices/system/cpu/cpu{}/cpufreq/cpuinfo_max_freq", first);
  if (const auto kilohertz = number_in(options.sys / clock))
    found.highest_hertz = double(*kilohertz) * 1e3;
  return found;
}

std::vector<std::vector<int>> grouped_by_core(const std::vector<int>& processors,
                                              const fs::path& sys) {
  std::map<std::pair<std::uint64_t, std::uint64_t>, std::vector<int>> cores;
  std::vector<std::vector<int>> groups;
  for (const int processor : processors) {
    const fs::path topology = sys / fmt::format("devices/system/cpu/cpu{}/topology", processor);
    const auto package = number_in(topology / "physical_package_id");
    const auto core = number_in(topology / "core_id");
    if (package && core)
      cores[{*package, *core}].push_back(processor);
    else
      groups.push_back({processor});
  }
  for (auto& [core, threads] : cores) groups.push_back(std::move(threads));
  return groups;
}

int usable_cores(const Options& options) {
  const std::vector<int> processors = own_cores();
  const int cores = processors.empty() ? 1 : physical_cores(options.sys, processors);
  return std::clamp(int(processor_limit(options).value_or(cores)), 1, cores);
}

std::vector<int> own_cores() {
  // The kernel's mask may be wider than cpu_set_t; 8192 is more than it can be built for.
  constexpr int most = 8192;
  cpu_set_t* set = CPU_ALLOC(most);
  const std::size_t bytes = CPU_ALLOC_SIZE(most);
  CPU_ZERO_S(bytes, set);
  std::vector<int> cores;
  if (::sched_getaffinity(0, bytes, set) == 0)
    for (int core = 0; core < most; ++core)
      if (CPU_ISSET_S(std::size_t(core), bytes, set)) cores.push_back(core);
  CPU_FREE(set);
  return cores;
}

}  // namespace parajoule::meter

#include "metering/meter/rapl_usable.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "metering/meter/rapl_perf.h"

namespace parajoule::meter {

void tell_hidden_zones(const Options& options, const std::vector<Candidate>& found,
                       Opened& opened) {
  const bool by_perf = std::ranges::any_of(
      found, [](const Candidate& candidate) { return candidate.zone.reach == Reach::perf; });
  for (const std::string& id : hidden_rapl_zones(options.sys))
    opened.unavailable.push_back(
        {.what = fmt::format("cpu or memory, RAPL powercap ({})", id),
         .reason = fmt::format("{} leads to a folder that this container does not have",
                               (options.sys / "class/powercap" / id).string()),
         .remedy = std::string(hidden_zones_remedy),
         .state = by_perf ? Unavailable::State::spare : Unavailable::State::unreadable});
}

std::vector<Zone> usable_rapl_zones(const Options& options, Opened& opened) {
  std::vector<Zone> zones = rapl_zones(options.sys);
  if (zones.empty() && hidden_rapl_zones(options.sys).empty())
    opened.unavailable.push_back(
        {.what = "cpu and memory, RAPL powercap",
         .reason = fmt::format("{} has no RAPL zone", (options.sys / "class/powercap").string()),
         .remedy = "sudo modprobe intel_rapl_msr (does not help in a virtual machine)",
         .state = Unavailable::State::absent});
  // The kernel reads MSR_AMD_CORE_ENERGY_STATUS for it, which each core has for itself, and reads
  // it on one core of the package (Linux, drivers/powercap/intel_rapl_msr.c).
  if (!is_amd(options)) return zones;
  std::erase_if(zones, [&](const Zone& zone) {
    if (zone.domain != Domain::core) return false;
    opened.unavailable.push_back({.what = titled(zone),
                                  .reason = "AMD's counter of this name is that of a single core",
                                  .remedy = "none needed: the package has the energy of all cores",
                                  .state = Unavailable::State::spare});
    return true;
  });
  return zones;
}

}  // namespace parajoule::meter

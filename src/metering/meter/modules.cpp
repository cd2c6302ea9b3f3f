#include "metering/meter/modules.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "metering/meter/redescribed.h"

namespace parajoule::meter {

namespace {

constexpr std::string_view processor = "grace ";
constexpr std::string_view module = "module ";

void put_into(std::string whole, std::unique_ptr<Source>& source) {
  energy::Description described = source->description();
  described.part_of = std::move(whole);
  source = std::make_unique<Redescribed>(std::move(source), std::move(described));
}

}  // namespace

void relate_modules(std::vector<std::unique_ptr<Source>>& sources) {
  std::set<std::string> modules;
  for (const auto& source : sources)
    if (source->description().device.starts_with(module))
      modules.insert(source->description().device);
  for (auto& source : sources) {
    const energy::Description& is = source->description();
    if (is.part_of || !is.device.starts_with(processor)) continue;
    std::string whole = std::string(module) + is.device.substr(processor.size());
    if (!modules.contains(whole)) continue;
    put_into(std::move(whole), source);
  }
}

void relate_platform(std::vector<std::unique_ptr<Source>>& sources) {
  const auto platform = std::ranges::find_if(sources, [](const auto& source) {
    const energy::Description& is = source->description();
    return is.device_kind == "platform" && is.device.starts_with("platform");
  });
  if (platform == sources.end()) return;
  const std::string whole = (*platform)->description().device;
  for (auto& source : sources) {
    const energy::Description& is = source->description();
    if (is.device_kind == "gpu" && energy::energetic(is) && !is.part_of) put_into(whole, source);
  }
}

}  // namespace parajoule::meter

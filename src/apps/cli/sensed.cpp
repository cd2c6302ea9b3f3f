#include "apps/cli/sensed.h"

#include <chrono>

#include <fmt/format.h>

#include "analysis/show/summary/energy_text.h"
#include "metering/store/file_name.h"

namespace parajoule::cli {

using base::Seconds;
using energy::Description;
using meter::Observed;

namespace {

constexpr double updates_to_be_sure = 5;

/// Parts of a package may rest, and a model is never dead. What was watched for a few updates only
/// may have come between two.
bool seems_dead(const Description& description, const Observed& observed, Seconds length) {
  const bool has_to_move = description.quantity == energy::Quantity::energy &&
                           description.label == energy::Label::measured && !description.part_of;
  const Seconds update = description.update_period.value_or(Seconds(1));
  return has_to_move && !observed.moved && length >= updates_to_be_sure * update;
}

SensedSource judged(const Description& description, const Observed& observed, Seconds length) {
  SensedSource source{
      .description = description, .observed = observed, .state = SensedSource::State::works};
  if (observed.hangs) {
    source.state = SensedSource::State::fails;
    source.reason = "has stopped answering; `dmesg` may show a fault of the device or its driver";
  } else if (observed.failed == observed.reads) {
    source.state = SensedSource::State::fails;
    source.reason = observed.gap.value_or("could not be read");
  } else if (seems_dead(description, observed, length)) {
    source.state = SensedSource::State::dead;
    source.reason = fmt::format("did not change for {:.1f} s", length.count());
  }
  return source;
}

}  // namespace

Sensed sensed(const meter::Options& options, Seconds length, const meter::Pace& pace) {
  Sensed result{.watched = length, .families = {}, .unmetered = {}};
  std::vector<std::unique_ptr<meter::Source>> sources;
  std::vector<Description> descriptions;
  std::vector<std::size_t> family_of;
  meter::Options direct = options;  // A thread between would hide a counter's cost and period.
  direct.slow_counters = Seconds::max();
  for (meter::OpenedFamily& family : meter::open_families(direct)) {
    for (auto& source : family.opened.sources) {
      descriptions.push_back(source->description());
      family_of.push_back(result.families.size());
      sources.push_back(std::move(source));
    }
    result.families.push_back({.name = std::string(family.name),
                               .reads = std::string(family.reads),
                               .met_devices = family.met_devices,
                               .sources = {},
                               .unavailable = std::move(family.opened.unavailable)});
  }
  const std::vector<Observed> observed = meter::observe(std::move(sources), length, pace);
  for (std::size_t i = 0; i < observed.size(); ++i)
    result.families[family_of[i]].sources.push_back(judged(descriptions[i], observed[i], length));
  result.unmetered = meter::unmetered(descriptions);
  return result;
}

std::vector<meter::FoundPeriod> periods_of(const Sensed& sensed) {
  const std::string now = store::written_utc(std::chrono::system_clock::now());
  std::vector<meter::FoundPeriod> periods;
  for (const SensedFamily& family : sensed.families)
    for (const SensedSource& source : family.sources) {
      const Observed& observed = source.observed;
      const bool wanted = energy::energetic(source.description) &&
                          source.description.label == energy::Label::measured;
      if (wanted && observed.update && !observed.quicker)
        periods.push_back({source.description.covers, *observed.update, now});
    }
  return periods;
}

std::string_view name_of(SensedSource::State state) {
  switch (state) {
    case SensedSource::State::works:
      return "works";
    case SensedSource::State::fails:
      return "fails";
    case SensedSource::State::dead:
      break;
  }
  return "dead";
}

std::string_view state_of(const meter::Unavailable& unavailable) {
  switch (unavailable.state) {
    case meter::Unavailable::State::dead:
      return "dead";
    case meter::Unavailable::State::absent:
      return "absent";
    case meter::Unavailable::State::left_out:
      return "left out";
    case meter::Unavailable::State::spare:
      return "spare";
    case meter::Unavailable::State::unreadable:
      break;
  }
  return "unreadable";
}

}  // namespace parajoule::cli

#include "apps/cli/sweep_rest.h"

#include <algorithm>
#include <chrono>

#include <fmt/format.h>
#include <poll.h>

#include "analysis/run/run.h"
#include "apps/cli/other_meters.h"
#include "base/error.h"
#include "metering/meter/open.h"
#include "metering/store/folder.h"

namespace parajoule::cli {
namespace {

namespace fs = std::filesystem;

base::Seconds now() {
  return std::chrono::duration_cast<base::Seconds>(
      std::chrono::steady_clock::now().time_since_epoch());
}

/// False if somebody asked for an end meanwhile.
bool wait(base::Seconds time, launch::Signals& signals) {
  const base::Seconds end = now() + time;
  for (base::Seconds left = time; left > base::Seconds(0); left = end - now()) {
    constexpr double most = 3600;
    pollfd file{signals.file(), POLLIN, 0};
    poll(&file, 1, int(std::min(left.count(), most) * 1000) + 1);
    if (signals.asked_to_stop()) return false;
  }
  return true;
}

fs::path idle_folder(const study::Run& run) { return run.folder / "idle"; }

template <energy::Label label>
void add(std::map<std::string, std::string>& settings, const char* name,
         const std::optional<energy::Total<label>>& total, base::Seconds time) {
  if (!total) return;
  const std::string key = fmt::format("study.idle_watts.{}", name);
  settings[key] = fmt::format("{:.6g}", (total->energy() / time).value);
  settings[key + "_uncertainty"] =
      fmt::format("{:.2g}", (total->uncertainty().whole() / time).value);
}

}  // namespace

Thermometers::Thermometers() {
  for (auto& source : meter::open_sources(named_meters({}).sources).sources)
    if (source->description().quantity == energy::Quantity::temperature)
      sources_.push_back(std::move(source));
  sources_ = watchdog_.watch(std::move(sources_));
  if (sources_.empty())
    throw base::Error(base::Fault::environment,
                      "cool_to_celsius: this machine has no temperature sensor; leave the key out, "
                      "and every run waits for cool_down_seconds");
}

Thermometers::Thermometers(std::vector<std::unique_ptr<meter::Source>> sources)
    : sources_(watchdog_.watch(std::move(sources))) {}

std::optional<double> Thermometers::warmest() const {
  std::optional<double> warmest;
  watchdog_.run([&] {
    for (const auto& source : sources_) {
      const energy::Reading reading = source->read(now());
      if (const double* celsius = std::get_if<double>(&reading))
        warmest = std::max(warmest.value_or(*celsius), *celsius);
    }
  });
  return warmest;
}

Rested rest(const study::Study& study, const std::function<std::optional<double>()>& warmest,
            launch::Signals& signals, base::Seconds look_again) {
  if (!study.cool_to_celsius)
    return wait(study.cool_down, signals) ? Rested::enough : Rested::interrupted;
  const base::Seconds end = now() + study.cool_down;
  while (true) {
    if (const auto celsius = warmest(); celsius && *celsius <= *study.cool_to_celsius)
      return Rested::enough;
    if (now() >= end) return Rested::still_warm;
    if (!wait(look_again, signals)) return Rested::interrupted;
  }
}

launch::Command idle_command(const study::Study& study, const study::Run& run) {
  return {.words = {launch::own_program(), "measure", "--quiet", "--name=idle",
                    "--records=" + idle_folder(run).string(), "--", "sleep",
                    fmt::format("{}", study.idle.count())}};
}

std::map<std::string, std::string> idle_settings(const study::Run& run) {
  std::map<std::string, std::string> settings;
  const auto records = store::records_in(idle_folder(run));
  if (records.empty()) return settings;
  const run::Run idle = run::load_run(records.front());
  const base::Seconds time = idle.wall();
  if (time <= base::Seconds(0)) return settings;
  settings["study.idle_seconds"] = fmt::format("{:.6g}", time.count());
  add(settings, "measured", idle.whole.totals.measured, time);
  add(settings, "modelled", idle.whole.totals.modelled, time);
  return settings;
}

void forget_idle(const study::Run& run) {
  std::error_code stays;
  fs::remove_all(idle_folder(run), stays);
}

}  // namespace parajoule::cli

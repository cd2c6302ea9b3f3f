#include "metering/measure/measurement.h"

#include <atomic>
#include <cstdio>
#include <cstring>
#include <exception>
#include <filesystem>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "metering/lines/region_files.h"
#include "metering/measure/gathering.h"
#include "metering/measure/job.h"
#include "metering/measure/python_hook.h"
#include "metering/measure/rows.h"
#include "metering/measure/spans.h"
#include "metering/measure/together.h"
#include "metering/meter/job_processes.h"
#include "metering/saver/cap_guard.h"
#include "metering/store/notes.h"

namespace parajoule::measure {
namespace {

/// What the command gets in its environment beside `regions`, which names the folder for regions:
/// PYTHONPATH with a folder that is made in that one. Throws Error{environment} if it cannot be.
std::map<std::string, std::string> with_python_hook(std::map<std::string, std::string> regions) {
  const auto place = regions.find("PARAJOULE_REGIONS");
  if (place == regions.end()) return regions;
  // Of this task alone: others of the node write theirs at the same time.
  const std::filesystem::path folder =
      std::filesystem::path(place->second) / fmt::format("{}{}", python_hook_prefix, getpid());
  write_python_hook(folder);
  const auto others = base::environment("PYTHONPATH");
  regions["PYTHONPATH"] = folder.string() + (others && !others->empty() ? ":" + *others : "");
  return regions;
}

using base::Seconds;

/// Nobody can tell what there is to tell afterwards.
[[noreturn]] void yield_to_command(const std::vector<std::string>& troubles,
                                   const Measurement& wanted, const Inherited& inherited,
                                   Witness& witness) {
  for (const std::string& trouble : troubles) fmt::print(stderr, "parajoule: {}\n", trouble);
  const pid_t process = witness.process();
  witness.end();
  if (process > 0) waitpid(process, nullptr, 0);
  Command::take_our_place(wanted.command, inherited);
}

class Run {
 public:
  Run(const Measurement& measurement, const saver::CapGuard& guard)
      : wanted_(measurement), guard_(guard), inherited_(inherited()) {}

  Outcome to_the_end() {
    std::vector<meter::VisibleGpu> gpus;
    if (wanted_.slowdown_percent) gpus = guard_.claim({meter::own_gpu_variables()}, 0);
    start_meter();
    if (const int status = wait_idle()) return interrupted(status);
    regions_ = lines::RegionFiles::make();
    for (const auto& [name, value] : regions_.environment()) job_->add_variable(name, value);
    if (meter_ && wanted_.slowdown_percent)
      meter_->save_energy({.percent = *wanted_.slowdown_percent,
                           .guard = guard_,
                           .gpus = std::move(gpus),
                           .steps = regions_.folder(),
                           .records = wanted_.meter.record.folder,
                           .is_told_to_end = [this] { return told_to_end_.load(); }});
    if (meter_) meter_->follow(regions_);
    try {
      return with_command();
    } catch (const NotStarted& error) {
      if (meter_) meter_->discard();
      if (!error.for_want_of_room()) return {.status = error.status, .troubles = {error.what()}};
      return without_meter(error.what());
    }
  }

 private:
  Outcome with_command() {
    const Seconds begin = now();
    if (meter_) meter_->begin(command_span, begin);
    Command command(wanted_.command, environment_for(wanted_, regions_.environment(), outcome_),
                    inherited_, signals_, witness_, {guard_.process()});
    let_go(inherited_, wanted_.kept_files);
    const Ended ended = command.wait([this] {
      told_to_end_ = true;
      guard_.lift_cap();
    });
    return finished({begin, now()}, ended);
  }

  /// Where a command has room without us, it has it: what the meter took is given back, and if that
  /// is not enough, our own place.
  Outcome without_meter(const std::string& why) {
    meter_.reset();
    outcome_.troubles.push_back(fmt::format("{}; nothing is metered", why));
    try {
      return with_command();
    } catch (const NotStarted& error) {
      if (!error.for_want_of_room()) return {.status = error.status, .troubles = {error.what()}};
    }
    yield_to_command(outcome_.troubles, wanted_, inherited_, witness_);
  }

  Seconds now() const { return meter_ ? meter_->now() : Seconds(0); }

  void start_meter() {
    keep_room(inherited_);
    try {
      job_->add_root(getpid());
      NodeMeter::Options options = wanted_.meter;
      options.sources.job = job_;
      options.sources.charged = job_;
      meter_ = std::make_unique<NodeMeter>(std::move(options));
    } catch (const std::exception& error) {
      outcome_.troubles.push_back(fmt::format("{}; nothing is metered", error.what()));
    }
  }

  /// Lies still for as long as the machine is to be metered without the command; 0, or the status
  /// to end with if a signal wants an end of it.
  int wait_idle() {
    if (!meter_ || wanted_.idle <= Seconds(0)) return signals_.wants_end();
    const Seconds begin = now();
    const Seconds end = begin + wanted_.idle;
    while (now() < end) {
      pollfd file{signals_.file(), POLLIN, 0};
      poll(&file, 1, int(1e3 * (end - now()).count()) + 1);
      if (const int status = signals_.wants_end()) return status;
    }
    meter_->add(idle_span, {begin, now()});
    return 0;
  }

  Outcome interrupted(int status) {
    if (meter_) meter_->discard();
    return {.status = status, .troubles = {"ended before the command was started"}};
  }

  Outcome finished(energy::Span span, const Ended& ended) {
    outcome_.status = ended.status;
    if (!meter_) return outcome_;
    meter_->stop();
    meter_->add(command_span, span);
    tell(ended);
    meter_->finish(store::State::done,
                   ended.signal ? fmt::format("the command was killed by signal {}", *ended.signal)
                                : fmt::format("the command's status was {}", ended.status));
    outcome_.record = meter_->path();
    for (const std::string& trouble : meter_->troubles()) outcome_.troubles.push_back(trouble);
    return outcome_;
  }

  void tell(const Ended& ended) {
    const auto found = [&](std::string key, std::string value) {
      meter_->add(store::Setting{std::move(key), std::move(value), "found"});
    };
    found("status", std::to_string(ended.status));
    if (ended.signal) found("signal", std::to_string(*ended.signal));
    found("command.0.cpu_seconds", fmt::format("{}", ended.cpu.count()));
    if (!ended.left.empty()) meter_->note(store::Severity::warning, told(ended.left));
    if (const auto doubt = guard_.doubt()) meter_->add(store::cap_lost_note(*doubt));
  }

  const Measurement& wanted_;
  const saver::CapGuard& guard_;
  const Inherited inherited_;  // before anything is held back or opened
  Signals signals_;
  Witness witness_;  // a process should be made before threads are
  std::shared_ptr<meter::JobProcesses> job_ = std::make_shared<meter::JobProcesses>();
  std::atomic<bool> told_to_end_ = false;  ///< The saver's thread reads it.
  std::unique_ptr<NodeMeter> meter_;
  lines::RegionFiles regions_;
  Outcome outcome_;
};

Outcome run_alone_or_together(const Measurement& measurement, const saver::CapGuard& guard) {
  const auto task = task_in(environment);
  if (!task) return Run(measurement, guard).to_the_end();
  std::string why;
  std::optional<Gathering> gathering;
  try {
    gathering.emplace(task->job, this_node(0).boot_id);
  } catch (const base::Error& error) {
    why = error.what();
  }
  // A command of a task may measure a part of itself.
  if (gathering && environment("PARAJOULE_REGIONS") == gathering->regions().string())
    return Run(measurement, guard).to_the_end();
  if (gathering)
    if (auto outcome = run_together({measurement, guard}, *task, *std::move(gathering), why))
      return *std::move(outcome);
  Outcome outcome = Run(measurement, guard).to_the_end();
  outcome.troubles.push_back(fmt::format(
      "{}: each task of this node meters the whole node, so do not add up their numbers", why));
  return outcome;
}

}  // namespace

std::map<std::string, std::string> environment_for(const Measurement& measurement,
                                                   std::map<std::string, std::string> regions,
                                                   Outcome& outcome) {
  if (!measurement.phases_of_torch) return regions;
  try {
    return with_python_hook(regions);
  } catch (const base::Error& error) {
    outcome.troubles.push_back(
        fmt::format("the phases of PyTorch programs are not recorded: {}", error.what()));
    return regions;
  }
}

Outcome run(const Measurement& measurement) {
  saver::CapGuard guard(
      {measurement.power_cap, measurement.slowdown_percent.has_value(), measurement.limit_command},
      measurement.meter.sources);
  Outcome outcome = run_alone_or_together(measurement, guard);
  for (std::string& trouble : guard.end()) outcome.troubles.push_back(std::move(trouble));
  return outcome;
}

}  // namespace parajoule::measure

#include "apps/cli/sweep_here.h"

#include <algorithm>
#include <iostream>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "analysis/run/facts.h"
#include "apps/cli/sweep_rest.h"
#include "apps/cli/sweep_run.h"
#include "base/error.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/numbers.h"

namespace parajoule::cli {
namespace {

/// One go through the runs that are not done.
class Sweep {
 public:
  Sweep(const study::Study& study, const std::string& experiment, std::vector<study::Run>& runs,
        const RunStarter& starter)
      : study_(study),
        experiment_(experiment),
        runs_(runs),
        signals_(starter.signals),
        train_(starter.train) {
    if (study.cool_to_celsius) thermometers_.emplace();
    for (const study::Run& run : runs_) {
      known_.push_back({.configuration = run.configuration, .cost = {}});
      if (run.record) known_.back().cost = cost_of(*run.record);
    }
  }

  int run() {
    bool stop = false;
    for (std::size_t i = 0; i < runs_.size() && !stop; ++i)
      if (!runs_[i].record) stop = run(i);
    return stop && !all_done() ? int(launch::stopped) : status_;
  }

 private:
  /// True if somebody asked for an end.
  bool run(std::size_t i) {
    study::Run& run = runs_[i];
    study::keep(run, study_.folder, experiment_);
    Ran ran{.asked = !ready(i)};
    if (!ran.asked) ran = train_ ? train_(run) : run_for(run, train_command(study_, run), signals_);
    warm_ = true;
    if (ran.status == launch::stopped || (ran.asked && !finished(i))) {
      say(i, "stopped; start the same command again to continue");
      return true;
    }
    if (ran.status == launch::done)
      finish(i, ran.took);
    else
      tell(i, ran);
    return ran.asked;
  }

  /// False if somebody asked for an end meanwhile.
  bool ready(std::size_t i) {
    if (warm_ || thermometers_) {
      const Rested rested = rest(study_, [this] { return thermometers_->warmest(); }, signals_);
      if (rested == Rested::interrupted) return false;
      if (rested == Rested::still_warm)
        say(i, fmt::format(
                   "the machine is still warmer than {} °C after {} of rest; the run starts anyway",
                   *study_.cool_to_celsius, terminal::spoken(study_.cool_down)));
    }
    if (study_.idle <= base::Seconds(0)) return true;
    forget_idle(runs_[i]);
    const Ran idle = run_for(runs_[i], idle_command(study_, runs_[i]), signals_);
    if (!idle.asked && idle.status != launch::done)
      say(i, fmt::format("could not measure idle power: {}", idle.why));
    return !idle.asked;
  }

  bool finished(std::size_t i) const { return bool(study::done_record(runs_[i].folder)); }
  bool all_done() const {
    return std::ranges::all_of(runs_, [](const study::Run& run) { return bool(run.record); });
  }

  void finish(std::size_t i, base::Seconds took_in_all) {
    study::Run& run = runs_[i];
    run.record = study::done_record(run.folder);
    if (!run.record)
      throw base::Error(base::Fault::bug, fmt::format("a run finished, but left no record in {}",
                                                      run.folder.string()));
    tidy(study_, run);
    known_[i].cost = cost_of(*run.record);
    known_[i].beside = std::max(base::Seconds(0), took_in_all - known_[i].cost->time);
    const bool part = run::load_facts(*run.record).configuration.continues.has_value();
    const char* remark = !part             ? ""
                         : is_elastic(run) ? " since its ranks last changed"
                                           : " since it resumed; reports leave it out";
    say(i, cost_text(*known_[i].cost) + remark + still_to_come());
  }

  void tell(std::size_t i, const Ran& ran) {
    if (status_ == launch::done) status_ = ran.status;
    say(i, fmt::format("failed with status {}: {}; see {}", ran.status, ran.why,
                       (runs_[i].folder / "output").string()));
  }

  void say(std::size_t i, const std::string& what) const {
    std::cout << fmt::format("{}/{}  {}, repeat {}: {}\n", i + 1, runs_.size(),
                             study::spoken(runs_[i].point.set), runs_[i].repeat, what)
              << std::flush;
  }

  std::string still_to_come() const {
    const auto runs = std::ranges::count_if(runs_, [](const auto& run) { return !run.record; });
    const auto all = left(known_);
    if (!all || runs == 0) return "";
    const base::Seconds between = study_.idle + study_.cool_down;
    std::string text =
        fmt::format("; about {} left", terminal::spoken(all->cost.time + double(runs) * between));
    if (!all->label.empty())
      text += fmt::format(", {} Wh {}", terminal::watt_hours(all->cost.energy), all->label);
    return text;
  }

  const study::Study& study_;
  const std::string& experiment_;
  std::vector<study::Run>& runs_;
  launch::Signals& signals_;
  TrainRun train_;
  std::optional<Thermometers> thermometers_;
  std::vector<Known> known_;
  bool warm_ = false;          ///< something has run
  int status_ = launch::done;  ///< of the first run that failed
};

}  // namespace

int run_in_turn(const study::Study& study, const std::string& experiment, study::Program& program,
                const RunStarter& starter) {
  return Sweep(study, experiment, program.runs, starter).run();
}

}  // namespace parajoule::cli

#include "apps/cli/sweep_simulated.h"

#include <algorithm>
#include <chrono>
#include <iostream>
#include <list>
#include <vector>

#include <fmt/format.h>
#include <poll.h>

#include "analysis/run/facts.h"
#include "analysis/tuning/tuning.h"
#include "apps/cli/sweep_ask.h"
#include "apps/cli/sweep_run.h"
#include "base/error.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/numbers.h"

namespace parajoule::cli {
namespace {

/// The trainer is started directly, because `parajoule train` would load it twice.
launch::Command simulated_command(const study::Study& study, study::Run run) {
  const study::SimulatedStart start = run.simulated.value_or(study::SimulatedStart());
  for (const auto& [key, file] : start.files) run.set.push_back({key, file});
  if (run.point.trains && !run.settings.contains("threads")) run.set.push_back({"threads", "1"});
  launch::Command command{{main_program(), "simulate"}, start.environment};
  if (run.point.trains) command.words = {libexec_program("parajoule-train"), "--fresh"};
  for (const std::string& word : train_command(study, run).words)
    if (word.starts_with("--set=")) command.words.push_back(word);
  command.words.insert(command.words.end(), {"--", run.folder / "experiment.toml"});
  return command;
}

double share_of_machine(const study::Run& run) {
  return run.simulated ? 1.0 / run.simulated->at_once : 1;
}

/// A run under way. It is killed with this object, since it would start from scratch anyway.
class SimulatedProcess {
 public:
  SimulatedProcess(const study::Study& study, study::Run& run)
      : run_(run), output_(run), child_(simulated_command(study, run)) {}
  SimulatedProcess(const SimulatedProcess&) = delete;
  SimulatedProcess& operator=(const SimulatedProcess&) = delete;
  ~SimulatedProcess() {
    if (!child_.ended()) child_.kill_group();
  }

  study::Run& run() const { return run_; }

  void add_pipes(std::vector<pollfd>& files) const {
    for (const auto stream : open_) files.push_back({child_.pipe_of(stream), POLLIN, 0});
  }

  /// Takes what it has printed, and returns how it ended, if it has.
  std::optional<Ran> advance() {
    const auto exit = child_.ended();
    std::erase_if(open_, [this](auto stream) { return !drain(stream); });
    if (!exit) return {};
    if (exit->signal)
      return Ran{.status = launch::rank_died,
                 .why = fmt::format("killed by signal {}", *exit->signal)};
    const std::string errors(base::trimmed(errors_));
    return Ran{.status = exit->code, .why = errors.substr(errors.rfind('\n') + 1)};
  }

 private:
  /// Returns false at the end of the stream.
  bool drain(launch::Child::Stream stream) {
    for (;;) {
      const auto text = child_.read(stream);
      if (!text || text->empty()) return text.has_value();
      output_.show(*text);
      if (stream == launch::Child::errors) errors_ += *text;
    }
  }

  study::Run& run_;
  RunOutput output_;
  launch::Child child_;
  std::vector<launch::Child::Stream> open_{launch::Child::output, launch::Child::errors};
  std::string errors_;
};

std::string simulated_result_text(const std::filesystem::path& file) {
  const run::Simulation simulation = run::load_facts(file).simulation.value();
  if (!simulation.has_trained)
    return fmt::format("{:.4g} s per step, simulated", simulation.prediction.step.time.count());
  const run::Run record = run::load_totals(file);
  const auto errors = tuning::validations(record, "top1_error");
  const bool stands_in = !simulation.stand_in.empty();
  return fmt::format(
      "{}{:.4g} s simulated{}",
      errors.empty() ? ""
                     : fmt::format("{} error {:.2f} %, ", stands_in ? "the stand-in's" : "top-1",
                                   errors.back().value),
      record.whole.span.end.count(), stands_in ? " for " + base::shown(simulation.model) : "");
}

class SimulatedSweep {
 public:
  SimulatedSweep(const study::Study& study, study::Program& program)
      : study_(study), total_(program.runs.size() + program.awaiting_tuning) {
    for (study::Run& run : program.runs)
      if (!run.has_result()) waiting_.push_back(&run);
    earlier_ = program.runs.size() - waiting_.size();
  }

  int run(const std::string& experiment, launch::Signals& signals) {
    while (!waiting_.empty() || !running_.empty()) {
      if (signals.asked_to_stop()) {
        running_.clear();
        std::cout << "stopped; start the same command again to continue\n";
        return launch::stopped;
      }
      collect_ended();
      start_what_fits(experiment);
      std::vector<pollfd> files{{signals.file(), POLLIN, 0}};
      for (const SimulatedProcess& process : running_) process.add_pipes(files);
      if (!running_.empty()) poll(files.data(), files.size(), /*timeout=*/1000);
    }
    return status_;
  }

 private:
  void start_what_fits(const std::string& experiment) {
    double used = 0;
    for (const SimulatedProcess& process : running_) used += share_of_machine(process.run());
    for (; !waiting_.empty(); waiting_.pop_front()) {
      study::Run& run = *waiting_.front();
      used += share_of_machine(run);
      if (used > 1 + 1e-9) return;
      study::keep(run, study_.folder, experiment);
      running_.emplace_back(study_, run);
    }
  }

  void collect_ended() {
    for (auto process = running_.begin(); process != running_.end();) {
      study::Run& run = process->run();
      const auto ran = process->advance();
      process = ran ? running_.erase(process) : std::next(process);
      if (ran) say(run, conclude(run, *ran));
    }
  }

  /// Stores the result, and returns it in words.
  std::string conclude(study::Run& run, const Ran& ran) {
    if (ran.status == launch::not_a_number) {
      study::mark_diverged(run);
      return "diverged";
    }
    if (ran.status != launch::done) {
      if (status_ == launch::done) status_ = ran.status;
      return fmt::format("failed with status {}: {}; see {}", ran.status, ran.why,
                         (run.folder / "output").string());
    }
    const auto record = study::done_record(run.folder);
    if (!record)
      throw base::Error(base::Fault::bug,
                        "a run finished, but left no record in " + run.folder.string());
    run.record = record;
    tidy(study_, run);
    return simulated_result_text(*record);
  }

  void say(const study::Run& run, std::string result) {
    const std::size_t number = earlier_ + ++ended_;
    const base::Seconds each = (std::chrono::steady_clock::now() - begun_) / double(ended_);
    if (number < total_)
      result += fmt::format("; about {} left", terminal::spoken(each * double(total_ - number)));
    std::cout << fmt::format("{}/{}  {}: {}\n", number, total_,
                             study::short_name(study_, run.point), result)
              << std::flush;
  }

  const study::Study& study_;
  std::list<study::Run*> waiting_;
  std::list<SimulatedProcess> running_;
  std::size_t total_, earlier_ = 0, ended_ = 0;
  std::chrono::steady_clock::time_point begun_ = std::chrono::steady_clock::now();
  int status_ = launch::done;
};

}  // namespace

void check_kind_of_runs(const study::Study& study, const study::Program& program,
                        const std::string& file) {
  const auto refuse_if = [&](bool wrong, std::string_view why) {
    if (wrong) throw base::Error(base::Fault::usage, fmt::format("{}: {}", file, why));
  };
  const auto is_real = [](const study::Run& run) { return !run.simulated; };
  if (program.runs.empty()) return;
  if (std::ranges::all_of(program.runs, is_real))
    return refuse_if(
        study.tuning || !study.claims.empty(),
        "[tuning] and findings about cases need simulated runs; set simulation.machine");
  refuse_if(std::ranges::any_of(program.runs, is_real),
            "some runs are simulated, and others real; make a study of each kind");
  refuse_if(study.slurm || !study.hosts.empty(),
            "simulated runs use no hosts or [slurm]; run them with --here");
  refuse_if(study.idle.count() > 0 || study.cool_down.count() > 0,
            "simulated runs measure nothing; leave out idle_seconds and cool_down_seconds");
  refuse_if(study.repeats > 1, "simulated runs repeat exactly; use `seeds` in place of `repeats`");
  refuse_if(
      study.resume,
      "an interrupted simulated run starts again, so that its record is whole; leave out `resume`");
}

int run_side_by_side(const study::Study& study, const std::string& experiment,
                     study::Program& program, launch::Signals& signals) {
  // A report must see all trials, or it would name the best of those that have begun.
  for (study::Run& run : program.runs)
    if (program.awaiting_tuning > 0 && run.folder.empty())
      study::keep(run, study.folder, experiment);
  return SimulatedSweep(study, program).run(experiment, signals);
}

}  // namespace parajoule::cli

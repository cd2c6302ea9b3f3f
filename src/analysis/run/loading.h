#pragma once

// The parts of `load_run`, in the order in which it calls them. Only these see a record's steps
// and phases, and nothing outside this folder includes them.

#include <map>
#include <span>
#include <vector>

#include "analysis/run/fold.h"
#include "analysis/run/recent.h"
#include "analysis/run/run.h"
#include "metering/measure/training.h"
#include "metering/store/overview.h"
#include "metering/store/stages.h"

namespace parajoule::run {

inline constexpr energy::Span all_time{base::Seconds(-1e13), base::Seconds(1e13)};
inline constexpr const char* several_trainings =
    "has several trainings; measure each with a command of its own";

/// One step, or in a long run the sums of a block, with the number and the end of its last step.
struct Steps : store::Step {
  std::int64_t count = 1, with_samples = samples > 0 ? 1 : 0;
};

/// A phase of a long run is spread over its block.
struct SummedPhase {
  energy::Span block;
  std::span<const double> joules;  ///< by `ProcessSums::sources`
};

/// The rows of one process, in the order of time.
struct ProcessRows {
  std::vector<store::Phase> phases = {};
  std::vector<SummedPhase> summed = {};  ///< one for each phase of a long run
  std::vector<Steps> steps = {};
  store::ProcessSums sums = {};  ///< They have joules only in a long run.

  /// Makes the sums of a short run.
  void sort_and_sum();
  /// Makes the phases of a long run from its sums. Those of a block lie end to end.
  void lay_out_phases();
};

struct RecordRows {
  const store::Reader& record;
  std::map<int, ProcessRows> processes = {};
  std::vector<store::Stage> stages = {};
  /// The ranks of a measured program that took steps, in the order of `Training::ranks`.
  std::vector<measure::TrainingRank> program = {};
  std::size_t ranks_without_steps = 0;
  std::set<int> without_samples = {};
  bool is_summed = false;  ///< The rows are those of the overview.
  std::vector<store::RegionSums> regions = {};
  std::map<int, std::vector<energy::Series>> series = {};  ///< until the nodes take them
  /// While one of several attempts is analysed, `program` has only its ranks. In `Gpu::ranks`, they
  /// begin at `first_place`.
  energy::Span attempt_span = all_time;
  int first_place = 0;

  energy::Span within_attempt(energy::Span span) const { return span.within(attempt_span); }
  const ProcessRows& of(const Rank& rank) const { return processes.at(rank.process); }
};

/// Returns a setting that is a finite number.
std::optional<double> number_setting(const store::Reader& record, std::string_view key);
/// Returns a setting that is a whole number up to `most`, or else 0.
std::int64_t count_setting(const store::Reader& record, std::string_view key, double most = 1e18);

/// These are the two halves of `load_run`, without its `JobRecord`.
RecordRows load_until_totals(const store::Reader& record, Basis basis, Run& run);  // load.cpp
void load_analysis(RecordRows& rows, Run& run);                                    // load.cpp
void add_figures(int devices, Period& period);                                     // load.cpp
/// Returns `RankPace::own_step`.
base::Seconds own_step_of(const store::ProcessSums& sums);  // load.cpp

RunFacts load_facts(const store::Reader& record);  // load_facts.cpp
/// Adds the notes, the evaluations, and what the trainer or `measure` has found.
void load_outcome(const store::Reader& record, Run& run);                        // load_outcome.cpp
RecordRows load_rows(const store::Reader& record, const Run& run, Basis basis);  // load_rows.cpp
/// Makes `run.training` with its ranks and counts, if any rank trained.
void load_ranks(const RecordRows& rows, Run& run);  // load_ranks.cpp
/// Also sets the span and the totals of `run.whole`.
void load_nodes(RecordRows& rows, Run& run);  // load_nodes.cpp
/// These two set `run.whole` and `run.command` from the nodes. `ranks` are sorted by attempt.
void set_span_of_commands(std::span<const measure::TrainingRank> ranks,
                          Run& run);  // load_nodes.cpp
void add_up_nodes(Run& run);          // load_nodes.cpp
/// These set `run.missing_nodes`, and mark the totals as partial. `ranks` are sorted by attempt.
void load_missing_nodes(const RecordRows& rows, Run& run);  // load_missing.cpp
void find_missing_nodes(std::span<const measure::TrainingRank> ranks, std::size_t without_steps,
                        Run& run);
/// Adds the curves of the sources that count.
void load_curves(const RecordRows& rows, Run& run);   // load_nodes.cpp
void load_regions(const RecordRows& rows, Run& run);  // load_regions.cpp

/// Returns what `command` has beyond as much of `idle` as fits its time. The bias of a sensor holds
/// for the difference. Devices that were `used` get no number, and then neither does their total.
energy::NodeAccount above_idle(const energy::NodeAccount& command, const energy::NodeAccount& idle,
                               const std::map<std::string, std::string>& used = {});

/// Sets the attempts of `run.job`, and calls the rest for each attempt.
void load_attempts(RecordRows& rows, Run& run);  // load_attempts.cpp

/// Returns the scores of the attempt that `rows` and `run.training`, if any, are set to.
std::vector<AttemptScore> load_scores(const RecordRows& rows, const Run& run);  // load_scores.cpp

/// `run` is complete apart from this.
JobRecord job_record_of(const Run& run);  // load_usage.cpp

/// The first has only `now`, the power and the GPUs. Both leave out nodes without series.
Recent load_latest_readings(const store::Reader& record, const Run& run);  // load_recent.cpp
Recent load_recent(const store::Reader& record, const Run& run);           // load_recent.cpp

// The rest needs a training.

/// Finds the attempt's stalls, and makes phases of them. A long run has its phases only after this.
void load_stalls(RecordRows& rows, Run& run, Attempt& attempt);  // load_stalls.cpp

inline constexpr std::string_view standstill_fact = "standstill";
/// Whether some ranks say that they stand still, and none that it is busy.
bool report_standstill(std::span<const measure::TrainingRank> ranks);  // load_standstill.cpp
/// `ranks` are all of one attempt, in their order.
Standstill load_standstill(std::span<const measure::TrainingRank> ranks, const Run& run,
                           energy::Span span, base::Seconds threshold);  // load_standstill.cpp
/// Reads `file:line:function`.
std::optional<Frame> frame_in(std::string_view word);  // load_program.cpp

/// Returns the end of a rank's last step, with the evaluations and checkpoints after it.
base::Seconds last_progress(const store::ProcessSums& sums);  // load_stalls.cpp

/// Many ranks get fewer windows, which bounds the memory of their timelines.
std::vector<energy::Span> windows_of(const Run& run, std::size_t ranks);  // load_attribution.cpp

/// Attributes the run's time and energy, and finds its slow ranks.
void load_attribution(const RecordRows& rows, Run& run);                 // load_attribution.cpp
std::vector<Stage> load_stages(const RecordRows& rows, const Run& run);  // load_stages.cpp
SteadyState load_steady_state(const RecordRows& rows, const Run& run);   // load_steady.cpp
Utilisation load_utilisation(const RecordRows& rows, const Run& run);    // load_utilisation.cpp
/// `attempt` has its cost and its stalls.
RecurringCosts load_recurring_costs(const RecordRows& rows, const Run& run,
                                    const Attempt& attempt);  // load_recurring.cpp
/// Adds the stack samples and the conditions of a program.
void load_program(const RecordRows& rows, Training& training);  // load_program.cpp
/// Returns the share of a rank's waiting that its trace shows to be transfer.
std::optional<double> transfer_share(const Run& run, const Rank& rank);  // load_trace.cpp
/// Names the slow rank of a trace, which has too few steps for the usual test.
void find_late_rank(const store::TraceFacts& trace, std::span<const std::vector<StepTimes>> times,
                    Training& training);  // load_trace.cpp
/// Sets which steps of a trace are settled.
void load_trace(const store::TraceFacts& trace, Training& training);  // load_trace.cpp

}  // namespace parajoule::run

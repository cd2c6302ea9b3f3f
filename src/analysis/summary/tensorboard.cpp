#include "analysis/summary/tensorboard.h"

#include <algorithm>
#include <cctype>
#include <cmath>
#include <map>

#include <fmt/format.h>

#include "analysis/run/earlier_records.h"
#include "analysis/run/global_steps.h"
#include "analysis/run/run.h"
#include "analysis/summary/event_file.h"
#include "base/error.h"
#include "base/utf8.h"
#include "metering/measure/joined_record.h"
#include "metering/store/file_name.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {
namespace {

using base::Seconds;
using run::GlobalStep;
using JoulesByLabel = std::map<energy::Label, double>;

/// Returns the energy of the run within a span, which may reach beyond it.
JoulesByLabel joules_within(const run::Run& run, energy::Span span) {
  const run::Cost cost = run.cost_within(span);
  JoulesByLabel joules;
  for (const energy::Label label : run::labels)
    if (cost.energy(label).value > 0) joules[label] = cost.energy(label).value;
  return joules;
}

/// A record may hold any text, but a file's name may not. Of ASCII, only letters and digits stay;
/// of the rest, all that can be shown.
std::string plain_name(std::string_view name) {
  constexpr std::size_t most_signs = 60, most_bytes = 120;  // two of them fit into NAME_MAX
  std::string plain;
  for (std::size_t signs = 0; signs < most_signs && !name.empty(); ++signs) {
    const base::Sign sign = base::first_sign(name);
    if (plain.size() + sign.bytes.size() > most_bytes) break;
    const bool stays = sign.code && (*sign.code < 0x80 ? std::isalnum(int(*sign.code)) != 0
                                                       : terminal::shown(sign.bytes) == sign.bytes);
    plain += stays ? sign.bytes : "_";
    name.remove_prefix(sign.bytes.size());
  }
  return plain;
}

/// What the earlier records of a job have taken.
struct EarlierWork {
  JoulesByLabel joules = {};
  std::int64_t steps = 0;  ///< The trainer's records go on with their numbers by themselves.
};

JoulesByLabel plus_run(JoulesByLabel totals, const run::Run& run,
                       Seconds until = Seconds(HUGE_VAL)) {
  for (const auto& [label, joules] : joules_within(run, {Seconds(-HUGE_VAL), until}))
    totals[label] += joules;
  return totals;
}

/// One record with steps, on its way into an event file.
class Curves {
 public:
  Curves(const run::Run& run, const EarlierWork& earlier, const std::filesystem::path& folder)
      : run_(run),
        earlier_(earlier),
        start_(std::max(0.0, store::seconds_of_utc(run.header.started_utc))),
        file_(folder / fmt::format("events.out.tfevents.{:010.0f}.parajoule.{}", start_,
                                   plain_name(run.header.id)),
              start_) {}

  void write(const store::Reader& record) {
    std::vector<store::Epoch> evaluations = record.rows<store::Epoch>();
    std::ranges::stable_sort(evaluations, {}, &store::Epoch::seconds);
    auto row = evaluations.begin();
    const auto write_evaluations = [&](Seconds before, std::int64_t step) {
      for (; row != evaluations.end() && row->seconds < before; ++row)
        file_.scalar(fmt::format("{}/{}", row->set, row->metric), row->numerator / row->denominator,
                     {step, start_ + row->seconds.count()});
    };
    std::optional<GlobalStep> held;
    run::each_global_step(record, run_, [&](const GlobalStep& next) {
      if (held) write_step(*held, next.begins_attempt, held->end);
      write_evaluations(next.end, held ? held->number : next.number - 1);
      held = next;
    });
    if (held) {
      write_step(*held, true, Seconds(HUGE_VAL));
      write_evaluations(Seconds(HUGE_VAL), held->number);
    }
    file_.finish();
  }

 private:
  /// The totals are those `until` a moment. They include start-ups and the end, and no rate does.
  void write_step(const GlobalStep& step, bool ends_attempt, Seconds until) {
    const EventFile::Moment at{earlier_.steps + step.number, start_ + step.end.count()};
    file_.scalar("train/loss", step.loss_sum / step.loss_samples, at);
    samples_ += step.samples;
    // A shorter window would show the meters' steps, and TensorBoard shows 1000 points.
    const Seconds window = std::max(Seconds(1), run_.stepped->length() / 1000);
    if (!step.begins_attempt && !ends_attempt && step.end - begin_ < window) return;
    // A killed rank has lost its last steps, and their samples with them.
    if (step.begins_attempt) ranks_ = step.ranks;
    const bool lacks_ranks = run_.is_command() && ends_attempt && step.ranks < ranks_;
    if (!step.begins_attempt && !lacks_ranks) write_rates({begin_, step.end}, at);
    write_totals(plus_run(earlier_.joules, run_, until), at);
    begin_ = step.end;
    samples_ = 0;
  }

  void write_rates(energy::Span span, EventFile::Moment at) {
    const double seconds = span.length().count();
    if (samples_ > 0) file_.scalar("train/samples_per_second", samples_ / seconds, at);
    for (const auto& [label, joules] : joules_within(run_, span)) {
      const std::string name = fmt::format("energy/{}_", energy::name_of(label));
      file_.scalar(name + "watts", joules / seconds, at);
      file_.scalar(name + "joules_per_sample", joules / samples_, at);
      file_.scalar(name + "joules_per_token", joules / samples_ / tokens_per_sample_, at);
    }
  }

  void write_totals(const JoulesByLabel& totals, EventFile::Moment at) {
    const double grams_per_joule =
        run_.conversions.carbon.value_or(NAN) * run_.conversions.pue.value_or(1) / 3.6e6;
    for (const auto& [label, joules] : totals) {
      file_.scalar(fmt::format("energy/{}_joules", energy::name_of(label)), joules, at);
      file_.scalar(fmt::format("energy/{}_co2_grams", energy::name_of(label)),
                   joules * grams_per_joule, at);
    }
  }

  const run::Run& run_;
  const EarlierWork& earlier_;
  const double start_, tokens_per_sample_ = run::tokens_per_sample(run_);
  EventFile file_;
  int ranks_ = 0;       ///< of the attempt
  Seconds begin_{0};    ///< of the next point's window
  double samples_ = 0;  ///< in it so far
};

}  // namespace

Exported write_tensorboard(const store::Reader& record, const std::filesystem::path& logs) {
  std::vector<std::filesystem::path> files = {record.path()};
  const auto missing = run::visit_earlier_records(
      record, [&](const store::Reader& earlier) { files.insert(files.begin(), earlier.path()); });
  store::Run first = measure::open_record(files.front()).run();
  // TensorBoard names each curve after its folder.
  if (const auto simulation = run::simulation_in(record); simulation && simulation->has_trained)
    first.name = fmt::format("simulated {}{} on {} {}",
                             simulation->stand_in.empty() ? "" : simulation->stand_in + " for ",
                             simulation->model, simulation->machine, first.name);
  const auto folder = logs / fmt::format("{}-{}", plain_name(first.name), plain_name(first.id));
  EarlierWork earlier;
  bool written = false;
  for (const auto& file : files) {
    const store::Reader start = measure::open_record(file);
    const run::Run run = run::load_run(start);
    if (run.stepped) {
      std::error_code reported_by_the_file;
      std::filesystem::create_directories(folder, reported_by_the_file);
      Curves(run, earlier, folder).write(start);
      written = true;
    }
    earlier.joules = plus_run(earlier.joules, run);
    if (run.is_command()) earlier.steps += run.job.sum(&run::Attempt::steps);
  }
  if (!written)
    throw base::Error(
        base::Fault::usage,
        fmt::format("the run {} has no training steps, which TensorBoard needs; `measure` records "
                    "them with --torch, if the program trains; --timeline exports any run",
                    record.run().id));
  return {folder, missing};
}

}  // namespace parajoule::summary

#include "analysis/show/exports/tensorboard.h"

#include <algorithm>
#include <cctype>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/global_steps.h"
#include "analysis/run/run.h"
#include "analysis/show/exports/event_file.h"
#include "base/error.h"
#include "base/utf8.h"
#include "metering/measure/joined_record.h"
#include "metering/store/file_name.h"
#include "runs/terminal/table.h"

namespace parajoule::exports {
namespace {

using base::Seconds;
using run::GlobalStep;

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

/// One record with steps, on its way into an event file.
class Curves {
 public:
  /// `run` is that of the record at `place` in `job`.
  Curves(const run::Run& run, const run::Job& job, std::size_t place,
         const std::filesystem::path& folder)
      : run_(run),
        job_(job),
        place_(place),
        // The trainer's records go on with their numbers by themselves.
        steps_before_(run.is_command() ? job.steps_before(place) : 0),
        start_(std::max(0.0, store::seconds_of_utc(run.header.started_utc))),
        file_(folder / fmt::format("events.out.tfevents.{:010.0f}.parajoule.{}", start_,
                                   plain_name(run.header.id)),
              start_) {}

  void write(const store::Reader& record) {
    std::vector<store::Epoch> evaluations = run_.evaluations;
    std::ranges::stable_sort(evaluations, {}, &store::Epoch::seconds);
    auto row = evaluations.begin();
    const auto write_evaluations = [&](Seconds before, std::int64_t step) {
      for (; row != evaluations.end() && row->seconds < before; ++row)
        file_.scalar(fmt::format("{}/{}", row->set, row->metric), row->numerator / row->denominator,
                     {step, start_ + row->seconds.count()});
    };
    std::optional<GlobalStep> held;
    run::each_global_step(record, run_, [&](const GlobalStep& next) {
      if (held) write_step(*held, next.begins_attempt ? Ends::attempt : Ends::nothing);
      write_evaluations(next.end, held ? held->number : next.number - 1);
      held = next;
    });
    if (held) {
      write_step(*held, Ends::record);
      write_evaluations(Seconds(HUGE_VAL), held->number);
    }
    file_.finish();
  }

 private:
  enum class Ends : std::uint8_t { nothing, attempt, record };

  /// The totals include start-ups and the end, and no rate does.
  void write_step(const GlobalStep& step, Ends ends) {
    const bool ends_attempt = ends != Ends::nothing;
    const EventFile::Moment at{steps_before_ + step.number, start_ + step.end.count()};
    file_.scalar("train/loss", step.loss_sum / step.loss_samples, at);
    samples_ += step.samples;
    // A shorter window would show the meters' steps, and TensorBoard shows 1000 points.
    const Seconds window = std::max(Seconds(1), run_.stepped->length() / 1000);
    if (!step.begins_attempt && !ends_attempt && step.end - begin_ < window) return;
    // A killed rank has lost its last steps, and their samples with them.
    if (step.begins_attempt) ranks_ = step.ranks;
    const bool lacks_ranks = run_.is_command() && ends_attempt && step.ranks < ranks_;
    if (!step.begins_attempt && !lacks_ranks) write_rates({begin_, step.end}, at);
    if (ends == Ends::record)
      write_totals(records_at_end(), {}, at);
    else
      write_totals(place_, run_.cost_within({Seconds(-HUGE_VAL), step.end}), at);
    begin_ = step.end;
    samples_ = 0;
  }

  void write_rates(energy::Span span, EventFile::Moment at) {
    const double seconds = span.length().count();
    if (samples_ > 0) file_.scalar("train/samples_per_second", samples_ / seconds, at);
    const run::Cost cost = run_.cost_within(span);
    for (const energy::Label label : run::labels) {
      const double joules = cost.energy(label).value;
      if (joules <= 0) continue;
      const std::string name = fmt::format("energy/{}_", energy::name_of(label));
      file_.scalar(name + "watts", joules / seconds, at);
      file_.scalar(name + "joules_per_sample", joules / samples_, at);
      file_.scalar(name + "joules_per_token", joules / samples_ / tokens_per_sample_, at);
    }
  }

  /// The job's last step also carries the records after it, which have no step of their own.
  std::size_t records_at_end() const {
    for (std::size_t later = place_ + 1; later < job_.records.size(); ++later)
      if (job_.records[later].usage.has_steps) return place_ + 1;
    return job_.records.size();
  }

  /// Writes the totals of the job's first `records`, with a `part` of this one.
  void write_totals(std::size_t records, const run::Cost& part, EventFile::Moment at) {
    constexpr auto carbon = &run::Conversions::carbon;
    const run::Cost cost = job_.usage_before(records).cost() + part;
    for (const energy::Label label : run::labels) {
      if (cost.energy(label).value <= 0) continue;
      const std::string name = fmt::format("energy/{}_", energy::name_of(label));
      file_.scalar(name + "joules", cost.energy(label).value, at);
      file_.scalar(name + "co2_grams",
                   job_.amount_before(records, carbon, label).value_or(NAN) +
                       job_.per_kilowatt_hour(carbon, place_).value_or(NAN) *
                           base::kilowatt_hours(part.energy(label)),
                   at);
    }
  }

  const run::Run& run_;
  const run::Job& job_;
  const std::size_t place_;
  const std::int64_t steps_before_;
  const double start_, tokens_per_sample_ = run::tokens_per_sample(run_);
  EventFile file_;
  int ranks_ = 0;       ///< of the attempt
  Seconds begin_{0};    ///< of the next point's window
  double samples_ = 0;  ///< in it so far
};

}  // namespace

Exported write_tensorboard(const store::Reader& record, const std::filesystem::path& logs) {
  const run::Run last = run::load_run(record);
  run::Job job = last.job;
  job.prepend(run::earlier_attempts(last));
  if (!job.usage().has_steps)
    throw base::Error(
        base::Fault::usage,
        fmt::format("the run {} has no training steps, which TensorBoard needs; `measure` records "
                    "them with --torch, if the program trains; --timeline exports any run",
                    last.header.id));
  store::Run first = run::load_facts(job.records.front().file).header;
  // TensorBoard names each curve after its folder.
  if (const auto& simulation = last.simulation; simulation && simulation->has_trained)
    first.name = fmt::format("simulated {}{} on {} {}",
                             simulation->stand_in.empty() ? "" : simulation->stand_in + " for ",
                             simulation->model, simulation->machine, first.name);
  const auto folder = logs / fmt::format("{}-{}", plain_name(first.name), plain_name(first.id));
  std::error_code reported_by_the_file;
  std::filesystem::create_directories(folder, reported_by_the_file);
  for (std::size_t place = 0; place + 1 < job.records.size(); ++place) {
    if (!job.records[place].usage.has_steps) continue;
    const store::Reader earlier = measure::open_record(job.records[place].file);
    Curves(run::load_run(earlier), job, place, folder).write(earlier);
  }
  if (last.stepped) Curves(last, job, job.records.size() - 1, folder).write(record);
  return {folder, job.missing};
}

}  // namespace parajoule::exports

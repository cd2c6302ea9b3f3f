#include "metering/store/summary.h"

#include <algorithm>
#include <limits>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "base/parse.h"
#include "metering/store/stages.h"

namespace parajoule::store {
namespace {

std::int64_t whole_number(const std::optional<std::string>& text) {
  const auto value = base::leading_number<std::int64_t>(text.value_or(""));
  return std::max<std::int64_t>(value.value_or(0), 0);
}

// The last evaluation of every set gives its scores.
std::vector<Score> last_scores(const std::vector<Epoch>& rows) {
  std::vector<Score> scores;
  for (const Epoch& row : rows) {
    const Score score{row.epoch, row.set, row.metric, row.numerator / row.denominator};
    const auto same = std::ranges::find_if(scores, [&](const Score& each) {
      return each.set == row.set && each.metric == row.metric;
    });
    if (same == scores.end())
      scores.push_back(score);
    else if (same->epoch <= row.epoch)
      *same = score;
  }
  return scores;
}

// The time in which sources were read: of it the energies speak.
Stretch spanning(const Reader& record, const std::pair<base::Seconds, base::Seconds>& metered) {
  const auto [first, last] = metered;
  if (last > first) return {.begin = first, .end = last, .shares = {}};
  return {.begin = base::Seconds(0), .end = record.last_seconds(), .shares = {}};
}

// The steps of a run, and which of them is the first: a run that was resumed does not begin with
// step 0, and not every rank need take every step.
struct Steps {
  std::vector<Step> rows;
  std::int64_t first = std::numeric_limits<std::int64_t>::max();
  std::set<int> training = {};  ///< ranks that took samples
  bool bubble;  ///< The ranks form a pipeline, in which only the last stage records samples.

  explicit Steps(const Reader& record)
      : rows(record.rows<Step>()), bubble(has_bubble(stages_in(record))) {
    for (const Step& step : rows) {
      first = std::min(first, step.step);
      if (trains(step)) training.insert(step.rank);
    }
  }
  bool trains(const Step& step) const { return bubble || step.samples > 0; }
  std::int64_t place(const Step& step) const { return step.step - first; }
};

void add_steps(const Steps& steps, std::int64_t left_out, Stretch& stretch) {
  for (const Step& step : steps.rows) {
    if (steps.place(step) < left_out) continue;
    stretch.samples += step.samples;
    stretch.passes += steps.trains(step) ? 1 : 0;
    stretch.sent_bytes += step.sent_bytes;
    stretch.waited += step.waited;
  }
  stretch.devices = int(steps.training.size());
}

void add_shares(const std::vector<Phase>& spans, const Steps& steps, Stretch& stretch) {
  const base::Seconds all = stretch.length() * stretch.devices;
  if (all <= base::Seconds(0)) return;
  std::map<std::string, base::Seconds> spent;
  for (const Phase& phase : spans) {
    const base::Seconds begin = std::max(phase.begin, stretch.begin);
    const base::Seconds inside = std::min(phase.end, stretch.end) - begin;
    if (inside > base::Seconds(0) && steps.training.contains(phase.rank))
      spent[phase.name] += inside;
  }
  base::Seconds known{0};
  for (const std::string_view name : phases) {
    const base::Seconds time = spent[std::string(name)];
    const bool bubble = steps.bubble && name == "exposed_communication";
    stretch.shares.push_back({std::string(bubble ? "pipeline_bubble" : name), time / all});
    known += time;
  }
  stretch.shares.push_back({"other", std::max(0.0, (all - known) / all)});
}

// What an imported run did, its settings say: it has no steps.
void add_imported(const Reader& record, Stretch& stretch) {
  stretch.devices =
      int(std::min<std::int64_t>(whole_number(record.setting("devices")), 100'000'000));
  stretch.samples = whole_number(record.setting("samples"));
  stretch.passes = whole_number(record.setting("passes"));
}

// When the last rank had done its first steps, as many as are left out; none if no rank went on.
std::optional<base::Seconds> settled_at(const Steps& steps, std::int64_t left_out) {
  std::optional<base::Seconds> at;
  bool went_on = false;
  for (const Step& step : steps.rows) {
    if (steps.place(step) == left_out - 1) at = std::max(at.value_or(step.seconds), step.seconds);
    went_on = went_on || steps.place(step) >= left_out;
  }
  return went_on ? at : std::nullopt;
}

std::map<int, std::int64_t> peaks_in(const Reader& record) {
  std::map<int, std::int64_t> peaks;
  for (const Note& note : record.rows<Note>())
    if (note.rank && note.text.starts_with(peak_memory))
      peaks[*note.rank] = whole_number(note.text.substr(peak_memory.size()));
  return peaks;
}

}  // namespace

Summary summarise(const Reader& record,
                  const std::optional<std::pair<base::Seconds, base::Seconds>>& metered) {
  const Steps steps(record);
  std::vector<Epoch> epochs = record.rows<Epoch>();
  // An evaluation within an epoch is no result of it.
  std::erase_if(epochs, [](const Epoch& row) { return row.set == "interim"; });
  std::set<std::int64_t> evaluated;
  for (const Epoch& row : epochs) evaluated.insert(row.epoch);

  Summary summary{.run = record.run(),
                  .standing = record.standing(),
                  .epochs = std::int64_t(evaluated.size()),
                  .scores = last_scores(epochs),
                  .whole = spanning(record, metered ? *metered : record.metered()),
                  .settled = {},
                  .settling_steps = whole_number(record.setting("settling_steps"))};
  summary.peak_bytes = peaks_in(record);
  add_steps(steps, 0, summary.whole);
  const std::vector<Phase> spans = record.rows<Phase>();
  add_shares(spans, steps, summary.whole);
  if (summary.run.kind == Kind::import && steps.rows.empty()) add_imported(record, summary.whole);
  const auto settled = settled_at(steps, summary.settling_steps);
  if (settled && *settled < summary.whole.end) {
    Stretch& stretch = summary.settled.emplace();
    stretch.begin = *settled;
    stretch.end = summary.whole.end;
    add_steps(steps, summary.settling_steps, stretch);
    add_shares(spans, steps, stretch);
  }
  return summary;
}

}  // namespace parajoule::store

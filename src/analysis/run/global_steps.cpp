#include "analysis/run/global_steps.h"

#include <algorithm>
#include <cmath>
#include <map>

#include "metering/store/contents.h"
#include "metering/store/settings.h"

namespace parajoule::run {

void each_global_step(const store::Reader& record, const Run& run,
                      const std::function<void(const GlobalStep&)>& visit) {
  std::map<int, std::int64_t> steps_before;  // by process
  for (std::int64_t steps = 0; const Attempt& attempt : run.job.attempts) {
    for (const int process : attempt.processes) steps_before[process] = steps;
    steps += attempt.steps;
  }
  const auto number_of = [&](const store::Step& row) {
    return steps_before[row.rank] + row.step + 1;
  };
  using Ordered = store::ChunksInOrder<store::Step>;
  Ordered chunks(record.contents().chunks<store::Step>(Ordered::chunk_size),
                 [&](const store::Step& row) { return double(number_of(row)); });
  const auto given = store::number_in<double>(run.settings, "samples_per_step");
  std::map<std::int64_t, GlobalStep> open;
  std::optional<base::Seconds> latest;
  for (std::vector<store::Step> rows; !chunks.empty(); rows.clear()) {
    chunks.append_next(rows);
    for (const store::Step& row : rows) {
      GlobalStep& step = open[number_of(row)];
      step.number = number_of(row);
      step.begins_attempt = row.step == 0;
      step.end = std::max(step.end, row.seconds);
      ++step.ranks;
      if (!run.without_samples.contains(row.rank)) step.samples += double(row.samples);
      if (std::isnan(row.loss)) continue;
      step.loss_sum += row.loss * double(row.samples);
      step.loss_samples += double(row.samples);
    }
    for (; !open.empty() && double(open.begin()->first) < chunks.next_key();
         open.erase(open.begin())) {
      GlobalStep& step = open.begin()->second;
      step.samples = given.value_or(step.samples);
      step.begins_attempt |= !latest;
      // An asynchronous rank may finish an earlier step later.
      latest = step.end = std::max(step.end, latest.value_or(step.end));
      visit(step);
    }
  }
}

double tokens_per_sample(const Run& run) {
  const auto number = [&](const char* key) { return store::number_in<double>(run.settings, key); };
  if (const auto known = number("tokens_per_sample")) return *known;
  const auto steps =
      double(run.training ? run.training->steps : run.whole.passes / std::max(1, run.whole.ranks));
  double samples = double(run.whole.samples), tokens = 0;
  for (const Rank& rank : run.training ? run.training->ranks : std::span<const Rank>())
    tokens += double(rank.tokens);
  if (const auto given = number("samples_per_step")) samples = *given * steps;
  if (const auto given = number("tokens_per_step")) tokens = *given * steps;
  return tokens > 0 ? tokens / samples : NAN;
}

}  // namespace parajoule::run

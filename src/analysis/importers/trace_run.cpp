// The reduced traces of a job's ranks as the rows of one record.

#include <algorithm>
#include <cmath>
#include <filesystem>
#include <functional>
#include <map>
#include <numeric>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/importers/trace_rank.h"
#include "base/utf8.h"
#include "metering/measure/training.h"

namespace parajoule::importers::kineto {
namespace {

using store::TraceFacts;
using store::TraceItem;
using Items = std::vector<TraceItem>;

/// Adds up the items with the same name and kind, and puts the longest first.
Items merged(const Items& items) {
  std::map<std::pair<std::string_view, std::string_view>, TraceItem> sums;
  for (const TraceItem& item : items) {
    TraceItem& sum = sums[{item.name, item.kind}];
    sum = {item.name, item.kind, sum.time + item.time, sum.count + item.count};
  }
  Items all;
  for (auto& [key, sum] : sums) all.push_back(std::move(sum));
  std::ranges::stable_sort(all, std::greater(), &TraceItem::time);
  return all;
}

Items kinds_of(Items items) {
  for (TraceItem& item : items) item.name.clear();
  return merged(items);
}

/// Keeps the longest items, and the few longest of each kind.
void shorten(Items& items) {
  constexpr int most_items = 20, most_of_kind = 3;
  std::map<std::string, int> kept_of_kind;
  int place = 0;
  std::erase_if(items, [&](const TraceItem& item) {
    const bool leads_kind = ++kept_of_kind[item.kind] <= most_of_kind;
    return ++place > most_items && !leads_kind;
  });
}

TraceFacts facts_of(std::span<const RankTrace> ranks) {
  TraceFacts all = ranks.front().facts;
  constexpr Items TraceFacts::* lists[] = {&TraceFacts::kernels, &TraceFacts::operators,
                                           &TraceFacts::gaps, &TraceFacts::collectives};
  for (const RankTrace& rank : ranks.subspan(1)) {
    for (const auto time :
         {&TraceFacts::loop, &TraceFacts::computing, &TraceFacts::copying,
          &TraceFacts::exposed_communication, &TraceFacts::idle, &TraceFacts::communication})
      all.*time += rank.facts.*time;
    for (const auto list : lists)
      std::ranges::copy(rank.facts.*list, std::back_inserter(all.*list));
    all.loads_without_workers |= rank.facts.loads_without_workers;
  }
  all.kinds = kinds_of(all.on_gpus ? all.kernels : all.operators);
  all.gap_kinds = kinds_of(all.gaps);
  for (const auto list : lists) shorten(all.*list = merged(all.*list));
  return all;
}

void add_matching(const Matching& matching, TraceFacts& facts) {
  facts.matched_collectives = matching.collectives;
  facts.ranks = matching.ranks;
  const base::Seconds start_wait =
      seconds_of(std::reduce(matching.start_waits.begin(), matching.start_waits.end()));
  if (start_wait <= base::Seconds(0)) return;
  for (TraceItem& item : facts.collectives)
    item.time *= 1 - start_wait / facts.exposed_communication;
  for (const auto time :
       {&TraceFacts::loop, &TraceFacts::exposed_communication, &TraceFacts::communication})
    facts.*time -= start_wait;
}

/// Returns the ranks' stages if they are a pipeline. Its first stage sends before it receives, and
/// each further one sends later than the one before.
std::vector<std::optional<int>> stages_of(std::span<const RankTrace> ranks,
                                          std::span<const Time> shifts) {
  std::vector<std::optional<int>> stages(ranks.size());
  std::vector<std::tuple<bool, Time, std::size_t>> order;
  for (std::size_t i = 0; i < ranks.size(); ++i)
    if (const auto sent = ranks[i].first_send)
      order.emplace_back(!ranks[i].sends_before_receiving, *sent + shifts[i], i);
  const auto replicas =
      std::size_t(std::ranges::count(ranks, true, &RankTrace::sends_before_receiving));
  if (order.size() < ranks.size() || replicas == 0 || replicas == ranks.size() ||
      ranks.size() % replicas != 0)
    return stages;
  std::ranges::sort(order);
  for (std::size_t i = 0; i < order.size(); ++i) stages[std::get<2>(order[i])] = int(i / replicas);
  return stages;
}

/// Writes one rank's steps and phases.
class RowWriter {
 public:
  RowWriter(const RankTrace& trace, Time shift, OldRun& run)
      : trace_(trace), rank_(trace.rank.value_or(0)), shift_(shift), run_(run) {}

  void add_steps(std::size_t count) {
    const std::span steps = std::span(trace_.steps.spans).first(count);
    for (const NamedSpan& named : trace_.steps.phases)
      if (named.span.end <= steps.back().end) add_phase(named);
    for (std::int64_t number = 0; const Span step : steps)
      run_.steps.push_back({.rank = rank_,
                            .step = number++,
                            .seconds = seconds_of(step.end + shift_),
                            .samples = 0,
                            .loss = NAN,
                            .sent_bytes = 0,
                            .waited = seconds_of(time_within(trace_.exposed, step))});
  }

 private:
  /// The time between steps has rows too, or the loop would lack its ends.
  void add_row(std::string_view name, Span span) {
    if (span.length() > 0)
      run_.phases.push_back({rank_, std::string(name), seconds_of(span.begin + shift_),
                             seconds_of(span.end + shift_)});
  }

  /// Of many waits in a phase, neighbours share a row with their total time.
  void add_phase(NamedSpan named) {
    constexpr std::size_t most_waits = 16;
    const Spans waits = within(trace_.exposed, named.span);
    const std::size_t together = (waits.size() + most_waits - 1) / most_waits;
    for (std::size_t first = 0; first < waits.size(); first += together) {
      const Time end = waits[std::min(first + together, waits.size()) - 1].end;
      const Time begin = end - time_within(waits, {named.span.begin, end});
      add_row(named.phase, {named.span.begin, begin});
      add_row(phase::waiting, {begin, end});
      named.span.begin = end;
    }
    add_row(named.phase, named.span);
  }

  const RankTrace& trace_;
  int rank_;
  Time shift_;
  OldRun& run_;
};

/// A single trace gives its own name, and several that of their folder.
std::string name_of(std::span<const RankTrace> ranks) {
  const std::filesystem::path file =
      std::filesystem::absolute(ranks.front().path).lexically_normal();
  const std::string name = (ranks.size() > 1 ? file.parent_path() : file).filename().string();
  const std::string stem =
      ranks.size() > 1 ? name
                       : name.substr(0, std::min(name.find(".pt.trace"), name.find(".json")));
  return stem.empty() ? "trace" : base::valid_utf8(stem);
}

void add_rank_settings(std::span<const RankTrace> ranks, std::span<const Time> shifts,
                       std::span<const Time> start_waits, OldRun& run) {
  const std::vector<std::optional<int>> stages = stages_of(ranks, shifts);
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const RankTrace& trace = ranks[i];
    const int number = trace.rank.value_or(0);
    measure::TrainingRank rank{
        .process = number,
        .rank = number,
        .node = 0,
        .ranks = std::max(trace.world_size, ranks.back().rank.value_or(0) + 1),
        .stage = stages[i]};
    if (!trace.library.empty()) rank.facts.emplace("library", trace.library);
    if (trace.gpu) rank.facts.emplace("gpu_index", std::to_string(*trace.gpu));
    if (start_waits[i] > 0)
      rank.facts.emplace("start_wait_seconds", fmt::to_string(seconds_of(start_waits[i]).count()));
    measure::add_rank_settings(rank, "import", run.settings);
  }
}

/// Returns the number of steps that all ranks have.
std::size_t common_steps(std::span<const RankTrace> ranks, OldRun& run) {
  const auto count = [](const RankTrace& rank) { return rank.steps.spans.size(); };
  const auto [fewest, most] = std::ranges::minmax_element(ranks, {}, count);
  if (count(*fewest) < count(*most))
    add_warning(run, fmt::format("rank {} has only {} of {} steps, so no more count of the others",
                                 fewest->rank.value_or(0), count(*fewest), count(*most)));
  return count(*fewest);
}

/// Returns a text such as "1, 4-7" of the job's ranks that have no trace.
std::string missing_ranks_text(std::span<const RankTrace> ranks) {
  std::vector<std::string> ranges;
  int next = 0;
  const auto add_until = [&](int end) {
    if (next < end)
      ranges.push_back(next + 1 == end ? std::to_string(next)
                                       : fmt::format("{}-{}", next, end - 1));
    next = end + 1;
  };
  for (const RankTrace& rank : ranks) add_until(rank.rank.value_or(0));
  add_until(ranks.front().world_size);
  return fmt::to_string(fmt::join(ranges, ", "));
}

}  // namespace

OldRun run_of(std::span<const RankTrace> ranks) {
  OldRun run{.name = name_of(ranks), .nodes = {unknown_node(0, "")}};
  for (const RankTrace& rank : ranks)
    for (const std::string& warning : rank.warnings)
      add_warning(run,
                  base::valid_utf8(fmt::format(
                      "{} {}", std::filesystem::path(rank.path).filename().string(), warning)));
  TraceFacts facts = facts_of(ranks);
  std::vector<Time> shifts;
  for (const RankTrace& rank : ranks) shifts.push_back(rank.base_time - ranks.front().start());
  const Matching matching = match_collectives(ranks, shifts);
  add_matching(matching, facts);
  if (const std::string missing = missing_ranks_text(ranks); !missing.empty())
    add_warning(run, "ranks without a usable trace: " + missing);
  Time earliest = 0;
  for (std::size_t i = 0; i < ranks.size(); ++i)
    earliest = std::min(earliest, ranks[i].loop().begin + shifts[i]);
  run.started_utc = utc_of(ranks.front().start() + earliest);
  const std::size_t steps = common_steps(ranks, run);
  for (std::size_t i = 0; i < ranks.size(); ++i)
    RowWriter(ranks[i], shifts[i] - earliest, run).add_steps(steps);
  add_rank_settings(ranks, shifts, matching.start_waits, run);
  set(run, "hardware", facts.gpu_model);
  std::ranges::move(store::settings_of(facts), std::back_inserter(run.settings));
  return run;
}

}  // namespace parajoule::importers::kineto

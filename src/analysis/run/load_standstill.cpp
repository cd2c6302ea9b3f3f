// Compares what the ranks have reported of a standstill. A rank is named only on evidence: that it
// does not wait is not enough, because the others may wait in a group without it.

#include <algorithm>
#include <tuple>

#include "analysis/run/loading.h"
#include "base/parse.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using measure::TrainingRank;
using Counts = std::map<std::string, std::int64_t>;  ///< of the collectives begun, by group
using Trail = std::vector<Frame>;                    ///< the latest collectives, up to this one

struct RankReport {
  int rank = 0;
  RankPlace place = {};
  Counts counts = {};
  Trail trail = {};
  bool is_current = false;  ///< Its record goes on until the standstill.
  bool has_stage = false;

  bool waits() const { return place.state == RankState::waits || place.state == RankState::gpu; }
  bool is_absent() const {
    return place.state == RankState::silent || place.state == RankState::ended;
  }
  bool is_busy() const {
    return place.state == RankState::pauses || place.state == RankState::runs;
  }
  /// Messages count as collectives in some backends, so the counts of such ranks may differ.
  bool sends_messages() const {
    return has_stage || place.operation == "send" || place.operation == "recv";
  }
  auto where() const { return std::tie(place.state, place.operation, place.frames); }
};
using RankReports = std::vector<const RankReport*>;

// Reading the reports.

std::vector<std::string> parts_between(char separator, std::string_view text) {
  std::vector<std::string> parts;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(separator), text.size());
    parts.emplace_back(text.substr(0, end));
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return parts;
}

std::vector<Frame> frames_in(std::string_view text) {
  constexpr std::size_t most = 64;
  std::vector<Frame> frames;
  for (const std::string& word : parts_between(',', text))
    if (auto frame = frame_in(word); frame && frames.size() < most)
      frames.push_back(*std::move(frame));
  return frames;
}

/// Reads `<state> <operation> <frames> <counts> <trail>`. Any other text leaves the rank silent.
RankReport report_of(const TrainingRank& rank) {
  constexpr std::size_t fields = 5;
  using enum RankState;
  RankReport report{.rank = rank.rank, .has_stage = rank.stage.has_value()};
  const std::vector<std::string> words = parts_between(' ', rank.fact(standstill_fact));
  for (const RankState state : {stands, loads, pauses, runs, gpu, waits})
    if (words.size() == fields && words[0] == key_of(state)) report.place.state = state;
  if (report.place.state == silent) return report;
  if (words[1] != "-") report.place.operation = lines::decoded(words[1]);
  report.place.frames = frames_in(words[2]);
  for (const std::string& group : parts_between(',', words[3]))
    if (const auto parts = parts_between('=', group); parts.size() == 2)
      if (const auto count = base::parse_number<std::int64_t>(parts[1]))
        report.counts[parts[0]] = *count;
  report.trail = frames_in(words[4]);
  return report;
}

/// Ranks that the record lacks are silent.
std::vector<RankReport> reports_of(std::span<const TrainingRank> ranks, const Run& run,
                                   const Standstill& standstill) {
  constexpr Seconds together{3};  // A launcher ends the other ranks within this time.
  const Seconds earliest = standstill.span.begin - standstill.threshold;
  std::map<int, Seconds> recorded;
  for (const Node& node : run.nodes) recorded[node.machine.node] = node.account.span.end;
  std::vector<RankReport> reports;
  for (const TrainingRank& rank : ranks) {
    RankReport report = report_of(rank);
    const bool has_ended = rank.ended && *rank.ended + together < standstill.span.end;
    if (recorded.contains(rank.node) && recorded[rank.node] < earliest)
      report = {.rank = rank.rank};
    if (has_ended && (report.is_absent() || report.place.state == RankState::runs))
      report = {.rank = rank.rank, .place = {.state = RankState::ended}};
    report.is_current = rank.stepped && rank.stepped->end >= earliest;
    reports.push_back(std::move(report));
  }
  constexpr int most_ranks = 200'000;  // A damaged record may claim any number.
  for (int rank = 0; !ranks.empty() && rank < std::min(ranks.front().ranks, most_ranks); ++rank)
    if (!std::ranges::binary_search(ranks, rank, {}, &TrainingRank::rank))
      reports.push_back({.rank = rank});
  std::ranges::stable_sort(reports, {}, &RankReport::rank);
  return reports;
}

// Ranks that have not come to a collective.

bool are_in_one_place(const RankReports& ranks) {
  return std::ranges::all_of(
      ranks, [&](const RankReport* rank) { return rank->where() == ranks.front()->where(); });
}

bool have_one_group(const RankReports& ranks) {
  return std::ranges::all_of(ranks, [](const RankReport* rank) { return rank->counts.size() < 2; });
}

/// Returns for each group the count that `choose` prefers.
Counts extreme_counts(const RankReports& ranks, const auto& choose) {
  Counts extremes;
  for (const RankReport* rank : ranks)
    for (const auto& [group, count] : rank->counts)
      if (const auto [known, is_new] = extremes.emplace(group, count); !is_new)
        known->second = choose(known->second, count);
  return extremes;
}

/// Returns those of `others` that have not begun a collective which a waiting rank has. One that is
/// itself ahead of another may wait for it in a call that is not seen.
RankReports late_ranks(const RankReports& waiting, RankReports others) {
  const Counts most = extreme_counts(waiting, std::ranges::max);
  const Counts fewest = extreme_counts(others, std::ranges::min);
  std::erase_if(others, [&](const RankReport* rank) {
    bool is_behind = false, is_ahead = false;
    for (const auto& [group, count] : rank->counts) {
      is_behind |= most.contains(group) && count < most.at(group);
      is_ahead |= count > fewest.at(group);
    }
    return !is_behind || is_ahead;
  });
  return others;
}

void blame(const RankReports& ranks, Standstill::Cause cause, Standstill& standstill) {
  standstill.cause = cause;
  for (const RankReport* rank : ranks) standstill.culprits.push_back(rank->rank);
}

/// Of late ranks in different places, one may wait for another: for a lock, or for a file.
void blame_late_ranks(const RankReports& late, Standstill& standstill) {
  if (std::ranges::any_of(late, &RankReport::is_busy))
    standstill.cause = Standstill::Cause::pause;
  else if (!late.empty() && are_in_one_place(late))
    blame(late, Standstill::Cause::late, standstill);
}

/// These ranks have no counts, so they must be in the only group. A report may also be on its way.
void blame_absent_ranks(const RankReports& waiting, const RankReports& absent,
                        Standstill& standstill) {
  const bool had_time = absent.front()->place.state == RankState::ended ||
                        standstill.span.length() > standstill.threshold;
  if (had_time && absent.size() <= waiting.size() && have_one_group(waiting) &&
      are_in_one_place(absent) && std::ranges::all_of(absent, &RankReport::is_current))
    blame(absent, Standstill::Cause::late, standstill);
}

// Ranks that wait in different collectives.

/// Returns the collective that a rank has left out after `trail[place]`: one that has always
/// followed there, before the one to which the rank has now gone straight.
std::optional<Frame> left_out_after(const Trail& trail, std::size_t place) {
  std::optional<Frame> usual;
  bool came_later = false;
  for (std::size_t i = 0; i < trail.size() - 1; ++i) {
    came_later |= usual && i <= place && trail[i] == trail[place + 1];
    if (i == place || trail[i] != trail[place]) continue;
    if (trail[i + 1] == trail[place + 1] || (usual && trail[i + 1] != usual)) return {};
    usual = trail[i + 1];
  }
  return came_later ? usual : std::nullopt;
}

/// The latest collectives count, because the ranks' trails may begin at different ones.
std::optional<std::pair<Frame, Frame>> latest_omission(const Trail& trail) {
  constexpr std::size_t latest = 8;
  for (std::size_t back = 2; back <= std::min(latest, trail.size()); ++back)
    if (const auto left_out = left_out_after(trail, trail.size() - back))
      return std::pair(trail[trail.size() - back], *left_out);
  return {};
}

/// Whether a rank has never gone from the first collective to any but the second.
bool keeps_to(const Trail& trail, const std::pair<Frame, Frame>& order) {
  const auto departs = [&](const Frame& one, const Frame& next) {
    return one == order.first && next != order.second;
  };
  return std::ranges::contains(trail, order.second) && trail.back() != order.first &&
         std::ranges::adjacent_find(trail, departs) == trail.end();
}

void blame_skipping_ranks(const RankReports& ranks, Standstill& standstill) {
  std::map<std::pair<Frame, Frame>, RankReports> omissions;
  for (const RankReport* rank : ranks)
    if (const auto omission = latest_omission(rank->trail)) omissions[*omission].push_back(rank);
  std::erase_if(omissions, [&](const auto& omission) {
    return std::ranges::none_of(
        ranks, [&](const RankReport* rank) { return keeps_to(rank->trail, omission.first); });
  });
  if (omissions.size() != 1) return;
  standstill.skipped = omissions.begin()->first.second;
  blame(omissions.begin()->second, Standstill::Cause::skipped, standstill);
}

/// Whether two ranks have come to the same point, and call different kinds of collectives there.
bool disagree(const RankReport& one, const RankReport& other) {
  const auto previous = [](const Trail& trail) {
    return trail.size() > 1 ? std::optional(trail.end()[-2]) : std::nullopt;
  };
  const bool are_level = (!one.counts.empty() && one.counts == other.counts) ||
                         (previous(one.trail) && previous(one.trail) == previous(other.trail));
  return are_level && !one.place.operation.empty() && !other.place.operation.empty() &&
         one.place.operation != other.place.operation;
}

void blame_lone_rank(const RankReports& ranks, Standstill& standstill) {
  if (ranks.size() < 3 || !have_one_group(ranks)) return;
  const RankReport* usual = ranks[ranks[0]->where() == ranks[1]->where() ? 0 : 2];
  RankReports odd = ranks;
  std::erase_if(odd, [&](const RankReport* rank) { return rank->where() == usual->where(); });
  if (odd.size() == 1 && disagree(*odd.front(), *usual))
    blame(odd, Standstill::Cause::alone, standstill);
}

void find_culprits(std::span<const RankReport> reports, Standstill& standstill) {
  RankReports waiting, absent, others;
  for (const RankReport& rank : reports)
    (rank.waits() ? waiting : rank.is_absent() ? absent : others).push_back(&rank);
  if (waiting.empty()) return;
  const bool has_messages = std::ranges::any_of(waiting, &RankReport::sends_messages);
  const bool has_counts = !has_messages && !waiting.front()->counts.empty();
  const bool is_seen_waiting = std::ranges::any_of(
      waiting, [](const RankReport* rank) { return rank->place.state == RankState::waits; });
  if (has_counts && !others.empty())
    return blame_late_ranks(late_ranks(waiting, others), standstill);
  if (!is_seen_waiting || (!others.empty() && !absent.empty())) return;
  if (!others.empty()) return blame_late_ranks(others, standstill);
  if (!absent.empty()) return blame_absent_ranks(waiting, absent, standstill);
  if (has_messages || are_in_one_place(waiting)) return;
  blame_skipping_ranks(waiting, standstill);
  if (standstill.culprits.empty()) blame_lone_rank(waiting, standstill);
}

std::vector<RankPlace> places_of(std::span<const RankReport> reports,
                                 const std::vector<int>& culprits) {
  std::map<std::tuple<RankState, std::string, std::vector<Frame>>, RankPlace> grouped;
  for (const RankReport& rank : reports)
    grouped.try_emplace(rank.where(), rank.place).first->second.ranks.push_back(rank.rank);
  std::vector<RankPlace> places;
  for (auto& [where, place] : grouped) places.push_back(std::move(place));
  std::ranges::stable_sort(places, {}, [&](const RankPlace& place) {
    return std::tuple(!std::ranges::binary_search(culprits, place.ranks.front()),
                      place.state >= RankState::gpu, place.ranks.size());
  });
  return places;
}

}  // namespace

bool report_standstill(std::span<const TrainingRank> ranks) {
  bool stands = false;
  for (const TrainingRank& rank : ranks) {
    const RankReport report = report_of(rank);
    if (report.is_busy()) return false;
    stands |= !report.is_absent();
  }
  return stands;
}

Standstill load_standstill(std::span<const TrainingRank> ranks, const Run& run, energy::Span span,
                           Seconds threshold) {
  Standstill standstill{.span = span, .threshold = threshold};
  const std::vector<RankReport> reports = reports_of(ranks, run, standstill);
  const bool is_one_training =
      std::ranges::adjacent_find(ranks, {}, &TrainingRank::rank) == ranks.end();
  if (is_one_training) find_culprits(reports, standstill);
  standstill.places = places_of(reports, standstill.culprits);
  return standstill;
}

}  // namespace parajoule::run

// The ranks of a collective leave it together, which aligns their clocks. A rank's time in it
// before the last one has entered is waiting for that rank, and only the rest is transfer.

#include <algorithm>
#include <map>
#include <tuple>

#include "analysis/importers/trace_rank.h"

namespace parajoule::importers::kineto {
namespace {

struct Member {
  std::size_t place;  ///< of its rank
  Span span;
};
using Match = std::vector<Member>;

/// Ranks start the collectives of a group in the same order. If a step's counts differ between
/// ranks, or a member's trace is missing, nothing of it is matched.
std::vector<Match> matches_of(std::span<const RankTrace> ranks) {
  struct Series {
    std::size_t members = 0;
    std::map<std::size_t, std::vector<Span>> spans = {};
  };
  std::map<std::tuple<std::size_t, std::uint64_t, std::string_view>, Series> all;
  for (std::size_t place = 0; place < ranks.size(); ++place)
    for (const Collective& collective : ranks[place].collectives) {
      if (collective.name == send_and_receive) continue;
      Series& series = all[{collective.step, collective.group, collective.name}];
      series.members =
          std::size_t(collective.group_size > 0 ? collective.group_size : ranks[place].world_size);
      series.spans[place].push_back(collective.span);
    }
  std::vector<Match> matches;
  for (const auto& [key, series] : all) {
    const std::size_t count = series.spans.begin()->second.size();
    const auto has_all = [&](const auto& rank) { return rank.second.size() == count; };
    if (series.spans.size() < std::max<std::size_t>(2, series.members) ||
        !std::ranges::all_of(series.spans, has_all))
      continue;
    for (std::size_t i = 0; i < count; ++i) {
      Match& match = matches.emplace_back();
      for (const auto& [place, spans] : series.spans) match.push_back({place, spans[i]});
    }
  }
  return matches;
}

Time median_of(std::vector<Time>& times) {
  const auto middle = times.begin() + std::ssize(times) / 2;
  std::ranges::nth_element(times, middle);
  return *middle;
}

/// Aligns the ranks that share collectives with aligned ones. Returns false if there is none.
bool align_neighbours(std::span<const Match> matches, std::vector<bool>& is_aligned,
                      std::span<Time> shifts) {
  std::map<std::size_t, std::vector<Time>> proposals;
  for (const Match& match : matches) {
    const auto known =
        std::ranges::find_if(match, [&](const Member& member) { return is_aligned[member.place]; });
    if (known == match.end()) continue;
    for (const Member& member : match)
      if (!is_aligned[member.place])
        proposals[member.place].push_back(known->span.end - member.span.end + shifts[known->place]);
  }
  for (auto& [place, proposed] : proposals) {
    shifts[place] = median_of(proposed);
    is_aligned[place] = true;
  }
  return !proposals.empty();
}

void align_clocks(std::span<const Match> matches, std::span<Time> shifts) {
  std::vector<bool> is_aligned(shifts.size());
  for (std::size_t first = 0; first < shifts.size(); ++first) {
    if (is_aligned[first]) continue;
    is_aligned[first] = true;
    while (align_neighbours(matches, is_aligned, shifts)) {
    }
  }
}

}  // namespace

void match_collectives(std::span<const RankTrace> ranks, std::span<Time> shifts,
                       store::TraceFacts& facts) {
  constexpr Time clock_error = 200 * microsecond;
  const std::vector<Match> matches = matches_of(ranks);
  if (matches.empty()) return;
  const std::vector<Time> by_wall_clock(shifts.begin(), shifts.end());
  align_clocks(matches, shifts);
  for (std::size_t i = 0; i < ranks.size(); ++i)
    facts.ranks.push_back({.rank = ranks[i].rank.value_or(0),
                           .clock_offset = seconds_of(shifts[i] - by_wall_clock[i])});
  const auto entry = [&](const Member& member) { return member.span.begin + shifts[member.place]; };
  const auto exit = [&](const Member& member) { return member.span.end + shifts[member.place]; };
  std::vector<std::vector<Span>> late(ranks.size()), matched(ranks.size());
  for (const Match& match : matches) {
    const Member last = std::ranges::max(match, {}, entry);
    // Ranks that were never in it at the same time were in different collectives.
    if (exit(std::ranges::min(match, {}, exit)) + clock_error < entry(last)) continue;
    ++facts.matched_collectives;
    ++facts.ranks[last.place].times_last;
    for (const auto& [place, span] : match) {
      const Span waited{span.begin, std::min(span.end, entry(last) - shifts[place])};
      facts.ranks[last.place].caused_wait += seconds_of(time_within(ranks[place].exposed, waited));
      late[place].push_back(waited);
      matched[place].push_back(span);
    }
  }
  base::Seconds all_late{0}, all_caused{0};
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const auto exposed_in = [&](std::vector<Span> spans) {
      Time sum = 0;
      for (const Span span : union_of(std::move(spans))) sum += time_within(ranks[i].exposed, span);
      return seconds_of(sum);
    };
    store::TraceRank& rank = facts.ranks[i];
    rank.late_wait = exposed_in(std::move(late[i]));
    rank.transfer = exposed_in(std::move(matched[i])) - rank.late_wait;
    all_late += rank.late_wait;
    all_caused += rank.caused_wait;
  }
  // A wait in several collectives at once was blamed for each.
  if (all_caused > all_late)
    for (store::TraceRank& rank : facts.ranks) rank.caused_wait *= all_late / all_caused;
}

}  // namespace parajoule::importers::kineto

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
      if (collective.name == store::send_and_receive) continue;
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

/// Divides the ranks' exposed time in matched collectives. The clocks are aligned.
class WaitDivider {
 public:
  WaitDivider(std::span<const RankTrace> traces, std::span<const Time> shifts)
      : traces_(traces), shifts_(shifts), ranks_(traces.size()) {
    Time latest = traces[0].loop().begin + shifts[0];
    for (std::size_t i = 0; i < traces.size(); ++i)
      latest = std::max(latest, traces[i].loop().begin + shifts[i]);
    for (std::size_t i = 0; i < traces.size(); ++i)
      ranks_[i].head_start = latest - (traces[i].loop().begin + shifts[i]);
  }

  Time entry_of(const Member& member) const { return member.span.begin + shifts_[member.place]; }

  /// Takes the matches in the order of time.
  void add(const Match& match, Matching& matching) {
    constexpr Time clock_error = 200 * microsecond;
    const Member last =
        std::ranges::max(match, {}, [&](const Member& member) { return entry_of(member); });
    // Ranks that were never in it at the same time were in different collectives.
    for (const auto& [place, span] : match)
      if (span.end + shifts_[place] + clock_error < entry_of(last)) return;
    ++matching.collectives;
    store::TraceRank& late = matching.ranks[last.place];
    ++late.times_last;
    for (const auto& [place, span] : match) {
      const RankTrace& trace = traces_[place];
      RankWaits& rank = ranks_[place];
      const Span waited{span.begin, std::min(span.end, entry_of(last) - shifts_[place])};
      const Time exposed = time_within(trace.exposed, waited);
      const Time for_start = span.begin < trace.steps.spans.front().end
                                 ? std::min(exposed, rank.head_start - matching.start_waits[place])
                                 : 0;
      matching.start_waits[place] += for_start;
      late.caused_wait += seconds_of(exposed - for_start);
      rank.late.push_back(waited);
      rank.matched.push_back(span);
    }
  }

  void finish(Matching& matching) const {
    base::Seconds all_late{0}, all_caused{0};
    for (std::size_t i = 0; i < ranks_.size(); ++i) {
      const Time late = exposed_in(i, ranks_[i].late);
      matching.start_waits[i] = std::min(matching.start_waits[i], late);
      store::TraceRank& rank = matching.ranks[i];
      rank.late_wait = seconds_of(late - matching.start_waits[i]);
      rank.transfer = seconds_of(exposed_in(i, ranks_[i].matched) - late);
      all_late += rank.late_wait;
      all_caused += rank.caused_wait;
    }
    // A wait in several collectives at once was blamed for each.
    if (all_caused > all_late)
      for (store::TraceRank& rank : matching.ranks) rank.caused_wait *= all_late / all_caused;
  }

 private:
  struct RankWaits {
    Time head_start = 0;  ///< by which its first step began before the last rank's
    std::vector<Span> late, matched;
  };

  Time exposed_in(std::size_t place, const std::vector<Span>& spans) const {
    Time sum = 0;
    for (const Span span : union_of(spans)) sum += time_within(traces_[place].exposed, span);
    return sum;
  }

  std::span<const RankTrace> traces_;
  std::span<const Time> shifts_;
  std::vector<RankWaits> ranks_;
};

}  // namespace

Matching match_collectives(std::span<const RankTrace> ranks, std::span<Time> shifts) {
  Matching matching{.start_waits = std::vector<Time>(ranks.size())};
  std::vector<Match> matches = matches_of(ranks);
  if (matches.empty()) return matching;
  const std::vector<Time> by_wall_clock(shifts.begin(), shifts.end());
  align_clocks(matches, shifts);
  for (std::size_t i = 0; i < ranks.size(); ++i)
    matching.ranks.push_back({.rank = ranks[i].rank.value_or(0),
                              .clock_offset = seconds_of(shifts[i] - by_wall_clock[i])});
  WaitDivider divider(ranks, shifts);
  std::ranges::sort(matches, {}, [&](const Match& match) { return divider.entry_of(match[0]); });
  for (const Match& match : matches) divider.add(match, matching);
  divider.finish(matching);
  return matching;
}

}  // namespace parajoule::importers::kineto

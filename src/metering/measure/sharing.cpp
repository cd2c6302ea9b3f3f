#include "metering/measure/sharing.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <numeric>
#include <set>
#include <sstream>
#include <utility>

#include <fmt/format.h>

#include "base/parse.h"

namespace parajoule::measure {
namespace {

using Members = std::vector<std::size_t>;

std::vector<std::string> words_of_fact(const TrainingRank& rank, std::string_view key) {
  std::istringstream text{std::string(rank.fact(key))};
  return {std::istream_iterator<std::string>(text), {}};
}

/// A union-find structure whose roots are the least members.
class DisjointSets {
 public:
  explicit DisjointSets(std::size_t size) : parents_(size) {
    std::iota(parents_.begin(), parents_.end(), 0);
  }

  std::size_t root(std::size_t member) {
    while (parents_[member] != member) member = parents_[member] = parents_[parents_[member]];
    return member;
  }

  /// Returns whether the members were apart.
  bool unite(const Members& members) {
    bool apart = false;
    for (const std::size_t member : members) {
      const std::size_t a = root(members.front()), b = root(member);
      parents_[std::max(a, b)] = std::min(a, b);
      apart = apart || a != b;
    }
    return apart;
  }

 private:
  std::vector<std::size_t> parents_;
};

/// The first stages that have a word of this fact in common, such as the name of a process group.
std::map<std::string, Members> groups_of(std::span<const TrainingRank> ranks,
                                         std::string_view kind) {
  std::map<std::string, Members> groups;
  for (std::size_t i = 0; i < ranks.size(); ++i)
    if (ranks[i].stage.value_or(0) == 0)
      for (const std::string& name : words_of_fact(ranks[i], kind)) groups[name].push_back(i);
  std::erase_if(groups, [](const auto& group) { return group.second.size() < 2; });
  return groups;
}

/// Whether the members got the same inputs; none if that cannot be told. The first input may be a
/// dummy, so it counts only if there is no other.
std::optional<bool> same_inputs(std::span<const TrainingRank> ranks, const Members& members) {
  const std::vector<std::string> first = words_of_fact(ranks[members.front()], "inputs");
  std::set<int> numbers;
  bool same = true;
  for (const std::size_t member : members) {
    const std::vector<std::string> own = words_of_fact(ranks[member], "inputs");
    const std::size_t common = std::min(first.size(), own.size());
    if (common == 0 || !numbers.insert(ranks[member].rank).second) return {};
    for (std::size_t i = common > 1 ? 1 : 0; i < common; ++i) same = same && first[i] == own[i];
  }
  return same;
}

/// A pipeline by send and recv tells only which rank each stage follows.
void number_stages(std::span<TrainingRank> ranks) {
  std::map<int, int> follows;
  for (const TrainingRank& rank : ranks)
    if (const auto before = base::parse_number<int>(rank.fact("follows")))
      follows[rank.rank] = *before;
  for (TrainingRank& rank : ranks) {
    int stage = 0;
    for (int at = rank.rank; follows.contains(at) && stage < int(follows.size()); at = follows[at])
      ++stage;
    if (!follows.empty()) rank.stage = std::max(rank.stage.value_or(0), stage);
  }
}

/// Why a count is unknown; empty if it is known.
struct Undecided {
  std::string_view samples = {}, tokens = {};
};

Undecided decide(std::span<TrainingRank> ranks) {
  number_stages(ranks);
  DisjointSets samples(ranks.size()), tokens(ranks.size());
  Undecided why;
  // The kinds go from the strongest evidence to the weakest.
  for (const std::string_view kind : {"sums", "sequence", "features", "activations"})
    for (const auto& [name, members] : groups_of(ranks, kind)) {
      const std::optional<bool> same = same_inputs(ranks, members);
      if (!same) {
        why.samples = why.tokens = "ranks exchange activations, and their inputs were not compared";
      } else if (*same) {
        samples.unite(members);
        if (tokens.unite(members) && kind == "sequence")
          why.tokens = "ranks seem to have parts of a sequence, but the parts are equal";
      } else if (kind == "sums") {
        why.samples = why.tokens = "ranks add up the activations of different inputs";
      } else if (kind != "features" && samples.unite(members) && kind != "sequence") {
        why.samples = "ranks exchange activations, and may have parts of the same samples";
      }
    }
  for (const auto& [batch, members] : groups_of(ranks, "loaded"))
    if (same_inputs(ranks, members) == false && samples.unite(members))
      why.samples = "ranks load the same batches, but give their models different inputs";
  for (std::size_t i = 0; i < ranks.size(); ++i) {
    const bool first_stage = ranks[i].stage.value_or(0) == 0;
    ranks[i].counts_samples = first_stage && samples.root(i) == i;
    ranks[i].counts_tokens = first_stage && tokens.root(i) == i;
  }
  return why;
}

/// Replicas get equal batches in a benchmark, or by mistake.
bool repeats_batches(std::span<const TrainingRank> ranks) {
  std::map<std::string_view, int> first;
  return std::ranges::any_of(ranks, [&](const TrainingRank& rank) {
    return rank.counts_samples && !rank.fact("inputs").empty() &&
           first.try_emplace(rank.fact("inputs"), rank.rank).first->second != rank.rank;
  });
}

void count_attempt(std::span<TrainingRank> ranks, const PerStep& given, Counted& counted) {
  const Undecided why = decide(ranks);
  auto& [without_samples, warnings] = counted;
  if (!given.samples && !why.samples.empty())
    warnings.push_back(
        fmt::format("samples are unknown (--samples-per-step sets them): {}", why.samples));
  if (!given.tokens && !why.tokens.empty() && std::ranges::any_of(ranks, &TrainingRank::tokens))
    warnings.push_back(
        fmt::format("tokens are unknown (--tokens-per-step sets them): {}", why.tokens));
  if (!given.samples && why.samples.empty() && repeats_batches(ranks))
    warnings.emplace_back(
        "ranks get equal batches, and each counts as a replica, because they exchange no "
        "activations; if they are one model, give --samples-per-step and --tokens-per-step");
  for (TrainingRank& rank : ranks) {
    if (!given.tokens && !(rank.counts_tokens && why.tokens.empty())) rank.tokens = 0;
    if (!given.samples && !(rank.counts_samples && why.samples.empty() && !rank.lacks_samples))
      without_samples.insert(rank.process);
  }
}

}  // namespace

Counted count_once(std::span<TrainingRank> ranks, const PerStep& given) {
  Counted counted;
  for (auto first = ranks.begin(); first != ranks.end();) {
    const auto end = std::ranges::upper_bound(ranks, first->attempt, {}, &TrainingRank::attempt);
    count_attempt({std::exchange(first, end), end}, given, counted);
  }
  return counted;
}

}  // namespace parajoule::measure

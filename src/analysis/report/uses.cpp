#include "analysis/report/uses.h"

#include <algorithm>
#include <functional>
#include <set>

#include <fmt/format.h>

#include "analysis/report/ranks.h"

namespace parajoule::report {
namespace {

using base::Joules;
using base::Seconds;

/// The energy of each phase, over all ranks.
struct Spent {
  std::map<std::string, Joules> phases = {};
  Joules start = {};  ///< before a rank's first phase
};

Spent spent_by(const Traced& run, const std::set<int>& ranks) {
  Spent spent;
  const double share = 1.0 / double(ranks.size());
  const auto energy = [&](int rank, Seconds begin, Seconds end) {
    if (run.by_rank.empty()) return run.energy.between(begin, end) * share;
    return run.by_rank.contains(rank) ? run.by_rank.at(rank)->between(begin, end) : Joules{};
  };
  std::map<int, Seconds> first;
  for (const store::Phase& phase : run.phases) {
    if (!ranks.contains(phase.rank)) continue;
    const Seconds begin = std::clamp(phase.begin, run.begin, run.end),
                  end = std::clamp(phase.end, run.begin, run.end);
    spent.phases[phase.name] += energy(phase.rank, begin, end);
    const auto known = first.emplace(phase.rank, begin).first;
    known->second = std::min(known->second, begin);
  }
  // Of a rank without phases all is "other".
  for (const auto& [rank, begin] : first)
    if (begin < run.end) spent.start += energy(rank, run.begin, begin);
  return spent;
}

struct RankTimes {
  Seconds own{0};
  Seconds waited{0};
};

/// The time that ranks waited while the slowest was still at work.
Seconds waited_for_slowest(const std::map<int, RankTimes>& ranks) {
  Seconds longest(0), waited(0);
  for (const auto& [rank, times] : ranks) longest = std::max(longest, times.own);
  for (const auto& [rank, times] : ranks) waited += std::min(times.waited, longest - times.own);
  return waited;
}

/// The part of all waiting that is due to slower ranks. Single steps show ranks that are slow in
/// turn; the whole run shows one that is always slow, however seldom the method waits for it.
double part_of_stragglers(const Traced& run, const std::set<int>& ranks) {
  std::map<int, RankTimes> whole;
  for (const store::Phase& phase : run.phases) {
    if (!ranks.contains(phase.rank)) continue;
    if (is_own_work(phase)) whole[phase.rank].own += phase.end - phase.begin;
    if (phase.name == "exposed_communication") whole[phase.rank].waited += phase.end - phase.begin;
  }
  std::map<std::int64_t, std::vector<const store::Step*>> steps;
  for (const store::Step& row : run.steps)
    if (ranks.contains(row.rank)) steps[row.step].push_back(&row);
  std::map<int, Seconds> ended;
  Seconds in_steps(0), all(0);
  for (const auto& [step, rows] : steps) {
    const Seconds least = std::ranges::min(rows, {}, &store::Step::waited)->waited;
    std::map<int, RankTimes> times;
    for (const store::Step* row : rows) {
      Seconds& before = ended.emplace(row->rank, run.begin).first->second;
      times[row->rank] = {row->seconds - before - row->waited, row->waited - least};
      before = row->seconds;
    }
    in_steps += waited_for_slowest(times);
  }
  for (const auto& [rank, times] : whole) all += times.waited;
  return all > Seconds(0) ? std::min(1.0, std::max(in_steps, waited_for_slowest(whole)) / all) : 0;
}

/// What to do about a use; empty if no setting changes it.
std::string change_for(const std::string& use, const Traced& run) {
  if (use == "evaluation" && run.evaluation_of_training_set)
    return "The training set is evaluated after every epoch; evaluate_training_set = false turns "
           "that off.";
  if (use == "evaluation" && run.evaluates_within_epochs)
    return "Evaluation takes long; try a larger evaluate_every_steps.";
  if (use == "evaluation")
    return "Evaluation takes long; try a larger evaluation_batch_size, or longer epochs.";
  if (use == "data wait")
    return "The ranks wait for data; try more loader_threads, with a core for each.";
  if (use == "exposed communication" && run.could_overlap)
    return "The ranks wait for communication; try overlap = \"layer\", or a method that exchanges "
           "less often.";
  if (use == "exposed communication")
    return "The ranks wait for communication; try to exchange less often, or a faster network.";
  if (use == "checkpoints")
    return "Writing checkpoints takes long; try a larger checkpoint_every_steps.";
  if (use == "pipeline bubble")
    return "The stages wait for each other; try cuts that balance them, or more microbatches if "
           "the method has any.";
  if (use != "waiting for stragglers") return {};
  if (run.has_speeds)
    return "The ranks still wait for slower ones; list speeds that give those fewer samples.";
  if (!run.unused_speeds.empty())
    return fmt::format("The ranks wait for slower ones; try {} = \"auto\".", run.unused_speeds);
  return "The ranks wait for slower ones; try devices of equal speed, or a method that gives slow "
         "ranks fewer samples.";
}

/// The same for a program that trains with PyTorch.
std::string change_in_pytorch(const std::string& use, const Traced& run) {
  if (use == "evaluation")
    return "Evaluation takes long; try a larger batch size for it, or evaluate less often.";
  if (use == "data wait") return "The ranks wait for data; try more num_workers in the DataLoader.";
  if (use == "exposed communication")
    return fmt::format("The ranks wait for communication; {}.", run.network_advice);
  if (use == "checkpoints") return "Writing checkpoints takes long; try to write them less often.";
  return change_for(use, run);
}

void add_suggestions(Uses& uses, const Traced& run) {
  const auto& training_set = run.evaluation_of_training_set;
  for (const Use& use : uses.uses) {
    std::string change =
        run.of_pytorch ? change_in_pytorch(use.name, run) : change_for(use.name, run);
    if (change.empty()) continue;
    const Joules saving =
        *use.if_removed * (use.name == "evaluation" ? training_set.value_or(1) : 1);
    uses.suggestions.push_back({use.name, std::move(change), saving, saving * run.uncertainty});
  }
  std::ranges::stable_sort(uses.suggestions, std::greater<>(), &Suggestion::saving);
}

/// When each epoch ended, with its evaluation: by the phases of one rank, in the order of time.
std::vector<Seconds> ends_of_epochs(const std::vector<const store::Phase*>& phases) {
  std::vector<Seconds> ends;
  const store::Phase* evaluation = nullptr;
  for (const store::Phase* phase : phases) {
    if (phase->name == "evaluation") evaluation = phase;
    if (phase->name != "forward" || !evaluation) continue;
    ends.push_back(evaluation->end);
    evaluation = nullptr;
  }
  return ends;
}

/// Where a run is cut: into 5 to 20 parts of whole epochs, or into ten equal ones.
std::vector<Seconds> cuts_of(const Traced& run) {
  constexpr std::size_t fewest = 5, most = 20, otherwise = 10;
  std::vector<const store::Phase*> own;
  for (const store::Phase& phase : run.phases)
    if (phase.rank == run.phases.front().rank) own.push_back(&phase);
  if (own.empty()) return {};
  std::ranges::sort(own, {}, &store::Phase::begin);
  const std::vector<Seconds> ends = ends_of_epochs(own);
  std::vector<Seconds> cuts = {own.front()->begin};
  if (ends.size() + 1 >= fewest) {
    const std::size_t together = ends.size() / most + 1;
    for (std::size_t i = together; i <= ends.size(); i += together) cuts.push_back(ends[i - 1]);
    cuts.push_back(own.back()->end);
    return cuts;
  }
  const Seconds length = own.back()->end - own.front()->begin;
  for (std::size_t i = 1; i <= otherwise; ++i)
    cuts.push_back(own.front()->begin + length * (double(i) / double(otherwise)));
  return cuts;
}

std::set<int> training_ranks_of(const Traced& run) {
  std::set<int> ranks;
  for (const store::Step& step : run.steps)
    if (step.samples > 0 || run.has_bubble) ranks.insert(step.rank);
  return ranks;
}

std::optional<Uses> uses_by(const Traced& run, const std::set<int>& ranks) {
  Uses uses{.total = run.energy.between(run.begin, run.end), .uses = {}};
  if (ranks.empty() || !(uses.total.value > 0)) return {};

  Spent spent = spent_by(run, ranks);
  const Joules bubble = run.has_bubble ? spent.phases["exposed_communication"] : Joules{};
  const Joules exposed = spent.phases["exposed_communication"] - bubble;
  const Joules waiting = exposed * part_of_stragglers(run, ranks);
  const Joules useful = spent.phases["forward"] + spent.phases["backward"] + spent.phases["update"];
  // The slow rank would also compute less, by as long as each of the others waits for it.
  const Joules slowness = std::min(useful, waiting * (1 / std::max(1.0, double(ranks.size()) - 1)));
  uses.uses = {{"useful training", useful}};
  const auto add = [&](const char* name, Joules energy) {
    uses.uses.push_back({name, energy, energy});
  };
  add("evaluation", spent.phases["evaluation"]);
  add("data wait", spent.phases["data_wait"]);
  add("exposed communication", exposed - waiting);
  uses.uses.push_back({"waiting for stragglers", waiting, waiting + slowness});
  add("checkpoints", spent.phases["checkpoint"]);
  add("start-up", spent.start);
  Joules named = bubble;
  for (const Use& use : uses.uses) named += use.energy;
  uses.uses.push_back({"idle and other", uses.total - named});
  if (run.has_bubble) add("pipeline bubble", bubble);
  add_suggestions(uses, run);
  return uses;
}

}  // namespace

std::optional<Uses> uses_of(const Traced& run) { return uses_by(run, training_ranks_of(run)); }

Uses& Uses::operator+=(const Uses& other) {
  total += other.total;
  const std::size_t common = std::min(uses.size(), other.uses.size());
  uses.insert(uses.end(), other.uses.begin() + std::ptrdiff_t(common), other.uses.end());
  for (std::size_t i = 0; i < common; ++i) {
    uses[i].energy += other.uses[i].energy;
    if (uses[i].if_removed) *uses[i].if_removed += *other.uses[i].if_removed;
  }
  for (Suggestion& own : suggestions) {
    const auto same = std::ranges::find(other.suggestions, own.use, &Suggestion::use);
    if (same == other.suggestions.end()) continue;
    own.saving += same->saving;
    own.half_width += same->half_width;
  }
  std::ranges::stable_sort(suggestions, std::greater<>(), &Suggestion::saving);
  return *this;
}

Savings savings_of(const Uses& uses) {
  Savings savings;
  for (const Suggestion& suggestion : uses.suggestions)
    savings[suggestion.use] = suggestion.saving / uses.total;
  return savings;
}

std::vector<Savings> savings_by_epoch(const Traced& run) {
  if (run.phases.empty()) return {};
  const std::vector<Seconds> cuts = cuts_of(run);
  if (cuts.size() < 2) return {};
  std::vector<Traced> parts;
  for (std::size_t i = 1; i < cuts.size(); ++i) {
    Traced part{.run = {},
                .begin = cuts[i - 1],
                .end = cuts[i],
                .energy = run.energy,
                .label = {},
                .phases = {},
                .steps = {}};
    part.evaluation_of_training_set = run.evaluation_of_training_set;
    part.of_pytorch = run.of_pytorch;
    part.has_bubble = run.has_bubble;
    part.by_rank = run.by_rank;
    parts.push_back(std::move(part));
  }
  const auto part_at = [&](Seconds at) {
    const auto after = std::ranges::upper_bound(cuts, at) - cuts.begin();
    return std::size_t(std::clamp<std::ptrdiff_t>(after - 1, 0, std::ptrdiff_t(parts.size()) - 1));
  };
  // A rank that has finished its share waits through several parts, without a step in them.
  for (const store::Phase& phase : run.phases)
    for (std::size_t i = part_at(phase.begin); i <= part_at(phase.end); ++i) {
      const Seconds begin = std::max(phase.begin, cuts[i]), end = std::min(phase.end, cuts[i + 1]);
      if (begin < end) parts[i].phases.push_back({phase.rank, phase.name, begin, end});
    }
  for (const store::Step& step : run.steps) parts[part_at(step.seconds)].steps.push_back(step);
  std::vector<Savings> all;
  const std::set<int> ranks = training_ranks_of(run);
  for (const Traced& part : parts) {
    if (part.steps.empty()) continue;
    if (const auto uses = uses_by(part, ranks)) all.push_back(savings_of(*uses));
  }
  return all;
}

}  // namespace parajoule::report

#include "analysis/report/advice.h"

#include <map>
#include <vector>

#include "analysis/report/chance.h"

namespace parajoule::report {
namespace {

double saving_of(const Savings& savings, const std::string& use) {
  const auto found = savings.find(use);
  return found == savings.end() ? 0 : found->second;
}

std::vector<Group> repeats_of(std::span<const RunUses> runs, const std::string& use) {
  std::map<std::string, Group> groups;
  for (const RunUses& run : runs)
    groups[run.configuration].push_back(saving_of(savings_of(run.uses), use));
  std::vector<Group> all;
  for (auto& [configuration, group] : groups) all.push_back(std::move(group));
  return all;
}

std::vector<Group> epochs_of(std::span<const RunUses> runs, const std::string& use) {
  std::vector<Group> all;
  for (const RunUses& run : runs) {
    Group& group = all.emplace_back();
    for (const Savings& epoch : run.epochs) group.push_back(saving_of(epoch, use));
  }
  return all;
}

}  // namespace

std::set<std::string> worth_changing(std::span<const RunUses> runs, int series) {
  std::set<std::string> asked;
  for (const RunUses& run : runs)
    for (const Suggestion& suggestion : run.uses.suggestions) asked.insert(suggestion.use);
  std::vector<double> p;
  for (const std::string& use : asked) {
    auto found = p_of_mean_above(repeats_of(runs, use), worth_telling);
    if (!found) found = p_of_mean_above(epochs_of(runs, use), worth_telling);
    p.push_back(found.value_or(1));
  }
  const std::vector<double> adjusted = by_holm(p);
  std::set<std::string> worth;
  std::size_t at = 0;
  for (const std::string& use : asked)
    if (adjusted[at++] * series < level) worth.insert(use);
  return worth;
}

}  // namespace parajoule::report

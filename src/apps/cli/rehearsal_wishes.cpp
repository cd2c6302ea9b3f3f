#include "apps/cli/rehearsal_wishes.h"

#include <algorithm>
#include <limits>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/text.h"
#include "runs/experiment/alternatives.h"

namespace parajoule::cli {
namespace {

using base::Option;

constexpr double most_factor = 1e6;  // with which times stay numbers

bool is_for_trainer(const std::string& table, std::string_view key,
                    const experiment::Vocabulary& words) {
  return table.empty() ? key == "model" || key == "data" : words.alternative(table) == nullptr;
}

const std::vector<Option> slow_options{{.name = "rank",
                                        .kind = Option::Kind::whole,
                                        .fallback = "-1",
                                        .help = "the rank whose device is always slow",
                                        .least = 0},
                                       {.name = "factor",
                                        .kind = Option::Kind::number,
                                        .fallback = "1",
                                        .help = "how many times longer it computes",
                                        .least = 1,
                                        .most = most_factor}};
const std::vector<Option> random_options{{.name = "probability",
                                          .kind = Option::Kind::number,
                                          .fallback = "0",
                                          .help = "probability that a step of a rank is slow",
                                          .least = 0,
                                          .most = 1},
                                         {.name = "factor",
                                          .kind = Option::Kind::number,
                                          .fallback = "1",
                                          .help = "how many times longer it computes",
                                          .least = 1,
                                          .most = most_factor},
                                         {.name = "seed",
                                          .kind = Option::Kind::whole,
                                          .fallback = "0",
                                          .help = "seed of the random numbers",
                                          .least = 0,
                                          .most = std::numeric_limits<double>::infinity()}};

}  // namespace

experiment::Vocabulary rehearsal_vocabulary() {
  std::vector<experiment::ChoiceKey> choices = experiment::method_choices();
  choices.push_back({"slow",
                     "slow",
                     "slow devices",
                     {{"slow", "", "", slow_options}, {"slow.random", "", "", random_options}}});
  return {.choices = std::move(choices), .recipes = experiment::recipes()};
}

std::vector<experiment::Wish> merged_wishes(const std::string& path,
                                            const std::vector<std::string>& set,
                                            std::optional<int> ranks) {
  const experiment::Vocabulary words = rehearsal_vocabulary();
  std::vector<experiment::Wish> wishes;
  if (!path.empty()) wishes = experiment::read_wishes(path);
  std::vector<std::string> assignments;
  for (const std::string& argument : set) {
    const experiment::Assignment said = experiment::assignment_in(argument);
    if (is_for_trainer(said.table, said.key, words))
      wishes.push_back({said.table, said.key, experiment::model_or_data_value(said), "--set"});
    else
      assignments.push_back(argument);
  }
  const SortedWishes sorted = sorted_wishes(wishes, words);
  experiment::Collected collected(words);
  collected.add(sorted.known);
  collected.add(assignments);
  if (ranks) collected.add_option("ranks", *ranks);
  std::vector<experiment::Wish> all = sorted.aside;
  for (const auto& [table, keys] : collected.tables())
    for (const auto& [key, given] : keys) all.push_back({table, key, given.value, given.place});
  return all;
}

void add_profile_defaults(std::vector<experiment::Wish>& wishes, const layout::Profile& profile) {
  const auto suggest = [&](const std::string& key, const base::Value& value) {
    if (word_in(wishes, "", key).empty()) wishes.push_back({"", key, value, "the profile"});
  };
  suggest("model", profile.name);
  if (profile.pytorch && word_in(wishes, "", "recipe").empty())
    suggest("optimizer", std::string("adamw"));
  if (!profile.measured) return;
  if (profile.measured->precision != "tf32") suggest("precision", profile.measured->precision);
  if (word_in(wishes, "", "global_batch_size").empty())
    suggest("local_batch_size", profile.measured->batch_sizes.back());
}

std::vector<std::string> SortedWishes::remarks(bool profiled, bool sized) const {
  std::vector<std::string> lines;
  std::set<std::string> unused;
  for (const experiment::Wish& wish : aside)
    if (!wish.table.empty()) unused.insert(fmt::format("[{}]", wish.table));
  if (profiled) unused.erase(fmt::format("[{}]", model));
  if (data::known_size(data_set) == 0 && !sized) unused.insert("data");
  if (!unused.empty())
    lines.push_back(fmt::format("a simulation ignores {}", fmt::join(unused, ", ")));
  if (!profiled && unused.contains(fmt::format("[{}]", model)))
    lines.push_back(
        fmt::format("the layers are those of {0} with its default options, not with [{0}]; for "
                    "these write a profile with `parajoule models {0} --profile --set KEY=VALUE` "
                    "and name it with --profile",
                    base::shown(model)));
  return lines;
}

SortedWishes sorted_wishes(const std::vector<experiment::Wish>& wishes,
                           const experiment::Vocabulary& words) {
  SortedWishes sorted;
  for (const experiment::Wish& wish : wishes) {
    if (!is_for_trainer(wish.table, wish.key, words)) {
      sorted.known.push_back(wish);
      continue;
    }
    std::erase_if(sorted.aside, [&](const auto& other) {
      return other.table == wish.table && other.key == wish.key;
    });
    sorted.aside.push_back(wish);
    if (wish.table.empty())
      (wish.key == "model" ? sorted.model : sorted.data_set) = base::written(wish.value);
  }
  return sorted;
}

std::string word_in(const std::vector<experiment::Wish>& wishes, std::string_view table,
                    std::string_view key) {
  for (const experiment::Wish& wish : wishes)
    if (wish.table == table && wish.key == key) return base::written(wish.value);
  return "";
}

simulate::Slow slow_of(const experiment::Collected& collected, int ranks) {
  const base::Settings always("slow", slow_options, collected.values("slow"));
  const base::Settings now("slow.random", random_options, collected.values("slow.random"));
  simulate::Slow slow;
  if (!collected.table("slow").empty()) {
    if (!always.entries().at("rank").given)
      throw base::Error(base::Fault::usage,
                        "slow.factor: also say which rank is slow: slow.rank = 0");
    slow.rank = int(std::min<std::int64_t>(always.whole("rank"), ranks));
    slow.factor = always.number("factor");
  }
  if (slow.rank && *slow.rank >= ranks)
    throw base::Error(base::Fault::usage, fmt::format("slow.rank = {}: the last of {} ranks is {}",
                                                      always.whole("rank"), ranks, ranks - 1));
  if (!collected.table("slow.random").empty())
    slow.random = {now.number("probability"), now.number("factor"),
                   std::uint64_t(now.whole("seed"))};
  return slow;
}

}  // namespace parajoule::cli

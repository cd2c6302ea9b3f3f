#include "metering/measure/training.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <set>
#include <sstream>
#include <utility>

#include <fmt/format.h>

#include "metering/store/settings.h"

namespace parajoule::measure {
namespace {

constexpr std::string_view fact_key = ".seen.";

base::Seconds moment_of(const std::string& text) {
  const double seconds = base::parse_number<double>(text).value_or(0);
  return base::Seconds(std::abs(seconds) <= 1e12 ? seconds : 0);
}

}  // namespace

PerStep per_step_in(const std::vector<store::Setting>& settings) {
  return {.samples = store::number_in<std::int64_t>(settings, "samples_per_step"),
          .tokens = store::number_in<std::int64_t>(settings, "tokens_per_step")};
}

std::string ranges_text(const std::set<int>& numbers) {
  std::string text;
  for (auto next = numbers.begin(); next != numbers.end();) {
    const int first = *next;
    int last = first;
    while (++next != numbers.end() && *next == last + 1) ++last;
    text += fmt::format("{}{}-{}", text.empty() ? "" : " ", first, last);
  }
  return text;
}

std::set<int> numbers_in_ranges(std::string_view text) {
  std::set<int> numbers;
  std::istringstream ranges{std::string(text)};
  int first = 0, last = 0, left = 1'000'000;  // A damaged record may claim any number.
  for (char dash = 0; ranges >> first >> dash >> last;)
    for (; last >= std::max(first, 0) && left > 0; --left) numbers.insert(last--);
  return numbers;
}

std::string_view TrainingRank::fact(std::string_view key) const {
  const auto found = facts.find(key);
  return found == facts.end() ? std::string_view() : found->second;
}

std::vector<TrainingRank> training_ranks(std::span<const store::Setting> settings) {
  constexpr std::string_view process = "process.";
  std::map<int, TrainingRank> ranks;
  std::set<int> training;
  for (const store::Setting& setting : settings) {
    if (!setting.key.starts_with(process)) continue;
    const std::string_view key = std::string_view(setting.key).substr(process.size());
    int number = 0;
    const char* const end = std::from_chars(key.data(), key.data() + key.size(), number).ptr;
    const std::string_view what = key.substr(std::size_t(end - key.data()));
    std::int64_t value = 0;
    std::from_chars(setting.value.data(), setting.value.data() + setting.value.size(), value);
    TrainingRank& rank =
        ranks.try_emplace(number, TrainingRank{.process = number, .rank = 0, .node = 0})
            .first->second;
    if (what == ".rank") training.insert(number);
    if (what == ".rank") rank.rank = int(value);
    if (what == ".node") rank.node = int(value);
    if (what == ".ranks") rank.ranks = int(value);
    if (what == ".stage") rank.stage = int(value);
    if (what == ".tokens") rank.tokens = value;
    if (what == ".lacks_samples") rank.lacks_samples = true;
    if (what == ".end_seconds") rank.ended = moment_of(setting.value);
    if (const std::size_t blank = setting.value.find(' '); what == ".stepped")
      rank.stepped = {moment_of(setting.value.substr(0, blank)),
                      moment_of(setting.value.substr(blank + 1))};
    if (what == ".gpu") rank.gpu = setting.value;
    if (what.starts_with(fact_key)) rank.facts.emplace(what.substr(fact_key.size()), setting.value);
  }
  std::vector<TrainingRank> all;
  all.reserve(training.size());
  for (const int number : training) all.push_back(std::move(ranks.at(number)));
  return all;
}

void number_attempts(std::vector<TrainingRank>& ranks) {
  const auto span_of = [](const TrainingRank& rank) {
    return rank.stepped.value_or(energy::Span());
  };
  std::ranges::stable_sort(ranks, {}, [&](const auto& rank) { return span_of(rank).begin; });
  std::set<int> members;
  int attempt = 0;
  for (auto first = ranks.begin(), end = first; first != ranks.end(); first = end) {
    for (base::Seconds until = span_of(*end++).end;
         end != ranks.end() && span_of(*end).begin <= until; ++end)
      until = std::max(until, span_of(*end).end);
    const std::span overlapping(first, end);
    const auto is_member = [&](const TrainingRank& rank) { return members.contains(rank.rank); };
    if (!members.empty() &&
        (std::ranges::any_of(overlapping, is_member) || first->ranks != first[-1].ranks)) {
      ++attempt;
      members.clear();
    }
    for (TrainingRank& rank : overlapping) {
      rank.attempt = attempt;
      members.insert(rank.rank);
    }
  }
  std::ranges::sort(ranks, {}, [](const TrainingRank& rank) {
    return std::tuple(rank.attempt, rank.rank, rank.process);
  });
}

void add_rank_settings(const TrainingRank& rank, const std::string& origin,
                       std::vector<store::Setting>& settings) {
  const auto set = [&](std::string_view key, const auto& value) {
    settings.push_back(
        {fmt::format("process.{}{}", rank.process, key), fmt::format("{}", value), origin});
  };
  set(".rank", rank.rank);
  if (rank.ranks > 0) set(".ranks", rank.ranks);
  if (!rank.gpu.empty()) set(".gpu", rank.gpu);
  if (rank.stage) set(".stage", *rank.stage);
  if (rank.lacks_samples) set(".lacks_samples", true);
  if (rank.ended) set(".end_seconds", rank.ended->count());
  if (rank.stepped)
    set(".stepped", fmt::format("{} {}", rank.stepped->begin.count(), rank.stepped->end.count()));
  if (rank.tokens > 0) set(".tokens", rank.tokens);
  for (const auto& [key, value] : rank.facts) set(std::string(fact_key) + key, value);
}

}  // namespace parajoule::measure

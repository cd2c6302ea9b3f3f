// The scores of two versions after equal work: their sentences, their JSON and their limits.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/wording.h"
#include "analysis/show/report/words.h"
#include "analysis/show/report/work_verdict.h"
#include "base/text.h"
#include "runs/terminal/json_output.h"

namespace parajoule::report {
namespace {

using run::ScoreComparison;

/// Only repeats say which digits are certain. Otherwise there are three.
std::string mean_score_text(const statistics::Sample& values) {
  constexpr double rounding_error = 1e-12;
  const double size = std::abs(values.mean);
  if (!std::isfinite(size)) return std::isnan(size) ? "not a number" : "infinite";
  if (const auto half = statistics::half_width(values); half > rounding_error * size)
    return terminal::rounded(values.mean, *half);
  return size > 1e-4 && size < 1e6 ? to_digits(values.mean, 3) : fmt::format("{:.3g}", values.mean);
}

std::string interpolation_text(const ScoreComparison& score, const WorkVerdict& verdict) {
  const bool first = score.sides[0].is_interpolated, second = score.sides[1].is_interpolated;
  if (!first && !second) return {};
  return fmt::format("; for {}, that is interpolated between evaluations",
                     first && second ? "both" : verdict.names[first ? 0 : 1]);
}

std::string_view chance_text(const ScoreComparison& score) {
  if (!(score.half_width > 0.0)) return {};
  return std::abs(score.difference()) > *score.half_width ? ", which differs beyond chance"
                                                          : ", which may be chance";
}

std::string score_sentence(const ScoreComparison& score, const WorkVerdict& verdict) {
  constexpr std::string_view percent = "_percent";
  const bool is_percent = score.name.ends_with(percent);
  std::string name = score.name.substr(0, score.name.size() - (is_percent ? percent.size() : 0));
  name = base::without_controls(name);
  std::ranges::replace(name, '_', ' ');
  if (!score.work)
    return fmt::format(
        "The {} was not compared, because the runs were not evaluated after equal work.", name);
  const auto text = [&](const ScoreComparison::Side& side) {
    return mean_score_text(side.values) +
           (is_percent && std::isfinite(side.values.mean) ? " %" : "");
  };
  const std::string first = text(score.sides[0]), second = text(score.sides[1]);
  return fmt::format(
      "The {} after {} was {}{}.", name, run::work_text(score.unit, std::round(*score.work)),
      first == second ? first + " in both"
                      : fmt::format("{} instead of {}{}", second, first, chance_text(score)),
      interpolation_text(score, verdict));
}

/// Without any scores, the question arises only if the change seems worth keeping.
std::string missing_scores_sentence(const WorkVerdict& verdict) {
  const auto [first, second] = verdict.found.has_scores;
  const run::Change& energy = verdict.found.energy;
  if (first && second) return "Quality was not compared, because the scores have different names.";
  if (first || second)
    return fmt::format("Quality was not compared, because {} has no scores.",
                       verdict.names[first ? 1 : 0]);
  if (!energy.excludes_zero() || energy.percent > 0) return {};
  return "Quality was not compared; call parajoule.score(validation_loss=...) to record it.";
}

}  // namespace

std::vector<std::string> score_sentences(const WorkVerdict& verdict) {
  constexpr std::size_t most = 3;
  std::vector<ScoreComparison> scores = verdict.found.scores;
  if (scores.empty()) return {missing_scores_sentence(verdict)};
  const auto uncompared = std::ranges::stable_partition(
      scores, [](const ScoreComparison& score) { return score.work.has_value(); });
  // One reason is enough for all that were not compared.
  const std::size_t shown = std::min(
      most, scores.size() - uncompared.size() + std::min<std::size_t>(1, uncompared.size()));
  std::vector<std::string> said;
  for (const ScoreComparison& score : std::span(scores).first(shown))
    said.push_back(score_sentence(score, verdict));
  if (const std::size_t more = scores.size() - shown; more > 0 && scores[shown].work)
    said.push_back(fmt::format("The JSON has {} more score{}.", more, more == 1 ? "" : "s"));
  return said;
}

nlohmann::ordered_json scores_json(const run::Verdict& verdict) {
  using Json = nlohmann::ordered_json;
  Json scores = Json::array();
  for (const ScoreComparison& score : verdict.scores) {
    const auto side_json = [&](const ScoreComparison::Side& side) -> Json {
      if (!score.work) return nullptr;
      return {{"mean", side.values.mean},
              {"deviation", side.values.deviation},
              {"runs", side.values.count},
              {"interpolated", side.is_interpolated}};
    };
    scores.push_back({{"name", score.name},
                      {"unit", run::noun_of(score.unit)},
                      {"work", score.work},
                      {"first", side_json(score.sides[0])},
                      {"second", side_json(score.sides[1])},
                      {"half_width_95", score.half_width}});
  }
  return scores;
}

Comparison comparison_of_score(const run::Verdict& verdict, std::string_view quantity) {
  Comparison comparison{.quantity = std::string(quantity)};
  const auto score = std::ranges::find(verdict.scores, quantity.substr(score_prefix.size()),
                                       &ScoreComparison::name);
  if (score == verdict.scores.end() || !score->work) return comparison;
  const double percent = 100 / std::abs(score->sides[0].values.mean),
               change = percent * score->difference();
  if (!std::isfinite(change)) return comparison;
  comparison.configurations = 1;
  comparison.repeats = std::min(score->sides[0].values.count, score->sides[1].values.count);
  comparison.change_percent = change;
  if (!score->half_width) return comparison;
  comparison.half_width = percent * *score->half_width;
  comparison.low = change - *comparison.half_width;
  comparison.high = change + *comparison.half_width;
  return comparison;
}

}  // namespace parajoule::report

#include "analysis/show/summary/quality.h"

#include <algorithm>
#include <cmath>
#include <optional>
#include <string_view>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "runs/terminal/numbers.h"

namespace parajoule::summary {
namespace {

using Align = terminal::Table::Align;
using Scores = std::vector<run::Score>;

/// A share of the samples in percent, anything else as a number.
std::string metric_value(const run::Score& score) {
  return score.metric.ends_with("_error") ? terminal::percent(score.value)
                                          : terminal::rounded(score.value);
}

std::optional<double> value_of(const Scores& scores, std::string_view set,
                               const std::string& metric) {
  for (const run::Score& score : scores)
    if (score.set == set && score.metric == metric) return score.value;
  return {};
}

constexpr std::string_view error = "rmse_";

/// Whether a metric is one of those of a single variable (nn/forecast.h).
bool of_variable(const run::Score& score) {
  const auto begins = [&](std::string_view name) { return score.metric.starts_with(name); };
  return begins(error) || begins("acc_") || begins("persistence_rmse_") ||
         begins("persistence_acc_") || begins("climatology_rmse_");
}

std::string rounded_number(double value) {
  return std::isfinite(value) ? terminal::rounded(value) : "-";
}

}  // namespace

std::string quality_text(const Scores& scores, terminal::Look look) {
  terminal::Table table({{}, {}, {.align = Align::right}, {}});
  std::string last_set;
  for (const run::Score& score : scores) {
    if (of_variable(score)) continue;
    table.add({score.set == last_set ? "" : score.set, terminal::metric_name(score.metric),
               metric_value(score), fmt::format("after epoch {}", score.epoch + 1)});
    last_set = score.set;
  }
  return table.text(look);
}

std::string quality_line(const Scores& scores) {
  std::vector<std::string> parts;
  for (const bool errors : {true, false})
    for (const run::Score& score : scores)
      if (score.set == "validation" && !of_variable(score) &&
          score.metric.ends_with("_error") == errors)
        parts.push_back(
            fmt::format("{} {}", terminal::metric_name(score.metric), metric_value(score)));
  return parts.empty() ? "" : fmt::format("validation {}", fmt::join(parts, ", "));
}

std::string last_scores_line(const run::Job& job, std::size_t most) {
  const run::Scores scores = job.scores();
  std::vector<std::string> parts;
  for (const run::ScoreSeries& series : std::span(scores).first(std::min(most, scores.size())))
    parts.push_back(fmt::format("{} {}", base::without_controls(series.name),
                                terminal::rounded(series.points.back().value)));
  if (scores.size() > most) parts.push_back(fmt::format("{} more", scores.size() - most));
  return fmt::to_string(fmt::join(parts, ", "));
}

std::string skill_line(const Scores& scores) {
  std::vector<std::string> parts;
  for (const run::Score& score : scores) {
    if (score.set != "validation" || !score.metric.starts_with(error)) continue;
    if (const auto persistence = value_of(scores, score.set, "persistence_" + score.metric))
      parts.push_back(
          fmt::format("{} {:.2f}", score.metric.substr(error.size()), score.value / *persistence));
  }
  return parts.empty() ? "" : fmt::format("RMSE / that of persistence: {}", fmt::join(parts, ", "));
}

std::string skill_text(const Scores& scores, terminal::Look look) {
  const auto right = [](const char* heading) {
    return terminal::Table::Column{.heading = heading, .align = Align::right};
  };
  terminal::Table table({{.heading = "set"},
                         {.heading = "variable"},
                         right("RMSE"),
                         right("persistence"),
                         right("ratio"),
                         right("climatology"),
                         right("ACC"),
                         right("persistence")});
  std::string last_set;
  for (const run::Score& score : scores) {
    if (!score.metric.starts_with(error)) continue;
    const std::string name = score.metric.substr(error.size());
    const auto value = [&](const char* metric) {
      return value_of(scores, score.set, metric + name).value_or(NAN);
    };
    const double persistence = value("persistence_rmse_");
    table.add({score.set == last_set ? "" : score.set, name, terminal::rounded(score.value),
               rounded_number(persistence), rounded_number(score.value / persistence),
               rounded_number(value("climatology_rmse_")), rounded_number(value("acc_")),
               rounded_number(value("persistence_acc_"))});
    last_set = score.set;
  }
  return table.empty() ? "" : table.text(look);
}

}  // namespace parajoule::summary

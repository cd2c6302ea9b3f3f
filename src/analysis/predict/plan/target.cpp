#include "analysis/predict/plan/target.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "base/error.h"
#include "base/parse.h"
#include "base/tables/cells.h"
#include "base/text.h"

namespace parajoule::plan {
namespace {

/// These are the trainer's names, and those of the columns of a table.
bool is_usual_name(Target::Kind kind, std::string_view name) {
  if (kind == Target::Kind::loss) return name == "validation_loss";
  return name == "validation_top1_error_percent" || name == "validation_error";
}

/// Programs report `eval_loss`, `val/loss` or just `loss`.
bool is_likely_name(Target::Kind kind, std::string_view name) {
  const std::vector<std::string> words = tables::words_of(name);
  return std::ranges::contains(words, kind == Target::Kind::loss ? "loss" : "error") &&
         !std::ranges::contains(words, "train") && !std::ranges::contains(words, "training");
}

}  // namespace

double Target::rank_of(double score) const {
  if (!std::isfinite(score)) return std::numeric_limits<double>::infinity();
  return is_lower_better ? score : -score;
}

Target Target::at(double other_value) const {
  Target other = *this;
  other.value = other_value;
  return other;
}

std::string Target::text() const {
  switch (kind) {
    case Kind::loss:
      return fmt::format("a validation loss of {:.4g}", value);
    case Kind::error:
      return fmt::format("a validation error of {:.4g}", value);
    case Kind::named:
      return fmt::format("{} = {:.4g}", base::shown(name), value);
  }
  std::unreachable();
}

const run::ScoreSeries* Target::series_in(const run::Scores& scores) const {
  std::vector<const run::ScoreSeries*> likely;
  for (const run::ScoreSeries& series : scores) {
    if (kind == Kind::named ? series.name == name : is_usual_name(kind, series.name))
      return &series;
    if (kind != Kind::named && is_likely_name(kind, series.name)) likely.push_back(&series);
  }
  if (likely.size() <= 1) return likely.empty() ? nullptr : likely.front();
  throw base::Error(base::Fault::usage,
                    fmt::format("the pilot runs have the scores {0} and {1}; choose one, as in "
                                "--target-score '{0}<={2}'",
                                base::shown(likely[0]->name), base::shown(likely[1]->name), value));
}

Target named_target(std::string_view option, std::string_view text) {
  const std::size_t sign = text.find_last_of("<>");
  if (sign != text.npos) {
    std::string_view number = text.substr(sign + 1);
    if (number.starts_with('=')) number.remove_prefix(1);
    const std::string_view name = base::trimmed(text.substr(0, sign));
    const auto value = base::parse_number<double>(base::trimmed(number));
    if (!name.empty() && value && std::isfinite(*value))
      return {.kind = Target::Kind::named,
              .value = *value,
              .name = std::string(name),
              .is_lower_better = text[sign] == '<'};
  }
  throw base::Error(base::Fault::usage,
                    fmt::format("{} {}: must be a score and its bound in quotes, such as "
                                "'accuracy>=0.9' or 'perplexity<=20'",
                                option, base::shown(text)));
}

}  // namespace parajoule::plan

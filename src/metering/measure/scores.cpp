#include "metering/measure/scores.h"

#include <bit>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/parse.h"

namespace parajoule::measure {
namespace {

constexpr std::string_view set_of_rank = "rank ";

}  // namespace

std::optional<int> reporting_rank(const store::Epoch& row) {
  if (!row.set.starts_with(set_of_rank)) return {};
  return base::parse_number<int>(std::string_view(row.set).substr(set_of_rank.size()));
}

bool ScoreSelection::add(const lines::ToldScore& score, std::vector<store::Epoch>& rows) {
  if (series_.size() >= most_names && !series_.contains(score.name)) return false;
  Series& series = series_[score.name];
  if (series.rank && *series.rank < score.rank) return true;
  // A higher rank that was read first must not thin out the values of this one.
  if (series.rank > score.rank) series.values = 0;
  const bool is_first = std::exchange(series.rank, score.rank) != score.rank;
  const std::uint64_t place = series.values++;
  series.latest = {.epoch = std::int64_t(place),
                   .seconds = score.at,
                   .set = fmt::format("{}{}", set_of_rank, score.rank),
                   .metric = score.name,
                   .numerator = score.value,
                   .denominator = 1};
  series.is_latest_kept = is_first || place % std::bit_ceil(place / dense_values + 1) == 0;
  if (series.is_latest_kept) rows.push_back(series.latest);
  return true;
}

void ScoreSelection::end_attempt(std::vector<store::Epoch>& rows) {
  for (auto& [name, series] : series_) {
    if (!std::exchange(series.is_latest_kept, true)) rows.push_back(series.latest);
    series.rank.reset();
  }
}

}  // namespace parajoule::measure

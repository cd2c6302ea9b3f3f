#pragma once

// The scores that a measured program reports, such as its validation loss, as rows of the table
// `epoch` (docs/record.md).

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "metering/lines/region_lines.h"
#include "metering/store/rows.h"

namespace parajoule::measure {

/// Returns the rank that has reported a score; none for a row of the trainer.
std::optional<int> reporting_rank(const store::Epoch& row);

/// Chooses the values that the record keeps: of each name, those of the lowest rank so far. The
/// first `dense_values` all stay, then every second up to twice as many, then every fourth, and so
/// on. So rows need never be deleted, and an even spread over all values is always among them.
class ScoreSelection {
 public:
  static constexpr std::size_t most_names = 100;
  static constexpr std::uint64_t dense_values = 512;

  /// Returns false if the score is left out, because there are `most_names` others.
  bool add(const lines::ToldScore& score, std::vector<store::Epoch>& rows);
  /// Adds the latest value of each name, unless that has a row. The next one is kept too, and may
  /// be that of any rank, because an attempt has ended.
  void end_attempt(std::vector<store::Epoch>& rows);

 private:
  struct Series {
    std::optional<int> rank = {};
    std::uint64_t values = 0;
    store::Epoch latest = {};
    bool is_latest_kept = true;
  };

  std::map<std::string, Series> series_;
};

}  // namespace parajoule::measure

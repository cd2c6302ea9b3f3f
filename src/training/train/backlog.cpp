#include "training/train/backlog.h"

#include <algorithm>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include <fmt/format.h>

namespace parajoule::train {

void ReadingBacklog::add(std::span<const store::Reading> rows) {
  rows_.insert(rows_.end(), rows.begin(), rows.end());
  if (rows_.size() <= most_) return;
  spacing_ = std::max(spacing_, base::Seconds(0.125));
  const base::Seconds span = rows_.back().seconds - rows_.front().seconds;
  for (thin(); rows_.size() > most_ / 2 && spacing_ < span; thin()) spacing_ *= 2;
}

/// Each interval keeps a source's first value, and its first gap of each cause.
void ReadingBacklog::thin() {
  std::set<std::tuple<std::int64_t, int, std::optional<energy::Gap::Cause>>> kept;
  std::erase_if(rows_, [&](const store::Reading& row) {
    const auto cause = row.gap ? std::optional(energy::parse_gap(*row.gap).cause) : std::nullopt;
    return !kept.emplace(std::int64_t(row.seconds / spacing_), row.source, cause).second;
  });
}

bool DamageNotes::admits(const store::Note& note) {
  if (!note.fact || ++seen_[note.fact->topic] <= named) return true;
  untold_[note.fact->topic] += std::max<std::int64_t>(1, note.fact->amount);
  return false;
}

std::vector<store::Note> DamageNotes::counts() {
  using store::Topic;
  std::vector<store::Note> notes;
  for (const auto& [topic, count] : std::exchange(untold_, {})) {
    const char* how = topic == Topic::skipped_sample ? "skipped" : "replaced";
    notes.push_back(
        {.seconds = {},
         .severity = store::Severity::warning,
         .text =
             topic == Topic::mended_damage
                 ? fmt::format("damage mended: {} times by the image decoders, in further batches",
                               count)
                 : fmt::format("more bad samples {}: {}; a rank names only its first {}", how,
                               count, named),
         .fact = store::NoteFact{.topic = topic, .amount = count}});
  }
  return notes;
}

std::vector<store::Note> DamageNotes::counts_due(base::Seconds now) {
  if (untold_.empty() || now < due_) return {};
  due_ = now + std::max(base::Seconds(10), now / 50);
  return counts();
}

}  // namespace parajoule::train

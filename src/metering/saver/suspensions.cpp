#include "metering/saver/suspensions.h"

#include <algorithm>

#include <fmt/format.h>

namespace parajoule::saver {

bool Suspensions::add(const meter::Disturbance& disturbance, double now) {
  constexpr double longest_wait = 600, forgotten_after = 3600;  // seconds
  if (now > until_ + forgotten_after)
    wait_ = first_wait_;
  else if (!holds(now))
    wait_ = std::min(2 * wait_, std::max(first_wait_, longest_wait));
  until_ = now + wait_;
  const auto [entry, is_first] = tallies_.try_emplace(disturbance.cause, Tally{disturbance.text});
  Tally& tally = entry->second;
  if (now >= tally.until) ++tally.times;
  tally.until = until_;
  return is_first;
}

std::vector<store::Note> Suspensions::notes() const {
  std::vector<store::Note> notes;
  for (const auto& [cause, tally] : tallies_) {
    const std::string times = tally.times == 1 ? "once" : fmt::format("{} times", tally.times);
    notes.push_back({.seconds = {},
                     .severity = store::Severity::warning,
                     .text = fmt::format("--save-energy paused {}: {}", times, tally.first_text)});
  }
  return notes;
}

}  // namespace parajoule::saver

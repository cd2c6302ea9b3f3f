// The words for a standstill. load_standstill.cpp finds its places and culprits.

#include "analysis/run/standstill.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "analysis/run/wording.h"

namespace parajoule::run {
namespace {

struct StateWords {
  std::string_view key, of_one, of_several;
};

/// They are in the order of `RankState`.
constexpr auto state_words = std::to_array<StateWords>({
    {"stands", "stands", "stand"},
    {"loads", "waits for a batch", "wait for a batch"},
    {"pauses", "is", "are"},
    {"runs", "still runs", "still run"},
    {"ended", "has ended", "have ended"},
    {"silent", "reports nothing", "report nothing"},
    {"gpu", "waits for its GPU", "wait for their GPUs"},
    {"waits", "waits", "wait"},
});

/// The caller is named only where it tells two places apart.
std::string line_text(const RankPlace& place, const Standstill& standstill) {
  if (place.frames.empty()) return {};
  const Frame& line = place.frames.back();
  std::string text = " at " + line.place();
  if (line.function != "<module>") text += " " + line.function;
  const bool is_shared = std::ranges::any_of(standstill.places, [&](const RankPlace& other) {
    return !other.frames.empty() && other.frames.back() == line && other.frames != place.frames;
  });
  if (is_shared && place.frames.size() > 1) text += ", from " + place.frames.end()[-2].place();
  return text;
}

std::string place_sentence(const RankPlace& place, const Standstill& standstill) {
  const StateWords& words = state_words.at(std::size_t(place.state));
  std::string within = place.operation.empty() ? "" : " in " + place.operation;
  if (within.empty() && place.state == RankState::waits) within = " for other ranks";
  return fmt::format("{} {}{}{}", numbered("rank", place.ranks),
                     place.ranks.size() == 1 ? words.of_one : words.of_several, within,
                     line_text(place, standstill));
}

std::string conclusion_text(const Standstill& standstill) {
  using enum Standstill::Cause;
  const std::string culprits = numbered("rank", standstill.culprits);
  const RankPlace& first = standstill.places.front();
  if (standstill.cause == late && first.state == RankState::silent)
    return fmt::format(
        "the others wait for {}: Python's lock is held, or the process is stopped "
        "or lost",
        culprits);
  if (standstill.cause == late) return "the others wait for " + culprits;
  if (standstill.cause == skipped)
    return fmt::format("{} skipped the collective at {}", culprits, standstill.skipped->place());
  if (standstill.cause == alone) return culprits + " calls another collective than all others";
  if (standstill.cause == pause) return "the others wait for work that may be long, and not hung";
  if (standstill.places.size() > 1) return "which rank holds up the others cannot be told";
  if (first.state == RankState::waits && first.ranks.size() > 1)
    return "all ranks wait in the same place, so none can be named";
  return {};
}

}  // namespace

std::string_view key_of(RankState state) { return state_words.at(std::size_t(state)).key; }

std::string culprit_text(const Standstill& standstill) {
  if (standstill.culprits.empty()) return {};
  const std::string ranks = numbered("rank", standstill.culprits);
  if (standstill.skipped) return fmt::format("{} skipped {}", ranks, standstill.skipped->place());
  const std::vector<Frame>& frames = standstill.places.front().frames;
  return frames.empty() ? ranks : fmt::format("{} at {}", ranks, frames.back().place());
}

std::vector<std::string> standstill_sentences(const Standstill& standstill) {
  constexpr std::size_t most_places = 4;
  const std::vector<RankPlace>& places = standstill.places;
  if (std::ranges::all_of(places, [](const RankPlace& place) {
        return place.state == RankState::silent || place.state == RankState::ended;
      }))
    return {};
  std::vector<std::string> sentences = {conclusion_text(standstill)};
  std::erase(sentences, "");
  // The last place usually has most ranks, and shows what they wait in.
  const std::size_t shown = places.size() > most_places ? most_places - 2 : places.size() - 1;
  for (const RankPlace& place : std::span(places).first(shown))
    sentences.push_back(place_sentence(place, standstill));
  sentences.push_back(place_sentence(places.back(), standstill));
  if (shown + 1 < places.size())
    sentences.push_back(fmt::format("{} more places are in the output of `runs show --json`",
                                    places.size() - shown - 1));
  return sentences;
}

}  // namespace parajoule::run

#pragma once

// Where the ranks of a program are while its job stands still, and which of them holds it up.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/run/program.h"
#include "metering/energy/account.h"

namespace parajoule::run {

enum class RankState : std::uint8_t {
  stands,  ///< in the program's own code, or in a call that is not known to wait
  loads,   ///< It waits for a batch.
  pauses,  ///< It is in an evaluation, a checkpoint or a compilation.
  runs,    ///< It still calls models, loaders or collectives, but ends no step.
  ended,   ///< Its process has ended before the others.
  silent,  ///< It has reported nothing.
  gpu,     ///< Its GPU has work left, which may be a collective that was not seen.
  waits,   ///< in a collective, or for a message
};

/// Returns the word for a state in the ranks' reports and in JSON.
std::string_view key_of(RankState state);

/// The ranks that are in the same state at the same line.
struct RankPlace {
  RankState state = RankState::silent;
  std::string operation = {};      ///< the collective, or the phase of a pause; empty if unknown
  std::vector<Frame> frames = {};  ///< the user's innermost ones; the outermost comes first
  std::vector<int> ranks = {};
};

struct Standstill {
  enum class Cause : std::uint8_t {
    unknown,
    late,     ///< The culprits have not come to a collective in which others wait.
    skipped,  ///< They have left out a collective that they used to call.
    alone,    ///< One rank waits in another kind of collective than all others.
    pause,    ///< The others wait for work that may only be long, so there are no culprits.
  };

  energy::Span span = {};
  base::Seconds threshold{0};  ///< A longer one is a stall even if no rank reports it.
  Cause cause = Cause::unknown;
  std::vector<int> culprits = {};
  std::optional<Frame> skipped = {};
  /// Those of the culprits come first, then those of ranks that do not wait, then the smallest.
  std::vector<RankPlace> places = {};
};

/// Returns "rank 1 at train.py:14" or "rank 1 skipped train.py:30"; nothing without culprits.
std::string culprit_text(const Standstill& standstill);
/// Returns what follows from the places, and then a sentence for each of the first few. There are
/// none if no rank has reported.
std::vector<std::string> standstill_sentences(const Standstill& standstill);

}  // namespace parajoule::run

#pragma once

// The keys of an experiment file. Each is declared once, in keys.cpp. Parsing, errors, the example,
// docs/experiment.md, a run's identity, and what plans and simulations make of a key follow from
// it.

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/settings.h"

namespace parajoule::experiment {

struct Experiment;

/// What a key does to the work of a run: its time, energy and memory.
enum class Effect : std::uint8_t {
  none,
  simulated,      ///< It changes them, also in a simulation.
  not_simulated,  ///< It changes them, and a simulation says that it ignores the key.
};

/// A key at the top of the file. An option without a fallback is left out unless it is given; its
/// help says what holds then. Every key is recorded.
struct Key {
  enum Role : std::uint16_t {
    result = 1,        ///< With another value it is another run; otherwise a run can resume.
    step = 2,          ///< A pilot run with another value tells nothing about the time of a step.
    step_options = 4,  ///< The same holds for the options of this choice.
    method = 8,        ///< It says how the ranks train together.
    length = 16,       ///< It decides which samples a run trains on, and how often.
    column = 32,       ///< A report has a column for it, so its values make no series.
    per_rank = 64,     ///< Each rank may have its own value.
    label = 128,       ///< It names the run or its files: runs that differ in it are repeats.
    describes_file = 256  ///< It acts only through the other keys.
  };
  base::Option option;
  Effect effect = Effect::none;
  unsigned roles = 0;
  /// Stores a checked value in its member. It is empty for choices, and for keys without a member.
  std::function<void(Experiment&, const base::Value&)> fill = {};
};

/// A heading of the example and of docs/experiment.md.
struct Section {
  std::string_view title;
  std::vector<Key> keys;
};

/// The keys that hold a value.
std::span<const Section> sections();

/// The keys that name an entry of a catalog, followed by those of `sections`.
std::span<const Key> keys();

/// The settings of a run as its record has them: "epochs", "sgd.momentum".
using Recorded = std::map<std::string, std::string>;

/// The declaration of a key. For an option, it is that of the choice that `recorded` makes with the
/// option's table. Null for anything else, and for a `folder`, which only says where files lie.
const Key* key_of(std::string_view setting, const Recorded& recorded = {});

/// An option has the roles of its choice, except that `step` needs `step_options`.
bool is(std::string_view setting, Key::Role role, const Recorded& recorded = {});

/// Whether another value changes the time, energy or memory of a run.
bool changes_work(std::string_view setting, const Recorded& recorded);

/// Words may be empty; of other kinds nothing means that the key is left out unless given.
bool left_out(const base::Option& option);

/// The local batch size of an experiment that names no batch size.
inline constexpr std::int64_t usual_local_batch_size = 64;

}  // namespace parajoule::experiment

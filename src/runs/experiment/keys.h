#pragma once

// The keys of an experiment file: one table, from which parsing, errors, the example and the page
// docs/experiment.md are made.

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/settings.h"

namespace parajoule::experiment {

/// A key at the top of the file that holds a value. An option without a fallback is left out unless
/// given; its help says what holds then.
struct Key {
  /// All other keys decide what is computed: with another value it is another run.
  enum Role : unsigned {
    resumes = 1,  ///< says where or how fast: an unfinished run goes on with another value
    own = 2,      ///< each rank may have its own
    label = 4,    ///< names the run or its files: runs of a study do not differ by it
  };
  std::string_view section;  ///< heading in the example and the page
  unsigned roles;
  base::Option option;
};

std::span<const Key> keys();

/// Whether the key has that role; names of choices and their options have none.
bool is(std::string_view key, Key::Role role);

/// A name that can be given for a choice, with the options of its table.
struct Alternative {
  std::string_view name;
  std::string_view summary;
  std::string_view paper;
  std::span<const base::Option> options;
};

/// A key at the top of the file that holds a name: `optimizer = "sgd"`.
struct ChoiceKey {
  std::string_view key;
  std::string_view fallback;
  std::string_view help;
  std::vector<Alternative> alternatives;
};

/// The model of an experiment that names none.
inline constexpr std::string_view usual_model = "resnet20";

/// What a recipe sets: the key `key` of the table `table`, or of the top if that is empty.
struct Preset {
  std::string_view table;
  std::string_view key;
  std::string_view value;
};

/// A published way to train, as one key: `recipe = "goyal"`.
struct Recipe {
  std::string_view name;
  std::string_view summary;
  std::string_view source;
  std::vector<Preset> presets;
};

/// Everything that can be named in an experiment.
struct Vocabulary {
  std::vector<ChoiceKey> choices;
  std::vector<Recipe> recipes;

  /// The choice that has a name `name`, and that entry; names are unique over all choices.
  const Alternative* alternative(std::string_view name) const;
  const ChoiceKey* choice(std::string_view key) const;

  /// Every key of the top of the file: the choices, with the names they take, and `keys()`.
  std::vector<base::Option> top() const;
};

/// The recipes that ship with the program.
std::vector<Recipe> recipes();

}  // namespace parajoule::experiment

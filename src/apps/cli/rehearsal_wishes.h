#pragma once

// The keys of an experiment as a simulation reads them, without the catalogs of models and data.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/simulate/experiment.h"
#include "training/data/known_size.h"
#include "runs/experiment/collected.h"
#include "runs/experiment/wishes.h"

namespace parajoule::cli {

/// The choices of a method, and the tables of slow devices.
experiment::Vocabulary rehearsal_vocabulary();

/// The file, if one is named, with what the command line changes. Throws Error{usage}.
std::vector<experiment::Wish> merged_wishes(const std::string& path,
                                            const std::vector<std::string>& set,
                                            std::optional<int> ranks);

/// A PyTorch model is trained as it was measured, and with AdamW, unless the experiment says
/// otherwise.
void add_profile_defaults(std::vector<experiment::Wish>& wishes, const layout::Profile& profile);

struct SortedWishes {
  std::vector<experiment::Wish> known;  ///< to the vocabulary
  std::vector<experiment::Wish> aside;  ///< for the trainer; of each key, the last
  std::string model{experiment::usual_model};
  std::string data_set{data::usual_data};

  /// `profiled`: the layers are of a file that was named.
  std::vector<std::string> remarks(bool profiled, bool sized) const;
};
SortedWishes sorted_wishes(const std::vector<experiment::Wish>& wishes,
                           const experiment::Vocabulary& words);

/// The value of a key as text; empty if it is not given.
std::string word_in(const std::vector<experiment::Wish>& wishes, std::string_view table,
                    std::string_view key);

simulate::Slow slow_of(const experiment::Collected& collected, int ranks);

}  // namespace parajoule::cli

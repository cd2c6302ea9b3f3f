#pragma once

// Where programs tell the beginnings and ends of named regions: a folder whose name they find in
// PARAJOULE_REGIONS. Each process appends to a file of its own there,
//
//   B <id> <seconds> <name>     a region begins
//   E <id> <seconds>            and ends
//   V <seconds> <rank> <value> <name>    a score, such as the validation loss; also nan or inf
//
// with seconds of CLOCK_MONOTONIC, and in the name every byte that is not plain as %XX. `id` tells
// regions of one process apart that are open at the same time. The last line may be torn.
//
// A process that trains a model has a file of its own for that, with other lines:
//
//   R <rank> <GPU> [<ranks> <stage>]       the UUID of its GPU, its stage of a pipeline; -: none
//   P <begin> <end> <phase>                a phase of training that is over
//   X <begin>                              takes back the phases since then; new ones follow
//   S <end> <samples> <waited> [<tokens>]  a step, and the seconds in it that were waited for other
//                                          ranks. Samples ?: unknown, and so is their sum
//   M <begin> <end> <steps> <samples> <waited> <tokens>    the sums of steps that had no room
//   F <key> <value>                        one of its `Facts`; the last value counts
//   U <text>                               why the samples are in doubt
//   W <text>                               any other warning
//
// `F locked 1` says that the writer holds a shared flock while it lives; its file is removed after
// that. The reader answers with empty subfolders. With `freed`, it punches holes in what it has
// read. With `restored`, somebody has deleted the files, and it still reads the locked ones.

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "metering/store/rows.h"

namespace parajoule::lines {

/// What a rank has seen of its model and its communication; docs/inside-record.md lists the keys.
using Facts = std::map<std::string, std::string, std::less<>>;

struct ToldScore {
  base::Seconds at;
  int rank;
  std::string name;
  double value;
};

/// Regions of one file, in the order of their beginnings, with moments of CLOCK_MONOTONIC. `rank`
/// is the number of the process. One that was not ended ends at `last`.
struct ToldRegions {
  std::vector<store::Phase> phases;
  std::vector<store::Step> steps = {};  ///< of a training
  std::optional<int> trains = {};       ///< the rank as which it does
  std::string gpu = {};
  int ranks = 0;    ///< of that training; 0: not told
  int open = 0;     ///< were not ended
  int misread = 0;  ///< lines that are none of these
  std::optional<int> stage = {};
  std::int64_t tokens = 0;               ///< of all steps; 0: not known
  std::vector<std::string> doubts = {};  ///< about the samples
  std::vector<std::string> warnings = {};
  Facts facts = {};
  bool lacks_samples = false;                  ///< of some step
  std::vector<std::int64_t> step_tokens = {};  ///< of each step; only `regions_in` gives them
  /// `phases` replace those from then on that the caller has taken before.
  std::optional<base::Seconds> replaced_since = {};
  std::vector<ToldScore> scores = {};
};
/// Reads the lines of one file as they come.
class RegionLines {
 public:
  /// Adds whole lines to `told`, and returns their bytes. It stops early at `most_steps` in `told`.
  std::size_t read(std::string_view text, std::size_t most_steps);
  bool has_rows() const { return !(told.phases.empty() && told.steps.empty() && open_.empty()); }

  /// Returns the regions that are still open, as if they ended at `now`.
  std::vector<store::Phase> open_regions(base::Seconds now) const;
  /// Ends them there.
  void end(base::Seconds now);

  /// The caller may take its phases, steps and scores. Regions come when they have ended.
  ToldRegions told = {.phases = {}};
  bool keeps_step_tokens = false;
  base::Seconds run_time{60};  ///< No line of sums has more steps than fit into it.

 private:
  struct Sums {
    double begin = 0, end = 0, waited = 0;
    std::int64_t steps = 0, samples = 0, tokens = 0, done = 0;
  };

  bool read_line(std::string_view line);
  bool read_region(std::string_view kind, std::string_view line);
  bool read_score(std::string_view line);
  bool read_steps(Sums sums, std::string_view counts);

  std::map<std::string, store::Phase, std::less<>> open_;
  Sums sums_;
  std::int64_t steps_ = 0;
  bool lacks_tokens_ = false;
};

/// Replaces each %XX by its byte.
std::string decoded(std::string_view text);

/// Reads a whole text, up to a million steps.
ToldRegions regions_in(std::string_view text, int rank, base::Seconds last);

}  // namespace parajoule::lines

#pragma once

// From an experiment file and the command line to an experiment with nothing unset.

#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "runs/experiment/collected.h"
#include "runs/experiment/experiment.h"

namespace parajoule::experiment {

/// What a person asked for.
struct Request {
  std::string path = {};              ///< of the experiment file
  std::string table = {};             ///< of that file, if it is more than an experiment: a study
  std::vector<std::string> set = {};  ///< `table.key=value`, or `key=value`: first a key of the top
                                      ///< of the file, else an option of the chosen method
  std::optional<int> ranks = {};      ///< --ranks, the same as `ranks` of the file
  std::optional<int> started = {};    ///< by srun or mpirun: holds against the file
  std::optional<std::string> records = {};  ///< PARAJOULE_RECORDS: holds where no file says more
  int cores = 1;                            ///< that this process may use
  std::optional<int> ranks_per_node = {};   ///< of a simulated machine, unless the file has the key
  base::SettingTexts defaults = {};         ///< of an unfinished run or study: they replace today's
};

/// Throws Error{usage} in one line: where it was said, the key, the value, and the choices, the
/// range or the nearest key.
Experiment read_experiment(const Request& request, const Vocabulary& vocabulary);

/// The same for a file already read, on one node.
Experiment resolve(const std::vector<Wish>& file, const Request& request,
                   const Vocabulary& vocabulary);

/// The two halves of that, for a simulation, which edits the settings in between. They leave out
/// the checks that only training needs.
Collected collect(const std::vector<Wish>& file, const Request& request,
                  const Vocabulary& vocabulary);
Experiment resolve(Collected collected, const Request& request);

/// Returns the defaults that go with the settings of `experiment`, to be kept with its run.
base::SettingTexts defaults_in(const Experiment& experiment, const Vocabulary& vocabulary);

/// Returns the settings that have a default of `Request::defaults` which differs from today's.
base::SettingTexts earlier_defaults_in(const Experiment& experiment);

/// The folders of the runs that have the experiment's name, the latest first.
std::vector<std::filesystem::path> runs_of_same_name(const Request& request,
                                                     const Vocabulary& vocabulary);

/// How many ranks take batches. Throws Error{usage} if the method refuses these ranks.
std::int64_t training_ranks(const Experiment& experiment);

/// The default of a language model. It counts tokens, whose logits take up to 200 kB each.
std::int64_t evaluation_batch_for_context(std::int64_t context);

/// What of the file and of --set is for rehearsals only, as a remark; none: "".
std::string rehearsals_alone(const Request& request);

/// Throws Error{usage} for more ranks that train than there are samples to train on.
void check_samples(const Experiment& experiment, std::int64_t samples);

/// Throws Error{usage} for more ranks on one machine than one holds.
void check_ranks_on_node(const Experiment& experiment, int on_a_node);

/// Gives each rank its part of `cores` that so many ranks share as threads, unless `threads` was
/// said. False if `threads` is more than that part.
bool share_cores(Experiment& experiment, int cores, int sharing);

/// The last ranks, which get no part of the cores because they sleep most of the time: parameter
/// servers, unless `threads` was said.
int servers_without_cores(const Experiment& experiment);

/// `ranks` as the file or --set has it, if one does.
std::optional<int> asked_ranks(const Request& request, const Vocabulary& vocabulary);

}  // namespace parajoule::experiment

#pragma once

// What a record says about its run without its readings, steps and phases. That is quick to load,
// so lists and searches use it to choose the runs that they load whole.

#include <filesystem>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "analysis/run/simulation.h"
#include "metering/store/reader.h"
#include "metering/store/trace_facts.h"

namespace parajoule::run {

/// What a run was asked to do. A text is empty, and a number missing, if the record lacks it.
struct Configuration {
  std::string method = {}, model = {}, data = {};
  std::optional<std::string> seed = {};
  /// These five are positive.
  std::optional<double> ranks = {}, ranks_per_node = {}, epochs = {};
  std::optional<double> local_batch_size = {}, global_batch_size = {};
  std::optional<double> target_error = {}, target_loss = {};
  bool is_elastic = false;
  bool is_language_model = false;
  std::string hardware = {};  ///< as an import or a machine's file names it
  std::string meter_profile = {};
  std::optional<double> allowed_slowdown_percent = {};  ///< of `--save-energy`
  int tasks = 1;  ///< the processes of `measure` that a launcher has started
  std::string slurm_job = {}, slurm_gpu_frequency = {};

  std::optional<std::string> continues = {};  ///< the id of the job's previous record
  /// Only if that record had not ended: the setting `continued_at`, and this record's length.
  struct Overlap {
    std::string continued_at;
    base::Seconds length;
  };
  std::optional<Overlap> overlap = {};
  std::optional<std::filesystem::path> run_folder = {};  ///< with the trainer's checkpoints
  std::string prediction = {};                           ///< as `plan` wrote it
};

/// What a sweep has written into the record of one of its runs.
struct Sweep {
  /// The series in which the run stands; empty if its study has other settings by now.
  std::optional<std::vector<std::string>> series = {};
  std::string case_name = {};
  std::map<energy::Label, base::Watts> idle_power = {};  ///< of a node, before the run
};

/// What only a record of `parajoule import` has.
struct Import {
  /// An energy by the rule of the tool, and as the tool's own file states it.
  struct ToolEnergy {
    std::optional<base::Joules> computed = {}, stated = {};
  };
  /// A row of a table may be the rounded mean of several runs.
  struct Spread {
    double half_unit = 0;
    std::optional<double> deviation = {};
  };

  std::optional<std::string> tool = {};
  std::optional<std::string> identity = {};    ///< Imports of the same run have the same.
  std::optional<std::string> doubt = {};       ///< what the importer had to guess
  std::optional<std::string> definition = {};  ///< what the tool counts
  std::optional<std::string> difference = {};  ///< why our energy differs
  bool is_of_scheduler = false;                ///< Its energy is from a scheduler's accounting.
  bool is_of_whole_nodes = false;
  bool has_gpus = true;  ///< The devices of a table may be ranks instead.
  base::Seconds length{0};
  std::optional<double> devices_per_node = {}, data_set_samples = {};
  int repeats = 1;
  Spread energy_kwh = {}, device_hours = {}, top1_error_percent = {};
  ToolEnergy whole = {};
  std::map<int, ToolEnergy> sources = {};  ///< by their numbers in the record
};

struct RunFacts {
  std::filesystem::path file;
  store::Run header;
  store::Standing standing;
  base::Seconds age{0};      ///< since the record was written; only if it may be running
  bool was_stopped = false;  ///< It did not finish because it was told to end, as by Ctrl-C.
  Configuration configuration = {};
  Sweep sweep = {};
  std::optional<Simulation> simulation = {};  ///< none for a real run
  std::optional<Import> imported = {};
  std::optional<store::TraceFacts> trace = {};  ///< of an import from PyTorch's profiler
  std::set<int> node_cpus = {};  ///< the different numbers of processors that its nodes have
  /// The settings as stored, for exports and for comparing configurations.
  std::vector<store::Setting> settings = {};

  bool is_command() const { return header.kind == store::Kind::measure; }
  /// Whether its ranks are those of a user's program, measured or traced.
  bool is_program() const { return is_command() || trace; }
  /// Whether it is from `parajoule train`, on real ranks or on a simulated machine.
  bool is_of_trainer() const {
    return simulation ? simulation->has_trained : header.kind == store::Kind::run;
  }
};

/// `file` may stand for the files of several nodes; of many, the settings of single nodes and
/// processes are those of only a few. Throws Error{input} in one line if it is
/// missing, no record, damaged or of a later format, and Error{environment} if it may not be read.
RunFacts load_facts(const std::filesystem::path& file);

}  // namespace parajoule::run

#pragma once

// The commands of parajoule-train.

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include "apps/cli/other_meters.h"
#include "apps/cli/tracing.h"
#include "metering/saver/options.h"
#include "runs/experiment/read.h"
#include "runs/launch/blas.h"
#include "runs/launch/launch.h"
#include "runs/launch/run_folder.h"
#include "runs/study/settings.h"
#include "training/train/inference.h"

namespace parajoule::trainer {

struct RankOptions {
  experiment::Request request;
  launch::Begin begin = launch::Begin::resume_if_possible;
  /// cli::Chosen by the launcher, which also shows what this rank says. None: this rank was started
  /// by srun or the like, and speaks for itself.
  std::optional<std::filesystem::path> folder = {};
  std::string command = {};  ///< the command line, for the record
  cli::OtherMeters meters = {};
  std::optional<std::string> join = {};  ///< HOST:PORT of a run that is under way
  saver::SavingOptions saving = {};
};

/// Trains; gives the exit status. Prints or notes the first cause of a failure, and throws nothing.
int run_rank(const RankOptions& options);

/// What makes two starts of `experiment` the same run: all settings but those of the machine and of
/// what is written where.
launch::RunIdentity identity_of(const experiment::Experiment& experiment);

/// Reads the experiment with the defaults of the run that it resumes, or else with today's.
/// `folder` is that of the run, if a launcher has chosen it.
experiment::Experiment experiment_to_start(experiment::Request request, launch::Begin begin,
                                           const std::optional<std::filesystem::path>& folder = {});

/// The folder of the latest run with weights that has the request's settings. If there is none, a
/// run counts that differs only by what its own command line set, and after that one that differs
/// by this command line's options for data and evaluation. Throws Error{input} that names a
/// differing key if no run fits, or several unequal ones.
std::filesystem::path trained_run(const experiment::Request& request);

/// What all ranks of a run must have in common, a line each.
std::string common_settings(const experiment::Experiment& experiment);

/// Finds out, without MPI, whether an experiment can be started here, and what its start needs.
/// Makes the run's folder. Throws base::Error with the reason if not.
launch::LaunchFacts check(const RankOptions& options);

/// `facts` with the GPUs of this machine, and with how the request's experiment fits them.
launch::BackendFacts with_gpus(launch::BackendFacts facts, const experiment::Request& request);

/// `points`: assignments as `--set` takes them, a line each, on top of those of `request`.
std::vector<study::Examined> examine(const experiment::Request& request,
                                     const std::vector<std::string>& points);

/// What two runs must have in common to be repeats: all but names and folders, and the threads that
/// follow from the machine.
study::Settings settings_of_run(const experiment::Experiment& experiment);

struct ForecastWords {
  std::int64_t steps = 4;
  std::string from;             ///< whose weights; none: those of `trained_run`
  std::string to = "forecast";  ///< folder of the page
};

/// Forecasts with the weights of a run, prints how good it is and writes a page of maps and curves.
int forecast_run(const experiment::Request& request, const ForecastWords& words);

struct InferenceWords {
  std::string from;  ///< whose weights; none: those of `trained_run`
  bool json = false;
  std::string folder, format;       ///< of an export
  std::vector<std::string> images;  ///< files and folders
  std::int64_t top = 1;
  train::Sampling sampling;
  bool logits = false;
  std::string tokenizer;
};

/// Prints the metrics of a run's last weights on the validation set.
int evaluate_run(const experiment::Request& request, const InferenceWords& words);

/// Writes a run's best weights as a folder for another library, and says how to load it.
int export_run(const experiment::Request& request, const InferenceWords& words);

/// Prints the most probable classes of images, by the best weights if the run kept them. If an
/// image cannot be read, the others are printed and the status is that of a wrong input.
int predict_run(const experiment::Request& request, const InferenceWords& words);

/// Prints a prompt and how a language model continues it, by the best weights if the run kept them.
int generate_run(const experiment::Request& request, const InferenceWords& words);

/// A model, and the data it is trained on.
struct ProfileWords {
  std::string name;
  std::vector<std::string> set;  ///< options of the model: width=24
  std::string input;             ///< 1x28x28: channels, height, width; "": as published
  std::optional<int> classes;    ///< none: as published
};

/// The table of models with parameters and FLOPs, or the named model with its options and
/// convolutions. Throws Error{usage}.
std::string shown_models(const ProfileWords& words, std::int64_t batch);

/// What its layers cost, as models/*.toml has it. Throws Error{usage}.
std::string model_profile(const ProfileWords& words);

/// One rank of `parajoule trace --world mpi`; gives the status to end with.
int trace_rank(const cli::TraceWords& words);

struct TimingWords {
  std::int64_t batch_size = 32;  ///< the largest
  std::string precision = "float32";
  std::optional<int> threads;
  std::optional<int> ranks;
  std::vector<std::string> again;  ///< the command line, with which the ranks are started
};

/// The first rank prints the profile. Throws base::Error for a wrong model or precision, and if
/// cores or memory do not suffice.
void print_measured_profile(const ProfileWords& model, const TimingWords& words);

/// What the command line of `parajoule machine` says.
struct MachineWords {
  std::optional<double> seconds = {};   ///< to measure for; none: it is another command
  std::string write = {};               ///< a file
  std::optional<int> ranks = {};        ///< on a node
  std::vector<double> network = {};     ///< GB/s and seconds
  std::string transport = "auto";       ///< as in an experiment
  std::vector<std::string> again = {};  ///< the program with all its words
};

/// Measures the machine: as one of several ranks, or by starting them. Gives the exit status.
int measure_machine(const MachineWords& words, const cli::OtherMeters& meters);

/// What the command line of `parajoule data` says.
struct DataWords {
  std::string name;                   ///< of the data set
  std::vector<std::string> set = {};  ///< key=value, its options
  std::string folder = {};            ///< where to write
  std::optional<long> samples = {};   ///< of each part, at most
  std::optional<int> quality = {};    ///< of JPEGs
  std::string tokenizer = {};
};

/// The table of data sets, or one with its options.
std::string shown_data_sets(const std::string& name);

/// Decodes every sample. Prints what is bad; gives the exit status: 2 if something is.
int check_data(const DataWords& words);

/// Writes pictures as folders of JPEGs, weather as a series of states, and text as tokens.
int prepare_data(const DataWords& words);

/// Whether a data set is one for language models.
bool is_text(const std::string& name);

}  // namespace parajoule::trainer

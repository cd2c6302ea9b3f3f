// parajoule train: checks an experiment, starts its ranks, and says how it went.

#include <algorithm>
#include <csignal>
#include <filesystem>
#include <iostream>
#include <memory>
#include <optional>

#include <fmt/format.h>
#include <signal.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "analysis/show/summary/endings.h"
#include "analysis/show/summary/told.h"
#include "apps/cli/commands.h"
#include "apps/cli/measure_options.h"
#include "apps/cli/notation.h"
#include "base/error.h"
#include "base/plain_file.h"
#include "parallel/comm/options.h"
#include "parallel/comm/shared_memory/segment.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/launch.h"
#include "runs/launch/notes.h"
#include "runs/launch/process.h"
#include "runs/launch/run_folder.h"
#include "runs/launch/surroundings.h"
#include "runs/terminal/fields.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

struct TrainArguments {
  std::string file;
  std::optional<int> ranks;
  std::vector<std::string> set;
  std::optional<std::string> join, machine, profile;
  bool fresh = false;
  bool example = false;
  bool keys = false;
  bool settings = false;
  OtherMeters meters;
  NotationArguments notation;  ///< of the wall meters' files
  saver::SavingOptions saving;
};

/// What stands on the command line of parajoule-train, beside what it is to do.
std::vector<std::string> words(const TrainArguments& arguments) {
  std::vector<std::string> words;
  if (arguments.ranks) words.push_back(fmt::format("--ranks={}", *arguments.ranks));
  for (const std::string& assignment : arguments.set) words.push_back("--set=" + assignment);
  if (arguments.machine) words.push_back("--set=simulation.machine=" + *arguments.machine);
  if (arguments.profile) words.push_back("--set=simulation.profile=" + *arguments.profile);
  const tables::Notation notation = notation_of(arguments.notation);
  OtherMeters meters = arguments.meters;
  meters.wall_columns = notation.columns;
  meters.wall_zone = notation.zone;
  add_words(meters, words);
  const saver::SavingOptions& saving = arguments.saving;
  if (saving.percent()) words.push_back("--save-energy=" + *saving.slowdown);
  if (!saving.command().empty()) words.push_back("--set-limit-with=" + *saving.set_with);
  words.push_back("--");
  words.push_back(arguments.file);
  return words;
}

std::vector<std::string> how_to_begin(const TrainArguments& arguments) {
  if (arguments.fresh) return {"--fresh"};
  return {};
}

std::vector<std::string> program(const std::vector<std::string>& options,
                                 const TrainArguments& arguments) {
  std::vector<std::string> command = {launch::train_program()};
  command.insert(command.end(), options.begin(), options.end());
  const auto rest = words(arguments);
  command.insert(command.end(), rest.begin(), rest.end());
  return command;
}

struct Checked {
  launch::Status status = launch::done;  ///< if it is another, the reason has been printed
  launch::LaunchFacts facts;
};

Checked check(const TrainArguments& arguments) {
  std::vector<std::string> options = how_to_begin(arguments);
  options.push_back("--check");
  const launch::Result result = launch::run({.words = program(options, arguments)});
  // Sent to all processes of the group: our own signals say what it means.
  for (const int asked : {SIGINT, SIGTERM, SIGHUP})
    if (result.exit.signal == asked) return {.status = launch::stopped, .facts = {}};
  if (result.exit.signal) {
    throw base::Error(
        base::Fault::bug,
        fmt::format("parajoule-train --check was killed by signal {}", *result.exit.signal));
  }
  if (result.exit.code != 0) return {.status = launch::Status(result.exit.code), .facts = {}};
  return {.status = launch::done, .facts = launch::facts_in(result.output)};
}

/// The facts of a run that nobody else has under way, and the lock that keeps it so.
struct Claimed {
  Checked checked;
  std::optional<launch::RunLock> lock;
};

Claimed claim(const TrainArguments& arguments) {
  // Between the check and the lock another start may take the folder: then look again.
  for (int attempt = 0; attempt < 5; ++attempt) {
    Checked checked = check(arguments);
    if (checked.status != launch::done) return {std::move(checked), {}};
    auto lock = launch::RunLock::take(checked.facts.folder);
    if (lock) return {std::move(checked), std::move(lock)};
  }
  throw base::Error(base::Fault::environment,
                    "this experiment is being started several times at once; start it again later");
}

void say(std::string_view line) {
  if (!line.empty()) std::cerr << "parajoule: " << line << '\n' << std::flush;
}

/// Rank 0's note, if it says how the run ended.
std::optional<launch::Note> last_word(const launch::LaunchFacts& facts) {
  auto note = launch::read_notes(launch::notes_in(facts.folder), 1).front();
  if (note && note->state == launch::Note::State::started) note.reset();
  return note;
}

bool is_over(const launch::LaunchFacts& facts) {
  const auto ends_the_run = [&](const std::optional<launch::Note>& note) {
    return note && note->state == launch::Note::State::failed &&
           (!facts.elastic || note->text.starts_with("rank 0 "));
  };
  if (facts.elastic && last_word(facts)) return true;
  return std::ranges::any_of(launch::read_notes(launch::notes_in(facts.folder), facts.ranks),
                             ends_the_run);
}

int report(const launch::Ended& ended, const launch::LaunchFacts& facts,
           const launch::Command& command) {
  const auto notes = launch::read_notes(launch::notes_in(facts.folder), facts.ranks);
  if (ended.killed) {
    comm::remove_abandoned(comm::Options().shared_memory);
    say(launch::killed_text(facts.folder));
    return launch::rank_died;
  }
  if (std::error_code error; !std::filesystem::exists(facts.folder, error)) {
    say(fmt::format("{}: the run ended because its folder was deleted or moved; start it again",
                    facts.folder.string()));
    return launch::no_environment;
  }
  const auto first = facts.elastic ? last_word(facts) : std::nullopt;
  const bool without_the_lost = first && first->state != launch::Note::State::failed;
  const launch::Verdict verdict =
      without_the_lost ? launch::judge({first}, {}) : launch::judge(notes, ended.exit);
  const bool never_began = verdict.status == launch::rank_died && launch::none_started(notes);
  if (never_began && command.words[0].ends_with("mpirun")) {
    if (!ended.mpirun_explained) std::cerr << launch::own_words(command);
    say("mpirun could not start the ranks; its message is above");
    return launch::no_environment;
  }
  say(verdict.line);
  if (verdict.status == launch::done && !notes[0]->text.empty()) {
    std::cout << terminal::ending_text(summary::train_ending(notes[0]->text), STDOUT_FILENO)
              << std::flush;
    if (const std::string why = summary::keep_told(notes[0]->text); !why.empty()) say(why);
    if (!std::cout)
      say("cannot write to standard output; `parajoule runs show last` shows the result");
    std::cout.clear();
  }
  return verdict.status;
}

int launch(const TrainArguments& arguments) {
  launch::Signals signals;
  const Claimed claimed = claim(arguments);
  if (signals.asked_to_stop()) {
    say("stopped before the ranks had started");
    return launch::stopped;
  }
  if (!claimed.lock) return claimed.checked.status;
  const launch::LaunchFacts& facts = claimed.checked.facts;
  say(claimed.lock->remark());
  for (const std::string& remark : facts.remarks) say(remark);
  launch::clear_notes(launch::notes_in(facts.folder));
  const launch::Command command =
      launch::starter(facts, program({"--run=" + facts.folder.string()}, arguments));
  terminal::Live live(terminal::standard_output());
  const auto listening = [&facts] {
    // Where the notes are gone with their folder, it is late enough.
    if (std::error_code error; !std::filesystem::exists(facts.folder, error)) return true;
    return std::ranges::all_of(launch::read_notes(launch::notes_in(facts.folder), facts.ranks),
                               [](const auto& note) { return note.has_value(); });
  };
  launch::Seat seat{.signals = signals, .live = live, .listening = listening};
  // Otherwise MPI ends the ranks that hang.
  if (facts.ranks > 1 && (facts.elastic || !command.words[0].ends_with("mpirun")))
    seat.over = [&facts] { return is_over(facts); };
  const launch::Ended ended = launch::run_ranks(command, seat);
  const int status = report(ended, facts, command);
  if (status == launch::no_environment || status == launch::wrong_usage)
    launch::remove_if_nothing_began(facts.folder);
  return status;
}

int train(const TrainArguments& arguments) {
  const bool plain = arguments.set.empty() && !arguments.ranks && arguments.file.empty();
  if (arguments.example && plain && printed_without_trainer("examples/experiment.toml")) return 0;
  if (arguments.keys && printed_without_trainer("docs/experiment.md")) return 0;
  if (arguments.example) launch::become({.words = program({"--example"}, arguments)});
  if (arguments.keys) launch::become({.words = {launch::train_program(), "--keys"}});
  if (arguments.file.empty()) {
    throw base::Error(base::Fault::usage,
                      "train needs an experiment file; `parajoule train --example > "
                      "experiment.toml` writes one");
  }
  if (arguments.settings) launch::become({.words = program({"--settings"}, arguments)});
  // torchrun dies of USR1 and KILL without telling its workers. The request outlasts `become`.
  if (base::environment("TORCHELASTIC_RUN_ID")) prctl(PR_SET_PDEATHSIG, SIGTERM);
  if (arguments.join) launch::become({.words = program({"--join", *arguments.join}, arguments)});
  std::optional<launch::Place> place;
  try {
    place = launch::place_in(base::environment);
  } catch (const base::Error& error) {
    // All that were started together find the same: one of them says so.
    if (launch::speaks_for_all(base::environment)) throw;
    return launch::status_of(error.fault);
  }
  if (place) launch::become({.words = program(how_to_begin(arguments), arguments)});
  return launch(arguments);
}

}  // namespace

bool printed_without_trainer(const std::string& file) {
  const auto stored = launch::has_trainer() ? std::nullopt : launch::installed(file);
  if (stored) std::cout << base::text_if_any(*stored);
  return stored.has_value();
}

void add_train(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand(
      "train", "train a model in parallel, measure its energy and record the run");
  auto arguments = std::make_shared<TrainArguments>();
  add_typed(*command, "experiment", arguments->file, "FILE", "experiment file; see --example");
  add_typed(*command, "--ranks", arguments->ranks, "N",
            "number of ranks (processes), instead of the file's");
  add_typed(*command, "--set", arguments->set, "KEY=VALUE",
            "override a key of the file: epochs=3, sgd.momentum=0.8; may be repeated")
      ->allow_extra_args(false);
  add_typed(*command, "--machine", arguments->machine, "FILE",
            "train in one process, and simulate time and energy for this machine, such as a100-hdr")
      ->check(terminal::wrong_name);
  add_typed(*command, "--profile", arguments->profile, "FILE",
            "with --machine: simulate the time and energy of this larger model, such as resnet50, "
            "instead of the model that is trained")
      ->check(terminal::wrong_name);
  command->add_flag_callback(
      "--check-collectives", [arguments] { arguments->set.push_back("check_collectives=true"); },
      "check before each collective that all ranks make the same call; slow, for debugging");
  add_typed(*command, "--join", arguments->join, "HOST:PORT",
            "become one more rank of a run that is under way and has elastic = true");
  command->add_flag("--fresh", arguments->fresh,
                    "start from scratch, even if an unfinished run could be resumed");
  add_other_meters(*command, arguments->meters, WallFiles::taken);
  add_columns_option(*command, arguments->notation);
  add_zone_option(*command, arguments->notation);
  add_saving_options(*command, arguments->saving);
  command->add_flag("--example", arguments->example,
                    "print an experiment file that explains every key, with the values of --set");
  command->add_flag("--settings", arguments->settings,
                    "print every setting and where it comes from; do not train");
  command->add_flag("--keys", arguments->keys, "print the reference of all keys (Markdown)");
  command->footer(
      "On SIGTERM, SIGUSR1, SIGHUP or the first Ctrl-C, the run finishes its current step, writes "
      "a checkpoint and exits with status 75. Start the same command again to resume it. Under "
      "srun, mpirun or torchrun the run uses the ranks that they have started.");
  choose(*command, chosen, [arguments] { return train(*arguments); });
}

}  // namespace parajoule::cli

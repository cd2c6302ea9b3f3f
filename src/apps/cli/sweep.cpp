// parajoule sweep: the runs of a study, here, on a list of hosts or on a cluster.

#include <iostream>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "apps/cli/commands.h"
#include "apps/cli/sweep_ask.h"
#include "apps/cli/sweep_study.h"
#include "base/error.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/surroundings.h"
#include "runs/study/hosts.h"

namespace parajoule::cli {
namespace {

struct SweepArguments : SweepRequest {
  bool here = false;
  std::vector<std::string> hosts;
  bool ssh = false;
  std::string join;
  std::string as;
};

[[noreturn]] void refuse_sweep(const std::string& why) {
  throw base::Error(base::Fault::usage, why);
}

/// Hosts talk over TLS, which this program does not link: apps/hosts/main.cpp.
[[noreturn]] void become_host(std::vector<std::string> words) {
  words.insert(words.begin(), libexec_program("parajoule-hosts"));
  launch::become({.words = words});
}

/// The name of a host that a launcher has started, until it has joined and told its own.
std::string launched_host(int rank) { return fmt::format("RANK={}", rank); }

/// The place of this process, if a launcher has started one sweep on each host.
std::optional<launch::Place> place_among_hosts(const SweepArguments& arguments) {
  auto place = launch::place_in(base::environment);
  if (!place || place->ranks == 1) return {};
  if (place->starter != "torchrun" && place->starter != "WORLD_SIZE")
    refuse_sweep(
        fmt::format("a sweep starts its ranks itself; start it once, without {}", place->starter));
  if (arguments.here || arguments.ssh || !arguments.hosts.empty() || !arguments.join.empty())
    refuse_sweep(
        "RANK and WORLD_SIZE already say where the study runs; unset them to use --here, --hosts, "
        "--ssh or --join");
  return place;
}

void choose_hosts(const SweepArguments& arguments, const std::optional<launch::Place>& place,
                  study::Study& study) {
  const study::GivenHosts given = study::given_hosts(arguments.hosts);
  if (given.slots)
    std::cerr << "parajoule: --hosts: only the names are used; set `ranks` in place of slots, and "
                 "put ssh's user and port into ~/.ssh/config\n";
  if (place && (study.slurm || !study.hosts.empty()))
    std::cerr << fmt::format("parajoule: {} hosts, as started by {}, instead of the study's {}\n",
                             place->ranks, place->starter, study.slurm ? "[slurm]" : "hosts");
  if (arguments.here || place || !arguments.hosts.empty()) {
    study.slurm.reset();
    study.hosts = given.names;
  }
  for (int rank = 0; place && rank < place->ranks; ++rank)
    study.hosts.push_back(launched_host(rank));
  if (arguments.ssh && study.hosts.empty())
    refuse_sweep("--ssh needs --hosts, or `hosts` in the study");
  if (!study.hosts.empty() && (study.idle > base::Seconds(0) || study.cool_to_celsius))
    refuse_sweep(fmt::format("{}: {} would measure only the first host; leave the key out",
                             arguments.file,
                             study.cool_to_celsius ? "cool_to_celsius" : "idle_seconds"));
}

void check_combination(const SweepArguments& arguments) {
  const bool on_hosts = arguments.ssh || !arguments.hosts.empty();
  const bool leads = on_hosts || arguments.here || arguments.dry_run || !arguments.file.empty();
  if (arguments.here && on_hosts) refuse_sweep("--here does not go with --hosts or --ssh");
  if (arguments.join.empty() && !arguments.as.empty()) refuse_sweep("--as needs --join");
  if (!arguments.join.empty() && leads)
    refuse_sweep("--join takes only --as; give the study and its options to the first host");
}

int sweep(const SweepArguments& arguments) {
  check_combination(arguments);
  const auto place = place_among_hosts(arguments);
  if (!arguments.join.empty()) become_host({"join", arguments.join, arguments.as});
  if (place && place->rank > 0) become_host({"join", "", launched_host(place->rank)});
  if (arguments.file.empty()) refuse_sweep("sweep needs a study file, or --join");
  study::Study study = study::read_study(arguments.file);
  choose_hosts(arguments, place, study);
  // A dry run under a launcher needs the other hosts too, for their names.
  if (!study.hosts.empty() && (!arguments.dry_run || place)) {
    const char* const start = arguments.ssh ? "ssh" : "await";
    std::vector<std::string> words = {arguments.dry_run ? "dry-run" : start, arguments.file};
    words.insert(words.end(), study.hosts.begin(), study.hosts.end());
    become_host(words);
  }
  launch::Signals signals;
  return sweep_study(study, arguments, {signals});
}

}  // namespace

void add_sweep(CLI::App& app, Chosen& chosen) {
  const auto arguments = std::make_shared<SweepArguments>();
  CLI::App* command =
      app.add_subcommand("sweep", "run a study: many trainings from one file, resumable");
  add_typed(*command, "study", arguments->file, "FILE", "study file: docs/study.md");
  command->add_flag(
      "--dry-run", arguments->dry_run,
      "start nothing; show the planned runs, any that cannot be run, and the scripts for Slurm");
  command->add_flag("--here", arguments->here,
                    "run on this machine, even if the study file has hosts or a [slurm] table");
  add_typed(*command, "--hosts", arguments->hosts, "A,B,...",
            "spread each run's ranks over these machines, given as a list or a host file; the "
            "first must be this machine")
      ->allow_extra_args(false);
  command->add_flag("--ssh", arguments->ssh,
                    "start `parajoule sweep --join` on the other hosts with ssh");
  add_typed(*command, "--join", arguments->join, "HOST[:PORT]",
            "make this machine take part in the study that was started on HOST");
  add_typed(*command, "--as", arguments->as, "HOST",
            "this machine's entry in the list of hosts; default: found by its address or name");
  command->footer(
      "Finished runs are never repeated: after an interrupt or a crash start the same command "
      "again to continue. If the study has changed, it runs only what is new.");
  choose(*command, chosen, [arguments] { return sweep(*arguments); });
}

}  // namespace parajoule::cli

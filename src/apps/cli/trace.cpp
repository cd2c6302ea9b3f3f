// parajoule trace: a method on a problem that can be checked by hand, step by step.

#include <cerrno>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <unistd.h>

#include "apps/cli/commands.h"
#include "apps/cli/tracing.h"
#include "base/error.h"
#include "parallel/comm/threads.h"
#include "parallel/trace/virtual.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/launch.h"
#include "runs/launch/mpirun_output.h"
#include "runs/launch/process.h"
#include "runs/launch/surroundings.h"
#include "runs/terminal/number_range.h"

namespace parajoule::cli {
namespace {

constexpr std::int64_t most_steps = 1'000'000'000;

struct TraceArguments {
  TraceWords words;
  std::string world = "threads";
  bool example = false;
};

std::vector<trace::Line> over_threads(const Tracing& tracing) {
  std::vector<trace::Line> lines;
  const comm::Threads threads(tracing.ranks(), {.ranks_per_node = tracing.ranks_per_node()});
  threads.run([&](comm::Communicator& world) {
    auto known = tracing.take_part(world, trace::real_clock());
    if (world.rank() == 0) lines = std::move(known);
  });
  return lines;
}

std::vector<trace::Line> in_virtual_time(const Tracing& tracing) {
  std::vector<trace::Line> lines;
  virtual_time::World virtual_world(
      tracing.ranks(), trace::virtual_options(tracing.problem(), tracing.ranks_per_node()));
  virtual_world.run([&](comm::Communicator& world) {
    auto known = tracing.take_part(world, trace::clock_of(virtual_world));
    if (world.rank() == 0) lines = std::move(known);
  });
  return lines;
}

/// The ranks are processes of the other program, which reads the same words. What they print is
/// written here: mpirun would lose it without a word where it cannot be written.
int over_processes(const Tracing& tracing, const TraceWords& words, bool mpi) {
  std::vector<std::string> program = {
      launch::train_program(), "--trace", "--method=" + words.method,
      fmt::format("--steps={}", words.steps), fmt::format("--ranks={}", tracing.ranks())};
  if (access(program[0].c_str(), X_OK) != 0)  // of which mpirun's status alone would tell
    throw launch::NotStarted(program[0], errno);
  for (const std::string& assignment : words.set) program.push_back("--set=" + assignment);
  program.insert(program.end(), {"--", words.file});
  if (launch::place_in(base::environment)) launch::become({.words = program});
  const launch::LaunchFacts facts{.ranks = tracing.ranks(), .ranks_on_node = tracing.ranks()};
  const launch::Result result =
      launch::run_starter(mpi && launch::has_mpirun() ? launch::mpirun_starter(facts, program)
                                                      : launch::starter(facts, program));
  std::cout << result.output;
  return result.exit.signal ? 128 + *result.exit.signal : result.exit.code;
}

/// Under a launcher, its processes are the ranks.
TraceWords with_started_ranks(TraceWords words) {
  const auto place = launch::place_in(base::environment);
  if (!place) return words;
  if (words.ranks.value_or(place->ranks) != place->ranks)
    throw base::Error(
        base::Fault::usage,
        fmt::format("--ranks {}: {} ranks have already been started; leave out --ranks",
                    *words.ranks, place->ranks));
  words.ranks = place->ranks;
  return words;
}

int trace(const TraceArguments& arguments) {
  if (arguments.example) {
    std::cout << trace::example_problem();
    return launch::done;
  }
  if (arguments.words.file.empty())
    throw base::Error(base::Fault::usage,
                      "trace needs a problem file; `parajoule trace --example > problem.json` "
                      "writes one");
  if (arguments.world == "mpi" || arguments.world == "processes") {
    const TraceWords words = with_started_ranks(arguments.words);
    return over_processes(Tracing(words), words, arguments.world == "mpi");
  }
  const Tracing tracing(arguments.words);
  print(arguments.world == "virtual" ? in_virtual_time(tracing) : over_threads(tracing));
  return launch::done;
}

}  // namespace

void add_trace(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand(
      "trace", "run a method on a problem small enough to check by hand, and print the weights");
  auto arguments = std::make_shared<TraceArguments>();
  TraceWords& words = arguments->words;
  add_typed(*command, "problem", words.file, "FILE", "problem file; see --example");
  add_typed(*command, "--method", words.method, "NAME", "method; see `parajoule methods`");
  add_typed(*command, "--set", words.set, "KEY=VALUE",
            "set an option of the method, or a key such as allreduce=ring or ranks_per_node=2; may "
            "be repeated")
      ->allow_extra_args(false);
  add_typed(*command, "--steps", words.steps, "N", "steps of each rank (default: 10)")
      ->check(terminal::within(0, most_steps));
  add_typed(*command, "--ranks", words.ranks, "N",
            "number of ranks, including parameter servers (default: the problem's ranks plus the "
            "method's parameter servers)")
      ->check(terminal::within(1, most_ranks));
  add_typed(*command, "--world", arguments->world, "WORLD",
            "how the ranks run: `threads` (default), `virtual` (on a simulated clock), or "
            "`processes` (also `mpi`); mpirun, srun or torchrun may start the processes")
      ->check(CLI::IsMember({"threads", "virtual", "mpi", "processes"}).description(""));
  command->add_flag("--example", arguments->example,
                    "print a problem file with its keys explained");
  choose(*command, chosen, [arguments] { return trace(*arguments); });
}

}  // namespace parajoule::cli

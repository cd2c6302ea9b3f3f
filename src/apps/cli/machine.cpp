// parajoule calibrate: what this machine can do, as a file for `parajoule simulate`.
// parajoule-train measures it.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/cli/commands.h"
#include "apps/cli/measure_options.h"
#include "base/error.h"
#include "runs/launch/process.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/output_file.h"

namespace parajoule::cli {
namespace {

struct MachineArguments {
  std::string write;
  std::optional<int> ranks;
  std::vector<double> network;
  std::string transport = "auto";
  double seconds = 30;
  OtherMeters meters;
};

[[noreturn]] void measure(const MachineArguments& arguments) {
  constexpr double least = 1e-9;  // a byte a second
  if (!arguments.network.empty() && arguments.network[0] < least)
    throw base::Error(base::Fault::usage, "--network: the bandwidth must be above 0");
  terminal::refuse_input_as_output("--write", arguments.write,
                                   {arguments.meters.file, arguments.meters.credentials});
  std::vector<std::string> words = {launch::train_program(),
                                    fmt::format("--machine={}", arguments.seconds),
                                    "--transport=" + arguments.transport};
  if (!arguments.write.empty()) words.push_back("--write=" + arguments.write);
  if (arguments.ranks) words.push_back(fmt::format("--ranks={}", *arguments.ranks));
  if (!arguments.network.empty())
    words.push_back(fmt::format("--network={}", fmt::join(arguments.network, ",")));
  add_words(arguments.meters, words);
  launch::become({.words = words});
}

}  // namespace

void add_calibrate(CLI::App& app, Chosen& chosen) {
  auto* command = app.add_subcommand(
      "calibrate", "measure this machine's speed and power, and write a file for `simulate`");
  auto arguments = std::make_shared<MachineArguments>();
  command->add_option("--write", arguments->write, "write a machine file for `parajoule simulate`")
      ->type_name("FILE")
      ->check(terminal::wrong_name);
  command
      ->add_option("--ranks", arguments->ranks,
                   "ranks on this node, which share its cores (default: 2, or 1 on a single core)")
      ->type_name("N")
      ->check(terminal::within(1, 4096));
  command
      ->add_option(
          "--network", arguments->network,
          "bandwidth and latency between nodes, such as 25,5e-6, if they cannot be measured")
      ->type_name("GB/S,SECONDS")
      ->delimiter(',')
      ->expected(2)
      ->check(terminal::within(0, 1e6));
  command
      ->add_option("--transport", arguments->transport,
                   "transport between nodes, as in your experiments: auto (default), tls or ucx")
      ->type_name("NAME")
      ->check(CLI::IsMember({"auto", "tls", "ucx"}).description(""));
  command->add_option("--seconds", arguments->seconds, "measure for about this long (default: 30)")
      ->type_name("N")
      ->check(terminal::within(0.1, 3600));
  add_other_meters(*command, arguments->meters, WallFiles::none);
  command->footer(
      "Close other programs first. To measure the network too, start the same command on two nodes "
      "by srun, mpirun or torchrun, or with RANK, WORLD_SIZE, MASTER_ADDR and MASTER_PORT for each "
      "rank.");
  command->callback(
      [arguments, &chosen] { chosen = [arguments]() -> int { measure(*arguments); }; });
}

}  // namespace parajoule::cli

// parajoule pipelines: lists the orders, and draws or exports a schedule.

#include <algorithm>
#include <iostream>
#include <memory>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "apps/cli/commands.h"
#include "apps/cli/listing.h"
#include "base/error.h"
#include "base/json.h"
#include "parallel/schedule/catalog.h"
#include "parallel/schedule/csv.h"
#include "parallel/schedule/drawing.h"
#include "parallel/schedule/spikepipe.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/number_range.h"
#include "runs/terminal/terminal.h"

namespace parajoule::cli {
namespace pipelines {
namespace {

using schedule::Cost;
using Json = nlohmann::ordered_json;

struct Arguments {
  std::string order;
  int ranks = 4, microbatches = 8, chunks = 0;
  std::vector<double> forward, input, weights, transfer;
  bool svg = false, csv = false, json = false;
  std::set<std::string> typed;  ///< the flags on the command line

  void refuse(std::initializer_list<const char*> flags, std::string_view why) const {
    for (const char* flag : flags)
      if (typed.contains(flag))
        throw base::Error(base::Fault::usage, fmt::format("{}: {}; leave it out", flag, why));
  }
};

std::string listing() {
  std::vector<experiment::Alternative> entries;
  const auto add = [&](std::string_view name, std::string_view summary) {
    entries.emplace_back().name = name;
    entries.back().summary = summary;
  };
  for (const schedule::Order& order : schedule::orders()) add(order.name, order.summary);
  add("spikepipe", "delayed gradients; a layer's tasks run on different processors");
  return list_of(entries);
}

std::vector<Cost> costs_of(const Arguments& given, int stages) {
  std::vector<Cost> costs(static_cast<std::size_t>(stages));
  const auto fill = [&](const char* flag, const std::vector<double>& times, double Cost::* part) {
    const bool cuts = part == &Cost::transfer;
    const std::size_t count = costs.size() - std::size_t(cuts);
    if (times.size() > 1 && times.size() != count)
      throw base::Error(base::Fault::usage,
                        fmt::format("{}: {} times for {} {}; give one for each, or one for all",
                                    flag, times.size(), count, cuts ? "cuts" : "stages"));
    for (std::size_t i = 0; i < count && !times.empty(); ++i)
      costs[i].*part = times[i % times.size()];
  };
  fill("--forward", given.forward, &Cost::forward);
  for (Cost& cost : costs) cost.input = cost.weights = cost.forward;
  fill("--input", given.input, &Cost::input);
  fill("--weights", given.weights, &Cost::weights);
  fill("--transfer", given.transfer, &Cost::transfer);
  return costs;
}

std::string drawn(const schedule::Timeline& timeline) {
  const std::string drawing = text_drawing(timeline, terminal::width_of(STDOUT_FILENO, 120));
  if (drawing.empty()) return "It is too large to draw here; --svg draws it.\n";
  return '\n' + drawing +
         "F forward, B backward, I and W its parts for input and weights; dots are idle\n"
         "the microbatch follows the letter, and a number before it is the stage\n";
}

schedule::Schedule schedule_of(const Arguments& given) {
  if (const schedule::Order* order = schedule::find_order(given.order)) {
    const schedule::Size size = order->size(given.ranks, given.microbatches, given.chunks);
    return order->make(size, costs_of(given, size.ranks * size.chunks));
  }
  given.refuse({"--ranks", "--microbatches", "--chunks"}, "the file determines it");
  return schedule::read_schedule(given.order);
}

std::string of_order(const Arguments& given) {
  const schedule::Schedule made = schedule_of(given);
  const schedule::Timeline timeline = timeline_of(made, costs_of(given, made.stages()));
  if (given.svg) return svg_drawing(timeline);
  std::vector<std::string> rows;
  std::ranges::transform(made.rows(), std::back_inserter(rows), schedule::csv_of);
  if (given.csv) return fmt::format("{}\n", fmt::join(rows, "\n"));
  const Json all{{"ranks", made.ranks()},
                 {"stages", made.stages()},
                 {"microbatches", made.microbatches()},
                 {"makespan", timeline.makespan()},
                 {"bubble", timeline.bubble()},
                 {"peak_activations", made.peak_activations()},
                 {"order", rows}};
  if (given.json) return base::json_text(all) + '\n';
  return fmt::format(
      "A step takes {:g} units of time, and the ranks are idle for {:.0f} % of it.\nPeak "
      "activations of each rank, in microbatches of one stage: {}\n{}",
      timeline.makespan(), 100 * timeline.bubble(), fmt::join(made.peak_activations(), ", "),
      drawn(timeline));
}

std::string of_spikepipe(const Arguments& given) {
  namespace spikepipe = schedule::spikepipe;
  given.refuse({"--chunks", "--transfer", "--csv"},
               "spikepipe places single tasks and has no steps");
  constexpr std::size_t most_layers = 500;
  if (given.forward.empty() || given.forward.size() > most_layers)
    throw base::Error(
        base::Fault::usage,
        fmt::format("spikepipe needs the times of 1 to {} layers, as in --forward 4,2,1 --ranks 3",
                    most_layers));
  const std::vector<Cost> costs = costs_of(given, int(given.forward.size()));
  const spikepipe::Mapping mapping = spikepipe::single_tasks(costs, given.ranks);
  const double period = period_of(mapping, costs);
  const double usual = period_of(spikepipe::whole_layers(costs, given.ranks), costs);
  const schedule::Timeline timeline = spikepipe::run(mapping, costs, given.microbatches);
  if (given.svg) return svg_drawing(timeline);
  const Json all{{"period", period},
                 {"period_of_whole_layers", usual},
                 {"makespan", timeline.makespan()},
                 {"extra_copies", mapping.extra_copies()},
                 {"processors", mapping.layers}};
  if (given.json) return base::json_text(all) + '\n';
  return fmt::format(
      "A batch takes {:g} units of time, against {:g} with whole layers: {:.2f} times as "
      "fast.\nExtra copies of a layer's weights: {}. Sending them is not simulated.\n{}",
      period, usual, usual / period, mapping.extra_copies(), drawn(timeline));
}

std::string output_of(const Arguments& given) {
  if (given.order == "spikepipe") return of_spikepipe(given);
  if (!given.order.empty()) return of_order(given);
  if (given.typed.empty()) return listing();
  throw base::Error(base::Fault::usage,
                    "these options need an order, as in `parajoule pipelines 1f1b --ranks 4`");
}

}  // namespace
}  // namespace pipelines

void add_pipelines(CLI::App& app, Chosen& chosen) {
  auto* command =
      app.add_subcommand("pipelines", "list the schedules of pipeline parallelism, or draw one");
  auto given = std::make_shared<pipelines::Arguments>();
  command
      ->add_option("order", given->order,
                   "a schedule's name, such as 1f1b, or a CSV file in PyTorch's notation")
      ->type_name("ORDER");
  const auto count = [&](const char* flag, int& value, const char* help) {
    command->add_option(flag, value, help)->type_name("N")->check(terminal::within(1, 1 << 16));
  };
  count("--ranks", given->ranks, "ranks in the pipeline (default: 4)");
  count("--microbatches", given->microbatches, "microbatches in a step (default: 8)");
  count("--chunks", given->chunks, "stages on each rank (default: 2 for interleaved, else 1)");
  const auto times = [&](const char* flag, std::vector<double>& values, double least,
                         const char* help) {
    command->add_option(flag, values, help)
        ->type_name("T,...")
        ->delimiter(',')
        ->allow_extra_args(false)
        ->check(terminal::within(least, 1e15));
  };
  times("--forward", given->forward, 1e-12, "time of each stage's forward pass (default: 1)");
  times("--input", given->input, 0,
        "time that each stage takes for the gradient of its input (default: same as --forward)");
  times("--weights", given->weights, 0,
        "time that each stage takes for the gradient of its weights (default: same as --forward)");
  times("--transfer", given->transfer, 0,
        "time of a message from each stage to the next (default: 0)");
  auto* svg = command->add_flag("--svg", given->svg, "print a picture");
  auto* csv =
      command->add_flag("--csv", given->csv, "print the schedule for PyTorch")->excludes(svg);
  command->add_flag("--json", given->json, "print the schedule and its statistics as JSON")
      ->excludes(svg, csv);
  command->callback([command, given, &chosen] {
    for (const CLI::Option* flag : command->parse_order()) given->typed.insert(flag->get_name());
    chosen = [given] {
      std::cout << pipelines::output_of(*given);
      return int(launch::done);
    };
  });
}

}  // namespace parajoule::cli

#include "apps/cli/simulate_best.h"

#include <algorithm>
#include <iostream>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/best/output.h"
#include "analysis/best/pipelines.h"
#include "runs/experiment/method_settings.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/terminal.h"

namespace parajoule::cli {
namespace {

constexpr int nothing_fits = 1;

/// Whether the key chooses the method or one of its addons, or is an option of those.
bool is_about_method(const experiment::Wish& wish) {
  static const experiment::Vocabulary all = experiment::vocabulary();
  return std::ranges::any_of(all.choices, [&](const experiment::ChoiceKey& choice) {
    if (choice.key != "strategy" && !methods::methods().front().offers(choice.key)) return false;
    return wish.table.empty() ? wish.key == choice.key
                              : std::ranges::count(choice.alternatives, wish.table,
                                                   &experiment::Alternative::name) > 0;
  });
}

using simulate::Given;

Given with_proposal(Given wishes, const methods::Proposal& proposal) {
  wishes.push_back({"", "strategy", proposal.method, "--best"});
  for (const auto& [name, value] : proposal.settings) {
    const experiment::Assignment said = experiment::assignment_in(name + "=");
    wishes.push_back({said.table, said.key, value, "--best"});
  }
  return wishes;
}

/// The experiment without its method, and with what all proposals share.
struct Baseline {
  Given wishes;
  simulate::Simulation simulation;
};

Baseline baseline_of(const simulate::Inputs& files) {
  Baseline base{files.given(), {}};
  Given& wishes = base.wishes;
  std::erase_if(wishes, is_about_method);
  const auto whole = [&](std::string_view key, std::int64_t fallback) {
    const auto found = std::ranges::find_if(
        wishes, [&](const auto& wish) { return wish.table.empty() && wish.key == key; });
    return found == wishes.end() ? fallback : std::get<std::int64_t>(found->value);
  };
  const auto erase = [&](std::string_view key) {
    std::erase_if(wishes, [&](const auto& wish) { return wish.key == key; });
  };
  const std::int64_t global = whole("global_batch_size", 0), local = whole("local_batch_size", 0),
                     ranks = whole("ranks", 1);
  const bool even = global % ranks == 0;
  if (global > 0 && local > 0) {
    // The experiment's own method refuses such sizes, unless its servers explain them.
    if (!even || global / ranks != local) files.simulation(files.given());
    erase("local_batch_size");
  }
  base.simulation =
      files.simulation(even ? wishes : with_proposal(wishes, methods::with_any_batch()));
  simulate::Rehearsal& r = base.simulation.rehearsal;
  erase("local_batch_size");
  erase("global_batch_size");
  wishes.push_back({"", "global_batch_size", r.plan.progress(0).samples_of_all, "the experiment"});
  // The default batch of evaluation must not decide what fits, since it changes no result.
  simulate::Overheads& more = r.plan.overheads;
  const double fitting = std::max(
      1.0, r.machine.memory_bytes / 20 / (more.bytes_per_activation * more.sample.working));
  if (whole("evaluation_batch_size", 0) == 0 && fitting < double(more.evaluation_batch_size)) {
    more.evaluation_batch_size = std::int64_t(fitting);
    wishes.push_back({"", "evaluation_batch_size", more.evaluation_batch_size, "--best"});
    base.simulation.times += fmt::format(
        " All rows have evaluation_batch_size = {}, to save memory.", more.evaluation_batch_size);
  }
  return base;
}

const best::Row& numbered_row(const best::Ranking& ranking, int number) {
  const std::size_t index = std::size_t(number) - 1, exact = ranking.ranked.size();
  if (const std::size_t rows = exact + ranking.approximate.size(); index >= rows)
    throw experiment::wrong(fmt::format("--write {}: the last row is {}", number, rows));
  return index < exact ? ranking.ranked[index] : ranking.approximate[index - exact];
}

}  // namespace

void add_best_options(CLI::App& command, BestArguments& arguments) {
  std::vector<std::string> names;
  for (const best::Planner& planner : best::all_planners()) names.emplace_back(planner.name);
  command.add_flag("--best", arguments.best, "rank the ways to train this model on this machine");
  command
      .add_option("--planner", arguments.question.planner, "show only the plan of dapple or spp")
      ->type_name("NAME")
      ->check(CLI::IsMember(names).description(""));
  command.add_option("--by", arguments.by, "with --best: rank by time (default) or energy")
      ->type_name("WHAT")
      ->check(CLI::IsMember({"time", "energy"}).description(""));
  command
      .add_option("--write", arguments.write,
                  "with --best: print row N as an experiment, or as steps in PyTorch")
      ->type_name("N")
      ->check(CLI::Range(1, 8).description(""));
  command.add_flag("--json", arguments.json, "with --best: print JSON");
  command
      .add_option("--efficiency", arguments.question.efficiency,
                  "with --best or --why: count the devices that stay above it (default: 0.8)")
      ->type_name("FRACTION");
}

int simulate_best(const BestArguments& arguments, const simulate::Request& request) {
  if (!arguments.best && arguments.question.planner.empty())
    throw experiment::wrong("--by, --write and --json need --best or --planner");
  if (arguments.json && arguments.write)
    throw experiment::wrong("give --json or --write, not both");
  best::Question question = arguments.question;
  question.by_energy = arguments.by == "energy";
  const simulate::Inputs files(request);
  const Baseline base = baseline_of(files);
  const simulate::Simulation& given = base.simulation;
  for (const std::string& remark : given.remarks) std::cerr << "parajoule: " << remark << '\n';
  const best::Ranking ranking =
      rank(question, given, files.profile(), [&](const methods::Proposal& proposal) {
        simulate::Simulation variant = files.simulation(with_proposal(base.wishes, proposal),
                                                        given.rehearsal.plan.local_batch_size);
        check_trainable(variant.experiment);
        return variant;
      });
  const best::Answer answer{question, given, files.profile(), ranking};
  if (!arguments.json && !given.caveat.empty())
    (arguments.write ? std::cerr : std::cout) << given.caveat << '\n';
  if (arguments.json) {
    std::cout << answer.json();
  } else if (!arguments.write) {
    std::cout << answer.text(
        terminal::look_of(STDOUT_FILENO),
        std::clamp<std::size_t>(terminal::width_of(STDOUT_FILENO, 100), 20, 120));
  } else if (ranking.ranked.empty()) {
    std::cerr << terminal::shown(answer.sentence()) << '\n';
  } else {
    const methods::Proposal& proposal = numbered_row(ranking, *arguments.write).proposal;
    std::cout << (files.profile().pytorch
                      ? terminal::shown(proposal.usage) + '\n'
                      : experiment::written(with_proposal(base.wishes, proposal)));
  }
  return ranking.ranked.empty() ? nothing_fits : int(launch::done);
}

}  // namespace parajoule::cli

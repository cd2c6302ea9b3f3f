#include "apps/cli/sweep_ask.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <sstream>
#include <string>

#include <fmt/format.h>

#include "analysis/predict/simulate/simulation.h"
#include "base/error.h"
#include "base/fnv.h"
#include "base/plain_file.h"
#include "base/toml.h"
#include "metering/meter/machine.h"
#include "runs/experiment/keys.h"
#include "runs/experiment/read.h"
#include "runs/launch/process.h"
#include "runs/study/questions.h"
#include "runs/study/runs.h"

namespace parajoule::cli {
namespace {

/// Never empty: an option without a value would take the next word for it.
std::string point_text(const study::Point& point) {
  std::string lines = "\n";
  for (const study::Assignment& said : point.set) lines += assignment(said) + '\n';
  return lines;
}

std::vector<study::Examined> ask(const std::vector<std::string>& question,
                                 std::span<const study::Point* const> points,
                                 const study::Study& study) {
  launch::Command command{.words = question};
  for (const study::Point* point : points) command.words.push_back("--point=" + point_text(*point));
  command.words.insert(command.words.end(), {"--", study.experiment.string()});
  const launch::Result result = launch::run(command);
  if (result.exit.signal || result.exit.code != 0)
    throw base::Error(base::Fault::environment,
                      "parajoule-train could not say which runs are possible" +
                          (study.experiment_text.empty()
                               ? "; without a study: parajoule train " + study.experiment.string()
                               : ""));
  auto answers = study::examined_in(result.output);
  base::ensure(answers.size() == points.size(), "each point has an answer");
  return answers;
}

/// A plain simulation needs no trainer.
study::Examined examine_simulation(const study::Study& study, const study::Point& point,
                                   const base::SettingTexts& defaults) {
  experiment::Request request{.path = study.experiment,
                              .table = study.experiment_text.empty() ? "" : "experiment",
                              .defaults = defaults};
  for (const auto* set : {&study.set, &point.set})
    std::ranges::transform(*set, std::back_inserter(request.set), assignment);
  try {
    const simulate::Inputs inputs({.experiment = request, .machine = {}});
    simulate::Simulation simulation = inputs.simulation(inputs.given());
    simulation.rehearsal.plan.steps = simulate::fewest_steps(simulation.rehearsal);
    simulate::run(simulation.rehearsal);  // Some methods refuse their options only as they start.
    study::Settings settings{{"train", {"false"}}};
    for (const auto& [key, value, origin] : simulation.settings)
      if (!key.starts_with("rehearsal.")) settings[key] = {value, origin != "given"};
    for (const auto& [key, value, origin] : simulation.experiment.settings)
      settings[key] = {value, origin != "file" && origin != "command line"};
    std::erase_if(settings, [](const auto& one) { return is(one.first, experiment::Key::label); });
    constexpr int ranks_at_once = 65536;  // Each has a stack of 64 KiB.
    return {.settings = settings,
            .simulated = study::SimulatedStart{std::clamp(
                ranks_at_once / simulation.rehearsal.ranks, 1, meter::usable_cores())},
            .defaults = defaults_in(simulation.experiment, experiment::vocabulary()),
            .earlier_defaults = earlier_defaults_in(simulation.experiment)};
  } catch (const base::Error& error) {
    if (error.fault == base::Fault::bug) throw;
    return {.refused = error.what() == simulate::needs_machine
                           ? "train = false needs simulation.machine"
                           : error.what()};
  }
}

/// Comments and the key `source` do not count.
std::string checksum_of(const std::string& file) {
  toml::table table = base::toml_in(base::piped_text(file), file, base::Fault::input);
  table.erase("source");
  std::ostringstream text;
  text << table;
  return fmt::format("{:016x}", base::fnv1a(text.str()));
}

/// A run reads a copy of the experiment, so it has to be told the files beside the original. Their
/// contents are part of its settings.
void add_simulation_files(const study::Study& study, study::Examined& answer) {
  if (!answer.simulated) return;
  study::Settings& settings = answer.settings;
  const auto add = [&](const std::string& key, const auto& file_of) {
    if (!settings.contains(key) || settings[key].value.empty()) return false;
    const std::string found = simulate::found_beside(settings[key].value, study.experiment);
    answer.simulated->files[key] = found;
    settings[key + ".checksum"] = {checksum_of(file_of(found))};
    return true;
  };
  if (settings.contains("simulation.machine") &&
      !hardware::gpus_named(
          simulate::found_beside(settings["simulation.machine"].value, study.experiment)))
    add("simulation.machine", hardware::file_of_machine);
  if (!add("simulation.profile", simulate::file_of_profile) && settings.contains("train"))
    settings["simulation.profile.checksum"] = {
        checksum_of(simulate::file_of_profile(settings.at("model").value))};
}

}  // namespace

std::string main_program() {
  const std::filesystem::path own = launch::own_program();
  if (own.filename() != "parajoule-hosts") return own;
  return own.parent_path().parent_path().parent_path() / "bin" / "parajoule";
}

std::string libexec_program(const std::string& name) {
  return std::filesystem::path(main_program()).parent_path().parent_path() / "libexec" /
         "parajoule" / name;
}

std::string assignment(const study::Assignment& said) {
  return fmt::format("{}={}", said.key, said.value);
}

std::vector<study::Examined> examined(const study::Study& study,
                                      const std::vector<study::Point>& points) {
  constexpr std::size_t at_once = 500;  // a command line has an end
  std::vector<std::string> question = {libexec_program("parajoule-train")};
  if (!study.experiment_text.empty()) question.emplace_back("--table=experiment");
  for (const study::Assignment& said : study.set) question.push_back("--set=" + assignment(said));
  const base::SettingTexts defaults = study::defaults_of(study.folder);
  if (!defaults.empty()) question.push_back("--defaults=" + base::lines_of(defaults));
  const study::Questions questions(points);
  std::vector<const study::Point*> trained;
  std::ranges::copy_if(questions.open(), std::back_inserter(trained), &study::Point::trains);
  std::vector<study::Examined> of_trainer, answers;
  for (std::size_t begin = 0; begin < trained.size(); begin += at_once) {
    const std::span part(trained.begin() + std::ptrdiff_t(begin),
                         std::min(at_once, trained.size() - begin));
    std::ranges::move(ask(question, part, study), std::back_inserter(of_trainer));
  }
  auto next = of_trainer.begin();
  for (const study::Point* point : questions.open()) {
    answers.push_back(point->trains ? std::move(*next++)
                                    : examine_simulation(study, *point, defaults));
    add_simulation_files(study, answers.back());
  }
  return questions.all(answers);
}

std::string experiment_of(const study::Study& study) {
  if (!study.experiment_text.empty()) return study.experiment_text;
  return base::plain_text(study.experiment, most_of_experiment);
}

}  // namespace parajoule::cli

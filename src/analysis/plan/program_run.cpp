#include "analysis/plan/program_run.h"

#include <algorithm>
#include <array>
#include <filesystem>
#include <map>
#include <vector>

#include <fmt/format.h>

#include "base/shell.h"
#include "metering/measure/cap_guard.h"
#include "metering/measure/settings.h"

namespace parajoule::plan {
namespace program_run {

/// As the setting `model`, it keeps programs apart from the runs of experiment files.
constexpr std::string_view model = "a PyTorch program";

bool is_count(std::string_view word) {
  return !word.empty() && word.find_first_not_of("0123456789") == word.npos;
}

/// `--batch-size`, `data.batch_size`, `-b`; not `--batch-norm` or `--eval-batch-size`.
bool is_batch_option(std::string option) {
  std::erase_if(option, [](char sign) { return sign == '-' || sign == '_'; });
  for (const char* other : {"val", "test"})
    if (option.find(other) != option.npos) return false;
  return option.ends_with("batchsize") || option.ends_with("batch") || option == "b" ||
         option == "bs";
}

/// From the script or module on; all if there is none.
std::vector<std::string> without_launcher(std::vector<std::string> words) {
  for (std::size_t at = 0; at < words.size(); ++at) {
    const bool module =
        at > 0 && words[at - 1] == "-m" && !words[at].starts_with("torch.distributed.");
    if (module || words[at].ends_with(".py")) return {words.begin() + long(at), words.end()};
  }
  return words;
}

/// A short run is often ended by `timeout`, Ctrl-C or `kill`.
bool ended_on_purpose(int status) {
  constexpr std::array on_purpose = {0, 124, 130, 143};
  return std::ranges::find(on_purpose, status) != on_purpose.end();
}

std::optional<std::string> place(const std::vector<measure::TrainingRank>& ranks, Pilot& pilot) {
  if (auto why = measure::doubt_about(ranks)) return why;
  if (measure::is_pipeline(ranks)) return "is of a pipeline, which small runs do not predict";
  std::map<int, int> on_node;
  for (const measure::TrainingRank& rank : ranks) ++on_node[rank.node];
  pilot.nodes = int(on_node.size());
  pilot.devices = int(ranks.size()) / pilot.nodes;
  for (const auto& [node, count] : on_node)
    if (count != pilot.devices) return "its nodes have different numbers of ranks";
  return {};
}

/// The last batch of an epoch may be smaller.
std::int64_t median_samples(std::span<const store::Step> steps) {
  std::vector<std::int64_t> samples;
  for (const store::Step& step : steps)
    if (step.samples > 0) samples.push_back(step.samples);
  const auto middle = samples.begin() + long(samples.size() / 2);
  std::ranges::nth_element(samples, middle);
  return *middle;
}

}  // namespace program_run

bool of_program(const Pilot& pilot) {
  const auto model = pilot.settings.find("model");
  return model != pilot.settings.end() && model->second == program_run::model;
}

std::string program_name(const store::Run& run, std::int64_t batch) {
  using program_run::is_batch_option;
  using program_run::is_count;
  std::vector<std::string> words = base::shell_words(run.command);
  if (words.empty() || run.name != std::filesystem::path(words.front()).filename()) return run.name;
  words = program_run::without_launcher(std::move(words));
  for (std::size_t at = 1; batch > 0 && at < words.size(); ++at) {
    std::string& word = words[at];
    const std::string& before = words[at - 1];
    const std::size_t equals = word.find('=');
    if (equals != word.npos) {
      if (is_batch_option(word.substr(0, equals)) && is_count(word.substr(equals + 1)))
        word = word.substr(0, equals) + "=N";
      continue;
    }
    const bool of_option = before.starts_with('-') && before.find('=') == before.npos;
    if (of_option ? is_batch_option(before) && is_count(word) : word == std::to_string(batch))
      word = "N";
  }
  return base::shell_command(words);
}

std::optional<std::string> describe_program(const measure::Account& account,
                                            std::span<store::Step> steps, Pilot& pilot) {
  if (!account.training) return "has no steps";
  if (account.status && !program_run::ended_on_purpose(*account.status))
    return fmt::format("its command failed with status {}", *account.status);
  for (const store::Note& note : account.notes)
    if (note.text.find(measure::cap_lost) != note.text.npos) return note.text;
  const auto& ranks = account.training->ranks;
  if (auto why = program_run::place(ranks, pilot)) return why;
  // Ranks that share their samples have no local batch.
  const auto given = measure::number_in<std::size_t>(account.settings, "samples_per_step");
  pilot.counted = account.training->samples() > 0 && given.value_or(0) % ranks.size() == 0;
  if (!pilot.counted)
    for (store::Step& step : steps) step.samples = 1;
  pilot.batch = program_run::median_samples(steps);
  pilot.method = program_name(account.run, pilot.counted ? pilot.batch : 0);
  pilot.settings["model"] = program_run::model;
  return {};
}

}  // namespace parajoule::plan

// The stack samples and the conditions of a program, from the facts of its ranks.

#include <algorithm>
#include <cmath>
#include <functional>
#include <map>
#include <sstream>

#include "analysis/run/loading.h"
#include "base/parse.h"
#include "metering/lines/region_lines.h"

namespace parajoule::run {
namespace {

using base::Seconds;
using measure::TrainingRank;
using Ranks = std::span<const TrainingRank>;

std::vector<std::string> words_of(std::string_view text) {
  std::istringstream stream{std::string(text)};
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(std::move(word));
  return words;
}

/// A damaged record may hold any number.
std::optional<double> amount_in(std::string_view text, double most = 1e15) {
  const auto number = base::parse_number<double>(text);
  return number && *number >= 0 && *number <= most ? number : std::nullopt;
}

int count_in(std::string_view text) { return int(amount_in(text, 1e9).value_or(0)); }

/// Reads `<seconds> <phase> <frame>...`.
std::optional<SampledStack> stack_in(std::string_view text) {
  constexpr std::size_t most_words = 32;
  const std::vector<std::string> words = words_of(text);
  if (words.size() < 3 || words.size() > most_words || !(amount_in(words[0]) > 0.0)) return {};
  SampledStack stack{activity_of(words[1]), {}, {.time = Seconds(*amount_in(words[0]))}};
  for (const std::string& word : std::span(words).subspan(2)) {
    const auto frame = frame_in(word);
    if (!frame) return {};
    stack.frames.push_back(*frame);
  }
  return stack;
}

/// Adds what `<phase> <frame> <runs> <evidence>` says to the stacks that begin at that frame.
void describe_site(std::string_view text, double steps, std::span<SampledStack> stacks) {
  constexpr std::pair<std::string_view, Evidence> names[] = {
      {"monitors", Evidence::monitors},
      {"unproven", Evidence::unproven},
      {"own_loader", Evidence::own_loader},
      {"preprocesses", Evidence::preprocesses}};
  const std::vector<std::string> words = words_of(text);
  if (words.size() != 4) return;
  const Activity activity = activity_of(words[0]);
  const std::optional<Frame> frame = frame_in(words[1]);
  for (SampledStack& stack : stacks) {
    if (stack.activity != activity || stack.frames.front() != frame) continue;
    stack.runs_per_step = amount_in(words[2]).value_or(0) / steps;
    for (const auto& [name, evidence] : names)
      if (name == words[3]) stack.evidence = evidence;
  }
}

/// A stack gets the mean power of its phase. The samples may not exceed that phase's time.
void add_stacks(const TrainingRank& told, const Rank& rank, std::vector<SampledStack>& stacks) {
  const std::size_t first = stacks.size();
  Attribution sampled, phases = rank.whole;
  phases[Activity::wait_unknown] = rank.whole.sum(is_waiting);
  for (const auto& [key, value] : told.facts)
    if (auto stack = key.starts_with("stack.") ? stack_in(value) : std::nullopt;
        stack && phases.has(stack->activity)) {
      sampled[stack->activity] += stack->cost;
      stacks.push_back(*std::move(stack));
    }
  const std::span own = std::span(stacks).subspan(first);
  for (SampledStack& stack : own) {
    const Cost& phase = phases[stack.activity];
    stack.cost = phase * (stack.cost.time / std::max(phase.time, sampled[stack.activity].time));
  }
  for (const auto& [key, value] : told.facts)
    if (key.starts_with("site.")) describe_site(value, std::max(1.0, double(rank.steps)), own);
}

/// Reads `<seconds> <class> [without_gradients]`. `loop` has the seconds of all ranks.
std::vector<ModuleShare> modules_of(Ranks ranks, double loop) {
  std::map<std::pair<std::string, bool>, double> seconds;
  for (const TrainingRank& rank : ranks)
    for (const auto& [key, value] : rank.facts)
      if (const auto words = words_of(key.starts_with("module.") ? value : ""); words.size() > 1)
        seconds[{lines::decoded(words[1]), words.size() == 2}] += amount_in(words[0]).value_or(0);
  std::vector<ModuleShare> modules;
  for (const auto& [module, time] : seconds)
    if (time > 0 && loop > 0)
      modules.push_back({module.first, std::min(1.0, time / loop), module.second});
  std::ranges::stable_sort(modules, std::greater(), &ModuleShare::share);
  return modules;
}

std::string_view first_fact(Ranks ranks, std::string_view key) {
  for (const TrainingRank& rank : ranks)
    if (!rank.fact(key).empty()) return rank.fact(key);
  return {};
}

/// The fact's first word is the number.
std::optional<double> number_of(const TrainingRank& rank, std::string_view key) {
  return amount_in(rank.fact(key).substr(0, rank.fact(key).find(' ')));
}

double sum_of(Ranks ranks, std::string_view key) {
  double sum = 0;
  for (const TrainingRank& rank : ranks) sum += number_of(rank, key).value_or(0);
  return sum;
}

double share_of(double part, double all) { return all > 0 ? std::min(1.0, part / all) : 0; }

/// Returns the mean over the ranks that have the fact.
std::optional<double> mean_share(Ranks ranks, std::string_view key) {
  const auto count = std::ranges::count_if(
      ranks, [&](const TrainingRank& rank) { return number_of(rank, key).has_value(); });
  return count > 0 ? std::optional(share_of(sum_of(ranks, key), double(count))) : std::nullopt;
}

/// `loader` begins the keys of the facts.
Conditions::Restarts restarts_of(Ranks ranks, const std::string& loader, const Cost& phase) {
  int count = 0;
  for (const TrainingRank& rank : ranks)
    count = std::max(count, count_in(rank.fact(loader + "_restarts")));
  return {.count = count,
          .share = share_of(sum_of(ranks, loader + "_restart_seconds"), phase.time.count())};
}

std::optional<Conditions::Loader> loader_of(Ranks ranks, const Training& training) {
  if (first_fact(ranks, "loader_workers").empty()) return {};
  return Conditions::Loader{
      .workers = count_in(first_fact(ranks, "loader_workers")),
      .is_persistent = first_fact(ranks, "loader_is_persistent") == "1",
      .batches = sum_of(ranks, "loader_batches") / double(ranks.size()),
      .samples = sum_of(ranks, "loader_samples") / double(ranks.size()),
      .epochs = sum_of(ranks, "loader_epochs") / double(ranks.size()),
      .restarts = restarts_of(ranks, "loader", training.whole[Activity::data_wait])};
}

std::optional<Conditions::Recompilation> recompilation_of(Ranks ranks, const Training& training) {
  const TrainingRank& rank = *std::ranges::max_element(
      ranks, {}, [](const TrainingRank& each) { return number_of(each, "compilations"); });
  if (rank.fact("compilations").empty()) return {};
  Conditions::Recompilation found{
      .function = lines::decoded(rank.fact("compiled_function")),
      .compilations = count_in(rank.fact("compilations")),
      .share = share_of(sum_of(ranks, "recompilation_seconds"),
                        training.whole[Activity::compilation].time.count())};
  if (const auto words = words_of(rank.fact("changing_argument")); words.size() == 3) {
    found.forms = count_in(words[0]);
    found.are_shapes = words[1] == "shapes";
    found.argument = lines::decoded(words[2]);
  }
  return found;
}

MemorySeries fullest_series(Ranks ranks, std::string_view key) {
  MemorySeries fullest;
  for (const TrainingRank& rank : ranks) {
    std::vector<double> numbers;
    for (const std::string& word : words_of(rank.fact(key)))
      numbers.push_back(amount_in(word).value_or(0));
    if (numbers.size() > 1 && (fullest.bytes.empty() || numbers.back() > fullest.bytes.back()))
      fullest = {numbers.front(), {numbers.begin() + 1, numbers.end()}};
  }
  return fullest;
}

void add_memory(Ranks ranks, Conditions& conditions) {
  conditions.host_memory = fullest_series(ranks, "host_memory");
  conditions.gpu_memory = fullest_series(ranks, "gpu_memory");
  const TrainingRank& fullest = *std::ranges::max_element(
      ranks, {}, [](const TrainingRank& each) { return number_of(each, "gpu_peak_bytes"); });
  conditions.gpu_peak_bytes = number_of(fullest, "gpu_peak_bytes").value_or(0);
  conditions.gpu_bytes = number_of(fullest, "gpu_bytes").value_or(0);
  conditions.host_free_bytes = number_of(fullest, "host_free_bytes").value_or(0);
  conditions.allocation_retries = number_of(fullest, "allocation_retries").value_or(0);
}

Conditions conditions_of(Ranks ranks, const Training& training) {
  const double loop = training.whole.sum(is_in_loop).time.count(), passes = sum_of(ranks, "passes");
  const std::vector<std::string> waits = words_of(first_fact(ranks, "gpu_waits"));
  Conditions conditions{
      .on_gpus = first_fact(ranks, "device") == "gpu",
      .updates_on_host = first_fact(ranks, "update_device") == "cpu",
      .waits_in_graphs = !first_fact(ranks, "waits_in_graphs").empty(),
      .has_environments = !first_fact(ranks, "environments").empty(),
      .threads = double(count_in(first_fact(ranks, "threads"))),
      .cores = amount_in(first_fact(ranks, "cores"), 1e6).value_or(0),
      .passes_per_step = passes / double(ranks.size()) / double(training.steps),
      .loader = loader_of(ranks, training),
      .evaluation_restarts = restarts_of(ranks, "evaluation", training.whole[Activity::evaluation]),
      .recompilation = recompilation_of(ranks, training),
      .modules = modules_of(ranks, loop),
      .recomputation_share = share_of(sum_of(ranks, "recomputation_seconds"),
                                      training.whole[Activity::backward].time.count()),
      .anomaly_share = share_of(sum_of(ranks, "anomaly_passes"), passes),
      .traceback_share = share_of(sum_of(ranks, "traceback_seconds"), loop),
      .needless_all_reduces = mean_share(ranks, "needless_all_reduces").value_or(0),
      .uses_no_sync = !first_fact(ranks, "no_sync").empty(),
      .padding = mean_share(ranks, "padding"),
      .has_fixed_length = first_fact(ranks, "padded_length") == "fixed",
      .float32_flops = mean_share(ranks, "float32_flops"),
      .gpu_wait_share = share_of(sum_of(ranks, "gpu_waits"), loop),
      .gpu_wait = waits.size() == 2 ? frame_in(waits[1]) : std::nullopt};
  add_memory(ranks, conditions);
  return conditions;
}

}  // namespace

std::optional<Frame> frame_in(std::string_view word) {
  const std::size_t first = word.find(':'), last = word.rfind(':');
  if (first == last) return {};
  return Frame{lines::decoded(word.substr(0, first)),
               count_in(word.substr(first + 1, last - first - 1)),
               lines::decoded(word.substr(last + 1))};
}

void load_program(const RecordRows& rows, Training& training) {
  for (std::size_t i = 0; i < rows.program.size(); ++i)
    add_stacks(rows.program[i], training.ranks[i], training.stacks);
  merge_stacks(training.stacks);
  if (!first_fact(rows.program, "passes").empty())
    training.conditions = conditions_of(rows.program, training);
}

}  // namespace parajoule::run

// Which ranks a run had, where they ran, what they counted, and how they were set up.

#include <algorithm>
#include <set>
#include <sstream>

#include <fmt/format.h>

#include "analysis/run/loading.h"
#include "analysis/run/trace_wording.h"

namespace parajoule::run {
namespace {

void count_rows(const ProcessRows& rows, Rank& rank) {
  rank.steps = rows.sums.steps;
  for (const store::Step& step : rows.steps) {
    rank.samples += step.samples;
    if (step.sent_bytes > 0)
      rank.sent_bytes = rank.sent_bytes.value_or(0) + double(step.sent_bytes);
  }
}

std::string host_of(std::span<const store::Node> nodes, std::optional<int> number) {
  const auto node = std::ranges::find(nodes, number.value_or(-1), &store::Node::node);
  return node == nodes.end() ? "" : node->host;
}

// A program under `measure`.

std::optional<std::string> doubt_about(std::span<const measure::TrainingRank> ranks) {
  std::set<int> numbers;
  std::int64_t all = 0;
  for (const measure::TrainingRank& rank : ranks) {
    if (!numbers.insert(rank.rank).second) return several_trainings;
    all = std::max<std::int64_t>({all, rank.ranks, std::int64_t(rank.rank) + 1});
  }
  if (std::ssize(ranks) >= all) return {};
  return fmt::format(
      "has only {} of {} ranks; unless the others died early, `parajoule runs merge` joins the "
      "records of all nodes",
      ranks.size(), all);
}

std::string_view framework_of(std::span<const measure::TrainingRank> ranks) {
  for (const measure::TrainingRank& rank : ranks) {
    if (!rank.fact("sums").empty()) return "tensor_parallel";
    if (!rank.fact("sequence").empty()) return "context_parallel";
    if (!rank.fact("activations").empty()) return "activations";
    if (!rank.fact("library").empty()) return rank.fact("library");
  }
  return "pytorch";
}

Training program_training(const RecordRows& rows, std::span<const store::Node> nodes) {
  Training training{.ranks = {}, .doubt = doubt_about(rows.program)};
  training.setup.framework = framework_of(rows.program);
  training.setup.waits_in_kernels = std::ranges::none_of(rows.program, [](const auto& rank) {
    return rank.fact("backend") == "gloo" || rank.fact("backend") == "mpi" ||
           rank.fact("library") == "parajoule";
  });
  bool lacks_samples = false, lacks_tokens = false;
  for (const measure::TrainingRank& told : rows.program) {
    Rank rank{.rank = told.rank,
              .process = told.process,
              .node = told.node,
              .host = host_of(nodes, told.node),
              .stage = told.stage,
              .tokens = told.tokens};
    std::istringstream uuids(told.gpu);
    for (std::string uuid; std::getline(uuids, uuid, ',');) rank.gpu_uuids.push_back(uuid);
    count_rows(rows.of(rank), rank);
    training.samples += rank.samples;
    training.tokens += rank.tokens;
    lacks_samples |= rank.samples == 0 && told.counts_samples;
    lacks_tokens |= rank.tokens == 0 && told.counts_tokens;
    training.paces_are_per_step |= std::ranges::any_of(
        rows.of(rank).steps, [](const Steps& steps) { return steps.with_samples < steps.count; });
    training.is_pipeline |= rank.stage > 0;
    training.ranks.push_back(std::move(rank));
  }
  if (lacks_samples) training.samples = 0;
  if (lacks_tokens) training.tokens = 0;
  return training;
}

// The trainer.

constexpr double most_ranks = 1e5;  // A damaged record may claim any number.

Rank trainer_rank(const store::Reader& record, std::span<const store::Node> nodes, int number) {
  const auto key = [&](std::string_view name) { return fmt::format("rank.{}.{}", number, name); };
  const auto fact = [&](std::string_view name) { return number_setting(record, key(name)); };
  Rank rank{.rank = number, .process = number};
  if (nodes.size() < 2 || fact("node"))
    rank.node = int(count_setting(record, key("node"), most_ranks));
  rank.host = record.setting(key("host")).value_or(host_of(nodes, rank.node));
  rank.network = record.setting(key("network")).value_or("");
  if (const auto uuid = record.setting(key("gpu"))) rank.gpu_uuids = {*uuid};
  rank.speed = number_setting(record, fmt::format("speed.{}", number));
  if (const auto seconds = fact("loader_seconds_per_batch"); seconds > 0.0)
    rank.loader = Loader{fact("cores").value_or(0), fact("loader_threads").value_or(0),
                         base::Seconds(*seconds)};
  return rank;
}

double evaluated_training_share(const store::Reader& record) {
  double training = 0, all = 0;
  for (const store::Epoch& row : record.rows<store::Epoch>()) {
    if (row.metric != "loss") continue;
    all += row.denominator;
    if (row.set == "training") training += row.denominator;
  }
  return training > 0 && all > 0 ? training / all : 0;
}

Setup trainer_setup(const store::Reader& record, const Run& run) {
  const std::string method = record.setting("method").value_or(""), key = method + ".speeds";
  // Ranks that exchange in rounds or by a static schedule must take equally many steps.
  const bool in_step = record.setting(method + ".mode") == "rounds" ||
                       record.setting(method + ".generator") == "static";
  const auto threads = std::ranges::find(run.settings, "loader_threads", &store::Setting::key);
  return {.framework = "trainer",
          .evaluated_training_share = evaluated_training_share(record),
          .evaluates_within_epochs = record.setting("evaluate_every_steps").value_or("0") != "0",
          .could_overlap = record.setting("overlap") == "none",
          .has_speeds = record.setting(key).value_or("[]") != "[]",
          .unused_speeds_key = !in_step && record.setting(key) == "[]" ? key : "",
          .fixed_loader_threads =
              threads != run.settings.end() && threads->origin != "cores and ranks"};
}

Training trainer_training(const RecordRows& rows, std::span<const store::Node> nodes,
                          const Run& run) {
  const store::Reader& record = rows.record;
  Training training{.ranks = {},
                    .is_pipeline = store::has_bubble(rows.stages),
                    .setup = trainer_setup(record, run)};
  std::set<int> numbers;
  for (const auto& [number, process] : rows.processes)
    if (!process.steps.empty()) numbers.insert(number);
  // In a short run, the share of a very slow rank may be less than a step.
  for (int number = 0; record.setting(fmt::format("speed.{}", number)); ++number)
    numbers.insert(number);
  const double tokens_per_sample = number_setting(record, "tokens_per_sample").value_or(0);
  for (const int number : numbers) {
    Rank rank = trainer_rank(record, nodes, number);
    if (rows.processes.contains(number)) count_rows(rows.of(rank), rank);
    rank.tokens = std::int64_t(std::clamp(tokens_per_sample * double(rank.samples), 0.0, 1e15));
    const auto holds = [&](const store::Stage& stage) { return stage.ranks.contains(number); };
    if (training.is_pipeline)
      rank.stage = int(std::ranges::find_if(rows.stages, holds) - rows.stages.begin());
    training.samples += rank.samples;
    training.tokens += rank.tokens;
    const bool trained = rank.samples > 0 || (training.is_pipeline && rank.steps > 0);
    (trained ? training.ranks : training.ranks_without_steps).push_back(std::move(rank));
  }
  // Servers are the last ranks. An elastic run has none, but may lose a rank before its first step.
  if (numbers.empty() || run.configuration.is_elastic || !rows.stages.empty()) return training;
  const std::int64_t ranks = count_setting(record, "ranks", most_ranks);
  for (auto number = std::int64_t(std::max(*numbers.rbegin(), 0)) + 1; number < ranks; ++number) {
    Rank& server = training.servers.emplace_back(trainer_rank(record, nodes, int(number)));
    server.sent_bytes = number_setting(record, fmt::format("rank.{}.sent_bytes", number));
  }
  return training;
}

/// Sends and receives are never matched.
bool are_unrelated(const store::TraceFacts& trace, const Training& training) {
  return training.ranks.size() > 1 && !training.is_pipeline && trace.matched_collectives == 0 &&
         std::ranges::any_of(trace.collectives, [](const store::TraceItem& collective) {
           return collective.name != store::send_and_receive;
         });
}

}  // namespace

void load_ranks(const RecordRows& rows, Run& run) {
  if (!run.is_program() && !run.is_of_trainer()) return;
  const std::vector<store::Node> nodes = rows.record.rows<store::Node>();
  Training training =
      run.is_program() ? program_training(rows, nodes) : trainer_training(rows, nodes, run);
  if (training.ranks.empty()) return;
  if (run.trace && training.doubt)
    training.doubt = fmt::format("has the traces of only {} of {} ranks", training.ranks.size(),
                                 rows.program.front().ranks);
  if (run.trace && !training.doubt && are_unrelated(*run.trace, training))
    training.doubt = unrelated_traces;
  if (run.sample && training.doubt != several_trainings) training.doubt.reset();
  training.steps = std::ranges::max_element(training.ranks, {}, &Rank::steps)->steps;
  // With a common budget, a step has one batch for each rank, whichever ranks take them.
  if (rows.record.setting("load_balancing") == "dynamic") {
    std::int64_t batches = 0;
    for (const Rank& rank : training.ranks) batches += rank.steps;
    training.steps = batches / std::ssize(training.ranks);
  }
  training.has_phases = std::ranges::any_of(
      training.ranks, [&](const Rank& rank) { return rows.of(rank).sums.has_phases; });
  run.training = std::move(training);
}

}  // namespace parajoule::run

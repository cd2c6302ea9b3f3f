// The findings from what `measure --torch` has seen of a program's settings and memory.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/checks.h"
#include "analysis/run/wording.h"
#include "metering/meter/model.h"
#include "runs/terminal/numbers.h"

namespace parajoule::run {
namespace {

using base::Seconds;

/// Anomaly detection, too many threads and a batch of one have each more than doubled a step.
constexpr double usual_share_of_a_wrong_setting = 0.5;
constexpr double mebibyte = 1 << 20, gibibyte = 1 << 30;

Seconds time_in_loop(const Training& training) { return training.whole.sum(is_in_loop).time; }

std::string bytes_text(double bytes) {
  if (bytes >= gibibyte) return terminal::to_digits(bytes / gibibyte, 3) + " GiB";
  if (bytes >= mebibyte) return terminal::to_digits(bytes / mebibyte, 3) + " MiB";
  return terminal::to_digits(bytes / 1024, 3) + " KiB";
}

// Settings.

std::optional<Finding> check_padding(const Run& run) {
  constexpr double least_padding = 0.25;  // Batches that are grouped by length have less.
  const Training& training = *run.training;
  const Conditions& conditions = conditions_of(run);
  if (!(conditions.padding >= least_padding)) return {};
  const Cost passes = training.whole[Activity::forward] + training.whole[Activity::backward] +
                      training.whole[Activity::graph_replay];
  const bool needs_one_shape =
      conditions.recompilation || training.whole.has(Activity::graph_replay);
  const std::string_view situation = !conditions.has_fixed_length ? "padding"
                                     : needs_one_shape            ? "padding of a compiled model"
                                                                  : "padding to one length";
  return costing(training, passes * *conditions.padding,
                 {.cause = "padding",
                  .title = "padding",
                  .evidence = fmt::format(
                      "{} of the tokens were padding{}", percent_text(*conditions.padding),
                      conditions.has_fixed_length ? ", and all batches had the same length" : ""),
                  .remedy = remedy_for(situation, run)});
}

std::optional<Finding> check_recompilation(const Run& run) {
  constexpr double cost_of_dynamic_graph = 3;  // in static ones; measured with bench/advice.py
  const auto& found = conditions_of(run).recompilation;
  if (!found || found->compilations <= usual_compilations) return {};
  Finding finding{.cause = "recompilation",
                  .title = "recompilation",
                  .evidence = fmt::format("the function {} was compiled {} times", found->function,
                                          found->compilations),
                  .remedy = remedy_for("recompilation", run)};
  Cost saving = run.training->whole[Activity::compilation] * found->share;
  if (2 * found->forms > found->compilations) {
    if (found->are_shapes)
      saving = saving * ((found->compilations - cost_of_dynamic_graph) / (found->compilations - 1));
    finding.evidence += fmt::format(", for {} {} of {}", found->forms,
                                    found->are_shapes ? "shapes" : "values", found->argument);
    finding.remedy =
        remedy_for(found->are_shapes ? "changing shapes" : "changing values", run, found->argument);
  }
  return costing(*run.training, saving, finding);
}

/// Activation checkpointing buys memory, so it can go only where that is plentiful.
std::optional<Finding> check_recomputation(const Run& run) {
  const Conditions& conditions = conditions_of(run);
  if (conditions.recomputation_share <= 0 || !has_long_loop(*run.training)) return {};
  const std::vector<double>& host = conditions.host_memory.bytes;
  const double used =
      conditions.on_gpus ? conditions.gpu_peak_bytes : (host.empty() ? 0 : host.back());
  const double unused =
      conditions.on_gpus ? conditions.gpu_bytes - used : conditions.host_free_bytes;
  Finding finding{.cause = "recomputation",
                  .title = "recomputation",
                  .evidence = fmt::format("{} of the backward passes computed activations again",
                                          percent_text(conditions.recomputation_share))};
  if (used > 0 && unused >= 0)
    finding.evidence +=
        fmt::format("; the {} had {} in use and {} free", conditions.on_gpus ? "GPU" : "host",
                    bytes_text(used), bytes_text(unused));
  if (used > 0 && unused > used / 2) finding.remedy = remedy_for("recomputation", run);
  return costing(*run.training,
                 run.training->whole[Activity::backward] * conditions.recomputation_share, finding);
}

std::optional<Finding> check_anomaly_detection(const Run& run) {
  const Conditions& conditions = conditions_of(run);
  if (conditions.anomaly_share < 2 * least_share) return {};
  std::string evidence =
      fmt::format("it was on in {} of the backward passes", percent_text(conditions.anomaly_share));
  if (conditions.traceback_share > least_share)
    evidence += fmt::format("; its tracebacks alone took {} of the loop",
                            percent_text(conditions.traceback_share));
  return Finding{.cause = "anomaly_detection",
                 .title = "anomaly detection",
                 .evidence = evidence,
                 .remedy = remedy_for("anomaly_detection", run),
                 .assumed_share = conditions.anomaly_share * usual_share_of_a_wrong_setting};
}

std::optional<Finding> check_threads(const Run& run) {
  const Conditions& conditions = conditions_of(run);
  const double cores = std::max(1.0, std::floor(conditions.cores));
  if (conditions.on_gpus || conditions.cores <= 0 || conditions.threads < 1.5 * cores ||
      conditions.threads < conditions.cores + 1)
    return {};
  return Finding{
      .cause = "too_many_threads",
      .title = "too many threads",
      .evidence = fmt::format("a rank computes with {} threads on {:g} core{}", conditions.threads,
                              conditions.cores, conditions.cores == 1 ? "" : "s"),
      .remedy = remedy_for("too_many_threads", run, fmt::to_string(cores)),
      .assumed_share = usual_share_of_a_wrong_setting};
}

/// Returns the mean share of the loop in which a kernel computed, if the loop was long enough to
/// tell. A GPU counts as busy while NCCL's kernels wait for other ranks, but that is no work.
std::optional<double> gpu_utilisation(const Run& run) {
  constexpr Seconds shortest{5};  // It is read once a second.
  const auto gpus = run.gpus([](const Gpu& gpu) { return !gpu.ranks.empty() && gpu.utilisation; });
  // A model that is split over a rank's GPUs keeps only one of them busy.
  if (gpus.empty() || gpus.size() > run.training->ranks.size() || run.training->loop() < shortest)
    return {};
  double sum = 0;
  for (const Gpu* gpu : gpus) sum += *gpu->utilisation;
  const Training& training = *run.training;
  const Cost waited =
      training.whole.sum([](Activity each) { return is_waiting(each) && is_in_step(each); });
  const double busy = sum / double(gpus.size()), waiting = waited.time / time_in_loop(training);
  // A GPU that was busy for less than the waiting cannot have spent it in kernels.
  return training.setup.waits_in_kernels && waiting < busy ? busy - waiting : busy;
}

/// Returns the power that the model gives to all nodes without load.
base::Watts modelled_idle_power(const Run& run) {
  base::Watts power{0};
  for (const Node& node : run.nodes)
    for (std::size_t i = 0; i < node.curves.size(); ++i) {
      if (!node.curves[i] || node.curves[i]->label() != energy::Label::modelled) continue;
      const base::Watts mean =
          node.curves[i]->between(node.account.span) / node.account.span.length();
      power += meter::idle_power_of_modelled_cores(node.series[i].description).value_or(mean);
    }
  return power;
}

/// The phases outside the passes have findings of their own, and are taken to be idle throughout.
std::optional<Finding> check_idle_passes(const Run& run) {
  constexpr double least_idle = 0.2, least_waiting = 0.1;
  const Training& training = *run.training;
  const Conditions& conditions = conditions_of(run);
  const auto busy = gpu_utilisation(run);
  if (!conditions.on_gpus || !busy || conditions.anomaly_share > 0) return {};
  Cost passes = training.whole[Activity::forward] + training.whole[Activity::backward];
  if (!conditions.updates_on_host) passes += training.whole[Activity::update];
  const double share_of_passes = passes.time / time_in_loop(training);
  const double idle = share_of_passes - *busy;
  const bool has_waiting_line = conditions.gpu_wait && conditions.gpu_wait_share >= least_waiting;
  if (!(idle > (has_waiting_line ? least_waiting : least_idle))) return {};
  const std::string evidence = fmt::format("the passes took {} of the loop, but kernels only {}",
                                           percent_text(share_of_passes), percent_text(*busy));
  if (!has_waiting_line)
    return costing(training, at_idle_power(run, passes * (idle / share_of_passes)),
                   {.cause = "small_batches",
                    .title = "GPU waits for kernel launches",
                    .evidence = evidence,
                    .remedy = remedy_for("small batches on a GPU", run)});
  const std::string place = conditions.gpu_wait->place();
  const Cost waited = passes * (std::min(idle, conditions.gpu_wait_share) / share_of_passes);
  return costing(training, at_idle_power(run, waited),
                 {.cause = "synchronisation",
                  .title = "synchronisation at " + place,
                  .evidence = fmt::format("{}; the host waited {} of the loop for results",
                                          evidence, percent_text(conditions.gpu_wait_share)),
                  .remedy = remedy_for("synchronisation", run, place)});
}

/// A short pass of one or two samples is mostly the overhead of PyTorch's calls.
std::optional<Finding> check_small_batches_on_cpus(const Run& run) {
  constexpr double most_samples = 2.5, most_tokens = 128;
  constexpr Seconds longest_pass{0.02};
  const Training& training = *run.training;
  const Conditions& conditions = conditions_of(run);
  const double passes =
      conditions.passes_per_step * double(training.steps) * double(training.ranks.size());
  if (conditions.on_gpus || conditions.has_environments || training.is_pipeline || passes < 1 ||
      training.samples <= 0 || !has_long_loop(training))
    return {};
  const Seconds pass = training.whole.sum(is_compute).time / passes;
  // Several passes may train on one batch, as in a GAN, and L-BFGS may load each several times.
  const Conditions::Loader loader = conditions.loader.value_or(Conditions::Loader());
  const double batches = loader.batches > 0 ? loader.batches : double(training.steps);
  const double samples =
      std::max(double(training.samples) / double(training.rank_count()), loader.samples) / batches;
  const double tokens = samples * double(training.tokens) / double(training.samples);
  if (samples > most_samples || tokens > most_tokens || pass > longest_pass) return {};
  return Finding{
      .cause = "small_batches",
      .title = "small batches",
      .evidence = fmt::format("a batch had {:.0f} sample{}, and its passes took only {}", samples,
                              samples < 1.5 ? "" : "s", terminal::step_time(pass)),
      .remedy = remedy_for("small batches", run),
      .assumed_share = usual_share_of_a_wrong_setting};
}

std::optional<Finding> check_float32(const Run& run) {
  constexpr double nearly_all = 0.8, least_busy = 0.7;
  const Conditions& conditions = conditions_of(run);
  if (!(conditions.float32_flops >= nearly_all) || !(gpu_utilisation(run) >= least_busy)) return {};
  return Finding{
      .cause = "float32",
      .title = "float32 without tensor cores",
      .evidence = fmt::format("{} of the layers' FLOPs were matrix products in float32, with TF32 "
                              "off, and the GPU was busy",
                              percent_text(*conditions.float32_flops)),
      .remedy = remedy_for("float32", run),
      .assumed_share = usual_share_of_a_wrong_setting * *gpu_utilisation(run)};
}

// Memory.

std::optional<Finding> check_full_memory(const Run& run) {
  constexpr double nearly_all = 0.95, usual_retries = 5;  // cuDNN's first trials cause a few.
  const Conditions& conditions = conditions_of(run);
  const bool retries = conditions.allocation_retries > usual_retries;
  if (conditions.gpu_bytes <= 0 ||
      (!retries && conditions.gpu_peak_bytes < nearly_all * conditions.gpu_bytes))
    return {};
  return Finding{.cause = "memory_full",
                 .title = "GPU memory nearly full",
                 .evidence = fmt::format(
                     "tensors took up to {} of {}{}", bytes_text(conditions.gpu_peak_bytes),
                     bytes_text(conditions.gpu_bytes),
                     retries ? fmt::format(", and the allocator emptied its cache {} times",
                                           conditions.allocation_retries)
                             : ""),
                 .remedy = remedy_for(retries ? "fragmented memory" : "memory_full", run)};
}

/// Returns the bytes per step, if each of the last three quarters has its part in the growth.
std::optional<double> steady_growth(const MemorySeries& series) {
  constexpr double least_bytes = 128 * mebibyte, least_part = 0.1, fewest_steps = 64;
  const std::vector<double>& bytes = series.bytes;
  const std::size_t quarter = bytes.size() / 4;
  const double steps = 3 * double(quarter) * series.steps_between;
  if (steps < fewest_steps) return {};
  const auto before_end = [&](std::size_t quarters) {
    return bytes[bytes.size() - 1 - quarters * quarter];
  };
  const double growth = before_end(0) - before_end(3);
  if (growth < std::max(least_bytes, least_part * bytes.back())) return {};
  for (std::size_t i = 0; i < 3; ++i)
    if (before_end(i) - before_end(i + 1) < growth / 6) return {};
  return growth / steps;
}

std::optional<Finding> check_growing_memory(const Run& run) {
  const Conditions& conditions = conditions_of(run);
  if (conditions.has_environments) return {};  // A replay buffer is meant to fill.
  const bool on_gpu = steady_growth(conditions.gpu_memory).has_value();
  const MemorySeries& series = on_gpu ? conditions.gpu_memory : conditions.host_memory;
  const auto growth = steady_growth(series);
  if (!growth) return {};
  std::string evidence = fmt::format("it grew by {} per step, to {}", bytes_text(*growth),
                                     bytes_text(series.bytes.back()));
  if (const double left = conditions.gpu_bytes - conditions.gpu_peak_bytes; on_gpu && left > 0)
    evidence += fmt::format(", and would be full {:.0f} steps later", left / *growth);
  return Finding{.cause = "memory_growth",
                 .title = on_gpu ? "growing GPU memory" : "growing host memory",
                 .evidence = evidence,
                 .remedy = remedy_for("memory_growth", run)};
}

}  // namespace

Cost at_idle_power(const Run& run, Cost cost) {
  const double ranks = double(run.training->ranks.size());
  const Cost& start = run.training->whole[Activity::start];
  if (start.time >= Seconds(ranks))
    cost.measured = std::min(cost.measured, start.measured * (cost.time / start.time));
  cost.modelled = std::min(cost.modelled, modelled_idle_power(run) * (cost.time / ranks));
  return cost;
}

std::vector<Finding> program_findings(const Run& run) {
  std::vector<Finding> findings = further_line_findings(run);
  for (const auto check :
       {check_padding, check_recompilation, check_recomputation, check_anomaly_detection,
        check_threads, check_idle_passes, check_small_batches_on_cpus, check_float32,
        check_full_memory, check_growing_memory})
    if (auto finding = check(run)) findings.push_back(*std::move(finding));
  return findings;
}

std::string examined_text(const Run& run) {
  if (!run.training || !run.training->conditions) return {};
  const Conditions& conditions = conditions_of(run);
  const bool has_time = has_long_loop(*run.training);
  const std::pair<bool, std::string_view> topics[] = {
      {has_time && conditions.loader, "loading"},
      {has_time, "pauses, logging"},
      {has_time && run.training->ranks.size() > 1 && !conditions.waits_in_graphs, "waits"},
      {conditions.padding.has_value(), "padding"},
      {conditions.recompilation.has_value(), "recompilation"},
      {true, "anomaly detection"},
      {!conditions.on_gpus && conditions.threads > 0, "threads"},
      {gpu_utilisation(run).has_value(), "idle GPUs"},
      {gpu_utilisation(run) && conditions.float32_flops, "float32"},
      {!conditions.host_memory.bytes.empty(), "memory"}};
  std::vector<std::string_view> names;
  for (const auto& [was_examined, name] : topics)
    if (was_examined) names.push_back(name);
  return fmt::to_string(fmt::join(names, ", "));
}

std::string unjudged_text(const Run& run) {
  if (!run.training || !run.training->conditions || run.training->loop() <= Seconds(0)) return {};
  const Training& training = *run.training;
  const auto part = [&](Seconds time, std::string_view what) {
    const double share = time / time_in_loop(training);
    return share >= 0.005 ? fmt::format("{} {}", percent_text(share), what) : "";
  };
  const Seconds graphs = training.whole[Activity::graph_replay].time;
  const Seconds inference = training.whole[Activity::inference].time;
  const Seconds recomputed =
      training.whole[Activity::backward].time * conditions_of(run).recomputation_share;
  std::vector<std::string> parts = {
      part(graphs, conditions_of(run).waits_in_graphs ? "in CUDA graphs, with their waits"
                                                      : "in CUDA graphs"),
      part(training.whole.sum(is_compute).time - graphs - inference - recomputed,
           "in passes and updates"),
      part(inference, "in inference")};
  std::erase(parts, "");
  return fmt::to_string(fmt::join(parts, "; "));
}

std::string modules_text(const Run& run) {
  constexpr std::size_t most_modules = 3;
  if (!run.training || !run.training->conditions) return {};
  std::vector<std::string> modules;
  for (const auto& [name, share, has_gradients] : conditions_of(run).modules)
    if (modules.size() < most_modules && share >= 0.01)
      modules.push_back(fmt::format("{} {}{}", name, percent_text(share),
                                    has_gradients ? "" : " (without gradients)"));
  return fmt::to_string(fmt::join(modules, ", "));
}

void explain_network(const Run& run, Finding& finding) {
  constexpr double least_needless = 0.4;
  const double needless = conditions_of(run).needless_all_reduces;
  if (conditions_of(run).uses_no_sync && run.training->setup.framework == "ddp")
    finding.remedy = remedy_for("network despite no_sync", run);
  if (needless < least_needless) return;
  finding.cause = "missing_no_sync";
  finding.title = "all-reduce in accumulated passes";
  finding.evidence +=
      fmt::format("; no update followed {} of DDP's all-reduces", percent_text(needless));
  finding.remedy = remedy_for("missing_no_sync", run);
  Cost saving = *finding.saving * needless;
  // Random differences between the ranks partly cancel over the passes of a step.
  if (run.training->slow_ranks.empty())
    saving += run.training->whole[Activity::wait_slow_rank] * (1 - std::sqrt(1 - needless));
  finding = costing(*run.training, saving, finding);
}

}  // namespace parajoule::run

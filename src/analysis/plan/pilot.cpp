#include "analysis/plan/pilot.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <filesystem>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "analysis/metrics/record_ranks.h"
#include "base/parse.h"
#include "base/shell.h"
#include "metering/energy/account.h"
#include "metering/measure/account.h"
#include "metering/measure/cap_guard.h"
#include "metering/measure/saving_record.h"
#include "metering/measure/series.h"
#include "metering/measure/settings.h"
#include "metering/store/stages.h"
#include "metering/store/summary.h"

namespace parajoule::plan {
namespace {

using base::Seconds;
using energy::Span;
using SeriesOfNodes = std::map<int, std::vector<energy::Series>>;

constexpr int least_steps = 5;

/// Mean power of a node over some spans.
Power power_in(const SeriesOfNodes& nodes, const std::vector<Span>& spans) {
  std::map<energy::Label, base::Joules> joules;
  Seconds time{0};
  const auto add = [&](energy::Label label, const auto& total) {
    if (total) joules[label] += total->energy();
  };
  for (const Span& span : spans) {
    if (span.length() <= Seconds(0)) continue;
    time += span.length();
    for (const auto& [node, series] : nodes) {
      const energy::Totals totals = energy::account(series, span).totals;
      add(energy::Label::measured, totals.measured);
      add(energy::Label::modelled, totals.modelled);
    }
  }
  Power power;
  for (const auto& [label, energy] : joules)
    if (energy.value > 0) power[label] = energy / time / double(nodes.size());
  return power;
}

/// The part of a run that speaks for a longer one.
struct Settled {
  Seconds begin{0};
  Seconds end{0};
  double samples = 0;
  double sent_bytes = 0;
  int steps = 0;                       ///< of the rank that took most
  std::set<int> ranks = {};            ///< that trained
  std::vector<store::Step> rows = {};  ///< of the whole run
};

/// When the first steps are over: the moment at which the last rank had done them.
Seconds settled_from(const std::vector<store::Step>& steps, double settling_steps) {
  const auto [first, last] = std::ranges::minmax(steps, {}, &store::Step::seconds);
  const Seconds early = first.seconds + std::min(Seconds(60), (last.seconds - first.seconds) / 3);
  std::int64_t number = first.step + std::int64_t(settling_steps) - 1;
  if (settling_steps <= 0) {
    number = last.step;
    for (const store::Step& step : steps)
      if (step.seconds >= early) number = std::min(number, step.step);
  }
  Seconds from = first.seconds;
  for (const store::Step& step : steps)
    if (step.step <= number) from = std::max(from, step.seconds);
  return from;
}

Settled settled_part(const std::vector<store::Step>& steps, double settling_steps) {
  Settled part{.begin = settled_from(steps, settling_steps)};
  part.end = part.begin;
  part.rows = steps;
  std::map<int, int> taken;
  for (const store::Step& step : steps) {
    if (step.samples > 0) part.ranks.insert(step.rank);
    if (step.seconds <= part.begin) continue;
    part.end = std::max(part.end, step.seconds);
    part.samples += double(step.samples);
    part.sent_bytes += double(step.sent_bytes);
    part.steps = std::max(part.steps, ++taken[step.rank]);
  }
  return part;
}

/// Spans of one rank in which it evaluated, or wrote a checkpoint.
std::vector<Span> spans_of(const std::vector<store::Phase>& phases, int rank,
                           std::initializer_list<std::string_view> names) {
  std::vector<Span> spans;
  for (const store::Phase& phase : phases)
    if (phase.rank == rank && std::ranges::find(names, phase.name) != names.end())
      spans.push_back({phase.begin, phase.end});
  std::ranges::sort(spans, {}, &Span::begin);
  return spans;
}

/// What is left of `whole`.
std::vector<Span> without(const Span& whole, const std::vector<Span>& pauses) {
  std::vector<Span> rest;
  Seconds at = whole.begin;
  for (const Span& pause : pauses) {
    if (pause.end <= at || pause.begin >= whole.end) continue;
    if (pause.begin > at) rest.push_back({at, pause.begin});
    at = pause.end;
  }
  if (at < whole.end) rest.push_back({at, whole.end});
  return rest;
}

Seconds length_of(const std::vector<Span>& spans) {
  Seconds length{0};
  for (const Span& span : spans) length += span.length();
  return length;
}

/// The time of a step of `batch` samples in each quarter of a rank's steps after `begin`.
std::vector<Seconds> quarters_of(std::vector<store::Step> steps, int rank, Seconds begin,
                                 const std::vector<Span>& pauses, std::int64_t batch) {
  std::erase_if(steps,
                [&](const auto& step) { return step.rank != rank || step.seconds <= begin; });
  std::ranges::sort(steps, {}, &store::Step::seconds);
  const std::size_t each = steps.size() / 4;
  std::vector<Seconds> quarters;
  if (each < least_steps) return quarters;
  for (std::size_t first = 0; first < 4 * each; first += each) {
    double samples = 0;
    for (std::size_t i = first; i < first + each; ++i) samples += double(steps[i].samples);
    const Seconds end = steps[first + each - 1].seconds;
    const Seconds time = length_of(without({begin, end}, pauses));
    if (time > Seconds(0)) quarters.push_back(time * (double(batch) / samples));
    begin = end;
  }
  return quarters;
}

/// Built into a node that says it has `bytes`: kernels keep up to 3 % for themselves, and not the
/// same on all nodes of a kind.
double gibibytes_built_in(std::int64_t bytes) {
  if (bytes <= 0) return 0;
  constexpr double gibibyte = 1 << 30;
  const double said = double(bytes) / gibibyte;
  const double module = std::exp2(std::ceil(std::log2(said)) - 4);
  return std::ceil(said / module) * module;
}

/// "2 processors, 24 GiB" with the kinds of its GPUs.
std::string machine_of(const store::Reader& record) {
  const auto nodes = record.rows<store::Node>();
  if (nodes.empty() || nodes.front().cpus <= 0) return {};
  std::string text = fmt::format("{} processors, {} GiB", nodes.front().cpus,
                                 gibibytes_built_in(nodes.front().memory_bytes));
  std::set<std::string> gpus;
  for (const store::Source& source : record.rows<store::Source>())
    if (source.device_kind == "gpu" && source.node == nodes.front().node &&
        energy::energetic(source))
      gpus.insert(metrics::gpu_model(source));
  for (const std::string& name : gpus) text += ", " + name;
  return text;
}

/// The method with the options that somebody set.
std::string method_of(const std::vector<store::Setting>& settings) {
  std::string method, compression, options;
  for (const store::Setting& setting : settings) {
    if (setting.key == "strategy") method = setting.value;
    if (setting.key == "compression" && setting.value != "none") compression = setting.value;
  }
  if (!compression.empty()) options = ", compression " + compression;
  for (const store::Setting& setting : settings)
    if ((setting.key.starts_with(method + ".") || setting.key.starts_with(compression + ".")) &&
        setting.origin != "default")
      options +=
          fmt::format(", {} {}", setting.key.substr(setting.key.find('.') + 1), setting.value);
  return method + options;
}

/// Reads the value of --gpu-freq, such as `1200,verbose`. Returns why it cannot.
std::optional<std::string> add_clock(const std::string& value, Pilot& pilot) {
  for (std::string_view rest = value; !rest.empty();) {
    std::string_view part = rest.substr(0, rest.find(','));
    rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    if (part.starts_with("graphics=")) part.remove_prefix(part.find('=') + 1);
    if (const auto megahertz = base::parse_number<int>(part); megahertz > 0)
      pilot.clock = *megahertz;
    else if (part != "verbose" && part != "high" && part != "memory=high")
      return fmt::format("had --gpu-freq={}; give only the GPU's clock, in MHz", value);
  }
  return {};
}

/// Of GPUs with different limits the lowest one holds up the others.
std::optional<double> limit_of(const store::Reader& record,
                               const std::map<std::string, std::string>& settings) {
  std::optional<double> lowest;
  for (const store::Source& source : record.rows<store::Source>()) {
    if (source.device_kind != "gpu") continue;
    const auto limit = number_of(settings, fmt::format("limit_watts.{}", source.source));
    if (limit && (!lowest || *limit < *lowest)) lowest = limit;
  }
  return lowest;
}

/// The idle power that a sweep metered before the run.
Power waiting_before(const std::map<std::string, std::string>& settings) {
  Power power;
  for (const energy::Label label : {energy::Label::measured, energy::Label::modelled})
    if (const auto watts =
            number_of(settings, fmt::format("study.idle_watts.{}", energy::name_of(label))))
      power[label] = base::Watts{*watts};
  return power;
}

/// Of a node, before the command; empty without `--idle`.
Power idle_power(const measure::Account& account, const SeriesOfNodes& series) {
  Power idle;
  int nodes = 0;
  for (const measure::NodeEnergy& node : account.nodes) {
    const auto own = series.find(node.node.node);
    if (!node.idle || own == series.end()) continue;
    ++nodes;
    for (const auto& [label, power] : power_in({*own}, {*node.idle})) idle[label] += power;
  }
  for (auto& [label, power] : idle) power = power / nodes;
  return idle;
}

/// Nodes and their devices; none if ranks only serve, or are spread unevenly.
std::optional<std::string> place_ranks(const store::Reader& record, const Settled& part,
                                       Pilot& pilot) {
  const int ranks = int(number_of(pilot.settings, "ranks").value_or(double(part.ranks.size())));
  const int training = int(part.ranks.size());
  if (training < ranks)
    return fmt::format(
        "{} of its {} ranks only serve the others, and with more of those a run "
        "gets faster by as much as no small run tells",
        ranks - training, ranks);
  pilot.nodes = std::max(1, int(record.rows<store::Node>().size()));
  const int pretended = int(number_of(pilot.settings, "ranks_per_node").value_or(0));
  if (pretended > 0) pilot.nodes = (ranks + pretended - 1) / pretended;
  const bool uneven = pretended > 0 && pilot.nodes > 1 && ranks % pretended != 0;
  if (uneven || training % pilot.nodes != 0)
    return std::string("its nodes have different numbers of ranks");
  pilot.devices = training / pilot.nodes;
  return {};
}

/// The time in `spans` is divided among the evaluations by their samples.
void add_evaluations(const store::Reader& record, const SeriesOfNodes& series,
                     const std::vector<Span>& spans, Pilot& pilot) {
  std::set<std::int64_t> epochs;
  std::map<std::string, double> samples;  // by set
  const auto rows = record.rows<store::Epoch>();
  for (const store::Epoch& row : rows) {
    if (row.metric != rows.front().metric) continue;
    samples[row.set] += row.denominator;
    if (row.set != "interim") epochs.insert(row.epoch);
  }
  const double after_epochs = samples["validation"] + samples["training"];
  if (!(after_epochs > 0) || spans.empty()) return;
  const Seconds time = length_of(spans) * (after_epochs / (after_epochs + samples["interim"]));
  pilot.evaluations.number = int(epochs.size());
  pilot.evaluations.each = time * pilot.nodes / double(epochs.size());
  pilot.evaluations.interim_share = samples["validation"] / after_epochs;
  pilot.evaluations.power = power_in(series, spans);
}

std::vector<store::Step> with_samples(std::vector<store::Step> steps) {
  std::erase_if(steps, [](const store::Step& step) { return step.samples == 0; });
  return steps;
}

std::string too_few(const Settled& part) {
  return fmt::format("has {} steps after the first ones; at least {} are needed", part.steps,
                     least_steps);
}

/// Evaluations and checkpoints that come again after equally many steps.
struct RegularPauses {
  std::vector<Span> spans;
  double steps;  ///< that these follow
};

/// The first pause is left out, because it is often slower. None if the rank paused fewer than two
/// times between its steps, or not at regular intervals.
std::optional<RegularPauses> regular_pauses(std::vector<store::Step> steps, int rank,
                                            const std::vector<Span>& pauses) {
  std::erase_if(steps, [&](const store::Step& step) { return step.rank != rank; });
  std::ranges::sort(steps, {}, &store::Step::seconds);
  std::set<std::ptrdiff_t> after;  // so many steps
  std::vector<Span> spans;
  for (const Span& pause : pauses) {
    const Seconds middle = pause.begin + pause.length() / 2;
    const auto next = std::ranges::upper_bound(steps, middle, {}, &store::Step::seconds);
    if (next == steps.begin() || next == steps.end()) continue;
    after.insert(next - steps.begin());
    if (after.size() > 1) spans.push_back(pause);
  }
  if (after.size() < 2) return {};
  const std::ptrdiff_t first = *after.begin(), last = *after.rbegin();
  const double period = double(last - first) / double(after.size() - 1);
  if (double(std::max(first, std::ssize(steps) - last)) > 1.5 * period) return {};
  return RegularPauses{std::move(spans), double(last - first)};
}

/// Time and power of a step of the pilot run's batch. Nobody tells how often a program evaluates
/// and saves, so that counts towards its steps: evenly if it is regular, else as unsteady speed.
void add_steps(const store::Reader& record, const SeriesOfNodes& series, const Settled& part,
               Pilot& pilot) {
  const int rank = *part.ranks.begin();
  auto pauses = spans_of(record.rows<store::Phase>(), rank, {"evaluation", "checkpoint"});
  const auto regular = of_program(pilot) ? regular_pauses(part.rows, rank, pauses) : std::nullopt;
  if (of_program(pilot) && !regular) pauses.clear();
  const auto training = without({part.begin, part.end}, pauses);
  pilot.quarters = quarters_of(part.rows, rank, part.begin, pauses, pilot.batch);
  const double update = double(pilot.batch) * double(part.ranks.size());
  pilot.step = length_of(training) * (update / part.samples);
  pilot.power = power_in(series, training);
  pilot.limit = limit_of(record, pilot.settings);
  if (!regular) return;
  const Seconds share = length_of(regular->spans) / regular->steps;
  Power pausing = power_in(series, regular->spans);
  for (auto& [label, power] : pilot.power)
    power = (power * pilot.step + pausing[label] * share) / (pilot.step + share);
  pilot.step += share;
}

/// The run took `spans` for so many samples. What its steps leave of that time, it takes once.
void add_whole(const SeriesOfNodes& series, const std::vector<Span>& spans, std::int64_t samples,
               Pilot& pilot) {
  const double steps = double(samples) / (double(pilot.batch) * pilot.nodes * pilot.devices);
  pilot.whole = WholeRun{steps, length_of(spans), power_in(series, spans)};
  pilot.once = std::max(Seconds(0), pilot.whole->time - pilot.step * steps);
}

/// Of `parajoule measure`: a program that trained, or else an idle node.
std::variant<Pilot, std::string> command_pilot(const store::Reader& record, Pilot pilot) {
  const measure::Account account = measure::account_of(record);
  const SeriesOfNodes series = measure::series_of(record);
  pilot.waiting = idle_power(account, series);
  if (!account.training) {
    if (!pilot.waiting.empty()) return pilot;
    return account.setting("torch") ? "--torch saw no training"
                                    : "was measured without --torch or --idle";
  }
  if (!account.status) return "is of a run that did not come to its end";
  auto steps = record.rows<store::Step>();
  if (auto why = describe_program(account, steps, pilot)) return *why;
  const Settled part = settled_part(with_samples(steps), 0);
  if (part.steps < least_steps) return too_few(part);
  add_steps(record, series, part, pilot);
  // A command that was ended from outside may have hung after its last step.
  const Seconds begin = account.nodes.front().command.span.begin;
  const Seconds end = account.status == 0 ? begin + account.wall : part.end;
  std::int64_t samples = 0;
  for (const store::Step& step : steps) samples += step.samples;
  add_whole(series, {{begin, end}}, samples, pilot);
  return pilot;
}

// The command and the ranks of a measured program.

/// As the setting `model`, it keeps programs apart from the runs of experiment files.
constexpr std::string_view program_model = "a PyTorch program";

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

std::optional<std::string> place_program(const std::vector<measure::TrainingRank>& ranks,
                                         Pilot& pilot) {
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

}  // namespace

experiment::Recorded settings_in(const store::Reader& record) {
  experiment::Recorded settings;
  for (const store::Setting& row : record.rows<store::Setting>()) settings[row.key] = row.value;
  return settings;
}

std::optional<double> number_of(const experiment::Recorded& settings, const std::string& key) {
  const auto found = settings.find(key);
  return found == settings.end() ? std::nullopt : base::parse_number<double>(found->second);
}

std::variant<Pilot, std::string> pilot_of(const store::Reader& record) {
  Pilot pilot{.source = record.path().string(), .settings = settings_in(record)};
  pilot.machine = machine_of(record);
  if (record.setting(measure::allowed_key)) return "its power limits varied under --save-energy";
  if (auto why = add_clock(record.setting("slurm.gpu_freq").value_or(""), pilot)) return *why;
  if (record.run().kind == store::Kind::measure) return command_pilot(record, std::move(pilot));
  if (record.run().kind != store::Kind::run) return "is not of a run that was measured";
  if (record.standing() != store::Standing::done) return "is of a run that did not come to its end";
  if (store::has_bubble(store::stages_in(record)))
    return "is of a pipeline, whose stages change with the ranks; `parajoule simulate` predicts "
           "that";
  const auto steps = with_samples(record.rows<store::Step>());
  if (steps.empty()) return "has no steps";
  const Settled part = settled_part(steps, number_of(pilot.settings, "settling_steps").value_or(0));
  if (part.steps < least_steps) return too_few(part);
  if (auto why = place_ranks(record, part, pilot)) return *why;

  pilot.method = method_of(record.rows<store::Setting>());
  pilot.batch = std::int64_t(number_of(pilot.settings, "local_batch_size").value_or(0));
  if (pilot.batch == 0) return "does not say its local batch size";
  const SeriesOfNodes series = measure::series_of(record);
  add_steps(record, series, part, pilot);
  pilot.waiting = waiting_before(pilot.settings);
  const auto evaluating =
      spans_of(record.rows<store::Phase>(), *part.ranks.begin(), {"evaluation"});
  add_evaluations(record, series, evaluating, pilot);
  const store::Stretch whole = store::summarise(record).whole;
  add_whole(series, without({whole.begin, whole.end}, evaluating), whole.samples, pilot);
  if (const double ranks = double(part.ranks.size()); ranks > 1)
    pilot.traffic = part.sent_bytes / (part.samples / double(pilot.batch)) / (1 - 1 / ranks);
  return pilot;
}

bool of_program(const Pilot& pilot) {
  const auto model = pilot.settings.find("model");
  return model != pilot.settings.end() && model->second == program_model;
}

std::string program_name(const store::Run& run, std::int64_t batch) {
  std::vector<std::string> words = base::shell_words(run.command);
  if (words.empty() || run.name != std::filesystem::path(words.front()).filename()) return run.name;
  words = without_launcher(std::move(words));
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
  if (account.status && !ended_on_purpose(*account.status))
    return fmt::format("its command failed with status {}", *account.status);
  for (const store::Note& note : account.notes)
    if (note.text.find(measure::cap_lost) != note.text.npos) return note.text;
  const auto& ranks = account.training->ranks;
  if (auto why = place_program(ranks, pilot)) return why;
  // Ranks that share their samples have no local batch.
  const auto given = measure::number_in<std::size_t>(account.settings, "samples_per_step");
  pilot.counted = account.training->samples() > 0 && given.value_or(0) % ranks.size() == 0 &&
                  (given || std::ranges::all_of(ranks, &measure::TrainingRank::counts_samples));
  if (!pilot.counted)
    for (store::Step& step : steps) step.samples = 1;
  pilot.batch = median_samples(steps);
  pilot.method = program_name(account.run, pilot.counted ? pilot.batch : 0);
  pilot.settings["model"] = program_model;
  return {};
}

}  // namespace parajoule::plan

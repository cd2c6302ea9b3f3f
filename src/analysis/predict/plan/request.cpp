#include "analysis/predict/plan/request.h"

#include <algorithm>
#include <cmath>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/predict/plan/pilot.h"
#include "analysis/predict/plan/value.h"
#include "base/error.h"
#include "base/text.h"
#include "runs/terminal/parse.h"

namespace parajoule::plan {
namespace {

using terminal::number_and_rest;

constexpr std::int64_t most_counted = 1'000'000'000;

base::Error refused(std::string_view option, std::string_view text, std::string_view expected) {
  return {base::Fault::usage, fmt::format("{} {}: {}", option, base::shown(text), expected)};
}

std::int64_t count_in(std::string_view option, std::string_view text) {
  const auto number = number_and_rest<std::int64_t>(base::trimmed(text));
  if (!number || !number->second.empty() || number->first < 1 || number->first > most_counted)
    throw refused(option, text, "must be whole numbers from 1 on, such as 1..64 or 1,3,6");
  return number->first;
}

template <class Take>
void each_part(std::string_view text, const Take& take) {
  while (true) {
    const std::size_t comma = text.find(',');
    take(text.substr(0, comma));
    if (comma == text.npos) return;
    text.remove_prefix(comma + 1);
  }
}

/// Each once, the smallest first.
template <class Number>
std::vector<Number> sorted(std::vector<Number> all) {
  std::ranges::sort(all);
  const auto twice = std::ranges::unique(all);
  all.erase(twice.begin(), twice.end());
  return all;
}

/// Over all epochs, or until the steps are over.
double samples_of(const Planned& planned) {
  if (planned.training_set == 0)
    throw base::Error(base::Fault::usage,
                      "--samples is missing: how many samples the run trains on, over all epochs; "
                      "or give --steps or --target-loss");
  const double all =
      double(planned.training_set) * number_of(planned.settings, "epochs").value_or(1);
  const double steps = number_of(planned.settings, "steps").value_or(0);
  return steps > 0
             ? std::min(all, steps * number_of(planned.settings, "global_batch_size").value_or(1))
             : all;
}

void require_positive(const char* option, const std::optional<double>& value) {
  if (value && !(*value > 0 && *value < 1e18))
    throw base::Error(base::Fault::usage, fmt::format("{} {}: must be {}", option, *value,
                                                      *value > 0 ? "below 1e18" : "above 0"));
}

std::string amount_text(double kwh, double each, hardware::Tariff::Of of,
                        const std::string& currency) {
  if (of == hardware::Tariff::Of::price)
    return fmt::format("{}{}{}", three_digits(kwh * each), currency.empty() ? "" : " ", currency);
  const double grams = kwh * each;
  return grams < 1000 ? fmt::format("{} g CO2", three_digits(grams))
                      : fmt::format("{} kg CO2", three_digits(grams / 1000));
}

hardware::Moment latest_end(const Answer& answer, const hardware::Tariff& tariff,
                            hardware::Moment earliest) {
  const Value& seconds = answer.table.at(answer.row_in_focus()).seconds;
  const auto& deadline = answer.question.limits.deadline;
  // What the run may take longer than is likely must still fit.
  return deadline ? earliest + deadline->count() - (seconds.high - seconds.value) : tariff.last();
}

}  // namespace

base::Seconds time_in(std::string_view option, std::string_view text) {
  const auto time = terminal::parse_duration(text);
  if (time && time->count() > 0) return *time;
  throw refused(option, text, "must be a time with its unit, such as 90min, 12h or 2d");
}

std::vector<std::int64_t> counts_in(std::string_view option, std::string_view text) {
  std::vector<std::int64_t> counts;
  const std::size_t dots = text.find("..");
  if (dots == text.npos) {
    each_part(text, [&](std::string_view part) { counts.push_back(count_in(option, part)); });
    return sorted(std::move(counts));
  }
  const std::int64_t first = count_in(option, text.substr(0, dots)),
                     last = count_in(option, text.substr(dots + 2));
  if (last < first) throw refused(option, text, "the second number must not be below the first");
  for (std::int64_t count = first; count <= last; count *= 2) counts.push_back(count);
  return counts;
}

std::vector<double> watts_in(std::string_view option, std::string_view text) {
  std::vector<double> all;
  each_part(text, [&](std::string_view part) {
    const auto watts = number_and_rest<double>(base::trimmed(part));
    if (!watts || !(watts->first > 0 && watts->first < 1e6) ||
        !(watts->second.empty() || watts->second == "W"))
      throw refused(option, text, "must be watts a device, such as 300 or 250,300");
    all.push_back(watts->first);
  });
  return sorted(std::move(all));
}

std::optional<Target> target_of(const Request& request) {
  if (!request.target_score.empty()) return named_target("--target-score", request.target_score);
  const auto value = request.target_loss ? request.target_loss : request.target_error;
  if (!value) return {};
  if (!std::isfinite(*value))
    throw refused(request.target_loss ? "--target-loss" : "--target-error",
                  fmt::format("{}", *value), "must be a finite number");
  return Target{.kind = request.target_loss ? Target::Kind::loss : Target::Kind::error,
                .value = *value};
}

Question question_of(const Request& request, const Planned& planned) {
  require_positive("--samples", request.samples);
  if (request.samples && *request.samples < 1)
    throw base::Error(base::Fault::usage,
                      fmt::format("--samples {}: must be at least 1", *request.samples));
  require_positive("--max-kwh", request.most_kwh);
  require_positive("--max-node-hours", request.most_node_hours);
  require_positive("--max-global-batch", std::optional<double>(request.largest_global_batch));
  require_positive("--steps", std::optional<double>(request.steps));
  if (request.steps && !planned.settings.empty())
    throw base::Error(base::Fault::usage,
                      "--steps is for pilot runs without an experiment; set steps in its file");
  Question question{.steps = request.steps};
  const bool has_target = target_of(request).has_value();
  if (!request.steps && !has_target)
    question.samples = request.samples ? *request.samples : samples_of(planned);
  if (request.samples && !has_target && planned.training_set > 0)
    question.epochs = std::int64_t(std::ceil(*request.samples / double(planned.training_set)));
  for (const std::int64_t nodes : counts_in("--nodes", request.nodes)) {
    constexpr std::int64_t most = 1'000'000;
    if (nodes > most)
      throw base::Error(base::Fault::usage,
                        fmt::format("--nodes {}: must be at most {}", request.nodes, most));
    question.nodes.push_back(int(nodes));
  }
  if (!request.batches.empty()) question.batches = counts_in("--batches", request.batches);
  if (!request.caps.empty()) {
    question.caps = {std::nullopt};
    for (const double watts : watts_in("--caps", request.caps)) question.caps.emplace_back(watts);
  }
  Limits& limits = question.limits;
  if (!request.deadline.empty()) limits.deadline = time_in("--deadline", request.deadline);
  if (request.most_kwh) limits.energy = base::Joules{*request.most_kwh * 3.6e6};
  limits.node_hours = request.most_node_hours;
  if (request.largest_global_batch) limits.global_batch = *request.largest_global_batch;
  return question;
}

Wanted wanted_of(const Request& request, const Planned& planned) {
  require_positive("--network", request.network);
  Wanted wanted{.settings = planned.settings, .in_steps = request.steps.has_value()};
  wanted.target = target_of(request);
  wanted.target_samples = request.samples;
  if (planned.training_set > 0) {
    const double samples = request.samples ? *request.samples : samples_of(planned);
    wanted.evaluations = wanted.target ? 1 : int(std::ceil(samples / double(planned.training_set)));
    wanted.interims = {.every_steps = std::int64_t(
                           number_of(planned.settings, "evaluate_every_steps").value_or(0)),
                       .epoch_samples = planned.training_set};
  }
  if (request.network) wanted.network = *request.network * 1e9;
  return wanted;
}

Question completed(Question question, const Request& request, const Known& known) {
  const auto fewest = [](const Method& method) { return method.model.pilots().base_nodes; };
  if (!request.nodes_given)
    question.nodes = {fewest(*std::ranges::min_element(known.methods, {}, fewest))};
  if (!question.steps) return question;
  if (!known.counted && (question.limits.has_global_batch() || !question.batches.empty()))
    throw base::Error(base::Fault::usage,
                      "--batches and --max-global-batch need the samples of the pilot runs; "
                      "measure them with --samples-per-step");
  std::set<std::int64_t> measured;
  for (const Method& method : known.methods)
    for (const auto& [batch, step] : method.model.pilots().full) measured.insert(batch);
  if (question.batches.empty() && measured.size() > 1)
    throw base::Error(base::Fault::usage,
                      fmt::format("--steps {}: the pilot runs have the local batch sizes {}; say "
                                  "with --batches which one these steps have",
                                  *question.steps, fmt::join(measured, ", ")));
  const std::int64_t batch =
      question.batches.empty() ? *measured.begin() : question.batches.front();
  question.samples = double(*question.steps) * double(batch) * question.nodes.front() *
                     known.methods.front().model.pilots().devices;
  return question;
}

std::string cannot_tell(const Unknown& unknown) {
  return fmt::format("cannot tell: {}; to settle it, make a pilot run on {}", unknown.why,
                     unknown.pilot);
}

std::string nothing_left(const Answer& answer) {
  const auto& nearest = answer.explored.nearest;
  if (std::string why = broken_groups_text(answer); !nearest && !why.empty()) return why;
  if (!nearest && answer.explored.failing > 0)
    return fmt::format("pilot runs with such batch sizes did not reach {}",
                       answer.known.goal.value().predicted().text());
  if (!nearest) return "no run has a global batch as small as --max-global-batch";
  const Limits& limits = answer.question.limits;
  const bool only_time = !limits.energy && !limits.node_hours;
  const bool only_energy = !limits.deadline && !limits.node_hours;
  const int nodes = nearest->setup.nodes;
  std::string text = fmt::format(
      "no run is likely to stay {}; the {} takes {} and {} on {} node{}", limits_text(limits),
      only_time     ? "fastest"
      : only_energy ? "cheapest"
                    : "nearest",
      time_text(nearest->seconds), energy_text(nearest->joules, unit_of({nearest->joules.value})),
      nodes, nodes == 1 ? "" : "s");
  if (limits.node_hours)
    text += fmt::format(", {} node hours", three_digits(nodes * nearest->seconds.value / 3600));
  if (answer.explored.affordable && answer.question.nodes.back() == 1 &&
      !answer.known.has_layouts())
    text += "; --nodes 1..64 tries more nodes";
  return text;
}

std::optional<hardware::Start> best_start(const Answer& answer, const hardware::Tariff& tariff,
                                          hardware::Moment earliest) {
  if (const auto always = tariff.always()) return hardware::Start{earliest, *always, always};
  const double seconds = answer.table.at(answer.row_in_focus()).seconds.value;
  return hardware::cheapest_start(
      tariff, seconds, earliest,
      std::max(latest_end(answer, tariff, earliest), earliest + seconds));
}

std::string start_text(const Answer& answer, const hardware::Tariff& tariff,
                       hardware::Tariff::Of of, hardware::Moment earliest) {
  const std::size_t row = answer.row_in_focus();
  const Choice& choice = answer.table.at(row);
  const double kwh = choice.joules.value / 3.6e6;
  const auto amount = [&](double each) { return amount_text(kwh, each, of, tariff.currency()); };
  const bool is_price = of == hardware::Tariff::Of::price;
  const char* const verb = is_price ? "costs" : "emits";
  if (const auto always = tariff.always())
    return fmt::format("Run {} {} {}, at {}{} per kWh.\n", row + 1, verb, amount(*always), *always,
                       is_price ? "" : " g");
  const hardware::Moment latest = latest_end(answer, tariff, earliest);
  const auto start = best_start(answer, tariff, earliest);
  const std::string origin =
      fmt::format("The {} are those of {}.\n", is_price ? "prices" : "emissions", tariff.origin());
  if (!start)
    return origin + fmt::format("The table of {} {}, which is not enough for run {} from {} on.\n",
                                is_price ? "prices" : "carbon", tariff.coverage_text(earliest),
                                row + 1, hardware::moment_text(earliest));
  std::string text = fmt::format("Run {} {} least if it starts at {}: {}", row + 1, verb,
                                 hardware::moment_text(start->at), amount(start->mean));
  if (start->at_once && start->at != earliest)
    text += fmt::format(" instead of {} at once, {} less", amount(*start->at_once),
                        amount(*start->at_once - start->mean));
  text += ".\n";
  constexpr double minute = 60;
  if (latest > tariff.last() + minute)
    text += fmt::format("Later starts are not compared: the table ends at {}.\n",
                        hardware::moment_text(tariff.last()));
  return origin + text;
}

}  // namespace parajoule::plan

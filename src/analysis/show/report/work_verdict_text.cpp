// The sentences of the verdict on two versions of a training.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/run/wording.h"
#include "analysis/show/report/words.h"
#include "analysis/show/report/work_verdict.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::report {
namespace {

/// Returns "54 % less energy", with the digits that the interval leaves.
std::string amount_of_change(const run::Change& change, std::string_view what) {
  const double size = std::abs(change.percent);
  const bool is_exact = change.interval && change.interval->high - change.interval->low < 2;
  return fmt::format(
      "{} {} {}",
      is_exact && size < 10 && size >= 1 ? to_digits(size, 2) + " %" : percent_text(size),
      change.percent < 0 ? "less" : "more", what);
}

/// Returns " (51 to 57)" for an interval that excludes zero. Its ends are rounded outwards.
std::string bounds_of_change(const run::Change& change) {
  if (!change.interval) return {};
  const auto [near, far] =
      std::minmax({std::abs(change.interval->low), std::abs(change.interval->high)});
  const int decimals = std::max(terminal::decimals(near, 1, 3), far < 10 && far - near < 2 ? 1 : 0);
  const double scale = std::pow(10.0, decimals);
  return fmt::format(" ({:.{}f} to {:.{}f})", std::floor(near * scale) / scale, decimals,
                     std::ceil(far * scale) / scale, decimals);
}

bool shows_a_difference(const run::Change& change) {
  return change.interval ? change.excludes_zero() : change.percent != 0;
}

/// Whether the interval includes both no change and a notable one.
bool is_too_wide(const run::Change& change) {
  constexpr double notable_percent = 5;
  return change.interval && !change.excludes_zero() &&
         std::max(-change.interval->low, change.interval->high) > notable_percent;
}

std::string first_sentence(const WorkVerdict& verdict) {
  const auto& [first, second] = verdict.names;
  const run::Change& energy = verdict.found.energy;
  const auto& job = verdict.found.job_work;
  const std::string work = job ? run::work_text(verdict.found.unit, *job) : "equal work";
  const std::string_view took = job ? "would take" : "took";
  if (energy.interval && !energy.excludes_zero())
    return fmt::format("{} for {}: {} {} {} than {}.",
                       is_too_wide(energy) ? "These runs cannot tell which takes less energy"
                                           : "No difference in energy",
                       work, second, took,
                       either_way_text(energy.interval->low, energy.interval->high), first);
  return fmt::format("{} {} {} than {}{} for {}.", second, took, amount_of_change(energy, "energy"),
                     first, bounds_of_change(energy), work);
}

/// Returns "2.60 mJ instead of 5.70 mJ", in one unit.
std::string joules_instead_of(double first, double second) {
  const terminal::Prefix prefix = terminal::prefix_of(std::max(first, second));
  if (terminal::three_digits(first / prefix.factor) ==
      terminal::three_digits(second / prefix.factor))
    return fmt::format("{} {}J in both", terminal::three_digits(first / prefix.factor),
                       prefix.sign);
  return fmt::format("{0} {2}J instead of {1} {2}J", terminal::three_digits(second / prefix.factor),
                     terminal::three_digits(first / prefix.factor), prefix.sign);
}

std::string unit_sentence(const run::Verdict& verdict) {
  const auto& [first, second] = verdict.per_unit;
  return run::unit_cost_sentence(
      verdict.unit,
      joules_instead_of(first.energy(verdict.label).value, second.energy(verdict.label).value));
}

std::string whole_job_sentence(const WorkVerdict& verdict) {
  if (!verdict.found.job_work) return {};
  const run::Change& energy = verdict.found.energy;
  const auto text = [&](double joules) {
    return terminal::energy_in_prose(
        {base::kilowatt_hours({joules})},
        {base::kilowatt_hours({std::max(energy.first, energy.second)})});
  };
  const std::string both =
      fmt::format("That is {} instead of {}", text(energy.second), text(energy.first));
  const std::vector<std::string> amounts =
      amounts_for(std::abs(energy.second - energy.first), verdict.rates);
  if (amounts.empty() || !shows_a_difference(energy)) return both + '.';
  return fmt::format("{}, which {} {}.", both, energy.percent < 0 ? "saves" : "adds",
                     list_text(amounts));
}

std::string causes_sentence(const run::Verdict& verdict) {
  constexpr std::size_t most = 3;
  constexpr double least_share = 0.1;  // of the largest cause
  if (!shows_a_difference(verdict.energy)) return {};
  std::vector<std::string> causes;
  for (const run::Cause& cause : verdict.causes) {
    const double size = std::abs(cause.points);
    if (causes.size() == most || size < 1 ||
        size < least_share * std::abs(verdict.causes.front().points))
      break;
    const std::string_view unit = std::lround(size) == 1 ? " point" : " points";
    causes.push_back(fmt::format("{} ({}{:.0f}{})", cause.title, cause.points < 0 ? "−" : "+", size,
                                 causes.empty() ? unit : ""));
  }
  return causes.empty() ? ""
                        : fmt::format("The difference comes mostly from {}.", list_text(causes));
}

std::string time_sentence(const run::Verdict& verdict) {
  const run::Change& time = verdict.time;
  if (!shows_a_difference(time) || std::abs(time.percent) < 0.5) return {};
  return fmt::format("It {} {}{}.", verdict.job_work ? "would take" : "took",
                     amount_of_change(time, "time"), bounds_of_change(time));
}

std::string interval_sentence(const WorkVerdict& verdict) {
  const run::Verdict& found = verdict.found;
  const std::string_view bias =
      found.has_bias ? ", and the uncertainty of energies on different hardware" : "";
  if (found.is_repeated())
    return fmt::format("The 95 % interval covers the scatter between {}{}{}.",
                       found.runs[0] == found.runs[1]
                           ? fmt::format("{} runs of each", found.runs[0])
                           : fmt::format("{} runs of {} and {} of {}", found.runs[0],
                                         verdict.names[0], found.runs[1], verdict.names[1]),
                       bias, is_too_wide(found.energy) ? "; more runs would narrow it" : "");
  const std::string single =
      found.runs[0] == found.runs[1] ? "each" : verdict.names[found.runs[0] == 1 ? 0 : 1];
  if (!found.energy.interval)
    return fmt::format("With one run of {}, nobody can say how much of that is chance.", single);
  return fmt::format(
      "With one run of {}, the 95 % interval covers only the scatter within it{}; repeat the runs "
      "to rule out chance.",
      single, bias);
}

std::string once_sentence(const WorkVerdict& verdict) {
  const run::Verdict& found = verdict.found;
  const double first = std::max(0.0, found.once[0].energy(found.label).value),
               second = std::max(0.0, found.once[1].energy(found.label).value);
  if (std::max(first, second) <= 0) return {};
  std::string text =
      fmt::format("The start and other one-time costs are {}; they took {}.",
                  found.job_work ? "included" : "not counted", joules_instead_of(first, second));
  if (found.job_work || found.energy.percent >= 0 || !shows_a_difference(found.energy)) return text;
  const double break_even = (second - first) / (found.energy.first - found.energy.second);
  if (break_even <= found.work[1]) return text;
  return fmt::format("{} So {} saves energy only from about {} on.", text, verdict.names[1],
                     run::work_text(found.unit, terminal::to_two_digits(break_even)));
}

std::string unseen_sentence(const WorkVerdict& verdict, const run::UnseenPause& pause) {
  const std::string& name = verdict.names[pause.version];
  const std::string_view kind = run::names_of(pause.activity).title;
  const std::string steps = run::work_text(run::WorkUnit::step, pause.steps);
  if (pause.is_left_out)
    return fmt::format("No {}s are counted, because {} was too short to see them recur: {}.", kind,
                       name, steps);
  return fmt::format(
      "No {} recurred in the {} of {}, so any in a longer job would add to its energy.", kind,
      steps, name);
}

}  // namespace

std::vector<std::string> amounts_for(double joules, const Rates& rates) {
  const double kwh = base::kilowatt_hours({joules});
  std::vector<std::string> amounts;
  if (rates.price) amounts.push_back(terminal::money_text(*rates.price * kwh) + " in money");
  if (rates.carbon) amounts.push_back(terminal::mass_text(*rates.carbon * kwh) + " of CO2");
  return amounts;
}

std::string never_seen_sentence(const std::vector<run::Activity>& pauses) {
  std::vector<std::string_view> kinds;
  for (const run::Activity pause : pauses) kinds.push_back(run::names_of(pause).title);
  if (kinds.empty()) return {};
  return fmt::format(
      "No {} recurred in so short a sample, so any in the whole job would add to its energy.",
      fmt::join(kinds, " or "));
}

std::vector<std::string> sentences_of(const WorkVerdict& verdict) {
  const run::Verdict& found = verdict.found;
  std::vector<std::string> said = {first_sentence(verdict), whole_job_sentence(verdict),
                                   causes_sentence(found)};
  std::ranges::move(score_sentences(verdict), std::back_inserter(said));
  said.insert(said.end(), {time_sentence(found), unit_sentence(found), once_sentence(verdict),
                           interval_sentence(verdict)});
  for (const run::UnseenPause& pause : found.unseen)
    said.push_back(unseen_sentence(verdict, pause));
  said.push_back(never_seen_sentence(found.never_seen));
  for (std::size_t i = 0; i < verdict.names.size(); ++i)
    if (found.may_hide_padding[i])
      said.push_back(
          fmt::format("No padding was seen in {}, so all its tokens count.", verdict.names[i]));
  if (found.label == energy::Label::modelled)
    said.emplace_back("The energy is modelled, not measured.");
  std::erase(said, "");
  return said;
}

}  // namespace parajoule::report

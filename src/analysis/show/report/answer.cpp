// The sentences that a page begins with: which is cheaper, by how much, and is that sure; or, of a
// study, does energy follow device hours.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/run/wording.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/target.h"
#include "analysis/show/report/words.h"
#include "analysis/statistics/chance.h"
#include "analysis/statistics/difference.h"
#include "runs/terminal/energy_unit.h"

namespace parajoule::report {
namespace {

constexpr double nearly_constant = 0.05;  // of energy per device hour: what a line still describes

using terminal::KilowattHours;
using Sentences = std::vector<std::string>;

/// One way of doing the work, with the name that a sentence calls it by.
struct Way {
  std::string name;
  Series series;
  Repeats runs = {};  ///< only if the series has one configuration
};

struct Asked {
  std::string_view quantity;
  std::string what;
};

std::optional<WorkVerdict> verdict_on_ways(const Way& a, const Way& b,
                                           const std::optional<run::JobLength>& length = {}) {
  return work_verdict({a.name, &a.series.points.front(), a.runs},
                      {b.name, &b.series.points.front(), b.runs}, length);
}

Comparison compared_ways(const Way& a, const Way& b, const Asked& asked) {
  if (asked.quantity != equal_work) return compared(a.series, b.series, asked.quantity);
  const auto verdict = verdict_on_ways(a, b);
  return verdict ? comparison_of(verdict->found) : Comparison();
}

/// Trainings get the verdict. Of other runs, only the totals are known; without energies, their
/// times are compared.
Asked asked_of(const std::vector<Way>& ways) {
  if (std::ranges::all_of(ways,
                          [&](const Way& way) { return bool(verdict_on_ways(ways[0], way)); }))
    return {equal_work, "energy for equal work"};
  bool energy = true, samples = true;
  double least = INFINITY, most = 0;
  for (const Way& way : ways)
    for (const Point& point : way.series.points) {
      energy = energy && point.energy_kwh;
      samples = samples && point.samples;
      least = std::min(least, point.samples.value_or(0));
      most = std::max(most, point.samples.value_or(0));
    }
  constexpr double equal = 0.01;
  if (!energy) return {"wall_seconds", "time"};
  // Rehearsals take as few steps as their method needs.
  const bool simulated = ways[0].series.points[0].label == "simulated";
  if (samples && (simulated || (ways[0].series.points.size() == 1 && most > (1 + equal) * least)))
    return {"joules_per_sample",
            simulated ? "energy per sample" : "energy per sample over the whole run"};
  return {"energy_joules", "energy"};
}

/// What an interval is made of.
std::string basis_of(const Comparison& found) {
  return found.configurations > 1 ? fmt::format("{} configurations", found.configurations)
                                  : fmt::format("{} runs of each", found.repeats);
}

/// Why the difference is no chance, or why that is not known.
std::string sureness(const Comparison& found, bool simulated) {
  if (simulated) return "These are rehearsals: simulated, not measured.";
  if (!found.half_width) return "Without repeated runs, nobody can say how much of that is chance.";
  return fmt::format("That is more than chance: ± is the 95 % interval over {}.", basis_of(found));
}

/// What the thriftier one takes in time, if that is more than chance.
void add_time(const Way& dearer, const Way& cheaper, Sentences& said) {
  const Comparison time = compared(dearer.series, cheaper.series, "wall_seconds");
  if (!time.change_percent || (time.half_width && !is_beyond_chance(time))) return;
  if (std::fabs(*time.change_percent) < 0.5) return;
  said.push_back(fmt::format("{} {}.", *time.change_percent < 0 ? "It also" : "But it",
                             change_text(time, "time")));
}

/// Whether the error is higher on average over the configurations that both have.
void add_mean_error(const Way& dearer, const Way& cheaper, Sentences& said) {
  const std::string& name = cheaper.series.points.front().error_name;
  if (name != dearer.series.points.front().error_name) return;
  const Comparison found = compared(dearer.series, cheaper.series, "error");
  if (!is_beyond_chance(found) || found.low < 0) return;
  const std::string amount = found.change_points
                                 ? to_digits(*found.change_points, 2) + " percentage points"
                                 : amount_text(found);
  said.push_back(fmt::format("But {} ends with a higher {} than {}, by {} on average.",
                             cheaper.name, name.substr(0, name.find(',')), dearer.name, amount));
}

/// Whether what is saved is paid for in quality.
void add_error(const Way& dearer, const Way& cheaper, Sentences& said) {
  if (dearer.series.points.size() != 1 || cheaper.series.points.size() != 1) {
    add_mean_error(dearer, cheaper, said);
    return;
  }
  const Point &a = dearer.series.points[0], &b = cheaper.series.points[0];
  if (!a.error || !b.error || a.error_name != b.error_name) return;
  const auto found = statistics::difference({a.error->mean, a.error->deviation, a.repeats},
                                            {b.error->mean, b.error->deviation, b.repeats});
  if (!found || !found->distinguishable() || found->difference < 0) return;
  said.push_back(fmt::format("But {} ends with a higher {} than {}: {:.3g} instead of {:.3g}.",
                             cheaper.name, a.error_name.substr(0, a.error_name.find(',')),
                             dearer.name, b.error->mean, a.error->mean));
}

Sentences of_verdict(const WorkVerdict& verdict, const Way& a, const Way& b) {
  Sentences said = sentences_of(verdict);
  const bool second = verdict.found.energy.percent < 0;
  add_error(second ? a : b, second ? b : a, said);
  return said;
}

Sentences of_two(const Way& a, const Way& b, const Asked& asked) {
  const Comparison found = compared(a.series, b.series, asked.quantity);
  if (!found.change_percent) return {};
  const bool simulated = a.series.points[0].label == "simulated";
  if (found.half_width && !is_beyond_chance(found))
    return {fmt::format("These runs cannot tell whether the {} of {} and {} differs: {} {}.",
                        asked.what, a.name, b.name, b.name, change_text(found, asked.what)),
            fmt::format("The 95 % interval is over {}; more runs narrow it.", basis_of(found))};
  const bool second = *found.change_percent < 0;
  const Way &cheaper = second ? b : a, &dearer = second ? a : b;
  const Comparison saved = compared(dearer.series, cheaper.series, asked.quantity);
  Sentences said = {
      fmt::format("{} {} than {}.", cheaper.name, change_text(saved, asked.what), dearer.name),
      sureness(saved, simulated)};
  if (asked.quantity != "wall_seconds") add_time(dearer, cheaper, said);
  add_error(dearer, cheaper, said);
  return said;
}

/// The one whose error is the lowest, if all have one.
const Way* most_exact(const std::vector<Way>& ways) {
  const auto error = [](const Way& way) {
    const Point& point = way.series.points.front();
    return point.error ? point.error->mean : -1;
  };
  const auto least = std::ranges::min_element(ways, {}, error);
  return error(*least) < 0 ? nullptr : &*least;
}

/// The one that takes least against the next, and against the one that takes most.
Sentences of_several(std::vector<Way> ways, const Asked& asked) {
  const Way first = ways.front();
  std::ranges::stable_sort(ways, {}, [&](const Way& way) {
    return compared_ways(first, way, asked).change_percent.value_or(INFINITY);
  });
  const Way &best = ways[0], &next = ways[1], &last = ways.back();
  const Comparison by = compared_ways(next, best, asked), most = compared_ways(last, best, asked);
  if (!by.change_percent || !most.change_percent) return {};
  // Series that share only some configurations need not have one order.
  if (*by.change_percent > 0 || *most.change_percent > 0)
    return {
        fmt::format("The {} have too few configurations in common to tell which takes the "
                    "least {}.",
                    ways.size(), asked.what)};
  Sentences said;
  if (by.half_width && !is_beyond_chance(by))
    said = {
        fmt::format("{} and {} take the least {} of the {}; these runs show no difference "
                    "between the two.",
                    best.name, next.name, asked.what, ways.size())};
  else
    said = {fmt::format("Of the {}, {} {} the least {}: {} less than {}.", ways.size(), best.name,
                        by.half_width ? "takes" : "took", asked.what, amount_text(by), next.name),
            sureness(by, best.series.points[0].label == "simulated")};
  if (!most.half_width || is_beyond_chance(most))
    said.push_back(fmt::format("{} {} the most: {} needs {} less.", last.name,
                               most.half_width ? "takes" : "took", best.name, amount_text(most)));
  if (const Way* exact = most_exact(ways)) add_error(*exact, best, said);
  return said;
}

Sentences of_ways(const std::vector<Point>& once, const Request& request, Page& page) {
  const std::vector<Series> all = series_of(once);
  const std::vector<std::string> names = short_names(all);
  std::vector<Way> ways;
  for (std::size_t i = 0; i < all.size(); ++i)
    ways.push_back({names[i], all[i],
                    all[i].points.size() == 1 ? repeats_of(all[i].points[0], request) : Repeats()});
  if (ways.size() == 2) page.verdict = verdict_on_ways(ways[0], ways[1], request.job_length);
  if (page.verdict) return of_verdict(*page.verdict, ways[0], ways[1]);
  const Asked asked = asked_of(ways);
  Sentences said = ways.size() == 2 ? of_two(ways[0], ways[1], asked) : of_several(ways, asked);
  // On different hardware, `compared` widens the interval by the uncertainty of the energies.
  if (once[0].label == "modelled" && !once[0].preliminary() && !said.empty() &&
      std::ranges::count(once, once[0].hardware, &Point::hardware) < std::ssize(once))
    said.emplace_back(
        "Across hardware, ± also includes the model's rough uncertainty, so it is less sure than "
        "95 %.");
  return said;
}

Sentences of_one(const Point& point, const Request& request) {
  const std::string& device = request.device;
  const auto energy = [&](double kwh) {
    if (request.versions.empty()) return energy_in_prose(KilowattHours{kwh});
    return run::unit_of(*request.versions.front().mean)
        .text({kwh * base::joules_in_a_kilowatt_hour});
  };
  const auto hours = point.wall_hours();
  const std::string time = hours ? " in " + terminal::time_in_prose(terminal::Hours(*hours)) : "";
  const std::string on = point.devices > 0 ? fmt::format(" on {} {}{}", point.devices, device,
                                                         point.devices == 1 ? "" : "s")
                                           : "";
  const std::string mean =
      point.repeats > 1 ? fmt::format(" (mean of {} runs)", point.repeats) : "";
  if (!point.energy_kwh)
    return {fmt::format("{} ran{}{}{}; nobody metered its energy.", point.series,
                        hours ? " for " + terminal::time_in_prose(terminal::Hours(*hours)) : "", on,
                        mean)};
  const bool whole = point.partial.empty();
  Sentences said = {fmt::format("{} took {}{}{}{}{}{}.", point.series, whole ? "" : "at least ",
                                energy(point.energy_kwh->mean), time, on, mean,
                                point.label == "simulated" ? " (simulated)" : "")};
  if (const auto power = energy_per_device_hour(point); power && whole && point.servers == 0)
    said.push_back(point.on_processors
                       ? fmt::format("That is {} W per rank.", to_digits(1000 * power->value, 3))
                       : fmt::format("That is {} per {} hour.",
                                     energy_in_prose(KilowattHours{power->value}), device));
  if (request.versions.size() == 1 && whole)
    if (const auto cost = unit_cost_of(request.versions.front()))
      said.push_back(run::unit_cost_sentence(cost->unit, cost->text));
  if (const auto reached = perplexity(point))
    said.push_back(
        fmt::format("The validation perplexity is {}.", terminal::three_digits(reached->value)));
  if (const auto gpus = point.kinds.find("gpu");
      gpus != point.kinds.end() && point.kinds.size() > 1)
    said.push_back(fmt::format("The GPUs took {} of it.", energy(gpus->second)));
  if (point.whole_kwh)
    said.push_back(
        fmt::format("The whole nodes took {}, by their own meter.", energy(point.whole_kwh->mean)));
  return said;
}

/// Of runs that nothing connects.
Sentences of_strangers(const std::vector<Point>& once, const Request& request) {
  std::vector<Point> metered;
  const std::vector<Series> all = series_of(once);
  const std::vector<std::string> names = short_names(all);
  for (std::size_t i = 0; i < all.size(); ++i)
    for (const Point& point : all[i].points)
      if (point.energy_kwh) metered.emplace_back(point).series = names[i];
  if (metered.empty()) return {"None of these runs has an energy, only times."};
  if (metered.size() == 1)
    return {of_one(metered[0], request)[0], "The other runs have no energy to compare it with."};
  const auto energy = [](const Point& point) { return point.energy_kwh->mean; };
  const Point &least = *std::ranges::min_element(metered, {}, energy),
              &most = *std::ranges::max_element(metered, {}, energy);
  const auto told = [&](const Point& point) {
    return energy_in_prose(KilowattHours{energy(point)}, KilowattHours{energy(most)}) +
           (point.partial.empty() ? "" : " or more");
  };
  const std::string extremes = fmt::format("{} took the most energy, {}, and {} the least, {}.",
                                           most.series, told(most), least.series, told(least));
  if (of_different_parts(most, least))
    return {extremes, fmt::format("But the first is the energy of {}, and the second of {}.",
                                  metered_parts(most), metered_parts(least))};
  return {extremes,
          "Nothing says that these runs did equal work, so none of them is the more efficient."};
}

/// Does energy follow device hours?
Sentences of_study(const std::vector<Point>& once, const Request& request) {
  std::vector<double> powers, deviations;
  std::vector<Sample> samples;
  bool whole = false;
  for (const Point& point : once)
    if (const auto power = energy_per_device_hour(point)) {
      powers.push_back(power->value);
      samples.push_back({power->value, power->deviation, point.repeats});
      if (power->deviation) deviations.push_back(*power->deviation / power->value);
      whole = whole || point.kinds.empty() || point.kinds.size() > point.kinds.count("gpu");
    }
  if (powers.size() < 2) return {};
  const std::string hour = request.device + " hour";
  const auto sample = *sample_of(powers);
  const double between = *sample.deviation / sample.mean;
  const auto p = p_of_equal_means(samples);
  const std::string varies = percent_text(100 * between) + " between configurations",
                    repeats = deviations.empty() ? ""
                                                 : percent_text(100 * sample_of(deviations)->mean) +
                                                       " between repeats";
  const auto [least, most] = std::ranges::minmax(powers);
  const Unit& unit = request.units.power;
  const std::string took =
      fmt::format("A {} took {} {}h{}.", hour, range_text(in(unit, least), in(unit, most)),
                  unit.name, whole ? ", including its share of the node" : "");
  if (between < nearly_constant)
    return {fmt::format("Energy follows {}s here: the energy of a {} varies by {}{}.", hour, hour,
                        varies, repeats.empty() ? "" : " and " + repeats),
            took};
  if (!p)
    return {fmt::format("Energy per {} varies by {}; without repeats, nobody can say how much of "
                        "that is chance.",
                        hour, varies),
            took};
  if (*p >= statistics::level)
    return {fmt::format("Energy per {} varies by {}, no more than chance would have it ({}).", hour,
                        varies, repeats),
            took};
  return {
      fmt::format("Energy per {} is not constant: it varies by {} and {}.", hour, varies, repeats),
      took};
}

Sentences of_all(const std::vector<Point>& once, const Relation& relation, const Request& request,
                 Page& page) {
  Sentences said;
  if (relation.comparable) said = of_ways(once, request, page);
  if (relation.scaled)
    for (std::string& sentence : of_study(once, request)) said.push_back(std::move(sentence));
  return said.empty() ? of_strangers(once, request) : said;
}

void add_result(const std::vector<Point>& once, const Request& request, Page& page) {
  if (!request.simulated.empty())
    page.answer = ranking_answer(request);
  else if (const auto cost = cost_to_target(request); cost && cost->asked)
    page.answer = target_answer(*cost, request);
  if (!page.answer.empty()) return;
  if (once.size() == 1) {
    page.answer = of_one(once[0], request);
    return;
  }
  std::vector<Point> whole = once;
  const std::size_t partial =
      std::erase_if(whole, [](const Point& point) { return !point.partial.empty(); });
  const Relation& relation = request.relation;
  if (partial == 0 || !(relation.comparable || relation.scaled)) {
    page.answer = of_all(once, relation, request, page);
    return;
  }
  const std::string why =
      fmt::format("{} of the {} configurations {} metered for only a part of the time", partial,
                  once.size(), partial == 1 ? "was" : "were");
  if (whole.size() < 2) {
    page.answer = {fmt::format("These runs cannot tell which takes less energy: {}.", why)};
    return;
  }
  const Relation rest = relation_of(whole);  // leaving runs out relates no others
  page.answer = of_all(whole,
                       {.comparable = relation.comparable && rest.comparable,
                        .scaled = relation.scaled && rest.scaled},
                       request, page);
  page.answer.push_back(
      fmt::format("{}, and {} not counted here.", why, partial == 1 ? "is" : "are"));
}

/// Says which energies have this label, unless the sentences already do.
void add_label(const std::vector<Point>& points, std::string_view label, Sentences& said) {
  const std::string words = fmt::format("{}, not measured", label);
  for (const std::string& sentence : said)
    if (sentence.contains(words)) return;
  std::size_t energies = 0, labelled = 0;
  for (const Point& point : points) {
    if (!point.energy_kwh) continue;
    ++energies;
    if (point.label == label) ++labelled;
  }
  if (labelled > 0)
    said.push_back(
        fmt::format("{} {}.", labelled == energies ? "The energy is" : "Some energies are", words));
}

}  // namespace

void add_answer(const Request& request, Page& page) {
  const auto once = distinct(request.points);
  if (once.empty()) return;
  add_result(once, request, page);
  if (!request.simulated.empty())
    page.answer.push_back(basis_text(request.simulated));
  else
    for (const char* label : {"modelled", "simulated"}) add_label(once, label, page.answer);
}

}  // namespace parajoule::report

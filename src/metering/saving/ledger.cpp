#include "metering/saving/ledger.h"

#include <algorithm>
#include <array>
#include <cmath>

namespace parajoule::saving {
namespace {

/// Under lower limits, only a starved loader's slowest worker is waited for. A reference window
/// that begins at such a wait seems too fast, by up to this share of its noise.
constexpr double loader_bias = 0.5;

Estimate relative(const Estimate& added, double total) {
  const double untouched = total - added.value;
  if (untouched <= 0) return {};
  return {added.value / untouched, added.low / untouched, added.high / untouched};
}

/// How far the lowest limit is below the highest, as a share of that.
double spread_of(const Window& window) {
  double lowest = INFINITY, highest = 0;
  for (const double limit : window.limits()) {
    lowest = std::min(lowest, limit);
    highest = std::max(highest, limit);
  }
  return highest > 0 ? 1 - lowest / highest : 0;
}

/// The share by which a pause's first moments may have changed more than the steps, whose cost has
/// changed by `change`. A GPU that waits in steps may have work in a pause.
double unmeasured_share(const Window& window, Cost cost, double change) {
  if (cost != Cost::seconds) return worst_loss(window.depth);
  return std::max(spread_of(window), worst_loss(window.depth) - std::max(0.0, change));
}

constexpr std::array ledgers{&Sums::time, &Sums::measured, &Sums::gpus, &Sums::modelled};

void add_at(std::vector<Energy>& nodes, std::size_t place, const Energy& more) {
  if (place >= nodes.size()) nodes.resize(place + 1);
  nodes[place].measured += more.measured;
  nodes[place].gpus += more.gpus;
  nodes[place].modelled += more.modelled;
}

}  // namespace

double Ledger::book(const Round& round) {
  auto [lowered, reference] = comparison_in(round, cost);
  const bool has_reference = reference > 0;
  if (!has_reference) reference = lowered / (1 + recent.change);
  if (lowered <= 0 || reference <= 0) return 0;
  if (has_unequal_work(round)) {
    for (const Window& window : round) {
      const NodeWindow& first = window.nodes.front();
      const double share = 1 + (first.cut_off + first.interrupted) / window.spent(Cost::seconds);
      terms.delays += share * window.spent(cost) * worst_loss(window.depth);
    }
    return recent.change;
  }
  const double change = lowered / reference - 1;
  double spent = 0, work = 0, cut_off_work = 0;
  for (const Window& window : round) {
    spent += window.spent(cost);
    work += window.work();
    if (!window.lowered) continue;
    const NodeWindow& first = window.nodes.front();
    const double speed = 1 / window.per_work(Cost::seconds);
    cut_off_work += first.cut_off * speed;
    terms.interrupted += first.interrupted * speed * (lowered - reference);
    terms.delays += first.interrupted * speed * (cost == Cost::seconds ? lowered : reference) *
                    unmeasured_share(window, cost, change);
  }
  const double weight = std::pow((work + cut_off_work) * reference, 2);
  terms.added += spent - work * reference + cut_off_work * (lowered - reference);
  if (round.front().nodes.front().burst > 0)
    terms.loader_error += loader_bias * noise_of(round) * std::sqrt(weight);
  terms.squared_weights += weight;
  terms.fourth_weights += weight * weight;
  if (!has_reference) {
    terms.variance += 3 * recent.variance * weight;  // It repeats the error of the round before.
    return change;
  }
  const double square = std::pow(change - recent.change, 2) / 2;
  terms.variance += square * weight;
  recent.variance += (square - recent.variance) / std::min(++recent.references, 8);
  return recent.change = change;
}

Estimate Ledger::added() const {
  if (terms.fourth_weights == 0) return {};
  // Successive differences leave two thirds of the rounds' degrees of freedom. The factor is
  // Student's t, by the first terms of its series in 1 / freedom.
  const double freedom =
      2.0 / 3 * terms.squared_weights * terms.squared_weights / terms.fourth_weights;
  const double factor = 1.96 + 2.37 / freedom + 2.82 / (freedom * freedom);
  const double half = factor * std::sqrt(terms.variance) + std::abs(terms.interrupted) / 2;
  const double value = terms.added + terms.interrupted / 2;
  // Lower limits make no work faster, but its energy may go either way.
  return {value, value - half - terms.loader_error - (cost == Cost::seconds ? 0 : terms.delays),
          value + half + terms.delays};
}

double Ledger::noise() const { return std::sqrt(recent.variance); }

Ledger ledger_of(std::span<const Round> rounds, Cost cost) {
  Ledger ledger{cost};
  for (const Round& round : rounds) ledger.book(round);
  return ledger;
}

Estimate slowdown_of(std::span<const Round> rounds, double seconds) {
  return relative(ledger_of(rounds, Cost::seconds).added(), seconds);
}

Estimate saving_of(std::span<const Round> rounds, Cost cost, double joules) {
  return sums_of(rounds).saving(cost, joules);
}

Sums sums_of(std::span<const Round> rounds) {
  Sums sums;
  for (const Round& round : rounds) sums.book(round);
  return sums;
}

void Sums::book(const Round& round) {
  ++rounds;
  for (const auto ledger : ledgers) (this->*ledger).book(round);
  for (const Window& window : round) {
    seconds += window.spent(Cost::seconds);
    rests = window.rests;
    if (rests) resting_seconds += window.spent(Cost::seconds);
    for (std::size_t i = 0; i < window.nodes.size(); ++i) add_at(nodes, i, window.nodes[i].energy);
  }
}

Sums Sums::continuation() const {
  Sums later;
  for (const auto ledger : ledgers) (later.*ledger).recent = (this->*ledger).recent;
  return later;
}

void Sums::append(const Sums& later) {
  using Terms = Ledger::Terms;
  for (const auto ledger : ledgers) {
    for (const auto term : {&Terms::added, &Terms::interrupted, &Terms::delays, &Terms::variance,
                            &Terms::squared_weights, &Terms::fourth_weights, &Terms::loader_error})
      (this->*ledger).terms.*term += (later.*ledger).terms.*term;
    (this->*ledger).recent = (later.*ledger).recent;
  }
  rounds += later.rounds;
  seconds += later.seconds;
  resting_seconds += later.resting_seconds;
  if (later.rounds > 0) rests = later.rests;
  for (std::size_t i = 0; i < later.nodes.size(); ++i) add_at(nodes, i, later.nodes[i]);
}

Estimate Sums::slowdown(double run_seconds) const { return relative(time.added(), run_seconds); }

Estimate Sums::saving(Cost cost, double joules) const {
  const Ledger& of_node = cost == Cost::modelled ? modelled : measured;
  const Estimate more = relative((cost == Cost::gpus ? gpus : of_node).added(), joules);
  // A reference window finds the chip cooler than it would be, so it leaks less, and the saving
  // seems smaller. The allowance is 7 % of the fall in power.
  const double fall = std::max(0.0, slowdown(seconds).value - more.value);
  return {-more.value, -more.high, -more.low + 0.07 * fall};
}

}  // namespace parajoule::saving

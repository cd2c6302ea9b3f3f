#include "metering/saving/ledger.h"

#include <algorithm>
#include <array>
#include <cmath>

namespace parajoule::saving {
namespace {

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

constexpr std::array ledgers{&Sums::time, &Sums::measured, &Sums::gpus, &Sums::modelled};

void add_at(std::vector<Energy>& nodes, std::size_t place, const Energy& more) {
  if (place >= nodes.size()) nodes.resize(place + 1);
  nodes[place].measured += more.measured;
  nodes[place].gpus += more.gpus;
  nodes[place].modelled += more.modelled;
}

}  // namespace

double Ledger::book(const Round& round) {
  const auto count = double(std::ranges::count(round, true, &Window::lowered));
  double spent = 0, steps = 0, lowered = 0, cut_off_steps = 0, interrupted_steps = 0;
  for (const Window& window : round) {
    spent += window.spent(cost);
    steps += window.steps();
    if (!window.lowered) continue;
    lowered += window.per_step(cost) / count;
    cut_off_steps += window.nodes.front().cut_off / window.per_step(Cost::seconds);
    interrupted_steps += window.nodes.front().interrupted / window.per_step(Cost::seconds);
    // A GPU that waits in steps may have work in a pause, and delay it until its limit is lifted.
    if (cost == Cost::seconds) terms.delays += window.nodes.front().interrupted * spread_of(window);
  }
  const auto found = std::ranges::find(round, false, &Window::lowered);
  const double reference =
      found == round.end() ? lowered / (1 + recent.change) : found->per_step(cost);
  if (lowered <= 0 || reference <= 0) return 0;
  const double change = lowered / reference - 1;
  const double weight = std::pow((steps + cut_off_steps) * reference, 2);
  terms.added += spent - steps * reference + cut_off_steps * (lowered - reference);
  terms.interrupted += interrupted_steps * (lowered - reference);
  terms.squared_weights += weight;
  terms.fourth_weights += weight * weight;
  if (found == round.end()) {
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
  return {value, value - half, value + half + terms.delays};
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
                            &Terms::squared_weights, &Terms::fourth_weights})
      (this->*ledger).terms.*term += (later.*ledger).terms.*term;
    (this->*ledger).recent = (later.*ledger).recent;
  }
  rounds += later.rounds;
  seconds += later.seconds;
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

#include "analysis/predict/plan/model.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::plan {
namespace {

/// Of a step's time with each doubling of the nodes beyond those measured.
constexpr double growth = 1.015;
/// Part of the work of a step with the largest batch that every batch costs.
constexpr double fixed_work = 0.02;
/// Public runs have shown no more doublings of the nodes.
constexpr int farthest = 6;
/// Gradients may take this part of a step before a run on one node says nothing of several.
constexpr double most_of_step = 0.1;
/// An all-reduce takes at most so many times what it exposes beyond that part.
constexpr double most_hidden = 6;
/// A step on several nodes takes at least this part of the same step on one.
constexpr double least_of_one_node = 2. / 3;
/// GPUs that wait in collectives are not idle. This share of the power under load is derived from
/// MLPerf Training 4.0's nodes with H100, which drew 44 to 62 % in the time that more nodes added.
constexpr double most_waiting_power = 0.65;
/// A smaller batch may escape this exponent of a cap's slowdown. It is fitted to Zeus's runs.
constexpr double escaped_slowdown = 0.25;

// Exponents of factors that hold for 95 % of the public runs.
constexpr double repeat = 0.02;                  ///< a run against its repeat
constexpr double faster = 0.045, slower = 0.13;  ///< one doubling of the nodes
constexpr double between_batches = 0.05;         ///< one doubling between the measured batches
constexpr double below_capped_batch = 0.07;      ///< one halving of the batch that had the cap
constexpr double other_nodes = 0.05;             ///< joules at a given time, nodes of one kind
constexpr double guessed_waiting = 0.06;         ///< power where that of a waiting node is a guess

/// Both bounds further out by an independent exponent.
Value widened(const Value& value, double unsure) {
  return {.value = value.value,
          .low = value.value * std::exp(-std::hypot(std::log(value.value / value.low), unsure)),
          .high = value.value * std::exp(std::hypot(std::log(value.high / value.value), unsure))};
}

template <class Number>
std::map<double, double> points(const std::map<std::int64_t, MeasuredStep>& steps, Number number) {
  base::ensure(!steps.empty(), "there is a pilot run on one full node");
  std::map<double, double> points;
  for (const auto& [batch, step] : steps) points.emplace(double(batch), number(step));
  return points;
}

double doublings(double from, double to) { return std::log2(to / from); }

/// The entry whose batch is the fewest doublings away.
template <class Entry>
const std::pair<const std::int64_t, Entry>& nearest(const std::map<std::int64_t, Entry>& all,
                                                    std::int64_t batch) {
  const auto above = all.lower_bound(batch);
  if (above == all.begin()) return *above;
  const auto below = std::prev(above);
  const bool nearer = above != all.end() &&
                      double(above->first) * double(below->first) < double(batch) * double(batch);
  return nearer ? *above : *below;
}

}  // namespace

std::string nodes_text(int nodes) {
  return nodes == 1 ? "one full node" : fmt::format("{} nodes", nodes);
}

Model::Model(Pilots pilots)
    : pilots_(std::move(pilots)),
      seconds_(points(pilots_.full, [](const MeasuredStep& step) { return step.time.count(); })),
      work_(points(pilots_.full, [this](const MeasuredStep& step) {
        return ((step.power - pilots_.waiting) * step.time).value;
      })) {
  // A cap is known by what it changes, so its batch must have been run without one as well.
  for (auto& [cap, steps] : pilots_.caps)
    std::erase_if(steps, [&](const auto& step) { return !pilots_.full.contains(step.first); });
  std::erase_if(pilots_.caps, [](const auto& cap) { return cap.second.empty(); });
  std::erase_if(pilots_.wide,
                [&](const auto& step) { return !seconds_.reaches(double(step.first)); });
  if (pilots_.wide.empty()) pilots_.nodes = pilots_.base_nodes;
  compare_wide_runs();
  for (auto& [nodes, steps] : std::exchange(pilots_.narrower, {})) {
    Pilots fewer = pilots_;
    fewer.nodes = nodes;
    fewer.wide = std::move(steps);
    if (Model model(std::move(fewer)); !model.pilots_.wide.empty())
      narrower_.push_back(std::move(model));
  }
}

void Model::compare_wide_runs() {
  // Runs on one number of nodes, above one, do not show whether the network is fast.
  if (pilots_.wide.empty() && pilots_.base_nodes > 1)
    slow_allreduce_ = pilots_.full.begin()->second.time.count();
  double shortest = std::numeric_limits<double>::infinity(), longest_allreduce = 0;
  for (const auto& [batch, time] : pilots_.wide) {
    const double pass = seconds_.at(double(batch));
    // From several nodes to more, only the growth of the traffic shows.
    const double shown = 1 - (1 - 1. / pilots_.base_nodes) / (1 - 1. / pilots_.nodes);
    const double exposed = (time.count() - pass) / shown;
    longest_allreduce = std::max(longest_allreduce, most_hidden * (exposed - most_of_step * pass));
    shortest = std::min(shortest, time.count());
    if (time.count() < least_of_one_node * pass) implausible_batch_ = batch;
    const auto runs = pilots_.repeats.find({pilots_.nodes, batch});
    if (runs == pilots_.repeats.end() || !runs->second.joules) continue;
    const double ratio =
        runs->second.joules->value / ((pilots_.waiting * time).value + work_.at(double(batch)));
    energy_ratios_[batch] = std::abs(std::log(ratio)) > repeat ? ratio : 1;  // less is noise
  }
  if (longest_allreduce > 0) slow_allreduce_ = std::min(shortest, longest_allreduce);
}

std::optional<Unknown> Model::unknown(const Setup& setup) const {
  const std::string base = nodes_text(pilots_.base_nodes);
  if (!seconds_.reaches(double(setup.batch)))
    return Unknown{
        .why = fmt::format("a local batch of {} is outside of the measured ones, {} to {}",
                           setup.batch, pilots_.full.begin()->first, pilots_.full.rbegin()->first),
        .pilot = fmt::format("{} with a local batch of {}", base, setup.batch),
        .kind = setup.batch < pilots_.full.begin()->first ? "smaller batch" : "larger batch",
        .distance = std::abs(doublings(double(pilots_.full.begin()->first), double(setup.batch)))};
  if (setup.cap && !pilots_.caps.contains(*setup.cap))
    return Unknown{.why = fmt::format("no pilot run had a {} cap of {}",
                                      pilots_.cap_kind == CapKind::power ? "power" : "clock",
                                      cap_text(*setup.cap, pilots_.cap_kind)),
                   .pilot = fmt::format("{} with a cap of {}, with a local batch that was run "
                                        "without a cap too",
                                        base, cap_text(*setup.cap, pilots_.cap_kind)),
                   .kind = "cap"};
  return unknown_network(setup);
}

std::optional<Unknown> Model::unknown_network(const Setup& setup) const {
  if (doublings(pilots_.nodes, setup.nodes) > farthest)
    return Unknown{
        .why = fmt::format("{} nodes are more than {} times the {} of the largest pilot "
                           "run",
                           setup.nodes, 1 << farthest, pilots_.nodes),
        .pilot = fmt::format("{} nodes", (setup.nodes + (1 << farthest) - 1) >> farthest),
        .kind = "nodes",
        .distance = doublings(pilots_.nodes, setup.nodes)};
  if (setup.nodes < pilots_.base_nodes)
    return Unknown{
        .why = fmt::format("no metered pilot run had fewer than {} nodes", pilots_.base_nodes),
        .pilot = nodes_text(1)};
  if (setup.nodes == pilots_.base_nodes) return {};
  if (implausible_batch_)
    return Unknown{
        .why = fmt::format("a step with a local batch of {} was much faster on {} nodes than on "
                           "fewer, so the pilot runs differ in something else",
                           *implausible_batch_, pilots_.nodes),
        .pilot = nodes_text(pilots_.base_nodes) + " again"};
  if (pilots_.nodes > 1) return {};
  const std::int64_t batch = pilots_.full.rbegin()->first;
  const std::string pilot = fmt::format("two nodes with a local batch of {}", batch);
  if (!pilots_.sum)
    return Unknown{.why =
                       "no pilot run had several nodes, and the speed of their network or the "
                       "size of the gradients is not known",
                   .pilot = pilot};
  const double sum = pilots_.sum->count() * (1 - 1.0 / setup.nodes);
  if (sum > most_of_step * seconds_.at(double(setup.batch)))
    return Unknown{.why = fmt::format("a sum of the gradients takes at least {:.2g} s on this "
                                      "network, and no pilot run had several nodes",
                                      sum),
                   .pilot = pilot};
  return {};
}

/// What a ring of all devices moves, as a part of what it moves over very many.
double Model::ring(int nodes) const {
  return nodes > 1 ? 1 - 1 / (double(nodes) * pilots_.devices) : 0;
}

Model::OnOneNode Model::on_one_node(const Setup& setup) const {
  const double batch = double(setup.batch);
  OnOneNode step{.seconds = seconds_.at(batch),
                 .work = work_.at(batch),
                 .unsure = between_batches * seconds_.gap(batch)};
  if (!setup.cap) return step;
  const auto& [at, capped] = nearest(pilots_.caps.at(*setup.cap), setup.batch);
  const MeasuredStep& free = pilots_.full.at(at);
  const double waiting = pilots_.waiting.value;
  const double power = (waiting + step.work / step.seconds) * (capped.power / free.power);
  // A smaller batch may leave the device idle for part of a step, which the cap then only fills.
  const double least = std::max(
      step.seconds, capped.time.count() * batch / double(at) /
                        std::pow(std::max(1.0, capped.time / free.time), escaped_slowdown));
  // A larger batch draws more, so a cap that hardly held the pilot run back may do so now.
  // Under a clock, it may be slowed in proportion.
  constexpr double fastest_clock = 2000;  // MHz; an H100 reaches 1980
  const double allowed = std::max(capped.power.value, pilots_.devices * *setup.cap) - waiting;
  if (setup.batch > at && pilots_.cap_kind == CapKind::clock)
    step.longest = step.seconds * std::max(capped.time / free.time, fastest_clock / *setup.cap);
  else if (setup.batch > at && allowed > 0)
    step.longest = step.seconds * std::pow(std::max(1.0, step.work / step.seconds / allowed), 0.6);
  step.seconds *= capped.time / free.time;
  if (setup.batch < at && least < step.seconds) step.saved = step.seconds - least;
  step.work = (power - waiting) * step.seconds;
  const double per_doubling = setup.batch < at ? below_capped_batch : between_batches;
  step.unsure = std::hypot(step.unsure, per_doubling * std::abs(doublings(double(at), batch)));
  return step;
}

/// Exposed communication on the nodes of the largest pilot runs. On a slow network it depends on
/// the batch, because a longer pass hides more: at best all the time that it takes longer, at worst
/// none.
Value Model::exposed(std::int64_t batch) const {
  const auto pass = [&](std::int64_t size) { return seconds_.at(double(size)); };
  const auto measured = [&](const auto& run) { return run.second.count() - pass(run.first); };
  const auto& near = nearest(pilots_.wide, batch);
  double value = measured(near);
  if (value < 0) value *= std::min(1.0, pass(batch) / pass(near.first));  // noise is relative
  if (near.first == batch || !slow_allreduce_) return {value, value, value};

  const auto above = pilots_.wide.upper_bound(batch);
  const auto as_long_as = [&](const auto& run) { return run.second.count() - pass(batch); };
  double low = 0, high = std::numeric_limits<double>::infinity();
  if (above != pilots_.wide.end()) {
    low = std::max(0.0, measured(*above));
    high = as_long_as(*above);
  }
  if (above != pilots_.wide.begin()) {
    const auto& below = *std::prev(above);
    low = std::max(low, as_long_as(below));
    high = std::min(high, measured(below));
    if (above != pilots_.wide.end())
      value = std::lerp(measured(below), measured(*above),
                        double(batch - below.first) / double(above->first - below.first));
  }
  const auto [least, most] = std::minmax({value, low, high});  // noise may swap the bounds
  return {value, least, most};
}

Value Model::on_many_nodes(const Setup& setup, double seconds) const {
  Value step{seconds, seconds, seconds};
  if (setup.nodes > pilots_.base_nodes && !pilots_.wide.empty()) {
    Value added = exposed(setup.batch);
    const double base = ring(pilots_.base_nodes);
    constexpr double most_share = 2;  // or the noise between 8 and 9 nodes would count nine times
    double share = std::min(most_share, (ring(setup.nodes) - base) / (ring(pilots_.nodes) - base));
    // Communication makes no step faster. A large gain is chance: it neither grows nor is certain.
    if (added.value < -most_of_step * seconds_.at(double(setup.batch)) && !ran_on_several(setup)) {
      share = std::min(share, 1.0);
      added.high = std::max(added.high, 0.0);
    }
    step = added.times(share).plus(seconds);
  }
  if (slow_allreduce_ && setup.nodes > pilots_.nodes)
    step.high = std::max(step.high, slowest_on_many_nodes(setup, seconds));
  return step.times(std::pow(growth, std::max(0.0, doublings(pilots_.nodes, setup.nodes))));
}

/// The exposed part of a slow all-reduce may be only its end. All of it grows with the traffic of a
/// node's link, 1 - 1/n, and none of that growth is hidden.
double Model::slowest_on_many_nodes(const Setup& setup, double seconds) const {
  const double more = (1 - 1. / setup.nodes) / (1 - 1. / pilots_.nodes) - 1;
  return seconds + (pilots_.wide.empty() ? 0 : exposed(setup.batch).high) + *slow_allreduce_ * more;
}

bool Model::ran_on_several(const Setup& setup) const {
  const auto ran = [&](const Model& model) {
    return model.pilots_.nodes == setup.nodes && model.pilots_.wide.contains(setup.batch);
  };
  return ran(*this) || std::ranges::any_of(narrower_, ran);
}

std::string cap_text(double cap, CapKind kind) {
  return fmt::format("{} {}", cap, kind == CapKind::power ? "W" : "MHz");
}

std::string Model::narrowing_pilot(const Setup& setup) const {
  const std::string batch = fmt::format("a local batch of {}", setup.batch);
  const std::string base = nodes_text(pilots_.base_nodes) + " with " + batch;
  const std::string cap = cap_text(setup.cap.value_or(0), pilots_.cap_kind);
  if (!pilots_.full.contains(setup.batch))
    return setup.cap ? fmt::format("{}, with and without a cap of {}", base, cap) : base;
  if (setup.cap && !pilots_.caps.at(*setup.cap).contains(setup.batch))
    return fmt::format("{} and a cap of {}", base, cap);
  if (setup.nodes == pilots_.base_nodes || ran_on_several(setup)) return {};
  // Caps are measured on one node.
  return fmt::format("{} nodes with {}{}", setup.nodes, batch, setup.cap ? ", without a cap" : "");
}

bool Model::unsteady() const { return pilots_.variation > repeat; }

std::variant<PredictedStep, Unknown> Model::step(const Setup& setup) const {
  const auto enough = std::ranges::find_if(
      narrower_, [&](const Model& model) { return model.pilots_.nodes >= setup.nodes; });
  const Model& network = enough == narrower_.end() ? *this : *enough;
  if (auto why = network.unknown(setup)) return std::move(*why);
  const OnOneNode one = on_one_node(setup);
  Value seconds = network.on_many_nodes(setup, one.seconds);
  if (enough != narrower_.begin() &&
      setup.nodes < network.pilots_.nodes) {  // between two pilot runs
    const Value fewer = std::prev(enough)->on_many_nodes(setup, one.seconds);
    if (fewer.low > 0) seconds.low = std::min(seconds.low, fewer.low);
    seconds.high = std::max(seconds.high, fewer.high);
  }
  PredictedStep step = network.predicted(setup, seconds, one);
  if (const auto runs = pilots_.repeats.find(setup); runs != pilots_.repeats.end()) {
    const auto& [time, energy] = runs->second;
    constexpr double below = 1 - 1e-9, above = 1 + 1e-9;  // for rounding
    step.seconds = step.seconds.covering(time.low * below, time.high * above);
    if (energy) step.joules = step.joules.covering(energy->low * below, energy->high * above);
  }
  return step;
}

/// The step with its energy and with the uncertainties of docs/plan.md.
PredictedStep Model::predicted(const Setup& setup, const Value& seconds,
                               const OnOneNode& one) const {
  const double again = std::max(repeat, pilots_.variation);
  const double further = std::sqrt(std::max(0.0, doublings(pilots_.nodes, setup.nodes)));
  const Value time{.value = seconds.value,
                   .low = seconds.low * std::exp(-std::hypot(again, faster * further)),
                   .high = seconds.high * std::exp(std::hypot(again, slower * further))};
  const bool metered = setup.nodes > pilots_.base_nodes && !energy_ratios_.empty();
  const double ratio = metered ? nearest(energy_ratios_, setup.batch).second : 1;
  const double waiting = ratio * pilots_.waiting.value, work = ratio * one.work;
  // An unsteady machine may draw its full power while it is slow, so its work varies too.
  const double varying = std::exp(std::sqrt(again * again - repeat * repeat));
  const Value joules = time.times(waiting).plus({work, work / varying, work * varying});
  const auto watts = [&](double t) { return waiting + work / t; };
  const double both =
      std::hypot(other_nodes, one.unsure, pilots_.waiting_guessed ? guessed_waiting : 0);
  PredictedStep step{
      .seconds = widened(time, one.unsure),
      .joules = widened(joules, both),
      .watts = widened({watts(time.value), watts(time.high), watts(time.low)}, both)};
  if (!metered && time.value > one.seconds) {
    const double most = watts(one.seconds) *
                        std::lerp(one.seconds, time.value, most_waiting_power) *
                        std::exp(other_nodes);
    step.joules.high = std::max(step.joules.high, most);
    step.watts.high = std::max(step.watts.high, most / time.value);
  }
  if (one.longest > one.seconds)
    step.seconds.high =
        std::max(step.seconds.high, time.high * (1 + (one.longest - one.seconds) / time.value));
  if (one.saved) {
    const double part = std::max(0.0, 1 - *one.saved / time.value);
    step.seconds.low = std::min(step.seconds.low, part * widened(time, between_batches).low);
    step.joules.low = std::min(step.joules.low, part * widened(joules, other_nodes).low);
  }
  return step;
}

std::variant<Value, Unknown> Model::watts(std::int64_t batch, base::Seconds time) const {
  const std::int64_t least = pilots_.full.begin()->first, most = pilots_.full.rbegin()->first;
  if (batch > most) return *unknown({.nodes = 1, .batch = batch});
  const double waiting = pilots_.waiting.value;
  double work = 0, guess = 0;
  if (batch < least) {
    const double fixed = fixed_work * work_.at(double(most)), part = double(batch) / double(least);
    work = fixed + (work_.at(double(least)) - fixed) * part;
    guess = fixed * (1 - part) / (waiting * time.count() + work);
  } else {
    work = work_.at(double(batch));
  }
  const double value = waiting + work / time.count();
  return widened({value, value, value}, std::hypot(other_nodes, guess));
}

}  // namespace parajoule::plan

#include "metering/saving/controller.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <numeric>
#include <utility>

namespace parajoule::saving {
namespace {

// The constants were chosen with `bench_saving tuning`.

/// A search begins with rounds of two windows, for at most so many rounds and seconds.
constexpr int short_rounds = 6;
constexpr double short_rounds_seconds = 120;
/// Rounds have at least the usual number of windows, and grow once the slowdown is known to this
/// share of the allowed one. A reference window of a starved job must also drain its loader.
constexpr std::size_t usual_length = 4, starved_length = 10, most_length = 20;
constexpr double known_share = 0.3;
constexpr double enough_filled = 0.7;

/// Shares of the allowed slowdown: the aim for the whole run, what a round as long as the run so
/// far takes off that, and the most for a lowered window.
constexpr double aimed_share = 0.98, long_round_margin = 0.15, highest_share = 1.3;
constexpr double credit_speed = 4;  // A credit or debt is used up in a quarter of the time so far.

/// A depth grows by at most so much in a round, and falls by twice that. Long windows leave few
/// rounds, so they take long moves up to a depth beyond which the published curves become steep.
constexpr double usual_move = 0.05, long_move = 0.15, long_window = 15, steep_depth = 0.4;
constexpr double most_gain = 2;  // depth for each unit of slowdown
constexpr double damping_fall = 0.5, least_damping = 0.1;
/// The damping wears off fast while a GPU stays too slow, because the bound is at stake.
constexpr double damping_rise = 1.03, damping_rise_back = 1.4;
constexpr double far_too_slow = 0.15;  // beyond twice the allowed slowdown

/// Shares of a step.
constexpr double free_slack = 0.04, balanced_slack = 0.02;
constexpr double least_data_wait = 0.005, starved_data_wait = 0.015;
constexpr double slack_per_noise = 0.5, slack_per_data_wait = 0.5;

/// The work has changed if a window's cost jumps by more than the limits and the noise explain.
constexpr double least_jump = 0.08, jump_sigmas = 7, jump_per_depth = 3;

constexpr double meter_lag = 0.04;          // seconds; it scatters the energy of a window
constexpr double ledger_noise_share = 0.5;  // The rest of a ledger's noise is from moves.
constexpr double furthest_share = 0.8;      // of the allowed slowdown
constexpr double rest_factor = 4;           // A rest lasts until the run is so many times as old.

double seconds_of(const Round& round) {
  double sum = 0;
  for (const Window& window : round) sum += window.spent(Cost::seconds);
  return sum;
}

/// The last window with the limits that the round has tried.
const Window& last_tried(const Round& round) {
  const auto found = std::find_if(round.rbegin(), round.rend(), std::mem_fn(&Window::lowered));
  return found == round.rend() ? round.back() : *found;
}

/// The share of a step that each GPU waits longer than the one that waits least.
std::vector<double> slack_in(const Round& round, std::size_t gpus) {
  const bool lowered = last_tried(round).lowered;
  std::vector<double> slack(gpus);
  double seconds = 0;
  for (const Window& window : round) {
    if (window.lowered != lowered) continue;
    const double weight = window.nodes.front().end - window.nodes.front().settled;
    std::size_t gpu = 0;
    for (const NodeWindow& node : window.nodes)
      for (const double wait : node.waits) slack.at(gpu++) += weight * wait;
    seconds += weight;
  }
  const double least = std::ranges::min(slack);
  for (double& each : slack) each = (each - least) / seconds;
  return slack;
}

/// The relative change of a cost under the round's lowered limits.
double change_in(const Round& round, Cost cost) {
  const auto [lowered, reference] = comparison_in(round, cost);
  return lowered > 0 && reference > 0 ? lowered / reference - 1 : 0;
}

bool are_cut_alike(const Window& one, const Window& other) {
  return std::ranges::equal(one.nodes, other.nodes, [](const auto& node, const auto& same_node) {
    return node.cycle == same_node.cycle && (node.burst > 0) == (same_node.burst > 0);
  });
}

}  // namespace

Controller::Controller(Options options)
    : options_(std::move(options)), random_(options_.seed), depths_(options_.deepest.size()) {}

void Controller::restart(double now) {
  search_ = {.began = now, .gpus = std::vector<Gpu>(depths_.size())};
  filter_.forget();
}

std::vector<double> Controller::depths() const {
  return place_ == reference_ ? std::vector(depths_.size(), 0.0) : depths_;
}

std::size_t Controller::shallowest() const {
  return std::size_t(std::ranges::min_element(depths_) - depths_.begin());
}

std::optional<Round> Controller::add(std::vector<NodeWindow> nodes) {
  const double depth = std::ranges::max(depths());
  Window window{.lowered = depth > 0,
                .nodes = std::move(nodes),
                .depth = depth,
                .rests = search_.rests_until.has_value()};
  std::optional<Round> ended;
  const bool is_new =
      search_.latest.empty() || !are_cut_alike(window, search_.latest.begin()->second);
  const bool jumps = !is_new && has_other_work(window);
  if (is_new || jumps) {
    // Windows of different work must not be compared, so this one begins a round.
    book();
    restart(window.nodes.front().begin);
    if (!round_.empty()) ended = std::exchange(round_, {});
    reference_ = window.lowered ? 1 : 0;
    place_ = 0;
    filled_ = 0;
  }
  // A jump may lie within its window, or be over after it, so the next one begins a round again.
  if (!jumps) search_.latest[window.lowered] = window;
  filled_ += window.nodes.front().filled;
  round_.push_back(std::move(window));
  if (filled_ < enough_filled) return ended;
  filled_ = 0;
  if (++place_ < search_.length) return ended;
  book();
  steer();
  place_ = 0;
  reference_ = random_() % search_.length;
  return std::exchange(round_, {});
}

bool Controller::has_other_work(const Window& window) const {
  if (search_.rounds < short_rounds || !search_.latest.contains(window.lowered)) return false;
  const Window& latest = search_.latest.at(window.lowered);
  const double noise = std::hypot(window.nodes.front().noise, latest.nodes.front().noise);
  const auto differs = [&](Cost cost, const Ledger& ledger) {
    return std::abs(std::log(window.per_work(cost) / latest.per_work(cost))) >
           std::max(least_jump, jump_sigmas * std::max(noise, ledger.noise())) +
               jump_per_depth * std::abs(window.depth - latest.depth);
  };
  return differs(Cost::seconds, time_) || differs(Cost::steering, energy_);
}

void Controller::book() {
  time_.book(round_);
  energy_.book(round_);
  filter_.add(round_, depths_);
}

void Controller::steer() {
  const double now = round_.back().nodes.front().end;
  ++search_.rounds;
  if (search_.rests_until) {
    if (now > *search_.rests_until) restart(now);
    return;
  }
  const double window_seconds = seconds_of(round_) / double(search_.length);
  choose_length(now);
  const double target = affordable_slowdown(now, window_seconds);
  const std::vector<double> misses = this->misses(target);
  add_trial(window_seconds);
  move(misses, std::min(most_gain, filter_.depth_per_slowdown(target)),
       window_seconds > long_window ? long_move : usual_move);
  // Limits that suited other work may be far too low, and small moves would take too long.
  const double least_slowdown = change_in(round_, Cost::seconds) - 2 * noise_of(round_);
  if (least_slowdown > far_too_slow + 2 * options_.allowed && filter_.slowdown() > options_.allowed)
    for (double& depth : depths_) depth /= 2;
  if (!search_.energy.saves_nothing()) return;
  std::ranges::fill(depths_, 0);
  search_.rests_until = options_.began + rest_factor * (now - options_.began);
}

void Controller::choose_length(double now) {
  if (search_.rounds < short_rounds && now < search_.began + short_rounds_seconds) return;
  const Estimate added = time_.added();
  const double untouched = now - options_.began - added.value;
  const bool is_known = added.value - added.low < known_share * options_.allowed * untouched;
  const std::size_t least = round_.back().nodes.front().burst > 0 ? starved_length : usual_length;
  std::size_t& length = search_.length;
  length =
      is_known || length < least ? std::min(most_length, length + 1) : std::max(least, length - 1);
}

/// The ledger rests on nothing but the comparisons. While these are few and noisy, the filter knows
/// more, but it is not believed below what they show, unless their error exceeds the whole
/// allowance.
Estimate Controller::added_seconds() const {
  const double allowed_seconds =
      options_.allowed * (round_.back().nodes.front().end - options_.began);
  const Estimate measured = time_.added();
  Estimate believed = filter_.added();
  believed.high += std::abs(time_.terms.interrupted) + time_.terms.delays;
  const bool has_interval = time_.references() >= least_references;
  if (has_interval && measured.high - measured.value < believed.high - believed.value)
    return measured;
  const double shown =
      std::min(std::midpoint(measured.low, measured.high), measured.low + allowed_seconds);
  believed.high = std::max(believed.high, shown);
  if (has_interval) believed.high = std::min(believed.high, measured.high);
  return believed;
}

/// The slowdown that the lowered windows of the next round may have.
double Controller::affordable_slowdown(double now, double window_seconds) const {
  const Estimate added = added_seconds();
  const double allowed = options_.allowed, untouched = now - options_.began - added.value;
  const auto length = double(search_.length);
  const double round_share = length * window_seconds / untouched;
  const double goal = (aimed_share - long_round_margin * std::min(1.0, round_share)) * allowed -
                      (added.high - added.value) / untouched;
  const double credit = goal - added.value / untouched;
  const double whole_round = goal + std::min(credit_speed, 1 / round_share) * credit;
  return std::clamp(whole_round * length / (length - 1), -allowed, highest_share * allowed);
}

/// How much slower each GPU should become, as shares of a step.
std::vector<double> Controller::misses(double target) {
  std::vector<double> slack = slack_in(round_, depths_.size());
  const double slowdown = filter_.slowdown(), noise = slack_per_noise * noise_of(round_);
  bool uneven = false;
  for (std::size_t gpu = 0; gpu < slack.size(); ++gpu)
    uneven |=
        depths_[gpu] < options_.deepest[gpu] && slack[gpu] > free_slack + search_.reserve + noise;
  search_.uneven &= uneven;
  if (search_.uneven) target = std::min(target, slowdown);
  // A stage that waits still delays the filling and draining of its pipeline.
  if (options_.pipeline && (std::ranges::min(depths_) == 0 || slowdown < target))
    search_.reserve = std::max(0.0, search_.reserve + slowdown - target);
  double common = target - (search_.uneven ? slowdown : filter_.cautious_slowdown());
  // The wait for workers that prefetch is free. GPUs that are slower than those fill the queue,
  // which every reference window would then have to drain.
  const NodeWindow& node = last_tried(round_).nodes.front();
  const bool was_starved = std::ranges::any_of(round_, [](const Window& window) {
    return !window.lowered && window.nodes.front().data_wait > starved_data_wait;
  });
  if (node.burst > 0 && was_starved && node.data_wait < least_data_wait)
    common = std::min(common, -slowdown);
  if (node.burst > 1 && target > 0) common += slack_per_data_wait * node.data_wait;
  for (double& each : slack) each = std::max(0.0, each - search_.reserve - noise) + common;
  return slack;
}

void Controller::add_trial(double window_seconds) {
  if (search_.uneven) search_.energy = {};
  const std::size_t gpu = shallowest();
  const double noise = std::hypot(noise_of(round_), filter_.extra_noise());
  const double slowdown = std::min(filter_.cautious_slowdown(), change_in(round_, Cost::seconds));
  search_.energy.add(
      {.depth = depths_[gpu],
       .change = std::log1p(change_in(round_, Cost::steering)),
       .noise = std::max({meter_lag / window_seconds, noise, ledger_noise_share * energy_.noise()}),
       .is_balanced = slack_in(round_, depths_.size())[gpu] < balanced_slack + noise,
       .is_furthest =
           depths_[gpu] >= options_.deepest[gpu] || slowdown > furthest_share * options_.allowed});
}

/// A GPU whose miss changes its sign has a steeper curve than was thought, and moves less.
void Controller::move(const std::vector<double>& misses, double gain, double longest_move) {
  for (std::size_t gpu = 0; gpu < misses.size(); ++gpu) {
    Gpu& own = search_.gpus[gpu];
    const bool turns = misses[gpu] * std::exchange(own.miss, misses[gpu]) < 0;
    if (turns && std::abs(own.miss) < noise_of(round_)) continue;
    own.damping *= turns ? damping_fall : own.miss < 0 ? damping_rise_back : damping_rise;
    own.damping = std::clamp(own.damping, least_damping, 1.0);
  }
  const std::size_t least = shallowest();
  const double room = search_.energy.useful_depth() - depths_[least];
  const double excess = std::max(0.0, misses[least] - room / (gain * search_.gpus[least].damping));
  for (std::size_t gpu = 0; gpu < misses.size(); ++gpu) {
    const double wanted = gain * search_.gpus[gpu].damping * (misses[gpu] - excess);
    const double most = std::clamp(steep_depth - depths_[gpu], usual_move, longest_move);
    const double change = std::clamp(wanted, -2 * longest_move, most);
    depths_[gpu] = std::clamp(depths_[gpu] + change, 0.0, options_.deepest[gpu]);
  }
}

}  // namespace parajoule::saving

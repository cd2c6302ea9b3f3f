#include "metering/saving/controller.h"

#include <algorithm>
#include <cmath>
#include <numeric>
#include <utility>

namespace parajoule::saving {
namespace {

// The constants were chosen with `bench_saving TABLE tuning`.
constexpr double most_deeper = 0.05, most_back = 0.10;  // of a depth, in one round
constexpr double first_gain = 2, least_gain = 0.4;      // depth for each unit of slowdown
constexpr std::size_t usual_length = 4, most_length = 20;
constexpr int short_rounds = 6;
constexpr double free_slack = 0.04;
constexpr double bin_width = 0.04;
constexpr std::size_t remembered = 16;  // rounds

double mean_of(const std::vector<double>& values) {
  return std::accumulate(values.begin(), values.end(), 0.0) / double(values.size());
}

/// The share of a step that each GPU waits longer than the one that waits least.
std::vector<double> slack_in(const Round& round, std::size_t gpus) {
  const bool lowered = std::ranges::any_of(round, &Window::lowered);
  const auto count = double(std::ranges::count(round, lowered, &Window::lowered));
  std::vector<double> slack(gpus);
  for (const Window& window : round) {
    if (window.lowered != lowered) continue;
    std::size_t gpu = 0;
    for (const NodeWindow& node : window.nodes)
      for (const double wait : node.waits) slack.at(gpu++) += wait / count;
  }
  const double least = std::ranges::min(slack);
  for (double& each : slack) each -= least;
  return slack;
}

}  // namespace

Controller::Controller(Options options)
    : options_(std::move(options)), random_(options_.seed), depths_(options_.deepest.size()) {
  restart();
}

void Controller::restart() {
  search_ = {.gains = std::vector(depths_.size(), first_gain),
             .misses = std::vector(depths_.size(), 0.0)};
}

std::vector<double> Controller::depths() const {
  return round_.size() == reference_ ? std::vector(depths_.size(), 0.0) : depths_;
}

std::optional<Round> Controller::add(std::vector<NodeWindow> nodes) {
  Window window{.lowered = std::ranges::max(depths()) > 0, .nodes = std::move(nodes)};
  if (surprises(window)) {
    // Windows of different work must not be compared, so this one begins a round.
    time_.book(round_);
    energy_.book(round_);
    restart();
    reference_ = window.lowered ? 1 : 0;
    Round ended = std::exchange(round_, {window});
    return ended.empty() ? std::nullopt : std::optional(std::move(ended));
  }
  search_.latest[window.lowered] = window;
  round_.push_back(std::move(window));
  if (round_.size() < search_.length) return {};
  steer(round_);
  reference_ = random_() % search_.length;
  return std::exchange(round_, {});
}

bool Controller::surprises(const Window& window) const {
  if (search_.rounds < short_rounds || !search_.latest.contains(window.lowered)) return false;
  const auto differs = [&](Cost cost, const Ledger& ledger) {
    const double ratio = window.per_step(cost) / search_.latest.at(window.lowered).per_step(cost);
    return std::abs(std::log(ratio)) > std::max(0.08, 7 * ledger.noise());
  };
  return differs(Cost::seconds, time_) || differs(Cost::steering, energy_);
}

void Controller::steer(const Round& round) {
  const double slowdown = time_.book(round), energy_change = energy_.book(round);
  const double now = round.back().nodes.front().end - options_.began;
  ++search_.rounds;
  if (search_.rests_until) {
    if (now > *search_.rests_until) restart();
    return;
  }
  double target = affordable_slowdown(now);
  std::vector<double> misses = slack_in(round, depths_.size());
  bool uneven = false;
  for (std::size_t gpu = 0; gpu < misses.size(); ++gpu)
    uneven |= depths_[gpu] < options_.deepest[gpu] && misses[gpu] > free_slack + search_.reserve;
  search_.uneven &= uneven;
  if (search_.uneven) {
    target = std::min(target, slowdown);
    search_.bins.clear();
  }
  // A stage that waits still delays the filling and draining of its pipeline.
  if (options_.pipeline && (std::ranges::min(depths_) == 0 || slowdown < target))
    search_.reserve = std::max(0.0, search_.reserve + slowdown - target);
  for (double& miss : misses) miss = std::max(0.0, miss - search_.reserve) + target - slowdown;
  move(std::move(misses), useful_depth(energy_change));
  // Limits that suited other work may be far too low, and small moves would take too long.
  if (slowdown > 0.15 + 2 * options_.allowed)
    for (double& depth : depths_) depth /= 2;
  if (!saves_nothing()) return;
  std::ranges::fill(depths_, 0);
  search_.rests_until = 4 * now;
}

/// The slowdown that the lowered windows of the next round may have. Also chooses its length.
double Controller::affordable_slowdown(double now) {
  const Estimate added = time_.added();
  const double allowed = options_.allowed, untouched = now - added.value;
  const double margin = (added.high - added.value) / untouched;
  const bool sure = (added.value - added.low) / untouched < 0.2 * allowed;
  std::size_t& length = search_.length;
  if (search_.rounds >= short_rounds)
    length = sure || length < usual_length ? std::min(most_length, length + 1)
                                           : std::max(usual_length, length - 1);
  // The credit or debt is used up within a quarter of the time so far.
  const double goal = 0.97 * allowed - margin, credit = goal - added.value / untouched;
  return std::clamp((goal + 4 * credit) * double(length) / double(length - 1), -allowed,
                    1.3 * allowed);
}

/// A bound for the least depth. Beyond it, the longer run costs the host more than the GPUs save.
double Controller::useful_depth(double energy_change) {
  const double least = std::ranges::min(depths_), noise = energy_.noise();
  Search::Bin& own = search_.bins[int(std::lround(least / bin_width))];
  own = {own.sum + energy_change, own.count + 1};
  std::vector<double>& recent = search_.recent;
  if (recent.size() == remembered) recent.erase(recent.begin());
  recent.push_back(energy_change);
  if (recent.size() >= 4 && mean_of(recent) > 2 * noise / std::sqrt(recent.size())) {
    search_.retreat = least / 2;
    recent.clear();
  }
  const auto best = std::ranges::min_element(search_.bins, {}, [&](const auto& bin) {
    return bin.second.sum / bin.second.count + 2 * noise / std::sqrt(bin.second.count);
  });
  const auto worse = std::find_if(best, search_.bins.end(), [&](const auto& bin) {
    const Search::Bin &one = bin.second, &other = best->second;
    return one.sum / one.count - other.sum / other.count >
           2 * noise * std::sqrt(1 / one.count + 1 / other.count);
  });
  return std::min(search_.retreat,
                  worse == search_.bins.end() ? 1 : (worse->first - 1) * bin_width);
}

bool Controller::saves_nothing() const {
  constexpr double worthwhile = 0.002;
  constexpr int searched = 28;  // rounds; a dozen reach the lowest limit
  return search_.rounds >= searched && search_.recent.size() == remembered &&
         mean_of(search_.recent) > -worthwhile;
}

/// `misses` say how much slower each GPU should become, as shares of a step.
void Controller::move(std::vector<double> misses, double ceiling) {
  std::vector<double>& gains = search_.gains;
  for (std::size_t gpu = 0; gpu < misses.size(); ++gpu)
    if (misses[gpu] * search_.misses[gpu] < 0) gains[gpu] = std::max(least_gain, 0.8 * gains[gpu]);
  const auto least = std::size_t(std::ranges::min_element(depths_) - depths_.begin());
  const double excess = std::max(0.0, misses[least] - (ceiling - depths_[least]) / gains[least]);
  for (std::size_t gpu = 0; gpu < misses.size(); ++gpu) {
    const double change = std::clamp(gains[gpu] * (misses[gpu] - excess), -most_back, most_deeper);
    depths_[gpu] = std::clamp(depths_[gpu] + change, 0.0, options_.deepest[gpu]);
  }
  search_.misses = std::move(misses);
}

}  // namespace parajoule::saving

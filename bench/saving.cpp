// `--save-energy` in virtual time on published curves, beside an oracle and the rule of Zeus.
//
//   bench_saving TABLE.csv tuning|held-out [MINUTES]
//
// The table has the columns of published/zeus_batch_cap.csv. The curves for tuning are those of
// each workload's largest batch, and every fourth of the others. Choose constants only with them.

#include <cstdio>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string>
#include <tuple>

#include "metering/testing/replayed_job.h"

namespace parajoule::saving::replay {
namespace {

struct Published {
  std::string device, data;
  double watts;  ///< the highest limit
  Curve curve;
};

/// Isotonic regression, without which the oracle would pick errors of measurement.
void make_monotone(std::vector<double>& values, double sign) {
  std::vector<std::pair<double, int>> pools;  // sum and count
  const auto mean = [](const auto& pool) { return pool.first / pool.second; };
  for (const double value : values) {
    std::pair pool(value, 1);
    for (; !pools.empty() && sign * mean(pools.back()) > sign * mean(pool); pools.pop_back())
      pool = {pool.first + pools.back().first, pool.second + pools.back().second};
    pools.push_back(pool);
  }
  values.clear();
  for (const auto& pool : pools) values.insert(values.end(), std::size_t(pool.second), mean(pool));
}

std::vector<Published> curves_in(const std::string& table, const std::string& set) {
  using Points = std::map<double, std::pair<double, double>, std::greater<>>;
  std::map<std::tuple<std::string, std::string, int, std::string>, Points> found;
  std::map<std::string, int> largest;
  std::ifstream file(table);
  std::string line;
  std::getline(file, line);
  while (std::getline(file, line)) {
    std::istringstream row(line);
    std::array<std::string, 8> cells;
    for (std::string& cell : cells) std::getline(row, cell, ',');
    const int batch = std::stoi(cells[4]);
    found[{cells[0], cells[1], batch, cells[3]}][std::stod(cells[5])] = {std::stod(cells[6]),
                                                                         std::stod(cells[7])};
    largest[cells[0] + cells[1]] = std::max(largest[cells[0] + cells[1]], batch);
  }
  std::vector<Published> all;
  int others = 0;
  for (const auto& [key, points] : found) {
    const auto& [device, data, batch, optimizer] = key;
    const bool tunes = batch == largest[device + data] || others++ % 4 == 0;
    if (points.size() < 5 || set != (tunes ? "tuning" : "held-out")) continue;
    const double top = points.begin()->first;
    Curve curve;
    for (const auto& [limit, point] : points) {
      curve.depths.push_back(1 - limit / top);
      curve.times.push_back(point.first);
      curve.powers.push_back(point.second / top);
    }
    make_monotone(curve.times, 1);
    make_monotone(curve.powers, -1);
    for (const double first = curve.times[0]; double& time : curve.times) time /= first;
    all.push_back({device, data, top, curve});
  }
  if (all.empty()) throw std::runtime_error(table + " has no curves of the set " + set);
  return all;
}

/// The depths at which every GPU is busy for `goal` times as long as the slowest was.
Depths balanced(const World& world, const Curve& curve, double goal) {
  Depths depths(gpus);
  for (std::size_t r = 0; r < gpus; ++r)
    for (int halving = 1; halving < 14; ++halving) {
      const double tried = depths[r] + std::ldexp(world.deepest, -halving);
      if (world.time(curve, r, tried) <= goal * (r == 0 ? 1 : world.slow_rank)) depths[r] = tried;
    }
  return depths;
}

/// The best fixed depths for one part of the run, by a sample of its steps.
Depths best_depths(const World& world, std::size_t part, double allowed) {
  const auto sampled = [&](const Depths& depths) {
    Job job(world);
    job.set(depths);
    for (std::size_t k = 0; k < world.steps.size(); k += 13)
      if (world.part(k) == part) job.take(k);
    return job;
  };
  Depths best(gpus);
  const Job plain = sampled(best);
  double least = plain.joules, low = 0.8, high = 1 + 1.5 * allowed;
  const auto fits = [&](double goal) {
    const Depths depths = balanced(world, world.curves[part], goal);
    const Job job = sampled(depths);
    if (job.seconds > (1 + allowed) * plain.seconds) return false;
    if (job.joules < least) std::tie(least, best) = std::pair(job.joules, depths);
    return true;
  };
  for (int i = 0; i < 10; ++i) {
    const double middle = (low + high) / 2;
    (fits(middle) ? low : high) = middle;
  }
  for (int i = 0; i < 8; ++i) fits(std::lerp(std::min(1.0, low), low, i / 8.0));
  return best;
}

Job oracle(const World& world, double allowed) {
  Job job(world);
  for (std::size_t k = 0; k < world.steps.size(); ++k) {
    if (k == 0 || world.part(k) != world.part(k - 1))
      job.set(best_depths(world, world.part(k), allowed));
    job.take(k);
  }
  return job;
}

/// Zeus tries every 25 W once, with 10 steps to warm up and 40 to measure. It then keeps the lowest
/// limit that was within the slowdown.
Job zeus(const World& world, double allowed, double watts) {
  Job job(world);
  std::size_t k = 0;
  const auto take = [&](std::size_t steps) {
    const double before = job.seconds;
    for (; steps > 0 && k < world.steps.size(); --steps) job.take(k++);
    return job.seconds - before;
  };
  double first = 0, chosen = 0;
  for (int less = 0; less / watts <= world.deepest + 1e-9; less += 25) {
    job.set(Depths(gpus, less / watts));
    take(10);
    const double time = take(40);
    if (less == 0) first = time;
    if (time <= (1 + allowed) * first) chosen = less / watts;
  }
  job.set(Depths(gpus, chosen));
  take(world.steps.size());
  return job;
}

struct Tally {
  double runs = 0, best = 0, ours = 0, theirs = 0, worst = 0, loss = 0;
  int over = 0, theirs_over = 0, saving_held = 0, slowdown_held = 0, futile = 0, claimed = 0;

  void add(const World& world, const Job& plain, double allowed, double watts) {
    const auto saved = [&](const Job& job) { return 1 - job.joules / plain.joules; };
    const auto slowed = [&](const Job& job) { return job.seconds / plain.seconds - 1; };
    const auto holds = [](const Estimate& told, double x) {
      return int(told.low <= x && x <= told.high);
    };
    const Controlled run(world, allowed);
    const Job other = zeus(world, allowed, watts);
    const double possible = saved(oracle(world, allowed));
    const Estimate saving = saving_of(run.rounds, Cost::measured, run.job.joules);
    ++runs;
    best += possible;
    ours += saved(run.job);
    theirs += saved(other);
    over += int(slowed(run.job) > allowed);
    theirs_over += int(slowed(other) > allowed);
    worst = std::max(worst, slowed(run.job));
    loss = std::max(loss, -saved(run.job));
    saving_held += holds(saving, saved(run.job));
    slowdown_held += holds(slowdown_of(run.rounds, run.job.seconds), slowed(run.job));
    futile += int(possible < 0.001);
    claimed += int(possible < 0.001 && is_proven(saving));
  }
};

void compare(const std::vector<Published>& all, const std::string& name, Scenario scenario) {
  std::map<double, Tally> tallies;
  for (const Published& one : all) {
    scenario.curves = {one.curve};
    std::mt19937 random(++scenario.seed);
    std::vector<Curve> others;
    for (const Published& other : all)
      if (other.device == one.device && other.data != one.data) others.push_back(other.curve);
    if (name == "change" && others.empty()) continue;
    if (name == "change") scenario.curves.push_back(others[random() % others.size()]);
    const World world(scenario);
    const Job plain = untouched(world);
    for (const double allowed : {0.02, 0.05, 0.10})
      tallies[allowed].add(world, plain, allowed, one.watts);
  }
  for (const auto& [allowed, t] : tallies)
    std::printf("%-9s %7.0f %6.1f %5.0f %5.0f %5d %5d %8.2f %6.2f %6.0f %5.0f %5d of %d\n",
                name.c_str(), 100 * allowed, 100 * t.best / t.runs, 100 * t.ours / t.best,
                100 * t.theirs / t.best, t.over, t.theirs_over, 100 * t.worst, 100 * t.loss,
                100 * t.saving_held / t.runs, 100 * t.slowdown_held / t.runs, t.claimed, t.futile);
}

}  // namespace
}  // namespace parajoule::saving::replay

int main(int count, char** words) try {
  namespace replay = parajoule::saving::replay;
  if (count < 3) throw std::runtime_error("usage: TABLE.csv tuning|held-out [MINUTES]");
  const auto all = replay::curves_in(words[1], words[2]);
  const double seconds = count > 3 ? 60 * std::stod(words[3]) : 7200;
  std::printf(
      "%zu curves, simulated; all but the counts of runs are percent\n"
      "                  oracle  share of it  runs over  our worst       intervals    claims with\n"
      "          allowed  saves  ours  Zeus  ours  Zeus slowdown   loss saving  time  no saving\n",
      all.size());
  replay::compare(all, "quiet", {.curves = {}, .seconds = seconds});
  replay::compare(all, "noisy", {.curves = {}, .noisy = true, .seconds = seconds, .seed = 1000});
  replay::compare(all, "slow rank",
                  {.curves = {}, .slow_rank = 1.2, .seconds = seconds, .seed = 2000});
  replay::compare(all, "change", {.curves = {}, .seconds = seconds, .seed = 3000});
} catch (const std::exception& error) {
  std::fprintf(stderr, "bench_saving: %s\n", error.what());
  return 2;
}

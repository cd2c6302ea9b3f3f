// `--save-energy 5%` in virtual time, on jobs that are drawn at random and GPUs that follow
// published curves, beside an oracle and the rule of Zeus.
//
//   bench_saving tuning|held-out TABLE.csv... [--jobs 550] [--minutes 120] [--percent 5]
//
// The tables have the columns of published/zeus_batch_cap.csv or published/perseus_caps.csv. The
// curves for tuning are those of each of Zeus's workloads at its largest batch, and every fourth of
// the others. Choose constants only with them; the held-out jobs also have other seeds. The status
// is 1 if a target of bench/README.md is missed.

#include <cstdio>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string>
#include <tuple>

#include "metering/saving/verdict.h"
#include "metering/testing/random_jobs.h"
#include "metering/testing/replayed_job.h"

namespace parajoule::saving::replay {
namespace {

struct Request {
  bool tunes = false;
  std::vector<std::string> tables = {};
  std::map<std::string, double> options = {{"--jobs", 550}, {"--minutes", 120}, {"--percent", 5}};
};

struct Device {
  double watts = 0;  ///< the highest limit
  std::vector<Curve> curves;
};

using Row = std::map<std::string, std::string>;

std::vector<Row> rows_in(const std::string& table) {
  std::ifstream file(table);
  if (!file) throw std::runtime_error("cannot read " + table);
  std::vector<std::string> names;
  std::vector<Row> rows;
  for (std::string line, cell; std::getline(file, line);) {
    std::istringstream cells(line);
    if (names.empty()) {
      while (std::getline(cells, cell, ',')) names.push_back(cell);
      continue;
    }
    rows.emplace_back();
    for (const std::string& name : names) std::getline(cells, rows.back()[name], ',');
  }
  return rows;
}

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

/// Seconds and watts, by the limit.
using Points = std::map<double, std::pair<double, double>, std::greater<>>;

Curve curve_through(const Points& points) {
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
  return curve;
}

void add_curves(const std::string& table, bool tunes, std::map<std::string, Device>& devices) {
  std::map<std::tuple<std::string, std::string, int, std::string>, Points> found;
  std::map<std::string, int> largest;
  for (Row& row : rows_in(table)) {
    const bool has_epochs = row.contains("epoch_seconds");
    const int batch = has_epochs ? std::stoi(row["local_batch_size"]) : 0;
    const std::string work = row[has_epochs ? "dataset" : "network"];
    found[{row["device"], work, batch, row["optimizer"]}][std::stod(row["power_cap_watts"])] = {
        std::stod(row[has_epochs ? "epoch_seconds" : "step_seconds"]),
        std::stod(row["device_watts"])};
    largest[row["device"] + work] = std::max(largest[row["device"] + work], batch);
  }
  int others = 0;
  for (const auto& [key, points] : found) {
    const auto& [device, work, batch, optimizer] = key;
    const bool is_for_tuning = (batch > 0 && batch == largest[device + work]) || others++ % 4 == 0;
    if (points.size() < 5 || is_for_tuning != tunes) continue;
    devices[device].watts = points.begin()->first;
    devices[device].curves.push_back(curve_through(points));
  }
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

/// The joules under the best fixed limits: one for all GPUs, or one for each that balances them.
double oracle_joules(const World& world, const Job& plain, double allowed) {
  double least = plain.joules();
  const auto search = [&](double low, double high, const auto& depths_at) {
    const auto fits = [&](double at) {
      Job job(world);
      job.set(depths_at(at));
      if (job.finish().seconds > (1 + allowed) * plain.seconds) return false;
      least = std::min(least, job.joules());
      return true;
    };
    const double first = low;
    for (int i = 0; i < 8; ++i) {
      const double middle = (low + high) / 2;
      (fits(middle) ? low : high) = middle;
    }
    for (int i = 0; i < 6; ++i) fits(std::lerp(first, low, i / 6.0));
  };
  search(0, world.deepest, [](double depth) { return Depths(gpus, depth); });
  search(1, 1 + 2 * allowed, [&](double goal) { return balanced(world, world.curves[0], goal); });
  return least;
}

/// Zeus tries every 25 W once, with 10 steps to warm up and 40 to measure. It then keeps the lowest
/// limit that was within the slowdown.
Job zeus(const World& world, double allowed, double watts) {
  Job job(world);
  const auto take = [&](int steps) {
    const double before = job.seconds;
    while (steps-- > 0) job.run();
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
  return job.finish();
}

/// Sums over jobs.
struct Tally {
  double jobs = 0, best = 0, ours = 0, theirs = 0, over = 0, theirs_over = 0;
  double saving_held = 0, slowdown_held = 0, undecided = 0;
  double rich = 0, rich_given_up = 0, futile = 0, futile_claimed = 0;
  double worst_slowdown = 0, worst_loss = 0;
};

void replay_job(const World& world, double allowed, double watts, std::array<Tally*, 2> tallies) {
  const Job plain = untouched(world), other = zeus(world, allowed, watts);
  const auto saved = [&](const Job& job) { return 1 - job.joules() / plain.joules(); };
  const auto slowed = [&](const Job& job) { return job.seconds / plain.seconds - 1; };
  const Controlled run(world, allowed);
  const double possible = 1 - oracle_joules(world, plain, allowed) / plain.joules();
  const Sums sums = sums_of(run.rounds);
  std::optional<Estimate> saving, slowdown;
  if (sums.time.references() >= least_references) {
    saving = sums.saving(Cost::measured, run.job.joules());
    slowdown = sums.slowdown(run.job.seconds);
  }
  const auto holds = [](const std::optional<Estimate>& told, double truth) {
    constexpr double printed = 0.0005;  // Intervals are rounded outwards to 0.1 %.
    return !told || (told->low - printed <= truth && truth <= told->high + printed);
  };
  const Verdict verdict = verdict_of(sums, saving);
  for (Tally* tally : tallies) {
    ++tally->jobs;
    tally->best += possible;
    tally->ours += saved(run.job);
    tally->theirs += saved(other);
    tally->over += slowed(run.job) > allowed;
    tally->theirs_over += slowed(other) > allowed;
    tally->worst_slowdown = std::max(tally->worst_slowdown, slowed(run.job));
    tally->worst_loss = std::max(tally->worst_loss, -saved(run.job));
    tally->saving_held += holds(saving, saved(run.job));
    tally->slowdown_held += holds(slowdown, slowed(run.job));
    tally->undecided += verdict == Verdict::undecided;
    tally->rich += possible > 0.03;
    tally->rich_given_up += possible > 0.03 && verdict == Verdict::does_not_pay;
    tally->futile += possible < 0.001;
    tally->futile_claimed += possible < 0.001 && verdict == Verdict::saved;
  }
}

void print_row(std::string_view name, const Tally& t) {
  std::printf("%-20s %4.0f %6.1f %5.0f %5.0f %5.0f %5.0f %8.2f %5.2f %6.0f %5.0f %9.0f\n",
              std::string(name).c_str(), t.jobs, 100 * t.best / t.jobs, 100 * t.ours / t.best,
              100 * t.theirs / t.best, t.over, t.theirs_over, 100 * t.worst_slowdown,
              100 * t.worst_loss, 100 * t.saving_held / t.jobs, 100 * t.slowdown_held / t.jobs,
              100 * t.undecided / t.jobs);
}

/// Returns whether all targets are met. Each job draws a device, and then two of its curves.
bool compare(const Request& request, const std::vector<Device>& devices) {
  const double allowed = request.options.at("--percent") / 100;
  std::array<Tally, kind_names.size()> kinds{};
  Tally all;
  for (std::uint32_t job = 0; job < request.options.at("--jobs"); ++job) {
    const std::uint32_t seed = job + (request.tunes ? 0 : 1'000'000);
    std::mt19937 random(~seed);
    const Device& device = devices[job / kinds.size() % devices.size()];
    const Curve& curve = device.curves[random() % device.curves.size()];
    const Curve& other = device.curves[random() % device.curves.size()];
    const std::size_t kind = job % kinds.size();
    Scenario scenario = RandomJob(Kind(kind), curve, other, seed).scenario;
    scenario.seconds = 60 * request.options.at("--minutes");
    replay_job(World(scenario), allowed, device.watts, {&kinds[kind], &all});
  }
  std::printf(
      "Simulated; all but the counts of jobs are percent.\n"
      "                          oracle  share of it  jobs over     our worst    intervals\n"
      "                     jobs  saves  ours  Zeus  ours  Zeus slowdown  loss saving  time "
      "undecided\n");
  for (std::size_t kind = 0; kind < kinds.size(); ++kind) print_row(kind_names[kind], kinds[kind]);
  print_row("all", all);
  std::printf("\"did not pay\": %.0f of %.0f jobs that offer over 3 %%\n", all.rich_given_up,
              all.rich);
  std::printf("a saving claimed: %.0f of %.0f that offer under 0.1 %%\n", all.futile_claimed,
              all.futile);
  const auto is_good = [](const Tally& t) {
    return t.ours >= 0.6 * t.best && std::min(t.saving_held, t.slowdown_held) >= 0.9 * t.jobs;
  };
  return std::ranges::all_of(kinds, is_good) && all.over <= 0.02 * all.jobs &&
         all.worst_slowdown <= 1.2 * allowed && all.rich_given_up <= 0.02 * all.rich;
}

Request request_in(const std::vector<std::string>& words) {
  Request request{.tunes = !words.empty() && words[0] == "tuning"};
  for (std::size_t i = 1; i < words.size(); ++i)
    if (request.options.contains(words[i]) && i + 1 < words.size()) {
      request.options[words[i]] = std::stod(words[i + 1]);
      ++i;
    } else {
      request.tables.push_back(words[i]);
    }
  if (request.tables.empty() || (!request.tunes && words[0] != "held-out"))
    throw std::runtime_error(
        "usage: tuning|held-out TABLE.csv... [--jobs N] [--minutes M] [--percent P]");
  return request;
}

}  // namespace
}  // namespace parajoule::saving::replay

int main(int count, char** words) try {
  namespace replay = parajoule::saving::replay;
  const replay::Request request = replay::request_in({words + 1, words + count});
  std::map<std::string, replay::Device> named;
  for (const std::string& table : request.tables) replay::add_curves(table, request.tunes, named);
  std::vector<replay::Device> devices;
  for (const auto& [name, device] : named) {
    std::printf("%s: %zu curves\n", name.c_str(), device.curves.size());
    devices.push_back(device);
  }
  if (devices.empty()) throw std::runtime_error("the tables have no curves");
  return replay::compare(request, devices) ? 0 : 1;
} catch (const std::exception& error) {
  std::fprintf(stderr, "bench_saving: %s\n", error.what());
  return 2;
}

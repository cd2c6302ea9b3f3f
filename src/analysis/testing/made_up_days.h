#pragma once

// One node of a long data-parallel job, fed through the real intake and writer on a fast clock.
// Each GPU has NVML's eleven sources at their real rates. Steps take about a second. They scatter,
// the last rank is slow, loaders are sometimes late, and rank 0 evaluates and saves alone.

#include <algorithm>
#include <cmath>
#include <deque>
#include <fstream>
#include <map>

#include <fmt/compile.h>
#include <fmt/format.h>

#include "base/seed.h"
#include "metering/lines/region_files.h"
#include "metering/measure/intake.h"
#include "metering/store/source_settings.h"

namespace parajoule::run {

class MadeUpDays {
 public:
  struct Options {
    store::Record::Options record;
    int gpus = 8;  ///< of each node
    int nodes = 1, node = 0;
    int evaluate_every = 1000;  ///< steps
    double hertz = 10;
    std::vector<store::Setting> settings = {};
  };
  static constexpr int batch = 32, context = 2048;
  static constexpr double idle_watts = 80, start_up_seconds = 20;

  explicit MadeUpDays(Options options)
      : options_(completed(std::move(options))),
        record_(options_.record),
        ranks_(std::size_t(options_.gpus)) {
    const std::string host = fmt::format("node{}", options_.node);
    record_.add(store::Node{0, host, host, 64, std::int64_t(512) << 30});
    add_sources();
    for (const store::Setting& setting : options_.settings) record_.add(setting);
    set("torch", true);
    set("nodes", options_.nodes);
    set("command.0.begin_seconds", 0);
    record_.collect_from(
        [this](bool is_last) { return intake_.collect(base::Seconds(now_), is_last); });
    restart();
    record_.write();
  }

  /// Trains for about so long, and gives the rows to the writer without waiting for it.
  void train(double seconds) {
    for (const double end = now_ + seconds; now_ < end;) take_step();
    deliver();
  }

  /// No rank does anything.
  void hang(double seconds) {
    now_ += seconds;
    deliver();
  }

  /// New processes take over, as after a failure under torchrun.
  void restart() {
    ++attempt_;
    steps_of_attempt_ = 0;
    for (int gpu = 0; gpu < options_.gpus; ++gpu)
      ranks_[std::size_t(gpu)].lines = fmt::format("R {} {} {} -\nF launch agent\nF library ddp\n",
                                                   options_.node * options_.gpus + gpu,
                                                   uuid_of(gpu), options_.nodes * options_.gpus);
    hang(start_up_seconds);
  }

  /// Another process begins or ends a region.
  void mark(char kind, int id, const char* name = "") {
    std::ofstream(files_.folder() / "regions", std::ios::app)
        << fmt::format("{} {} {:.6f} {}\n", kind, id, now_, name);
  }

  std::filesystem::path finish(int status = 0) {
    hang(std::ceil(now_) + 1 - now_);
    set("command.0.end_seconds", now_);
    set("status", status);
    record_.finish(store::State::done);
    return record_.path();
  }

  store::Record& record() { return record_; }
  double now() const { return now_; }
  std::int64_t steps() const { return steps_; }
  /// The truth about this node, as sums over its ranks.
  const std::map<std::string_view, double>& phase_seconds() const { return phase_seconds_; }
  double joules() const {
    double sum = host_watts * now_;
    for (const Rank& rank : ranks_) sum += rank.joules_above_idle + idle_watts * now_;
    return sum;
  }

 private:
  static constexpr double host_watts = 360;
  static constexpr int host_sources = 4, gpu_sources = 11;
  struct Load {
    double begin, end, watts;
  };
  struct Rank {
    std::string lines;
    std::deque<Load> loads;  ///< that no reading has passed yet
    double joules_above_idle = 0;
    double now = 0;
  };

  static Options completed(Options options) {
    store::Record::Options& record = options.record;
    record.kind = store::Kind::measure;
    record.write_every = base::Seconds(1e6);
    if (!record.full_detail) record.full_detail = store::usual_full_detail();
    if (options.nodes == 1) return options;
    record.part = {"madeupid", options.node * options.gpus};
    record.started_utc = fmt::format("2026-01-01T00:00:00.{:03}Z", options.node);
    return options;
  }

  std::string uuid_of(int gpu) const {
    return fmt::format("{:04x}{:04x}-aaaa", options_.node, gpu);
  }
  void set(const char* key, auto value) {
    record_.add(store::Setting{key, fmt::to_string(value), "found"});
  }

  void add_sources() {
    using enum energy::Quantity;
    std::vector<store::Source> sources;
    const auto add = [&](const std::string& device, const char* kind, store::Quantity quantity,
                         const char* unit) -> store::Source& {
      return sources.emplace_back(
          store::Source{{device, kind, quantity, unit, store::Label::measured, device + " " + unit},
                        int(sources.size()),
                        0});
    };
    for (int i = 0; i < host_sources; ++i)
      add(fmt::format("package-{}{}", i / 2, i % 2 == 0 ? "" : " dram"),
          i % 2 == 0 ? "cpu" : "memory", energy, "joules");
    for (int gpu = 0; gpu < options_.gpus; ++gpu)
      for (const auto& [quantity, unit] : {std::pair(energy, +"joules"),
                                           {power, "watts"},
                                           {temperature, "celsius"},
                                           {clock, "hertz"},
                                           {clock, "hertz"},
                                           {utilisation, "fraction"},
                                           {memory, "bytes"},
                                           {clock, "reasons"},
                                           {utilisation, "processes"},
                                           {utilisation, "job_processes"},
                                           {utilisation, "other_processes"}}) {
        store::Source& source = add(fmt::format("GPU {}", gpu), "gpu", quantity, unit);
        source.gpu = {.vendor = "nvidia",
                      .model = "NVIDIA H100",
                      .uuid = "GPU-" + uuid_of(gpu),
                      .memory_bytes = 80.0 * (1 << 30)};
        source.update_period = base::Seconds(0.1);
        if (quantity == energy) source.limit = 700;
      }
    for (const store::Source& source : sources) record_.add(source);
    for (const store::Setting& setting : store::source_settings(sources)) record_.add(setting);
  }

  void spend(Rank& rank, std::string_view phase, double seconds, double watts) {
    const Load& load = rank.loads.emplace_back(Load{rank.now, rank.now + seconds, watts});
    fmt::format_to(std::back_inserter(rank.lines), FMT_COMPILE("P {} {} {}\n"), load.begin,
                   load.end, phase);
    phase_seconds_[phase] += seconds;
    rank.now = load.end;
  }

  /// Every node draws the times of all ranks, so that they meet at the same moments.
  void take_step() {
    const auto draw = [&] { return double(chance_.below(1 << 20)) / (1 << 20); };
    const int all = options_.nodes * options_.gpus;
    const bool pauses = steps_of_attempt_ > 0 && steps_of_attempt_ % options_.evaluate_every == 0;
    const double evaluation = 0.04 * options_.evaluate_every, checkpoint = evaluation / 4;
    const double drift = 1 + 0.1 * std::sin(now_ / 9000);
    double reduced = 0;
    for (int number = 0; number < all; ++number) {
      const double loading = draw() < 0.1 / all ? 0.4 * draw() : 0.005;
      const double computing = (number == all - 1 ? 0.8 : 0.72) + 0.1 * draw();
      const bool saves = pauses && number == 0;
      reduced = std::max(
          reduced, now_ + 0.005 + loading + computing + (saves ? evaluation + checkpoint : 0));
      if (number / options_.gpus != options_.node) continue;
      Rank& rank = ranks_[std::size_t(number % options_.gpus)];
      rank.now = now_ + 0.005;
      if (saves) spend(rank, "evaluation", evaluation, 450);
      if (saves) spend(rank, "checkpoint", checkpoint, idle_watts);
      spend(rank, "data_wait", loading, idle_watts);
      spend(rank, "forward", computing / 3, 560 * drift);
      spend(rank, "backward", 2 * computing / 3, 630 * drift);
    }
    reduced += 0.02 + 0.04 * draw();
    for (Rank& rank : ranks_) {
      const double waited = reduced - rank.now;
      spend(rank, "exposed_communication", waited, 150);
      spend(rank, "update", 0.04, 400);
      fmt::format_to(std::back_inserter(rank.lines), FMT_COMPILE("S {} {} {} {}\n"), rank.now,
                     batch, waited, batch * context);
    }
    now_ = reduced + 0.04;
    ++steps_;
    ++steps_of_attempt_;
  }

  static void read_gpu(Rank& rank, int source, double at, bool reads_all,
                       std::vector<store::Reading>& rows) {
    const auto above_idle = [](const Load& load, double until) {
      return (load.watts - idle_watts) * (until - load.begin);
    };
    for (; !rank.loads.empty() && rank.loads.front().end <= at; rank.loads.pop_front())
      rank.joules_above_idle += above_idle(rank.loads.front(), rank.loads.front().end);
    const bool is_busy = !rank.loads.empty() && rank.loads.front().begin < at;
    const Load load = is_busy ? rank.loads.front() : Load{at, at, idle_watts};
    const double in_use = at > start_up_seconds / 2 ? 1 : 0, watts = load.watts;
    const std::array<double, gpu_sources> values = {
        idle_watts * at + rank.joules_above_idle + above_idle(load, at),
        watts,
        std::round(55 + watts / 50),
        1.98e9 - 1e6 * std::round(watts / 4),
        2.6e9,
        watts > idle_watts ? 0.97 : 0,
        in_use * 61 * (1 << 30),
        watts > 600 ? 4.0 : 0.0,
        in_use,
        in_use,
        0};
    for (const double value : std::span(values).first(reads_all ? values.size() : 2))
      rows.push_back({source++, base::Seconds(at), value});
  }

  void deliver() {
    for (int gpu = 0; Rank& rank : ranks_)
      std::ofstream(files_.folder() / fmt::format("{}-{}", attempt_, gpu++), std::ios::app)
          << std::exchange(rank.lines, {});
    readings_.clear();
    // No moment is a whole number, which SQLite would store in fewer bytes than a real one.
    for (; double(rounds_) / options_.hertz <= now_; ++rounds_) {
      const double at = double(rounds_) / options_.hertz + 1e-7;
      for (int i = 0; i < host_sources; ++i)
        readings_.push_back({i, base::Seconds(at), at * host_watts / host_sources});
      for (int gpu = 0; Rank& rank : ranks_)
        read_gpu(rank, host_sources + gpu_sources * gpu++, at,
                 rounds_ % std::lround(options_.hertz) == 0, readings_);
    }
    record_.add(readings_);
  }

  Options options_;
  double now_ = 0;
  lines::RegionFiles files_ = lines::RegionFiles::make();
  measure::Intake intake_{{.folder = files_.folder(), .expects_ranks = true}};
  store::Record record_;
  base::Stream chance_{1, 7};
  std::vector<Rank> ranks_;
  std::vector<store::Reading> readings_;
  std::map<std::string_view, double> phase_seconds_;
  std::int64_t steps_ = 0, steps_of_attempt_ = 0, rounds_ = 0;
  int attempt_ = 0;
};

}  // namespace parajoule::run

#pragma once

// The parts of a job of several nodes, each with one rank and one counter of constant power.

#include <chrono>
#include <cmath>
#include <filesystem>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "analysis/run/node_sum.h"
#include "metering/measure/spans.h"
#include "metering/store/file_name.h"
#include "metering/store/record.h"
#include "metering/store/source_settings.h"

namespace parajoule::run {

/// Makes a file look as if it had been written so long from now.
inline void set_written(const std::filesystem::path& file, std::chrono::seconds later) {
  std::filesystem::last_write_time(file, std::chrono::file_clock::now() + later);
}

struct MadeUpPart {
  static constexpr int batch = 8;
  /// One attempt of the node's rank. Moments are true seconds since the job began.
  struct Stint {
    int rank, world_size;
    double begin;
    int steps;
    double step_seconds = 1;
    double waited_share = 0.2;
  };

  store::Record::Options::Part part = {"abcdefgh", 0};
  std::string host = fmt::format("node{}", part.node);
  double begin = 0, end = 60;
  double clock_ahead = 0;
  double watts = 100;
  std::vector<Stint> stints = {};
  std::optional<int> status = 0;  ///< none if the node is killed at `end`, or still runs
  bool keeps_sum = false;
  std::vector<store::Setting> settings = {};
  int gpus = 0;  ///< Each draws `watts` too, and has the UUID `<host>-<number>`.

  double joules() const { return (1 + gpus) * watts * (end - begin); }

  std::filesystem::path write(const std::filesystem::path& folder) const {
    store::Record record(options_for(folder));
    const auto set = [&](const std::string& key, const auto& value) {
      record.add(store::Setting{key, fmt::to_string(value), "found"});
    };
    set("process", "of another machine");
    set("torch", true);
    for (const store::Setting& setting : settings) record.add(setting);
    add_readings(record);
    for (int process = 0; const Stint& stint : stints) add_stint(record, stint, process++);
    const auto length = status ? std::optional(base::Seconds(end - begin)) : std::nullopt;
    for (const auto& setting : measure::settings_of(measure::command_span, 0, {}, length))
      record.add(setting);
    const std::filesystem::path unfinished = record.path().string() + ".unfinished";
    if (status) {
      set("status", *status);
    } else {
      record.write();
      std::filesystem::copy_file(record.path(), unfinished);
    }
    record.finish(store::State::done);
    if (!status) std::filesystem::rename(unfinished, record.path());
    return record.path();
  }

  store::Record::Options options_for(const std::filesystem::path& folder) const {
    const base::Seconds start(store::seconds_of_utc("2026-01-01T00:00:00.000Z") + begin +
                              clock_ahead);
    store::Record::Options options{
        .folder = folder,
        .name = "llama",
        .kind = store::Kind::measure,
        .version = PARAJOULE_VERSION,
        .command = "torchrun train.py",
        .started_utc = store::written_utc(std::chrono::system_clock::time_point(
            std::chrono::round<std::chrono::milliseconds>(start))),
        .part = part,
        .file_system = [](const auto&) { return store::FileSystem{"nfs", false, true}; },
        .write_every = base::Seconds(1e6),
        .full_detail = base::Seconds(1e6)};
    if (keeps_sum) options.summarise = node_sum_data;
    return options;
  }

  void add_readings(store::Record& record) const {
    record.add(store::Node{0, host, host, 8, std::int64_t(64) << 30});
    record.add(store::Source{{.device = "package-0",
                              .device_kind = "cpu",
                              .quantity = energy::Quantity::energy,
                              .unit = "joules",
                              .label = energy::Label::measured,
                              .covers = "package-0"},
                             0,
                             0});
    for (int gpu = 0; gpu < gpus; ++gpu) add_gpu(record, gpu);
    const int count = int(std::ceil(end - begin));
    std::vector<store::Reading> readings;
    for (int i = 0; i <= count; ++i) {
      const double at = (end - begin) * i / count;
      for (int source = 0; source <= gpus; ++source)
        readings.push_back({source, base::Seconds(at), watts * at});
    }
    record.add(readings);
  }

  void add_gpu(store::Record& record, int number) const {
    const store::Source source{
        {.device = fmt::format("GPU {}", number),
         .device_kind = "gpu",
         .quantity = energy::Quantity::energy,
         .unit = "joules",
         .label = energy::Label::measured,
         .covers = "a GPU",
         .gpu = energy::GpuFacts{.uuid = fmt::format("{}-{}", host, number)}},
        1 + number,
        0};
    record.add(source);
    for (const store::Setting& setting : store::source_settings({&source, 1})) record.add(setting);
  }

  void add_stint(store::Record& record, const Stint& stint, int process) const {
    const base::Seconds step(stint.step_seconds), first(stint.begin - begin);
    const base::Seconds waited = step * stint.waited_share;
    std::vector<store::Setting> facts;
    measure::add_rank_settings({.process = process,
                                .rank = stint.rank,
                                .node = 0,
                                .ranks = stint.world_size,
                                .facts = {{"launch", host}},
                                .stepped = energy::Span{first + step, first + step * stint.steps}},
                               "found", facts);
    for (const store::Setting& fact : facts) record.add(fact);
    for (int number = 0; number < stint.steps; ++number) {
      const base::Seconds until = first + step * (number + 1);
      record.add(store::Phase{process, "backward", until - step, until - waited});
      record.add(store::Phase{process, "exposed_communication", until - waited, until});
      record.add(store::Step{process, number, until, batch, NAN, 0, waited});
    }
  }
};

/// Returns the parts of a job that takes 30 steps on all its nodes.
inline std::vector<MadeUpPart> made_up_nodes(int nodes) {
  std::vector<MadeUpPart> parts;
  for (int node = 0; node < nodes; ++node)
    parts.push_back({.part = {"abcdefgh", node},
                     .stints = {{node, nodes, 10, 30}},
                     .settings = {{"nodes", fmt::to_string(nodes), "found"}}});
  return parts;
}

}  // namespace parajoule::run

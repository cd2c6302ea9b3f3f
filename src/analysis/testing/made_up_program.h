#pragma once

// The record of a PyTorch program whose ranks repeat one step, and draw 100 W each, or 20 W before
// it.

#include <cmath>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "metering/measure/spans.h"
#include "metering/store/record.h"

namespace parajoule::run {

struct MadeUpProgram {
  using Phases = std::vector<std::pair<std::string, double>>;  ///< No name is between the steps.

  Phases step = {{"forward", 0.1}, {"backward", 0.2}};
  std::map<std::string, std::string> facts = {};
  std::map<int, Phases> before_steps = {};
  std::map<int, Phases> steps_of_ranks = {};  ///< instead of `step`
  int steps = 100, ranks = 1, samples = 32;
  double start_seconds = 0;
  double gpu_utilisation = 0;  ///< 0: It trains on processors.
  int replicas = 0;            ///< So many consecutive ranks share a stage; 0: It has no pipeline.
  int missing_ranks = 0;
  std::function<Phases(int rank, int step)> step_of = {};  ///< instead of `step`
  Phases last_phases = {};                                 ///< of a step that does not end
  int status = 0;

  std::filesystem::path write(const std::filesystem::path& folder) const {
    store::Record record({.folder = folder,
                          .name = "program",
                          .kind = store::Kind::measure,
                          .version = "0.5.0",
                          .command = "python train.py"});
    record.add(store::Node{0, "node", "node", 8, std::int64_t(64) << 30});
    base::Seconds end{0};
    for (int rank = 0; rank < ranks; ++rank) {
      end = add_steps(record, rank);
      add_device(record, rank, end);
      add_facts(record, rank);
    }
    for (const auto& setting : measure::settings_of(measure::command_span, 0, {}, end))
      record.add(setting);
    record.add(store::Setting{"status", fmt::to_string(status), "found"});
    record.finish(store::State::done);
    return record.path();
  }

  base::Seconds add_steps(store::Record& record, int rank) const {
    Phases own_step = steps_of_ranks.contains(rank) ? steps_of_ranks.at(rank) : step;
    base::Seconds now{start_seconds};
    for (int number = 0; number < steps; ++number) {
      Phases phases = before_steps.contains(number) ? before_steps.at(number) : Phases();
      if (step_of) own_step = step_of(rank, number);
      phases.insert(phases.end(), own_step.begin(), own_step.end());
      base::Seconds waited{0};
      for (const auto& [name, seconds] : phases) {
        if (!name.empty()) record.add(store::Phase{rank, name, now, now + base::Seconds(seconds)});
        if (name == "exposed_communication") waited += base::Seconds(seconds);
        now += base::Seconds(seconds);
      }
      record.add(store::Step{rank, number, now, samples, NAN, 0, waited});
    }
    for (const auto& [name, seconds] : last_phases) {
      record.add(store::Phase{rank, name, now, now + base::Seconds(seconds)});
      now += base::Seconds(seconds);
    }
    return now;
  }

  void add_device(store::Record& record, int rank, base::Seconds end) const {
    const bool is_gpu = gpu_utilisation > 0;
    const std::string device = fmt::format("{} {}", is_gpu ? "GPU" : "package", rank);
    const auto add = [&](int source, energy::Quantity quantity, const char* unit, double value) {
      record.add(store::Source{{.device = device,
                                .device_kind = is_gpu ? "gpu" : "cpu",
                                .quantity = quantity,
                                .unit = unit,
                                .label = energy::Label::measured,
                                .covers = device},
                               source,
                               0});
      std::vector<store::Reading> readings;
      for (int second = 0; second < end.count() + 1; ++second)
        readings.push_back(
            {source, base::Seconds(second), second < start_seconds ? value / 5 : value});
      record.add(readings);
    };
    add(is_gpu ? 2 * rank : rank, energy::Quantity::power, "watts", 100);
    if (!is_gpu) return;
    add(2 * rank + 1, energy::Quantity::utilisation, "fraction", gpu_utilisation);
    const std::string uuid = fmt::format("{:08x}-aaaa-bbbb-cccc-dddddddddddd", rank);
    record.add(store::Setting{fmt::format("gpu.{}.vendor", 2 * rank), "nvidia", "found"});
    record.add(store::Setting{fmt::format("gpu.{}.uuid", 2 * rank), "GPU-" + uuid, "found"});
    record.add(store::Setting{fmt::format("process.{}.gpu", rank), uuid, "found"});
  }

  void add_facts(store::Record& record, int rank) const {
    const auto set = [&](const std::string& key, const auto& value) {
      record.add(
          store::Setting{fmt::format("process.{}.{}", rank, key), fmt::to_string(value), "found"});
    };
    set("rank", rank);
    set("ranks", ranks + missing_ranks);
    if (replicas > 0) set("stage", rank / replicas);
    set("tokens", 100 * samples * steps);
    auto all = facts;
    all.insert({{"passes", fmt::to_string(steps)},
                {"device", gpu_utilisation > 0 ? "gpu" : "cpu"},
                {"threads", "2"},
                {"cores", "8.0"}});
    for (const auto& [key, value] : all) set("seen." + key, value);
  }
};

}  // namespace parajoule::run

#pragma once

// A PyTorch training on one GPU whose true cost per token is known. Its record stays in memory, so
// that a test can afford thousands.

#include <cmath>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include <fmt/format.h>

#include "analysis/run/run.h"
#include "base/seed.h"
#include "metering/measure/spans.h"
#include "metering/store/contents.h"

namespace parajoule::run {

struct MadeUpTraining {
  static constexpr double busy_watts = 300, evaluation_watts = 200, idle_watts = 70;
  static constexpr int tokens_per_sample = 100;  ///< without padding

  struct Pause {
    int period = 0;  ///< in steps; 0: never between them
    double seconds = 0;
    bool ends_run = false;  ///< One more follows the last step.
  };

  int steps = 60, batch = 32;
  double padding = 0;
  double seconds_per_place = 1e-4;  ///< of both passes, for a token or its padding
  double data_wait_seconds = 0.02;
  double start_seconds = 5, warm_up_seconds = 0;
  Pause evaluation = {}, checkpoint = {};
  double step_scatter = 0, run_scatter = 0;  ///< relative

  double places_per_step() const { return batch * tokens_per_sample / (1 - padding); }

  /// The mean of an endless run.
  double joules_per_token() const {
    double step = busy_watts * seconds_per_place * places_per_step();
    step += idle_watts * data_wait_seconds;
    if (evaluation.period > 0) step += evaluation_watts * evaluation.seconds / evaluation.period;
    if (checkpoint.period > 0) step += idle_watts * checkpoint.seconds / checkpoint.period;
    return step / (batch * tokens_per_sample);
  }
};

class MadeUpTrainingRecord : public store::RecordContents {
 public:
  MadeUpTrainingRecord(const MadeUpTraining& training, base::Stream& chance) {
    const auto noise = [&](double size) {
      return std::exp(size * chance.normal() - size * size / 2);
    };
    const double slowness = noise(training.run_scatter);
    const auto take = [&](const char* phase, double seconds, double watts) {
      spend(phase, seconds * slowness * noise(training.step_scatter), watts);
    };
    rows_.readings.push_back({0, now_, 0.0});
    spend("", training.start_seconds, MadeUpTraining::idle_watts);
    for (int step = 1; step <= training.steps; ++step) {
      const double passes = training.seconds_per_place * training.places_per_step();
      take("data_wait", training.data_wait_seconds, MadeUpTraining::idle_watts);
      take("forward", passes / 3 + (step == 1 ? training.warm_up_seconds : 0),
           MadeUpTraining::busy_watts);
      take("backward", 2 * passes / 3, MadeUpTraining::busy_watts);
      rows_.steps.push_back({0, step - 1, now_, training.batch, NAN, 0, base::Seconds(0)});
      const auto is_due = [&](const MadeUpTraining::Pause& pause) {
        return (pause.period > 0 && step % pause.period == 0) ||
               (pause.ends_run && step == training.steps);
      };
      if (is_due(training.evaluation))
        take("evaluation", training.evaluation.seconds, MadeUpTraining::evaluation_watts);
      if (is_due(training.checkpoint))
        take("checkpoint", training.checkpoint.seconds, MadeUpTraining::idle_watts);
    }
    spend("", 1, MadeUpTraining::idle_watts);
    describe(training);
  }

  const store::Run& run() const override { return header_; }
  store::Standing standing() const override { return store::Standing::done; }
  std::vector<std::filesystem::path> files() const override { return {}; }
  const SmallTables& small_tables() const override { return tables_; }
  void add_chunks(std::int64_t, store::Chunks<store::Reading>& chunks) const override {
    chunks.push_back({[this] { return rows_.readings; }});
  }
  void add_chunks(std::int64_t, store::Chunks<store::Phase>& chunks) const override {
    chunks.push_back({[this] { return rows_.phases; }});
  }
  void add_chunks(std::int64_t, store::Chunks<store::Step>& chunks) const override {
    chunks.push_back({[this] { return rows_.steps; }});
  }
  void add_chunks(std::int64_t, store::Chunks<store::Epoch>&) const override {}
  void add_chunks(std::int64_t, store::Chunks<store::Note>&) const override {}
  std::int64_t row_count() const override { return std::int64_t(rows_.size()); }
  store::RowExtent extent() const override { return {energy::Span{base::Seconds(0), now_}, now_}; }
  store::Overview overview() const override { return store::overview_of_rows(*this); }

 private:
  /// The meter is read at the end of each phase.
  void spend(const std::string& phase, double seconds, double watts) {
    if (!phase.empty()) rows_.phases.push_back({0, phase, now_, now_ + base::Seconds(seconds)});
    now_ += base::Seconds(seconds);
    rows_.readings.push_back({0, now_, *rows_.readings.back().value + watts * seconds});
  }

  void describe(const MadeUpTraining& training) {
    auto& [settings, nodes, sources] = tables_;
    settings = measure::settings_of(measure::command_span, 0, {}, now_);
    settings.push_back({"status", "0", "found"});
    for (const auto& [key, value] :
         {std::pair("rank", 0.0),
          {"ranks", 1},
          {"tokens", std::round(training.places_per_step() * training.steps)},
          {"seen.passes", training.steps},
          {"seen.padding", training.padding}})
      settings.push_back({fmt::format("process.0.{}", key), fmt::to_string(value), "found"});
    nodes = {{0, "node", "node", 8, std::int64_t(64) << 30}};
    sources = {{{.device = "GPU 0",
                 .device_kind = "gpu",
                 .quantity = energy::Quantity::energy,
                 .unit = "joules",
                 .label = energy::Label::measured,
                 .covers = "GPU 0"},
                0,
                0}};
  }

  store::Run header_{"abcdefgh",
                     "training",
                     store::Kind::measure,
                     store::State::done,
                     "2025-11-30T10:11:12.123Z",
                     "0.5.0",
                     "python train.py"};
  SmallTables tables_;
  store::TimedRows rows_;
  base::Seconds now_{0};
};

inline Run run_training(const MadeUpTraining& training, base::Stream& chance,
                        Basis basis = Basis::by_size) {
  return load_run(
      store::Reader("training.db", std::make_unique<MadeUpTrainingRecord>(training, chance)),
      basis);
}

}  // namespace parajoule::run

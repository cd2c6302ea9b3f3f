#pragma once

// For tests: the record of a training whose times and powers are known.

#include <cmath>
#include <filesystem>
#include <limits>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "metering/store/record.h"
#include "metering/testing/test_record.h"

namespace parajoule::plan {

/// All ranks of a node take steps of `step` seconds from second 10 on; each of the first five takes
/// a second longer. In the middle all evaluate for 8 s. After the last step 3 s pass.
struct MadeUpRun {
  int nodes = 1;
  int ranks = 2;  ///< of all nodes
  int batch = 32;
  double step = 2;
  int steps = 25;
  double watts = 100;            ///< of a node that trains
  double evaluation_watts = 50;  ///< and one that evaluates, or waits
  store::Label label = store::Label::measured;
  std::string device_kind = "cpu";
  std::map<std::string, std::string> settings = {};
  std::int64_t memory_bytes = 16LL << 30;
  store::State state = store::State::done;
  double delay = 0;  ///< seconds that the last step takes longer; at most `end`
  store::Kind kind = store::Kind::run;
  int evaluate_every = 0;       ///< steps, instead of once in the middle
  std::string overridden = {};  ///< a setting that is from the command line

  static constexpr double begin = 10, evaluation = 8, end = 3;
  static constexpr int slow = 5;

  double length() const {
    return begin + steps * step + slow + double(pauses().size()) * evaluation + end;
  }

  /// Where it lies.
  std::filesystem::path write(const std::filesystem::path& folder) const {
    store::Record record({.folder = folder,
                          .name = "made_up",
                          .kind = kind,
                          .version = "1",
                          .command = "none",
                          .file_system = store::local_disk});
    std::map<std::string, std::string> all = {{"method", "made_up"},
                                              {"ranks", std::to_string(ranks)},
                                              {"local_batch_size", std::to_string(batch)},
                                              {"settling_steps", "5"}};
    for (const auto& [key, value] : settings) all[key] = value;
    for (const auto& [key, value] : all)
      record.add(store::Setting{
          .key = key, .value = value, .origin = key == overridden ? "command line" : "file"});
    for (int node = 0; node < nodes; ++node) add_node(record, node);
    add_steps(record);
    record.finish(state);
    return record.path();
  }

 private:
  void add_node(store::Record& record, int node) const {
    record.add(store::Node{.node = node,
                           .boot_id = std::to_string(node),
                           .host = "n" + std::to_string(node),
                           .cpus = 4,
                           .memory_bytes = memory_bytes});
    store::Source source{{.device = "package-0",
                          .device_kind = device_kind,
                          .quantity = store::Quantity::energy,
                          .unit = "joules",
                          .label = label,
                          .covers = "cpu package 0"},
                         node,
                         node};
    if (label == store::Label::modelled) source.formula = "made up";
    record.add(source);
    const std::vector<double> evaluations = pauses();
    const double rest = length() - end;
    double joules = 0;
    std::vector<store::Reading> readings;
    for (int second = 0; second <= length(); ++second) {  // all that happens does so at one
      const double at = second;
      readings.push_back({.source = node, .seconds = base::Seconds(at), .value = joules});
      bool works = at >= begin && at < rest;
      for (const double pause : evaluations)
        works = works && (at < pause || at >= pause + evaluation);
      joules += works ? watts : evaluation_watts;
    }
    record.add(std::span<const store::Reading>(readings));
  }

  bool evaluates_before(int number) const {
    return evaluate_every > 0 ? number > 0 && number % evaluate_every == 0 : number == steps / 2;
  }

  /// When the evaluations begin.
  std::vector<double> pauses() const {
    std::vector<double> all;
    for (int i = 0; i < steps; ++i)
      if (evaluates_before(i))
        all.push_back(begin + slow + i * step + double(all.size()) * evaluation);
    return all;
  }

  double middle() const { return begin + slow + std::floor(steps / 2.0) * step; }

  void add_steps(store::Record& record) const {
    for (int rank = 0; rank < ranks; ++rank) {
      double at = begin;
      for (int i = 0; i < steps; ++i) {
        if (evaluates_before(i)) {
          record.add(store::Phase{.rank = rank,
                                  .name = "evaluation",
                                  .begin = base::Seconds(at),
                                  .end = base::Seconds(at + evaluation)});
          at += evaluation;
        }
        at += step + (i < slow ? 1 : 0) + (i == steps - 1 ? delay : 0);
        record.add(store::Step{.rank = rank,
                               .step = i,
                               .seconds = base::Seconds(at),
                               .samples = batch,
                               .loss = 1,
                               .sent_bytes = 1000,
                               .waited = base::Seconds(0)});
      }
    }
    for (const double pause : pauses())
      if (pause != pauses().back())
        record.add(store::Epoch{0, base::Seconds(pause + evaluation), "interim", "loss", 1, 1});
    record.add(store::Epoch{.epoch = 0,
                            .seconds = base::Seconds(middle() + evaluation),
                            .set = "validation",
                            .metric = "loss",
                            .numerator = 1,
                            .denominator = 1});
  }
};

}  // namespace parajoule::plan

#pragma once

// What one of many nodes adds to its run, in a few kilobytes. The node keeps this sum in its
// record, so readers need neither its readings nor its steps.

#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "analysis/run/recent.h"
#include "metering/measure/lineup.h"

namespace parajoule::run {

struct RankSum {
  std::int64_t steps = 0, samples = 0;
  base::Seconds own_step{0};  ///< as in `RankPace`
};

struct NodeSum {
  /// Its ranks have only the facts that tell which of them share their samples, and where they
  /// stand still.
  measure::PartFacts part = {};
  std::vector<RankSum> ranks = {};  ///< one for each of `part.ranks`
  /// It has no series or curves, and of its sources only one for each device.
  Node node = {};
  int accelerators = 0;
  bool has_saving_rounds = false;          ///< It has led a group under `--save-energy`.
  Cost last_second = {};                   ///< as in `Recent`
  std::vector<GpuReadings> gpus_now = {};  ///< one for each of `node.gpus`
  std::vector<std::string> warnings = {};  ///< the first few
};

/// Returns the data for the table `node_sum` of a node's record.
std::string node_sum_data(const store::Reader& record);

/// Returns the stored sum of a part, or computes it if there is none that can be read. Throws as
/// `load_facts` does.
NodeSum load_node_sum(const std::filesystem::path& part);

/// Visits the nodes of a run with all their sources. Of a run with a `sample`, it reads them one
/// by one. Throws as `load_facts` does.
void each_node_in_detail(const Run& run, const std::function<void(const Node&)>& visit);

}  // namespace parajoule::run

#pragma once

// Finds a run's provenance (store/provenance.h) while the job runs.

#include <chrono>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/environment.h"
#include "metering/meter/timed_call.h"
#include "metering/store/rows.h"

namespace parajoule::measure {

class Git;

/// Git and the database of users may hang, so threads ask them, and are left behind if they do.
class ProvenanceSearch {
 public:
  /// Thousands of nodes must not all ask one file server, so only the first does.
  enum class Node : std::uint8_t { first, further };

  /// The end of a run waits for an answer only if the run is shorter than this.
  static constexpr std::chrono::milliseconds least_time{300};

  ProvenanceSearch(const base::Environment& environment, Node node);
  ~ProvenanceSearch();
  ProvenanceSearch(const ProvenanceSearch&) = delete;
  ProvenanceSearch& operator=(const ProvenanceSearch&) = delete;

  /// Returns the settings that were found since the last call, for `store::Record::collect_from`.
  std::vector<store::Setting> collect(bool is_last);

 private:
  using Answer = std::optional<store::Setting>;

  void ask(std::function<Answer()> question);

  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();
  std::vector<store::Setting> found_;
  std::shared_ptr<Git> git_;
  std::list<meter::TimedCall<Answer>> questions_;
};

}  // namespace parajoule::measure

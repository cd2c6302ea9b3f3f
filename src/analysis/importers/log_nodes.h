#pragma once

// The nodes of a file that holds the GPU logs of several. Each node numbers its GPUs from 0.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "metering/store/rows.h"

namespace parajoule::importers {

class LogNodes {
 public:
  /// The column names came again: somebody put logs behind each other.
  void head() { appended_ = true; }

  /// Goes to the next line; `host` is empty if it names none. True if a log of the same time as the
  /// one before begins here, which is then taken as that of another node.
  bool line(std::int64_t nanoseconds, std::string_view host);

  /// What tells a GPU of this line's log from that with the same key in another.
  std::string_view key(std::string_view own);

  struct Place {
    int node;
    std::size_t before;  ///< how many GPUs the node had
  };
  /// Adds a GPU of this line's log to the first node that has none with this index, if it is known.
  Place add(const std::string& index);

  std::vector<store::Node> nodes() const;

 private:
  struct Node {
    int log;
    std::string host;
    std::multiset<std::string> indices = {};
  };

  std::vector<Node> nodes_;
  int log_ = 0;
  std::string host_, key_;
  bool appended_ = false;
  std::optional<std::int64_t> start_;
  std::int64_t newest_ = 0;
};

}  // namespace parajoule::importers

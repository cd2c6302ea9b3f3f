#pragma once

// Messages between stages. Each side may be spread over several ranks, by rows.

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "parallel/comm/communicator.h"
#include "parallel/methods/holding.h"

namespace parajoule::methods::pipeline {

/// Rank `ranks[i]` has the rows from `bound(i)` to `bound(i + 1)`.
struct Spread {
  const Ranks& ranks;
  std::function<std::size_t(int)> bound;

  base::Range at(int index) const { return {bound(index), bound(index + 1)}; }
  base::Range of(int rank) const;
  /// The indices of the ranks that have some of these rows.
  std::vector<int> holders(base::Range rows) const;
};

struct Route {
  int tag;
  Spread from, to;
  std::size_t width;  ///< elements in a row
};

/// Sending never waits, so ranks can follow any valid schedule. On GPUs, they must also send and
/// expect their routes in one order.
class Mailbox {
 public:
  /// Its memory is used again once nobody holds it.
  struct Buffer {
    std::shared_ptr<void> memory;
    base::Vector values;
  };

  /// Rows have the element type and the place of `weights`.
  Mailbox(comm::Communicator& group, base::Vector weights)
      : group_(group),
        element_(weights.element()),
        on_gpu_(weights.place() == base::Place::device) {}

  bool on_gpu() const { return on_gpu_; }

  Buffer take(base::Element element, std::size_t count);
  /// Whole numbers that the host reads.
  Buffer take_list(std::size_t count);
  void send(Buffer buffer, int to, int tag);

  /// Sends a copy of this rank's rows.
  void send(const Route& route, base::Vector rows);
  /// Starts to receive this rank's rows, unless that has been done.
  void expect(const Route& route);
  Buffer receive(const Route& route);

  /// Moves transfers on, and frees the buffers that have been sent.
  void poll();
  /// Waits until all has been sent.
  void flush();

 private:
  struct Parcel {
    Buffer buffer;
    std::vector<comm::Request> requests = {};
  };

  comm::Request alone(comm::Request message) const;

  comm::Communicator& group_;
  base::Element element_;
  bool on_gpu_;
  std::vector<std::shared_ptr<base::Vector>> pool_;  ///< from the shortest to the longest
  std::map<int, Parcel> incoming_;                   ///< by tag
  std::list<Parcel> outgoing_;
};

}  // namespace parajoule::methods::pipeline

#pragma once

// Messages between stages. Each side may be spread over several ranks, by rows.

#include <cstddef>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "parallel/comm/communicator.h"

namespace parajoule::methods::pipeline {

/// Rank `first + i` has the rows from `bounds[i]` to `bounds[i + 1]`.
struct Spread {
  int first = 0;
  std::vector<std::size_t> bounds = {0};

  int end() const { return first + int(bounds.size()) - 1; }
  base::Range of(int rank) const;
  void add(std::size_t rows) { bounds.push_back(bounds.back() + rows); }
};

struct Route {
  int tag;
  Spread from, to;
  std::size_t width;  ///< elements in a row
};

/// Sending never waits, so ranks can follow any valid schedule.
class Mailbox {
 public:
  /// Its memory is used again once nobody holds it.
  struct Buffer {
    std::shared_ptr<base::Vector> memory;
    base::Vector values;
  };

  Mailbox(comm::Communicator& group, base::Element element) : group_(group), element_(element) {}

  Buffer take(base::Element element, std::size_t count);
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

  comm::Communicator& group_;
  base::Element element_;
  std::vector<std::shared_ptr<base::Vector>> pool_;  ///< from the shortest to the longest
  std::map<int, Parcel> incoming_;                   ///< by tag
  std::list<Parcel> outgoing_;
};

}  // namespace parajoule::methods::pipeline

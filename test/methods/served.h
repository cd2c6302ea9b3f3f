#pragma once

// What the tests of methods with a parameter server share.

#include <algorithm>
#include <map>
#include <vector>

#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/catalog.h"
#include "parallel/trace/trace.h"
#include "passing.h"
#include "replicas.h"

namespace parajoule::method_tests {

/// Ranks that train take their steps one after the other: [[0], [1], ...].
inline std::vector<std::vector<int>> one_by_one(int trainers) {
  std::vector<std::vector<int>> events;
  for (int rank = 0; rank < trainers; ++rank) events.push_back({rank});
  return events;
}

/// The rank of each step: events over and over, without ranks that have taken all of theirs.
inline std::vector<int> in_order(const Problem& problem, std::vector<int> steps) {
  std::vector<int> order;
  while (std::ranges::any_of(steps, [](int left) { return left > 0; }))
    for (const auto& event : problem.events)
      if (steps[std::size_t(event[0])]-- > 0) order.push_back(event[0]);
  return order;
}

/// Weights with an optimizer: v <- mu v + g, w <- w - lr v.
struct Centre {
  explicit Centre(const Problem& problem)
      : w(problem.start.front()), v(w.size()), momentum(problem.momentum) {}
  void update(const Row& gradient, double rate) {
    for (std::size_t k = 0; k < w.size(); ++k) {
      v[k] = momentum * v[k] + gradient[k];
      w[k] -= rate * v[k];
    }
  }
  Row w, v;
  double momentum;
};

/// A gradient that has come to the server.
struct Arrival {
  int from;
  base::Seconds at;
};

/// Writes down what a server is sent, and how far the ranks are apart then.
class Listening final : public Passing {
 public:
  Listening(comm::Communicator& inner, const trace::Clock& clock, int trainers)
      : Passing(inner), clock_(clock) {
    for (int rank = 0; rank < trainers; ++rank) pushes_[rank] = 0;
  }

  /// An announcement with numbers is that of a push; one without says that a rank leaves.
  comm::Request start_receive(base::Vector values, int from, int tag) override {
    constexpr int announcement = 1;
    if (tag == announcement && values.empty()) pushes_.erase(from);
    if (tag == announcement && !values.empty()) {
      ++pushes_[from];
      arrivals.push_back({from, clock_.now()});
      const auto [least, most] =
          std::ranges::minmax_element(pushes_, {}, [](const auto& of) { return of.second; });
      largest_gap = std::max(largest_gap, most->second - least->second);
    }
    return Passing::start_receive(values, from, tag);
  }

  std::vector<Arrival> arrivals;
  std::int64_t largest_gap = 0;

 private:
  const trace::Clock& clock_;
  std::map<int, std::int64_t> pushes_;
};

/// One rank of the case, from its first step through `finish`.
inline void take_part(const Case& made, comm::Communicator& group, const trace::Clock& clock) {
  const methods::Entry& method = methods::method(made.method);
  const base::Settings settings(method.name, method.options, made.settings);
  const trace::Run run{
      .problem = made.problem, .method = method, .settings = settings, .steps = made.steps};
  trace::take_part(group, run, clock);
}

}  // namespace parajoule::method_tests

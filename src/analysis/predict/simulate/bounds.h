#pragma once

// What bounds a step of synchronous SGD: the graph of its tasks in S. Shi, Q. Wang, X. Chu, B. Li,
// "A DAG Model of Synchronous Stochastic Gradient Descent in Distributed Deep Learning", ICPADS
// 2018, arXiv:1805.03812, with the times that a rehearsal gives to the tasks.
//
//   step          = max(loading, forward + max(backward, end of the last sum) + update)
//   end of a sum    by the recurrence in layout/wait_free.h, on the clock of the backward pass

#include <algorithm>
#include <string>
#include <variant>
#include <vector>

#include "analysis/predict/simulate/rehearsal.h"
#include "base/quantity.h"

namespace parajoule::simulate {

/// Gradients that are summed together.
struct LayersOfSum {
  std::string first, last;   ///< names of the layers, in the order of the forward pass
  base::Seconds exposed{0};  ///< so much longer the update waits for this sum than for those before
};

struct Bounds {
  base::Seconds loading{0};  ///< of a batch, beside all else
  base::Seconds forward{0};
  base::Seconds backward{0};
  base::Seconds update{0};
  base::Seconds communication{0};  ///< all sums, if none waited for its gradients
  base::Seconds exposed{0};        ///< part of it after the backward pass
  std::vector<LayersOfSum> sums;   ///< in the order in which they begin; their parts add up

  base::Seconds computing() const { return forward + backward + update; }
  /// The step if its batch is there in time.
  base::Seconds busy() const { return computing() + exposed; }
  base::Seconds step() const { return std::max(loading, busy()); }
  /// The step if all communication ran beside computing: nothing can be faster.
  base::Seconds overlapped() const { return std::max({loading, computing(), communication}); }
};

/// What the model is not for.
struct NoModel {
  std::string of;  ///< as in "not for `of`"
};

/// As if all ranks were through with a sum at the same time, which they are with `ring`.
std::variant<Bounds, NoModel> bounds_of(const Rehearsal& rehearsal);

/// The lines of `simulate --why`: by this model, or what was simulated where it does not hold.
std::string why_text(const Rehearsal& rehearsal, const Outcome& outcome);

}  // namespace parajoule::simulate

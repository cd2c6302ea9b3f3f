#pragma once

// When post-local SGD begins its local steps.

#include "base/archive.h"

namespace parajoule::methods::post_local_sgd {

/// Finds the first decay of the learning rate: the step in which a rate that held falls by a
/// fifth or more. One that falls gradually has decayed when it has come down to half its highest.
class FirstDecay {
 public:
  /// `rate`: of the next step. Whether the rate has decayed by then.
  bool after(double rate);

  void save(base::Archive& archive) const;
  void load(const base::Archive& archive);

 private:
  double last_ = 0;
  double highest_ = 0;
  bool held_ = false;  ///< the last two rates were equal
  bool decayed_ = false;
};

}  // namespace parajoule::methods::post_local_sgd

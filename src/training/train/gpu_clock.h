#pragma once

// When the GPU reached given points of its work, on the host's clock.

#include <deque>
#include <exception>
#include <optional>

#include "parallel/comm/gpu/cuda.h"
#include "training/train/phases.h"

namespace parajoule::train {

class GpuClock {
 public:
  /// Marks the compute stream. Phases end in destructors, so only `passed` throws a failure.
  void mark(Phases::Reached reached) noexcept;
  /// How many marks the GPU has passed and `deliver` has not had yet.
  std::size_t passed() const;
  void deliver(std::size_t marks);

 private:
  struct Mark {
    comm::cuda::Event event;
    base::Seconds time;  ///< when it was set; once delivered, when it was passed
    Phases::Reached reached;
  };

  std::deque<Mark> marks_;
  std::optional<Mark> last_;
  std::exception_ptr failure_;
};

}  // namespace parajoule::train

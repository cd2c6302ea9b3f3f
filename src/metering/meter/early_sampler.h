#pragma once

// Reads the meters that are open, while another family of them is late.

#include <cstddef>
#include <span>
#include <vector>

#include "metering/meter/open.h"
#include "metering/meter/sampler.h"

namespace parajoule::meter {

class EarlySampler {
 public:
  /// The families keep their sources, so that their counters go on under the run's own sampler.
  EarlySampler(std::span<OpenedFamily> families, double hertz);

  /// Stops, and gives each of the same families its `early_rows`.
  void hand_over(std::span<OpenedFamily> families);

 private:
  struct Place {
    std::size_t family, source;
  };

  std::vector<std::unique_ptr<Source>> share(std::span<OpenedFamily> families);

  std::vector<Place> places_;
  std::vector<energy::Row> rows_;
  Sampler sampler_;
};

}  // namespace parajoule::meter

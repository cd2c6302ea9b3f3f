#include "training/train/found.h"

namespace parajoule::train {

std::vector<store::Epoch> rows_of(const Evaluated& evaluated,
                                  const std::vector<nn::Metric>& metrics,
                                  const std::vector<nn::Score>& totals) {
  std::vector<store::Epoch> rows;
  for (std::size_t i = 0; i < metrics.size(); ++i)
    rows.push_back({evaluated.epoch, evaluated.at, evaluated.set, metrics[i].name,
                    totals[i].numerator, totals[i].denominator});
  return rows;
}

std::vector<Metric> shown(const std::string& set, const std::vector<nn::Metric>& metrics,
                          const std::vector<nn::Score>& totals) {
  std::vector<Metric> found;
  for (std::size_t i = 0; i < metrics.size(); ++i)
    found.push_back({.set = set,
                     .name = metrics[i].name,
                     .unit = metrics[i].unit,
                     .value = metrics[i].factor * totals[i].numerator / totals[i].denominator,
                     .detail = metrics[i].detail});
  return found;
}

}  // namespace parajoule::train

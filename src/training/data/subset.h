#pragma once

// A part of a data set, as the study cut ImageNet (arXiv:2508.07706, from 5004 to 1,281,167
// samples): each class keeps its share.

#include <cstdint>
#include <memory>
#include <vector>

#include "runs/experiment/data_sets.h"
#include "training/data/dataset.h"

namespace parajoule::data {

using experiment::part_of;

/// How many samples each class gives to a part of `size`: its share of them, rounded down, and one
/// more in the classes with the largest remainders. Which of equal remainders is drawn by `seed`:
/// most classes of ImageNet are of one size, and the first of them are all fish and birds.
std::vector<std::int64_t> quotas(const std::vector<std::int64_t>& class_sizes, std::int64_t size,
                                 std::uint64_t seed);

/// A view: nothing is copied. Samples keep their order, and look as they do in the whole set.
class Subset final : public Dataset {
 public:
  /// Draws `fraction` of the samples by `seed`, where they are pictures of each class. Throws as
  /// `part_of` does.
  Subset(std::unique_ptr<Dataset> whole, double fraction, std::uint64_t seed);

  std::int64_t size() const override { return std::int64_t(samples_.size()); }
  Shape shape() const override { return whole_->shape(); }
  Target target() const override { return whole_->target(); }
  std::int64_t outputs() const override { return whole_->outputs(); }
  int fill(std::int64_t index, const View& view, const Room& room) const override {
    return whole_->fill(in_whole(index), view, room);
  }
  const Dataset& whole() const override { return whole_->whole(); }

  /// The number that a sample has in the set it was drawn from.
  std::int64_t in_whole(std::int64_t index) const;

 private:
  std::unique_ptr<Dataset> whole_;
  std::vector<std::int64_t> samples_;
};

}  // namespace parajoule::data

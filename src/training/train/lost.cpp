#include "training/train/lost.h"

#include <limits>

namespace parajoule::train {
namespace {

constexpr double none = std::numeric_limits<double>::infinity();

}  // namespace

std::optional<Lost::First> Lost::first(comm::Communicator& group, int rank) const {
  const double own = since_ ? double(*since_) : none;
  const double step = group.minimum(own);
  if (step == none) return std::nullopt;
  return First{.rank = int(group.minimum(own == step ? rank : none)), .step = std::int64_t(step)};
}

std::optional<int> rank_without_weights(comm::Communicator& group, bool finite, bool fences) {
  const double rank = group.minimum(finite ? none : double(group.rank()));
  if (rank == none || (fences && group.maximum(double(finite)) > 0)) return std::nullopt;
  return int(rank);
}

}  // namespace parajoule::train

#include "training/data/subset.h"

#include <numeric>
#include <utility>

#include "base/error.h"
#include "base/seed.h"

namespace parajoule::data {

std::vector<std::int64_t> quotas(const std::vector<std::int64_t>& class_sizes, std::int64_t size,
                                 std::uint64_t seed) {
  const std::int64_t all = std::accumulate(class_sizes.begin(), class_sizes.end(), std::int64_t(0));
  base::ensure(0 <= size && size <= all, "a part is no larger than the whole");
  std::vector<std::int64_t> quotas(class_sizes.size());
  if (size == 0) return quotas;
  struct Remainder {
    std::int64_t most_first;
    std::uint64_t draw;
    std::size_t of;
    auto operator<=>(const Remainder&) const = default;
  };
  std::vector<Remainder> remainders;
  std::int64_t left = size;
  for (std::size_t c = 0; c < class_sizes.size(); ++c) {
    const std::int64_t share = size * class_sizes[c];  // in parts of `all`
    left -= quotas[c] = share / all;
    remainders.push_back({-(share % all), base::stream(seed, base::Purpose::subset, 1, c)(), c});
  }
  std::ranges::sort(remainders);
  for (std::size_t i = 0; i < std::size_t(left); ++i) ++quotas[remainders[i].of];
  return quotas;
}

namespace {

/// Selection sampling (Knuth, The Art of Computer Programming, vol. 2, algorithm S) in each class.
std::vector<std::int64_t> drawn(const Dataset& whole, std::int64_t size, std::uint64_t seed) {
  const auto* pictures = dynamic_cast<const Pictures*>(&whole);
  const auto class_of = [&](std::int64_t i) {
    return std::size_t(pictures ? pictures->label(i) : 0);
  };
  std::vector<std::int64_t> left(std::size_t(pictures ? pictures->classes() : 1));
  for (std::int64_t i = 0; i < whole.size(); ++i) ++left[class_of(i)];
  std::vector<std::int64_t> wanted = quotas(left, size, seed);
  std::vector<std::int64_t> samples;
  samples.reserve(std::size_t(size));
  base::Stream stream = base::stream(seed, base::Purpose::subset);
  for (std::int64_t i = 0; i < whole.size(); ++i) {
    const std::size_t c = class_of(i);
    if (std::int64_t(stream.below(std::uint64_t(left[c]--))) >= wanted[c]) continue;
    --wanted[c];
    samples.push_back(i);
  }
  return samples;
}

}  // namespace

Subset::Subset(std::unique_ptr<Dataset> whole, double fraction, std::uint64_t seed)
    : whole_(std::move(whole)), samples_(drawn(*whole_, part_of(whole_->size(), fraction), seed)) {}

std::int64_t Subset::in_whole(std::int64_t index) const {
  base::ensure(0 <= index && index < size(), "a sample lies in its data set");
  return samples_[std::size_t(index)];
}

}  // namespace parajoule::data

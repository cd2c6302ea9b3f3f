#include "parallel/kernels/device_pieces.h"

#include <algorithm>
#include <limits>

namespace parajoule::kernels {

// A part belongs to the piece that has its middle. So a very large one is alone, and a sort has at
// most three times the length of a piece.
std::vector<Parts> selection_pieces(Parts parts, std::size_t least_piece) {
  constexpr std::size_t pieces = 7, longest_sort = std::numeric_limits<int>::max();
  const std::size_t length =
      std::clamp(parts.back().x.end / pieces + 1, least_piece, longest_sort / 3);
  const auto piece_of = [&](const Part& part) { return (part.x.begin + part.x.end) / 2 / length; };
  std::vector<Parts> all;
  for (auto first = parts.begin(), end = first; first != parts.end(); first = end) {
    while (end != parts.end() && piece_of(*end) == piece_of(*first)) ++end;
    all.emplace_back(first, end);
  }
  return all;
}

// A radix sort has three copies of its keys and of their 64-bit indices. The first sort's keys are
// the magnitudes. The second's are bytes, and it keeps the magnitudes and their order.
double selection_temporaries(Parts parts, double element, double ranks) {
  constexpr double index = 8;
  const double of_sort = std::max(3 * (element + index), 3 * (1 + index) + element + index);
  double most = 0;
  for (const Parts some : selection_pieces(parts, least_device_piece))
    most = std::max(most, double(some.back().x.end - some.front().x.begin) *
                              (some.size() > 1 ? of_sort : element));
  const auto sent = double(parts.back().first.end);
  return std::max(most + 2.5 * index * sent, (7 * index + element) * ranks * sent);
}

// Each element that is gathered, be it a value or a byte of signs, has a 64-bit index and a mask.
double sign_temporaries(std::size_t count, double element, double ranks) {
  constexpr double gathered = 9;
  const auto all = double(count), least = double(least_device_piece);
  const double taken = std::clamp(least, all / take_signs_pieces, all);
  const double added = std::clamp(least / ranks, all / add_signs_pieces, all);
  return gathered * all / 8 +
         std::max(all / 8 + taken * (gathered + 1 + 2 * element),
                  ranks * all / 8 + added * (gathered + element + ranks * (1 + element)));
}

// Padding at most quadruples the factors. They are gathered twice, and copied twice in float64.
double low_rank_temporaries(std::size_t factors, double element) {
  return 2 * double(factors) * (9 + 2 * element + 2 * 8);
}

double four_bit_temporaries(std::size_t count, double element) {
  return double(count) * (element + 2);
}

}  // namespace parajoule::kernels

#include "parallel/virtual_time/seal.h"

#include <cstring>

#include <fmt/format.h>

#include "base/error.h"
#include "base/fnv.h"

namespace parajoule::virtual_time {

std::uint64_t Seal::sum_of(base::Vector values) {
  if (!values.data()) return 0;
  const auto* bytes = static_cast<const unsigned char*>(values.data());
  std::uint64_t sum = base::fnv_offset_basis;
  std::size_t i = 0;
  for (std::uint64_t word = 0; i + sizeof(word) <= values.bytes(); i += sizeof(word)) {
    std::memcpy(&word, bytes + i, sizeof(word));
    sum = base::fnv1a_round(sum, word);
    sum ^= sum >> 29;
  }
  for (; i < values.bytes(); ++i) sum = base::fnv1a_round(sum, bytes[i]);
  return sum;
}

void Seal::check(base::Vector values, int rank, std::string_view what) const {
  if (sum_of(values) == sum_) return;
  throw base::Error(base::Fault::bug, fmt::format("rank {} changed the values of {} while they "
                                                  "were being sent; wait for the transfer first",
                                                  rank, what));
}

}  // namespace parajoule::virtual_time

#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <fmt/format.h>

#include "base/fnv.h"

namespace parajoule::importers {

/// FNV-1a over 64 bits: tells contents apart, not forgeries.
class Fingerprint {
 public:
  void add(std::string_view bytes) { sum_ = base::fnv1a(bytes, sum_); }
  void add(double number) {
    add(std::string_view(reinterpret_cast<const char*>(&number), sizeof number));
  }
  std::string text() const { return fmt::format("{:016x}", sum_); }

 private:
  std::uint64_t sum_ = base::fnv_offset_basis;
};

}  // namespace parajoule::importers

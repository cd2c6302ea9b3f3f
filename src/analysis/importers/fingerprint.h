#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include <fmt/format.h>

namespace parajoule::importers {

/// FNV-1a over 64 bits: tells contents apart, not forgeries.
class Fingerprint {
 public:
  void add(std::string_view bytes) {
    for (const char byte : bytes) sum_ = (sum_ ^ std::uint8_t(byte)) * 0x100000001b3;
  }
  void add(double number) {
    add(std::string_view(reinterpret_cast<const char*>(&number), sizeof number));
  }
  std::string text() const { return fmt::format("{:016x}", sum_); }

 private:
  std::uint64_t sum_ = 0xcbf29ce484222325;
};

}  // namespace parajoule::importers

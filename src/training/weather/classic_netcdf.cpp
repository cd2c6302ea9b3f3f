#include "training/weather/classic_netcdf.h"

#include <algorithm>
#include <array>
#include <vector>

#include "base/error.h"

namespace parajoule::weather {

namespace {

constexpr std::int64_t most_size = std::int64_t(1) << 56;  // sums of a few do not overflow

[[noreturn]] void refuse_header() {
  throw base::Error(base::Fault::input, "is not a valid NetCDF file: its header is damaged");
}

std::int64_t times(std::int64_t a, std::int64_t b) {
  if (a != 0 && b > most_size / a) refuse_header();
  return a * b;
}

std::int64_t padded(std::int64_t bytes) { return (bytes + 3) / 4 * 4; }

std::int64_t size_of(std::int64_t type) {
  constexpr std::array<std::int64_t, 12> sizes = {0, 1, 1, 2, 4, 4, 8, 1, 2, 4, 8, 8};
  if (type < 1 || type >= std::int64_t(sizes.size())) refuse_header();
  return sizes[std::size_t(type)];
}

/// Thrown where the given bytes end.
struct Ended {};

class Header {
 public:
  explicit Header(std::string_view bytes) : left_(bytes) {
    if (!bytes.starts_with("CDF") || bytes.size() < 4) refuse_header();
    version_ = bytes[3];
    if (version_ != 1 && version_ != 2 && version_ != 5) refuse_header();
    left_.remove_prefix(4);
  }

  std::optional<std::int64_t> end() {
    records_ = whole(version_ == 5 ? 8 : 4, streaming);
    each([&] {
      skip_name();
      extents_.push_back(count());
    });
    skip_attributes();
    each([&] { add_variable(); });
    return records_ == streaming && !records_of_.empty() ? std::nullopt : std::optional(last());
  }

 private:
  struct Variable {
    std::int64_t begin;
    std::int64_t bytes;  // of one record, or of all
  };

  static constexpr std::int64_t streaming = -1;

  /// Big-endian; a number with all bits set is `all_bits`, if it may be.
  std::int64_t whole(std::size_t bytes, std::optional<std::int64_t> all_bits = {}) {
    if (left_.size() < bytes) throw Ended();
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < bytes; ++i) value = value << 8 | std::uint8_t(left_[i]);
    left_.remove_prefix(bytes);
    if (all_bits && value == ~std::uint64_t(0) >> (64 - 8 * bytes)) return *all_bits;
    if (value > std::uint64_t(most_size)) refuse_header();
    return std::int64_t(value);
  }
  std::int64_t count() { return whole(version_ == 5 ? 8 : 4); }

  void skip(std::int64_t bytes) {
    if (std::int64_t(left_.size()) < bytes) throw Ended();
    left_.remove_prefix(std::size_t(bytes));
  }
  void skip_name() { skip(padded(count())); }

  /// A list: a tag, how many, and those.
  template <class One>
  void each(One one) {
    whole(4);
    for (std::int64_t left = count(); left > 0; --left) one();
  }

  void skip_attributes() {
    each([&] {
      skip_name();
      const std::int64_t size = size_of(whole(4));
      skip(padded(times(size, count())));
    });
  }

  void add_variable() {
    skip_name();
    std::int64_t values = 1;
    bool has_records = false;
    for (std::int64_t i = 0, dimensions = count(); i < dimensions; ++i) {
      const std::int64_t dimension = count();
      if (dimension >= std::int64_t(extents_.size())) refuse_header();
      const std::int64_t extent = extents_[std::size_t(dimension)];
      has_records = has_records || (i == 0 && extent == 0);
      values = times(values, i == 0 && extent == 0 ? 1 : extent);
    }
    skip_attributes();
    const std::int64_t size = size_of(whole(4));
    count();  // the size again, which may not fit here
    const Variable variable{.begin = whole(version_ == 1 ? 4 : 8), .bytes = times(values, size)};
    (has_records ? records_of_ : fixed_).push_back(variable);
  }

  std::int64_t last() const {
    std::int64_t end = 0;
    for (const Variable& one : fixed_) end = std::max(end, one.begin + one.bytes);
    std::int64_t record = 0;
    for (const Variable& one : records_of_)
      record += records_of_.size() == 1 ? one.bytes : padded(one.bytes);
    for (const Variable& one : records_of_)
      if (records_ > 0) end = std::max(end, one.begin + times(records_ - 1, record) + one.bytes);
    return end;
  }

  std::string_view left_;
  char version_;
  std::int64_t records_ = 0;
  std::vector<std::int64_t> extents_;
  std::vector<Variable> fixed_;
  std::vector<Variable> records_of_;
};

}  // namespace

ClassicHeader classic_header(std::string_view bytes) {
  try {
    return {.whole = true, .end = Header(bytes).end()};
  } catch (const Ended&) {
    return {};
  }
}

}  // namespace parajoule::weather

#include "training/data/orientation.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace parajoule::data {
namespace {

/// From the upright picture to the stored one: axes are exchanged first, then reversed.
class Upright final : public PictureFile {
 public:
  Upright(std::unique_ptr<PictureFile> stored, int code)
      : stored_(std::move(stored)),
        transposed_(code >= 5),
        from_right_(code == 2 || code == 3 || code == 7 || code == 8),
        from_bottom_(code == 3 || code == 4 || code == 6 || code == 7) {}

  int width() const override { return transposed_ ? stored_->height() : stored_->width(); }
  int height() const override { return transposed_ ? stored_->width() : stored_->height(); }
  Traits traits() const override { return stored_->traits(); }

  /// An incomplete last pixel would become the first, and shift all others.
  bool shrinks() const override {
    return stored_->shrinks() && width() % 8 == 0 && height() % 8 == 0;
  }

  Part decode(const Box& box, int shrink, PixelMemory& memory) override {
    PixelMemory unturned;
    const Part from = stored_->decode(reversed(exchanged(box), 1), shrink, unturned);
    const Box to = exchanged(reversed(from.box, shrink));
    const auto room = memory.room(std::size_t(to.width) * std::size_t(to.height) * 3 + 16);
    std::uint8_t* out = room.data();
    for (int y = 0; y < to.height; ++y)
      for (int x = 0; x < to.width; ++x) out = std::copy_n(pixel(from, x, y), 3, out);
    return {.box = to, .shrink = shrink, .pixels = room, .warnings = from.warnings};
  }

 private:
  Box exchanged(const Box& box) const {
    return transposed_ ? Box{box.top, box.left, box.height, box.width} : box;
  }

  Box reversed(Box box, int shrink) const {
    if (from_right_) box.left = stored_->width() / shrink - box.right();
    if (from_bottom_) box.top = stored_->height() / shrink - box.bottom();
    return box;
  }

  const std::uint8_t* pixel(const Part& from, int x, int y) const {
    if (transposed_) std::swap(x, y);
    if (from_right_) x = from.box.width - 1 - x;
    if (from_bottom_) y = from.box.height - 1 - y;
    return &from.pixels[(std::size_t(y) * std::size_t(from.box.width) + std::size_t(x)) * 3];
  }

  std::unique_ptr<PictureFile> stored_;
  bool transposed_, from_right_, from_bottom_;
};

}  // namespace

// TIFF 6.0, section 2: the header points to a count and to entries of tag, type, count and value.
int exif_orientation(std::span<const std::uint8_t> tiff) {
  constexpr std::size_t tag = 274, long_type = 4, entry_bytes = 12;
  const auto read = [&](std::size_t at, std::size_t bytes) {
    std::size_t value = 0;
    if (at + bytes > tiff.size()) return value;
    for (std::size_t i = 0; i < bytes; ++i)
      value = value << 8 | tiff[at + (tiff[0] == 'M' ? i : bytes - 1 - i)];
    return value;
  };
  if (read(2, 2) != 42) return 1;
  const std::size_t directory = read(4, 4), count = read(directory, 2);
  for (std::size_t i = 0; i < count; ++i) {
    const std::size_t entry = directory + 2 + i * entry_bytes;
    if (read(entry, 2) != tag) continue;
    const std::size_t code = read(entry + 8, read(entry + 2, 2) == long_type ? 4 : 2);
    return code >= 1 && code <= 8 ? int(code) : 1;
  }
  return 1;
}

std::unique_ptr<PictureFile> upright(std::unique_ptr<PictureFile> stored) {
  const int code = stored->traits().orientation;
  if (code == 1) return stored;
  return std::make_unique<Upright>(std::move(stored), code);
}

}  // namespace parajoule::data

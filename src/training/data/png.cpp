// PNG by libpng.

#include <algorithm>
#include <csetjmp>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <png.h>

#include "base/error.h"
#include "training/data/orientation.h"
#include "training/data/picture_file.h"

namespace parajoule::data {
namespace {

class Png final : public PictureFile {
 public:
  /// Reads the header. `background`: as in `Decoding`.
  Png(std::span<const std::uint8_t> bytes, std::optional<std::uint8_t> background);
  ~Png() override;

  int width() const override { return width_; }
  int height() const override { return height_; }
  Traits traits() const override;
  bool shrinks() const override { return false; }
  Part decode(const Box& box, int shrink, PixelMemory& memory) override;

 private:
  struct Decoder;
  std::unique_ptr<Decoder> decoder_;
  int width_ = 0;
  int height_ = 0;
};

/// libpng leaves its functions by a jump: each call of it lies within `guarded`, which throws.
struct Png::Decoder {
  png_structp png = nullptr;
  png_infop header = nullptr;
  std::span<const std::uint8_t> rest;  // not yet read
  char message[120] = {};
  int warnings = 0;
  Traits traits;
  std::optional<std::uint8_t> background;  // none: rows are read without alpha

  ~Decoder() { png_destroy_read_struct(&png, &header, nullptr); }

  template <class Call>
  void guarded(Call call) {
    if (setjmp(png_jmpbuf(png)) != 0) throw base::Error(base::Fault::input, message);
    call();
  }

  static void on_error(png_structp png, png_const_charp message) {
    auto& decoder = *static_cast<Decoder*>(png_get_error_ptr(png));
    std::snprintf(decoder.message, sizeof decoder.message, "%s", message);
    png_longjmp(png, 1);
  }

  static void on_warning(png_structp png, png_const_charp) {
    ++static_cast<Decoder*>(png_get_error_ptr(png))->warnings;
  }

  static void on_read(png_structp png, png_bytep into, std::size_t count) {
    auto& decoder = *static_cast<Decoder*>(png_get_io_ptr(png));
    if (count > decoder.rest.size()) png_error(png, "cut short");
    std::memcpy(into, decoder.rest.data(), count);
    decoder.rest = decoder.rest.subspan(count);
  }

  void read_traits() {
    traits.alpha = (png_get_color_type(png, header) & PNG_COLOR_MASK_ALPHA) != 0 ||
                   png_get_valid(png, header, PNG_INFO_tRNS) != 0;
    traits.sixteen_bits = png_get_bit_depth(png, header) == 16;
    png_uint_32 count = 0;
    if (png_bytep exif = nullptr; png_get_eXIf_1(png, header, &count, &exif) != 0)
      traits.orientation = exif_orientation({exif, count});
  }

  /// RGBA becomes RGB in place. libpng's own blending would depend on the gamma of the file.
  static void blend(std::span<std::uint8_t> pixels, int grey) {
    for (std::size_t i = 0; i < pixels.size() / 4; ++i) {
      const int alpha = pixels[4 * i + 3];
      for (std::size_t c = 0; c < 3; ++c)
        pixels[3 * i + c] =
            std::uint8_t((pixels[4 * i + c] * alpha + grey * (255 - alpha) + 127) / 255);
    }
  }

  void read_header() {
    png_set_read_fn(png, this, on_read);
    png_read_info(png, header);
    read_traits();
    if (!traits.alpha) background.reset();
    png_set_expand(png);
    png_set_scale_16(png);
    if (!background) png_set_strip_alpha(png);
    png_set_gray_to_rgb(png);
  }
};

Png::Png(std::span<const std::uint8_t> bytes, std::optional<std::uint8_t> background)
    : decoder_(std::make_unique<Decoder>()) {
  Decoder& decoder = *decoder_;
  decoder.rest = bytes;
  decoder.background = background;
  decoder.png = png_create_read_struct(PNG_LIBPNG_VER_STRING, &decoder, Decoder::on_error,
                                       Decoder::on_warning);
  base::ensure(decoder.png, "libpng is the version its header says");
  decoder.header = png_create_info_struct(decoder.png);
  base::ensure(decoder.header, "libpng has memory for a header");
  decoder.guarded([&] { decoder.read_header(); });
  check_extent(png_get_image_width(decoder.png, decoder.header),
               png_get_image_height(decoder.png, decoder.header));
  width_ = int(png_get_image_width(decoder.png, decoder.header));
  height_ = int(png_get_image_height(decoder.png, decoder.header));
}

Png::~Png() = default;

Traits Png::traits() const { return decoder_->traits; }

// Whole rows are unpacked from the top on. An interlaced picture is unpacked whole.
Part Png::decode(const Box& box, int shrink, PixelMemory& memory) {
  base::ensure(shrink == 1, "PNG has one scale");
  Decoder& decoder = *decoder_;
  const std::size_t samples = decoder.background ? 4 : 3;
  const std::size_t stride = std::size_t(width_) * samples;
  int passes = 1;
  decoder.guarded([&] {
    passes = png_set_interlace_handling(decoder.png);
    png_read_update_info(decoder.png, decoder.header);
  });
  base::ensure(png_get_rowbytes(decoder.png, decoder.header) == stride, "rows are RGB");
  const Box part = passes > 1 ? Box{0, 0, width_, height_} : Box{0, box.top, width_, box.height};
  const std::size_t count = stride * std::size_t(part.height);
  const std::span<std::uint8_t> room = memory.room(count + 16 + stride);
  decoder.guarded([&] {
    for (int y = 0; y < part.top; ++y) png_read_row(decoder.png, room.data() + count + 16, nullptr);
    for (int pass = 0; pass < passes; ++pass)
      for (int y = 0; y < part.height; ++y)
        png_read_row(decoder.png, room.data() + std::size_t(y) * stride, nullptr);
  });
  if (decoder.background) Decoder::blend(room.first(count), *decoder.background);
  return {
      .box = part, .pixels = room.first(count / samples * 3 + 16), .warnings = decoder.warnings};
}

}  // namespace

std::unique_ptr<PictureFile> open_png(std::span<const std::uint8_t> bytes,
                                      std::optional<std::uint8_t> background) {
  return std::make_unique<Png>(bytes, background);
}

}  // namespace parajoule::data

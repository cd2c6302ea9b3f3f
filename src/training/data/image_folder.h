#pragma once

// Pictures in folders named after their classes, or in one folder with a list of their classes, as
// ImageNet comes; unpacked or in tars.

#include <cstdint>
#include <filesystem>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/settings.h"
#include "training/data/crop.h"
#include "training/data/dataset.h"
#include "training/data/image_index.h"
#include "training/data/normalise.h"
#include "training/data/picture_file.h"

namespace parajoule::data {

/// In training a random part of a picture is resized to a square and mirrored
/// half of the time; in evaluation the picture is resized and its central square taken.
class ImageFolder final : public Pictures {
 public:
  struct Looks {
    int size = 224;          ///< of the square, in pixels
    int shorter_side = 256;  ///< of the picture the central square is taken from, at least `size`
    RandomCrop crop = {};
    bool flip = true;
    Normalisation normalisation = {};  ///< of three channels
    Decoding decoding = {};

    /// Of the options of `images`. Throws Error{usage}.
    static Looks of(const base::Settings& settings);
  };

  /// `class_names` gives the classes their numbers; a folder named otherwise is an Error{input}.
  ImageFolder(ImageIndex index, std::vector<std::string> class_names, const Looks& looks);
  /// Pictures without folders of classes. `labels`: of each.
  ImageFolder(ImageIndex index, std::vector<std::string> class_names,
              std::vector<std::int64_t> labels, const Looks& looks);

  std::int64_t size() const override { return index_.size(); }
  Shape shape() const override { return {3, looks_.size, looks_.size}; }
  const std::vector<std::string>& class_names() const override { return class_names_; }
  std::int64_t label(std::int64_t index) const override;
  Sample read(std::int64_t index, const View& view, std::span<float> out) const override;
  Picture picture(std::int64_t index) const override;

  const ImageIndex& files() const { return index_; }
  const Looks& looks() const { return looks_; }

  /// What part of a picture of this extent a view shows.
  Window window(std::int64_t index, const View& view, int width, int height) const;

 private:
  /// What one thread needs to read one picture.
  struct Desk {
    std::vector<std::uint8_t> file;
    PixelMemory pixels;
    std::vector<float> row;
  };
  class Lent;

  ImageIndex index_;
  std::vector<std::string> class_names_;
  bool in_classes_;
  std::vector<std::int64_t> labels_;  // of the folder's classes, or of each picture
  Looks looks_;
  mutable std::mutex mutex_;  // guards the desks that are free
  mutable std::vector<std::unique_ptr<Desk>> desks_;
};

}  // namespace parajoule::data

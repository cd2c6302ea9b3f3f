#include "training/data/image_folder.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/error.h"
#include "base/nearest.h"
#include "base/seed.h"
#include "training/data/resize.h"
#include "training/data/sets.h"

namespace parajoule::data {

namespace {

base::Error named(const std::filesystem::path& path, const base::Error& error) {
  return {error.fault, fmt::format("{}: {}", path.string(), error.what())};
}

std::vector<std::int64_t> numbers_of(const ImageIndex& index,
                                     const std::vector<std::string>& class_names) {
  std::vector<std::int64_t> numbers;
  for (const std::string& name : index.class_names()) {
    const auto found = std::ranges::lower_bound(class_names, name);
    if (found == class_names.end() || *found != name)
      throw base::Error(base::Fault::input,
                        fmt::format("{}: not one of the {} classes of the training set",
                                    (index.path() / name).string(), class_names.size()));
    numbers.push_back(found - class_names.begin());
  }
  return numbers;
}

/// Returns the pages beyond 2 MiB to the system, or each thread would keep those of the largest
/// picture. Freeing them would not do: the trainer tells malloc to keep all memory.
void release_excess(std::span<std::uint8_t> buffer) {
  constexpr std::size_t kept = std::size_t(2) << 20;
  if (buffer.size() <= kept) return;
  const auto page = std::size_t(getpagesize());
  void* begin = buffer.data() + kept;
  std::size_t bytes = buffer.size() - kept;
  if (std::align(page, page, begin, bytes)) madvise(begin, bytes / page * page, MADV_DONTNEED);
}

}  // namespace

/// A desk for as long as one picture is read.
class ImageFolder::Lent {
 public:
  explicit Lent(const ImageFolder& folder) : folder_(folder) {
    const std::lock_guard lock(folder.mutex_);
    if (folder.desks_.empty()) {
      desk_ = std::make_unique<Desk>();
    } else {
      desk_ = std::move(folder.desks_.back());
      folder.desks_.pop_back();
    }
  }
  ~Lent() {
    release_excess(desk_->file);
    release_excess(desk_->pixels.used());
    const std::lock_guard lock(folder_.mutex_);
    folder_.desks_.push_back(std::move(desk_));
  }
  Lent(const Lent&) = delete;
  Lent& operator=(const Lent&) = delete;
  Desk* operator->() { return desk_.get(); }

 private:
  const ImageFolder& folder_;
  std::unique_ptr<Desk> desk_;
};

ImageFolder::ImageFolder(ImageIndex index, std::vector<std::string> class_names, const Looks& looks)
    : index_(std::move(index)),
      class_names_(std::move(class_names)),
      in_classes_(true),
      labels_(numbers_of(index_, class_names_)),
      looks_(looks) {}

ImageFolder::ImageFolder(ImageIndex index, std::vector<std::string> class_names,
                         std::vector<std::int64_t> labels, const Looks& looks)
    : index_(std::move(index)),
      class_names_(std::move(class_names)),
      in_classes_(false),
      labels_(std::move(labels)),
      looks_(looks) {
  base::ensure(std::int64_t(labels_.size()) == size(), "each picture has its label");
}

std::int64_t ImageFolder::label(std::int64_t index) const {
  const std::int64_t of_folder = index_.label(index);
  return labels_[std::size_t(in_classes_ ? of_folder : index)];
}

Window ImageFolder::window(std::int64_t index, const View& view, int width, int height) const {
  if (!view.augmented) return central(width, height, looks_.shorter_side, looks_.size);
  base::Stream stream = base::stream(view.augmented->seed, base::Purpose::augmentation,
                                     std::uint64_t(view.augmented->epoch), std::uint64_t(index));
  const bool mirrored = stream.uniform() < 0.5;
  Window window =
      resized(random_crop(width, height, looks_.crop, stream), looks_.size, looks_.size);
  window.mirrored = mirrored && looks_.flip;
  return window;
}

Sample ImageFolder::read(std::int64_t index, const View& view, std::span<float> out) const {
  base::ensure(out.size() == shape().count(), "there is room for one sample");
  Lent desk(*this);
  index_.read(index, desk->file);
  try {
    const auto picture = open_picture(desk->file, looks_.decoding);
    const Window window = this->window(index, view, picture->width(), picture->height());
    const int shrink = picture->shrinks() ? shrink_for(window) : 1;
    const Part part = picture->decode(seen(window), shrink, desk->pixels);
    resize(part, window, desk->row, {out, view.axes, looks_.normalisation});
    return {.label = label(index), .warnings = part.warnings};
  } catch (const base::Error& error) {
    throw named(index_.file(index), error);
  }
}

Picture ImageFolder::picture(std::int64_t index) const {
  Lent desk(*this);
  index_.read(index, desk->file);
  try {
    const auto file = open_picture(desk->file, looks_.decoding);
    const Box whole{.width = file->width(), .height = file->height()};
    const Part part = file->decode(whole, 1, desk->pixels);
    base::ensure(part.box == whole, "a whole picture is decoded whole");
    const std::size_t count = std::size_t(whole.width) * std::size_t(whole.height) * 3;
    return {.height = whole.height,
            .width = whole.width,
            .channels = 3,
            .pixels = {part.pixels.begin(), part.pixels.begin() + std::ptrdiff_t(count)},
            .warnings = part.warnings};
  } catch (const base::Error& error) {
    throw named(index_.file(index), error);
  }
}

}  // namespace parajoule::data

// ImageNet (O. Russakovsky et al., "ImageNet Large Scale Visual Recognition Challenge", IJCV 2015)
// as it comes or as usually unpacked, or any pictures sorted into folders by class.

#include <algorithm>
#include <filesystem>
#include <initializer_list>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "training/data/ground_truth.h"
#include "training/data/image_folder.h"
#include "training/data/sets.h"

namespace parajoule::data {

namespace {

struct Bounds {
  double least;
  double most;
};

Bounds bounds(const base::Settings& settings, std::string_view key) {
  const std::vector<double>& given = settings.numbers(key);
  if (given.size() != 2 || !(0 < given[0]) || !(given[0] <= given[1]))
    throw base::Error(base::Fault::usage,
                      fmt::format("images.{} = [{}] must be a minimum and a maximum, both above 0",
                                  key, fmt::join(given, ", ")));
  return {given[0], given[1]};
}

}  // namespace

ImageFolder::Looks ImageFolder::Looks::of(const base::Settings& settings) {
  const Bounds scale = bounds(settings, "scale");
  const Bounds ratio = bounds(settings, "ratio");
  if (scale.most > 1)
    throw base::Error(
        base::Fault::usage,
        fmt::format("images.scale has a maximum of {}; it can be at most 1, the whole image",
                    scale.most));
  ImageFolder::Looks looks{.size = int(settings.whole("size")),
                           .shorter_side = int(settings.whole("resize")),
                           .crop = {.least_scale = scale.least,
                                    .most_scale = scale.most,
                                    .least_ratio = ratio.least,
                                    .most_ratio = ratio.most},
                           .flip = settings.flag("flip"),
                           .normalisation = Normalisation::of("images", settings, 3)};
  if (looks.shorter_side < looks.size)
    throw base::Error(base::Fault::usage,
                      fmt::format("images.resize = {} is below images.size = {}",
                                  looks.shorter_side, looks.size));
  looks.decoding.upright = settings.word("orientation") == "exif";
  if (const std::string& colour = settings.word("background"); colour != "none")
    looks.decoding.background = colour == "white" ? 255 : 0;
  return looks;
}

namespace {

/// What is wrong with a folder, with the keys that name it.
template <class Read>
auto naming(std::string_view key, Read&& read) {
  try {
    return read();
  } catch (const base::Error& error) {
    throw base::Error(error.fault,
                      fmt::format("{}; see images.folder and images.{}", error.what(), key));
  }
}

/// If the folder that `key` names is missing, suggests one beside it that has a usual name.
void suggest_folder(const base::Settings& settings, std::string_view key,
                    std::initializer_list<std::string_view> usual) {
  const std::filesystem::path folder = settings.word("folder");
  std::error_code none;
  if (std::filesystem::exists(folder / settings.word(key), none)) return;
  for (const std::string_view name : usual)
    if (std::filesystem::is_directory(folder / name, none))
      throw base::Error(
          base::Fault::input,
          fmt::format("{}: no such folder; to use {}, set images.{} = \"{}\"",
                      (folder / settings.word(key)).string(), (folder / name).string(), key, name));
}

/// Tiny ImageNet has its validation images in val/images, which is no class.
ImageIndex validation_index(const std::filesystem::path& path,
                            const std::vector<std::string>& classes) {
  ImageIndex index(path);
  std::error_code none;
  if (index.class_names() == std::vector<std::string>{"images"} &&
      !std::ranges::binary_search(classes, "images") && std::filesystem::is_directory(path, none))
    return ImageIndex(path / "images");
  return index;
}

/// `classes`: of training.
std::unique_ptr<Dataset> open_validation(const base::Settings& settings, ImageIndex index,
                                         std::vector<std::string> classes,
                                         const ImageFolder::Looks& looks) {
  const std::string truth = settings.word("ground_truth");
  const bool in_classes = !index.class_names().empty();
  if (in_classes && !truth.empty())
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has a folder for each class, so images.ground_truth = '{}' "
                                  "is not used; leave it out",
                                  index.path().string(), truth));
  if (in_classes) return std::make_unique<ImageFolder>(std::move(index), std::move(classes), looks);
  if (truth.empty())
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has no folders of classes; set images.ground_truth to the "
                                  "file with the class of each image",
                                  index.path().string()));
  std::vector<std::int64_t> labels =
      ground_truth(std::filesystem::path(settings.word("folder")) / truth, index, classes);
  return std::make_unique<ImageFolder>(std::move(index), std::move(classes), std::move(labels),
                                       looks);
}

std::unique_ptr<Dataset> open_images(const base::Settings& settings, Split split) {
  if (settings.word("folder").empty())
    throw base::Error(base::Fault::usage,
                      "images.folder is not set; it should contain train/CLASS/* and val/CLASS/*");
  const ImageFolder::Looks looks = ImageFolder::Looks::of(settings);
  const std::filesystem::path folder = settings.word("folder");
  const std::filesystem::path training = folder / settings.word("training");
  suggest_folder(settings, "training", {"train", "Train", "training", "Training"});
  auto classes = naming("training", [&] { return classes_in(training); });
  if (split == Split::training)
    return naming("training", [&] {
      return std::make_unique<ImageFolder>(ImageIndex(training), std::move(classes), looks);
    });
  suggest_folder(settings, "validation",
                 {"val", "Val", "valid", "Valid", "validation", "Validation", "test", "Test",
                  "testing", "Testing"});
  return naming("validation", [&] {
    ImageIndex index = validation_index(folder / settings.word("validation"), classes);
    return open_validation(settings, std::move(index), std::move(classes), looks);
  });
}

std::vector<base::Option> preprocessing_options() {
  using Of = base::Option::Kind;
  return {
      {.name = "size",
       .kind = Of::whole,
       .fallback = "224",
       .help = "height and width of a sample, in pixels",
       .least = 1,
       .most = 4096},
      {.name = "resize",
       .kind = Of::whole,
       .fallback = "256",
       .help = "in evaluation: length of the shorter side after resizing, before the centre "
               "crop, in pixels",
       .least = 1,
       .most = 8192},
      {.name = "scale",
       .kind = Of::numbers,
       .fallback = "[0.08, 1.0]",
       .help = "in training: minimum and maximum area of the random crop, as a fraction of "
               "the image"},
      {.name = "ratio",
       .kind = Of::numbers,
       .fallback = "[0.75, 1.3333333333333333]",
       .help = "in training: minimum and maximum ratio of width to height of the random crop"},
      {.name = "flip",
       .kind = Of::flag,
       .fallback = "true",
       .help = "in training: flip half of the images horizontally"},
      {.name = "mean",
       .kind = Of::numbers,
       .fallback = "[0.485, 0.456, 0.406]",
       .help = "mean of each channel, for normalisation; pixel values are from 0 to 1"},
      {.name = "deviation",
       .kind = Of::numbers,
       .fallback = "[0.229, 0.224, 0.225]",
       .help =
           "standard deviation of each channel, for normalisation; pixel values are from 0 to 1"},
      {.name = "orientation",
       .kind = Of::word,
       .fallback = "exif",
       .help = "use photos as they are stored, or turn them upright as their EXIF header says",
       .choices = {"stored", "exif"}},
      {.name = "background",
       .kind = Of::word,
       .fallback = "white",
       .help = "colour behind transparent pixels; none: the alpha channel is dropped",
       .choices = {"none", "white", "black"}}};
}

}  // namespace

Kind images() {
  using Of = base::Option::Kind;
  Kind kind{.name = "images",
            .summary = "JPEG and PNG images in folders or tars: train/CLASS/*, val/CLASS/*",
            .options = {{.name = "folder",
                         .kind = Of::word,
                         .fallback = "",
                         .help = "folder that contains train and val"},
                        {.name = "training",
                         .kind = Of::word,
                         .fallback = "train",
                         .help = "subfolder or tar file with the training images"},
                        {.name = "validation",
                         .kind = Of::word,
                         .fallback = "val",
                         .help = "subfolder or tar file with the validation images"},
                        {.name = "ground_truth",
                         .kind = Of::word,
                         .fallback = "",
                         .help = "file in `folder` that gives each validation image's class, if "
                                 "the images are not sorted into class folders"}},
            .open = open_images};
  for (const base::Option& option : preprocessing_options()) kind.options.push_back(option);
  return kind;
}

}  // namespace parajoule::data

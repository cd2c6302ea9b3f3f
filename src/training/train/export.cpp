// Trained weights as a folder that Transformers or timm loads.

#include <algorithm>
#include <cmath>
#include <memory>
#include <optional>

#include <fmt/format.h>

#include "base/archive_views.h"
#include "base/model_config.h"
#include "runs/experiment/pretrained.h"
#include "training/data/safetensors.h"
#include "training/nn/catalog.h"
#include "training/train/inference.h"
#include "training/train/learnt.h"
#include "training/train/pretrained.h"

namespace parajoule::train {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;

/// What a library needs besides the tensors: its names for them, and JSON files by their names.
struct ModelFolder {
  Naming naming = Naming::ours;
  std::map<std::string, json> files = {};
};

/// A view that holds all of `entry` in memory from its first read until its last byte is read.
base::Archive::Entry buffered(const base::Archive::Entry& entry) {
  const auto held = std::make_shared<std::optional<base::Archive::Entry>>();
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    if (!*held) *held = entry.owning();
    (*held)->read(offset, to);
    if (offset + to.size() == entry.size()) held->reset();
  };
  return {entry.element, entry.shape, {}, source};
}

/// A file of the model that the weights were fine-tuned from; null if there is none.
json starting_config(const Inference& inference, std::string_view name = "config.json") {
  const auto start =
      experiment::pretrained_origin(inference.weights, inference.experiment.checkpoints);
  return start ? base::read_config(experiment::config_of(*start, name)) : json();
}

/// Transformers fails on texts beyond the context, unless generation knows its length.
ModelFolder transformers_gpt2(const Inference& inference, std::int64_t vocabulary) {
  const experiment::Experiment& e = inference.experiment;
  json config = {{"model_type", "gpt2"}, {"architectures", {"GPT2LMHeadModel"}}};
  for (const auto& [option, key] : experiment::gpt2_sizes)
    config[key] = e.model.settings.whole(option);
  config["vocab_size"] = vocabulary;
  for (const char* key : {"resid_pdrop", "embd_pdrop", "attn_pdrop"})
    config[key] = e.model.settings.number("dropout");
  // Transformers' default for these two is 50256, which only suits GPT-2's tokens, perhaps padded.
  const bool of_gpt2 = vocabulary > 50256 && vocabulary <= 51200;
  config["bos_token_id"] = config["eos_token_id"] = of_gpt2 ? json(50256) : json();
  const json start = starting_config(inference);
  json generation = starting_config(inference, "generation_config.json");
  if (!generation.is_object()) generation = json::object();
  for (const char* key : {"bos_token_id", "eos_token_id", "pad_token_id"}) {
    if (start.contains(key) && start[key].is_primitive()) config[key] = start[key];
    if (config.contains(key)) generation.emplace(key, config[key]);
  }
  generation.erase("_from_model_config");
  if (!start.contains("n_positions") || start["n_positions"] != config["n_positions"])
    generation["max_length"] = config["n_positions"];
  return {Naming::transformers_gpt2,
          {{"config.json", config}, {"generation_config.json", generation}}};
}

/// The shorter side of an image before its centre is cropped.
std::int64_t resized(const experiment::Experiment& e, const LearntImages& images) {
  return e.data.name == "images" ? e.data.settings.whole("resize") : images.shape.height;
}

std::vector<double> of_channels(const experiment::Experiment& e, const LearntImages& images,
                                std::string_view option) {
  std::vector<double> values = e.data.settings.numbers(option);
  values.resize(std::size_t(images.shape.channels), double(values.at(0)));
  return values;
}

ModelFolder transformers_resnet(const experiment::Experiment& e, const LearntImages& images,
                                const experiment::ResNetDepths& resnet) {
  const std::int64_t width = e.model.settings.whole("width");
  const std::int64_t first = resnet.layer_type == "basic" ? width : 4 * width;
  json config = {{"model_type", "resnet"},
                 {"architectures", {"ResNetForImageClassification"}},
                 {"layer_type", resnet.layer_type},
                 {"depths", resnet.depths},
                 {"num_channels", images.shape.channels},
                 {"embedding_size", width},
                 {"hidden_sizes", {first, 2 * first, 4 * first, 8 * first}}};
  for (std::size_t i = 0; i < images.classes.size(); ++i) {
    config["id2label"][fmt::to_string(i)] = images.classes[i];
    config["label2id"][images.classes[i]] = i;
  }
  // BiT's processor resizes and crops as we do at every size; that of ConvNeXt only below 384.
  const json processor = {
      {"image_processor_type", "BitImageProcessor"},
      {"size", {{"shortest_edge", resized(e, images)}}},
      {"crop_size", {{"height", images.shape.height}, {"width", images.shape.width}}},
      {"resample", 2},  // bilinear
      {"do_convert_rgb", images.shape.channels == 3},
      {"image_mean", of_channels(e, images, "mean")},
      {"image_std", of_channels(e, images, "deviation")}};
  return {Naming::transformers_resnet,
          {{"config.json", config}, {"preprocessor_config.json", processor}}};
}

ModelFolder timm_model(const experiment::Experiment& e, const LearntImages& images, Naming naming) {
  const auto [channels, height, width] = images.shape;
  // timm divides by this fraction and rounds down, which must not lose a pixel.
  const double crop = std::nextafter(double(height) / double(resized(e, images)), 0);
  const json config = {{"architecture", e.model.name},
                       {"num_classes", images.classes.size()},
                       {"label_names", images.classes},
                       {"model_args", {{"in_chans", channels}}},
                       {"pretrained_cfg",
                        {{"input_size", {channels, height, width}},
                         {"crop_pct", crop},
                         {"interpolation", "bilinear"},
                         {"mean", of_channels(e, images, "mean")},
                         {"std", of_channels(e, images, "deviation")},
                         {"first_conv", naming == Naming::ours ? "conv1" : "features.0"},
                         {"classifier", naming == Naming::ours ? "fc" : "head.fc"}}}};
  return {naming, {{"config.json", config}}};
}

/// The folders that can be written, by their formats.
std::map<std::string, ModelFolder> classifier_folders(const experiment::Experiment& e,
                                                      const LearntImages& images) {
  using experiment::resnets;
  const base::Settings& model = e.model.settings;
  std::map<std::string, ModelFolder> folders;
  const auto* resnet = std::ranges::find(resnets, e.model.name, &experiment::ResNetDepths::model);
  if (resnet != resnets.end() && model.word("norm") == "batch" &&
      model.word("stem") == "imagenet") {
    folders["transformers"] = transformers_resnet(e, images, *resnet);
    if (model.whole("width") == 64) folders["timm"] = timm_model(e, images, Naming::ours);
  }
  if (e.model.name.starts_with("vgg") && model.whole("width") == 64 &&
      model.whole("hidden") == 4096 && images.shape.height / 32 == 7)
    folders["timm"] = timm_model(e, images, Naming::timm_vgg);
  return folders;
}

void write_folder(const fs::path& to, const ModelFolder& folder, const base::Archive& values) {
  base::Archive tensors;
  for (const auto& [name, entry] : values.entries()) {
    const std::string theirs = name_in(folder.naming, name);
    tensors.put(theirs,
                stored_by(folder.naming, name, base::converted(entry, base::Element::float32)));
    if (name.ends_with(".running_var"))
      tensors.put(theirs.substr(0, theirs.rfind('.')) + ".num_batches_tracked",
                  {base::Element::int64, {}, std::vector<std::byte>(sizeof(std::int64_t))});
  }
  data::write_safetensors(to / "model.safetensors", tensors);
  for (const auto& [name, content] : folder.files)
    base::write_text(to / name, base::json_text(content, 2) + '\n');
}

}  // namespace

std::string export_weights(Inference inference, const fs::path& to, std::string format) {
  Weights weights = adopt_weights(inference);
  const experiment::Experiment& e = inference.experiment;
  const nn::Model& model = nn::model(e.model.name);
  nn::Usual sizes = model.usual;
  std::map<std::string, ModelFolder> folders;
  if (sizes.output == nn::Output::tokens) {
    sizes.outputs = int(learnt_text(weights.learnt).vocabulary);
    folders["transformers"] = transformers_gpt2(inference, sizes.outputs);
  } else if (sizes.output == nn::Output::classes) {
    const LearntImages images = images_for(inference, weights);
    sizes.input = {images.shape.channels, images.shape.height, images.shape.width};
    sizes.outputs = int(images.classes.size());
    folders = classifier_folders(e, images);
  }
  if (weights.pretrained) {
    nn::Net net = model.make(e.model.settings, sizes.input, sizes.outputs);
    weights.values = fit(weights, net, {inference.weights}).values;
    // GPT-2's matrices are transposed twice, which would read the file one value at a time.
    for (auto& [name, entry] : weights.values.entries())
      if (name.starts_with("h.") && entry.shape.size() == 2) entry = buffered(entry);
  }
  const bool timm_first =
      folders.size() == 1 || starting_config(inference).contains("architecture");
  if (format.empty()) format = folders.contains("timm") && timm_first ? "timm" : "transformers";
  if (format != "pytorch" && !folders.contains(format))
    throw experiment::wrong(fmt::format(
        "{} has no model like this {} (docs/fine-tuning.md); use --format {}", format, e.model.name,
        folders.empty() ? "pytorch for the tensors alone" : folders.begin()->first));
  write_folder(to, folders[format], weights.values);
  return format;
}

}  // namespace parajoule::train

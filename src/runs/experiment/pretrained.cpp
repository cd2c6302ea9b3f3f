#include "runs/experiment/pretrained.h"

#include <algorithm>
#include <set>

#include "base/file_kind.h"
#include "base/find_files.h"
#include "base/hub.h"
#include "base/model_config.h"
#include "base/plain_file.h"
#include "runs/experiment/data_sets.h"
#include "runs/launch/run_folder.h"

namespace parajoule::experiment {
namespace {

namespace fs = std::filesystem;
using base::ModelConfig;
using nlohmann::json;

/// These keys change what a model computes, and ours computes only what their `defaults` give.
void require_defaults(const ModelConfig& config, std::string_view defaults) {
  const json usual = base::parse_json(defaults);
  for (const auto& [key, value] : usual.items())
    if (const json& given = config[key.c_str()]; !given.is_null() && given != value)
      config.refuse_value(key.c_str(), base::json_text(value) + " for Parajoule's model");
}

/// The options of one config.json, and of the preprocessor_config.json beside it.
class ImpliedOptions {
 public:
  ImpliedOptions(Collected& collected, const fs::path& file) : collected_(collected), file_(file) {}

  void add() {
    const json whole = base::read_config(file_);
    const ModelConfig config(whole, "{}", file_);
    if (std::error_code none;
        whole.is_null() && fs::exists(config_of(file_, "adapter_config.json"), none))
      config.refuse(
          "is missing, as this is only an adapter of PEFT; save the whole model with "
          "model.merge_and_unload().save_pretrained(FOLDER)");
    if (config["model_type"] == "gpt2") return gpt2(whole);
    if (config["model_type"] == "resnet") return resnet(whole);
    if (config["architecture"].is_string()) return timm(whole);
    if (!config["model_type"].is_null())
      config.refuse_value("model_type",
                          "gpt2 or resnet; train others in your PyTorch program (docs/pytorch.md)");
  }

 private:
  void suggest(const std::string& table, const std::string& key, const base::Value& value) {
    if (!collected_.table(table).contains(key))
      collected_.add({table, key, value, file_}, Origin::config);
  }

  void choose(const std::string& model, const std::string& data) {
    suggest("", "model", model);
    suggest("", "data", data);
    if (collected_.chosen("model") != model)
      throw wrong(fmt::format("model = {}: {} describes a {}; leave out the key `model`",
                              collected_.chosen("model"), file_, model));
  }

  void gpt2(const json& whole) {
    const ModelConfig config(whole, R"({"n_layer": 12, "n_embd": 768, "n_head": 12,
      "n_positions": 1024, "vocab_size": 50257})",
                             file_);
    require_defaults(config, R"({"layer_norm_epsilon": 1e-5, "scale_attn_weights": true,
      "scale_attn_by_inverse_layer_idx": false, "tie_word_embeddings": true})");
    if (const json& gelu = config["activation_function"];
        gelu != "gelu_pytorch_tanh" && gelu != "gelu_fast")  // the same function
      require_defaults(config, R"({"activation_function": "gelu_new"})");
    choose("gpt2", "tokens");
    for (const auto& [option, key] : gpt2_sizes) suggest("gpt2", option, config.whole(key));
    if (const json& dropout = config["resid_pdrop"]; dropout.is_number())
      suggest("gpt2", "dropout", dropout.get<double>());
    // The number of heads shows in no tensor's shape.
    if (const auto& heads = collected_.table("gpt2").at("heads");
        heads.value != base::Value(config.whole("n_head")))
      throw wrong(fmt::format("{}: gpt2.heads = {}: the model of {} has {}; leave out the option",
                              heads.place, base::written(heads.value), file_,
                              config.whole("n_head")));
  }

  void resnet(const json& whole) {
    const ModelConfig config(
        whole, R"({"embedding_size": 64, "depths": [3, 4, 6, 3], "layer_type": "bottleneck"})",
        file_);
    require_defaults(config, R"({"hidden_act": "relu", "downsample_in_first_stage": false,
      "downsample_in_bottleneck": false})");
    const auto* const known = std::ranges::find_if(resnets, [&](const ResNetDepths& one) {
      return config["layer_type"] == json(one.layer_type) && config["depths"] == json(one.depths);
    });
    if (known == resnets.end())
      config.refuse("depths and layer_type must be those of ResNet-18, -34, -50, -101 or -152");
    choose(std::string(known->model), "images");
    suggest(std::string(known->model), "width", config.whole("embedding_size"));
    file_ = fs::path(file_).replace_filename("preprocessor_config.json");
    image_processor(base::read_config(file_));
  }

  void image_processor(const json& whole) {
    const ModelConfig config(whole, "{}", file_);
    const bool plain = config["do_normalize"] == false;
    const json zero = 0, one = 1;
    double white = 1;
    if (config.positive("rescale_factor"))
      white = float(255 * config["rescale_factor"].get<double>());
    if (config["do_rescale"] == false) white = 255;
    per_channel("mean", plain ? zero : config["image_mean"], white);
    per_channel("deviation", plain ? one : config["image_std"], white);
    if (config["size"].is_null()) return;
    const auto side = [&](const char* key) {
      if (!config[key].is_object()) return config.whole(key);
      const ModelConfig sides(config[key], "{}", file_);
      if (!sides["height"].is_null() && sides.whole("height") != sides.whole("width"))
        need_own_size(config);
      return sides.whole(sides["height"].is_null() ? "shortest_edge" : "height");
    };
    const std::int64_t size = side("size");
    if (!config["crop_size"].is_null() && config["do_center_crop"] != false)
      return crop(side("crop_size"), double(side("crop_size")) / double(size));
    // ConvNeXt's processor, the usual one of ResNets, crops only below 384 pixels.
    crop(size, size < 384 && !config["size"].contains("height") ? crop_fraction(config) : 1);
  }

  void timm(const json& whole) {
    const ModelConfig config(whole, "{}", file_);
    const std::string name = config["architecture"];
    if (!std::ranges::contains(resnets, name, &ResNetDepths::model) && name != "vgg11" &&
        name != "vgg16" && name != "vgg19")
      config.refuse_value("architecture", "resnet18, 34, 50, 101 or 152, or vgg11, 16 or 19");
    for (const json* keys : {&whole, &config["model_args"]})
      require_defaults({*keys, "{}", file_}, R"({"global_pool": "avg", "output_stride": 32,
        "act_layer": "relu", "norm_layer": null, "aa_layer": null})");
    choose(name, "images");
    // Early versions of timm wrote these keys at the top.
    const ModelConfig images(whole.contains("pretrained_cfg") ? whole["pretrained_cfg"] : whole,
                             "{}", file_);
    per_channel("mean", images["mean"]);
    per_channel("deviation", images["std"]);
    const json& size = images["input_size"];
    if (size.is_null()) return;
    if (!size.is_array() || size.size() != 3 || !size[2].is_number_unsigned())
      images.refuse_value("input_size", "[channels, height, width]");
    if (size[1] != size[2]) need_own_size(images);
    crop(size[2], crop_fraction(images));
  }

  void need_own_size(const ModelConfig& config) {
    if (collected_.chosen("data") == "images" && !collected_.table("images").contains("size"))
      config.refuse("the model's images are not square, but Parajoule's are; set images.size");
  }

  static double crop_fraction(const ModelConfig& config) {
    const json& given = config["crop_pct"];
    if (given.is_null()) return 0.875;
    if (!given.is_number() || given < 0.01 || given > 1)
      config.refuse_value("crop_pct", "a number from 0.01 to 1");
    return given;
  }

  /// A size that the user gave keeps the model's `fraction` of the image.
  void crop(std::int64_t size, double fraction) {
    if (collected_.chosen("data") != "images") return;
    suggest("images", "size", size);
    const base::Value& chosen = collected_.table("images").at("size").value;
    if (const auto* pixels = std::get_if<std::int64_t>(&chosen))
      suggest("images", "resize",
              std::int64_t(std::clamp(double(*pixels) / fraction + 1e-9, 1.0, 1e9)));
  }

  /// `white` is the value of the brightest pixel before the library normalises it.
  void per_channel(const std::string& option, const json& given, double white = 1) {
    const std::string data = collected_.chosen("data");
    const auto channels = std::size_t(known_data(data).channels);
    std::vector<double> values;
    for (const json& value : given) {  // A single number is a range of one.
      if (!value.is_number()) throw wrong(fmt::format("{}: the {} must be numbers", file_, option));
      values.push_back(value.get<double>() / white);
    }
    if (values.size() == 1) values.resize(channels, double(values.front()));
    if (channels == 0 || values.empty() || collected_.table(data).contains(option)) return;
    if (values.size() != channels)
      throw wrong(fmt::format("{}: the {} is for {} channels, but the data have {}", file_, option,
                              values.size(), channels));
    suggest(data, option, values);
  }

  Collected& collected_;
  std::string file_;
};

bool is_named_like_model(const fs::path& file) {
  const auto is = [&](const char* end) { return base::has_ending(file.native(), end); };
  return file.filename() == "config.json" || file.stem() == "pytorch_model" || is(".safetensors") ||
         is(".pth") || is(".pt");
}

/// The copy of a pretrained model's files in the first of these runs that has one.
std::optional<fs::path> kept_by(const std::vector<fs::path>& runs) {
  std::error_code error;
  for (const fs::path& run : runs)
    if (fs::path copy = launch::pretrained_files_in(run); fs::exists(copy, error)) return copy;
  return {};
}

/// Whether `model` has lost some of the files in `copy`, and is otherwise the same.
bool is_remnant(const fs::path& model, const fs::path& copy) {
  bool lacks_file = false;
  std::error_code error;
  for (const auto& kept : fs::directory_iterator(copy, error)) {
    const fs::path original = config_of(model, kept.path().filename().string());
    if (!fs::exists(original, error))
      lacks_file = true;
    else if (base::text_if_any(original) != base::text_if_any(kept.path()))
      return false;
  }
  return lacks_file;
}

}  // namespace

bool is_pretrained(const fs::path& path) {
  std::error_code error;
  if (fs::is_directory(path, error))
    return !launch::newest_checkpoint(path) && !fs::exists(path / "best.ckpt", error) &&
           std::any_of(fs::directory_iterator(path, error), {}, is_named_like_model);
  if (!fs::is_regular_file(path, error)) return false;
  using enum base::FileKind;
  const base::FileKind kind = base::file_kind(path);
  return kind == safetensors || kind == json_lines || kind == zip || kind == pickle ||
         (kind != checkpoint && is_named_like_model(path));
}

std::optional<fs::path> find_pretrained(const std::string& meant, const fs::path& checkpoints) {
  if (meant.empty()) return {};
  std::error_code error;
  if (!fs::is_regular_file(meant, error))
    for (const fs::path& run : launch::runs_of(meant, checkpoints))
      if (launch::newest_checkpoint(run)) return {};
  if (is_pretrained(meant))
    return fs::path(meant).filename() == "config.json" ? fs::absolute(meant).parent_path()
                                                       : fs::path(meant);
  if (fs::exists(meant, error)) return {};
  try {
    if (auto folder =
            base::hub_snapshot(meant, {"model.safetensors", "model.safetensors.index.json"}))
      return folder;
  } catch (const base::Error&) {
    // The shape of the branch main serves a simulation. A training says that its weights are
    // missing.
    if (!base::hub_snapshot(meant, {"config.json"})) throw;
  }
  for (const char* file : {"config.json", "adapter_config.json"})
    if (auto folder = base::hub_snapshot(meant, {file})) return folder;
  return {};
}

std::optional<fs::path> pretrained_origin(std::string meant, const fs::path& checkpoints,
                                          std::string_view name) {
  std::vector<fs::path> heirs;
  if (!name.empty() && !meant.empty()) heirs = launch::runs_of(name, checkpoints);
  std::erase_if(
      heirs, [&](const fs::path& run) { return launch::setting_of(run, "start_from") != meant; });
  std::optional<fs::path> own_copy = kept_by(heirs);
  const auto whole = [&](const fs::path& model) {
    return own_copy && is_remnant(model, *own_copy) ? *own_copy : model;
  };
  for (std::set<fs::path> seen; !meant.empty();) {
    try {
      if (const auto found = find_pretrained(meant, checkpoints)) return whole(*found);
    } catch (const base::Error& error) {
      // Hugging Face's cache may have lost the revision that the run began with, and have others.
      if (!own_copy || error.fault != base::Fault::input) throw;
      return own_copy;
    }
    std::error_code error;
    std::vector<fs::path> runs = launch::runs_of(meant, checkpoints);
    runs.insert(runs.begin(), fs::is_regular_file(meant, error) ? fs::absolute(meant).parent_path()
                                                                : fs::path(meant));
    // A run may start from an earlier one of its own name.
    const auto run = std::ranges::find_if(runs, [&](const fs::path& one) {
      return launch::newest_checkpoint(one) && seen.insert(one).second;
    });
    if (run == runs.end()) return own_copy;
    if (const auto copy = kept_by({*run})) return whole(*copy);
    meant = launch::setting_of(*run, "start_from");
  }
  return {};
}

fs::path config_of(const fs::path& pretrained, std::string_view name) {
  std::error_code error;
  return (fs::is_directory(pretrained, error) ? pretrained : pretrained.parent_path()) / name;
}

std::optional<fs::path> tokenizer_at(const std::vector<fs::path>& places) {
  std::error_code none;
  for (const fs::path& place : places)
    if (fs::path file = config_of(place, "tokenizer.json"); fs::exists(file, none)) return file;
  return {};
}

void add_pretrained_options(Collected& collected) {
  if (const auto found =
          pretrained_origin(collected.chosen("start_from"), collected.chosen("checkpoints"),
                            collected.chosen("name")))
    ImpliedOptions(collected, config_of(*found)).add();
}

}  // namespace parajoule::experiment

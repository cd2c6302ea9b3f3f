#include "training/train/pretrained.h"

#include <algorithm>
#include <array>
#include <map>
#include <memory>
#include <sstream>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/archive_views.h"
#include "base/model_config.h"
#include "parallel/layout/freeze.h"
#include "runs/experiment/pretrained.h"
#include "training/data/class_order.h"
#include "training/data/safetensors.h"
#include "training/nn/body.h"
#include "training/nn/initialise.h"
#include "training/train/learnt.h"
#include "training/train/preparation.h"

namespace parajoule::train {
namespace {

using Stored = base::Archive::Entry;
using Sizes = std::vector<std::int64_t>;

std::vector<std::string> words_of(const std::string& name) {
  std::vector<std::string> words;
  std::istringstream text(name);
  for (std::string word; std::getline(text, word, '.');) words.push_back(word);
  return words;
}

/// "layer1.0.bn2.bias" becomes "resnet.encoder.stages.0.layers.0.layer.1.normalization.bias".
std::string resnet_name(const std::string& ours) {
  const std::vector<std::string> words = words_of(ours);
  if (words.size() < 2 || words[0] == "fc") return "classifier.1." + words.back();
  const std::string& layer = words[words.size() - 2];
  const std::string end =
      (layer.starts_with("conv") || layer == "0" ? "convolution." : "normalization.") +
      words.back();
  if (words.size() == 2) return "resnet.embedder.embedder." + end;
  return fmt::format("resnet.encoder.stages.{}.layers.{}.{}.{}", words[0].back() - '1', words[1],
                     words.size() == 5 ? "shortcut" : fmt::format("layer.{}", layer.back() - '1'),
                     end);
}

/// DDP, torch.compile, activation checkpointing and FSDP may wrap a module at any depth. Programs
/// and Transformers' models with a head keep the whole model in an attribute.
std::string unwrapped(const std::string& name) {
  constexpr auto wrappers = std::to_array<std::string_view>(
      {"module", "_orig_mod", "_checkpoint_wrapped_module", "_fsdp_wrapped_module"});
  constexpr auto holders =
      std::to_array<std::string_view>({"model", "timm_model", "transformer", "resnet"});
  std::vector<std::string> kept;
  for (const std::string& word : words_of(name))
    if (!std::ranges::contains(wrappers, word) &&
        (!kept.empty() || !std::ranges::contains(holders, word)))
      kept.push_back(word);
  return fmt::to_string(fmt::join(kept, "."));
}

/// The length of the modules' names that all tensors begin with: those of attributes that hold the
/// whole model, such as `net.` in a Lightning module. The name of a layer never counts.
std::size_t common_prefix(const base::Archive& tensors) {
  if (tensors.entries().empty()) return 0;
  const std::string_view first = tensors.entries().begin()->first;
  const std::string_view last = tensors.entries().rbegin()->first;
  const std::size_t layer_end = std::min(first.rfind('.'), last.rfind('.'));
  const auto equal = std::size_t(std::ranges::mismatch(first, last).in1 - first.begin());
  const std::size_t dot = first.substr(0, std::min(equal, layer_end)).rfind('.');
  return dot == std::string_view::npos ? 0 : dot + 1;
}

/// The tensors of a pretrained model without its counters, masks and the copy of a tied matrix.
base::Archive trained_tensors(const std::filesystem::path& path) {
  const base::Archive all = data::open_safetensors(path);
  const std::size_t prefix = common_prefix(all);
  base::Archive kept;
  for (const auto& [stored, entry] : all.entries()) {
    const std::string name = unwrapped(stored.substr(prefix));
    if (!name.ends_with(".num_batches_tracked") && !name.ends_with(".attn.bias") &&
        !name.ends_with(".attn.masked_bias") && !kept.entries().emplace(name, entry).second)
      data::refuse(path, fmt::format("has {} twice", base::shown(name, 200)));
  }
  if (!kept.holds("lm_head.weight")) return kept;
  kept.entries().try_emplace("wte.weight", kept.at("lm_head.weight"));
  const auto beginning = [&](std::string_view name) {
    std::vector<std::byte> bytes(std::min(kept.at(name).size(), base::Archive::chunk_bytes));
    kept.at(name).read(0, bytes);
    return bytes;
  };
  if (beginning("wte.weight") == beginning("lm_head.weight"))
    kept.entries().erase("lm_head.weight");
  return kept;
}

Naming naming_of(const base::Archive& tensors) {
  if (tensors.holds("embedder.embedder.convolution.weight")) return Naming::transformers_resnet;
  if (tensors.holds("pre_logits.fc1.weight")) return Naming::timm_vgg;
  // Transformers' GPT-2 stores matrices as (inputs, outputs). nanoGPT has its names, but not that.
  const auto qkv = tensors.entries().find("h.0.attn.c_attn.weight");
  return qkv != tensors.entries().end() && std::ranges::is_sorted(qkv->second.shape)
             ? Naming::transformers_gpt2
             : Naming::ours;
}

/// The length of the first of these tensors that is there; 0 without any.
std::int64_t rows_of(const base::Archive& tensors, std::initializer_list<std::string_view> names) {
  for (const std::string_view name : names)
    if (tensors.holds(name) && tensors.at(name).size() > 0 && !tensors.at(name).shape.empty())
      return tensors.at(name).shape.front();
  return 0;
}

/// The prefix of the last layer's tensors in a classifier of any library; empty for other models.
std::string classifier_of(const base::Archive& tensors) {
  for (const char* layer : {"fc.", "classifier.1.", "classifier.6.", "head.fc."})
    if (tensors.holds(layer + std::string("bias"))) return layer;
  return "";
}

/// Each name ends with a zero byte. A class that config.json does not name has its number.
void put_class_names(const std::filesystem::path& path, std::int64_t classes,
                     base::Archive& learnt) {
  const std::string file = experiment::config_of(path);
  const nlohmann::json whole = base::read_config(file);
  const base::ModelConfig config(whole, "{}", file);
  const nlohmann::json& labels = config[config["id2label"].is_null() ? "label_names" : "id2label"];
  const base::ModelConfig by_number(labels, "{}", file);
  std::string names;
  bool named = false;
  for (std::size_t i = 0; std::cmp_less(i, classes); ++i) {
    const std::string number = fmt::to_string(i);
    const auto& name =
        labels.is_array() && i < labels.size() ? labels[i] : by_number[number.c_str()];
    (names += name.is_string() ? base::without_controls(name.get<std::string>()) : number) += '\0';
    named = named || (name.is_string() && name != "LABEL_" + number);  // Transformers' default
  }
  learnt.put("images.classes", std::string_view(names));
  if (named) learnt.put("named_classes", classes);
  if (config["architecture"].is_string()) learnt.put("classes_of_timm", classes);
}

/// An entry of float32 or float64 that throws when a NaN or an infinity is read.
Stored only_finite(const Stored& entry, const std::string& name) {
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    entry.read(offset, to);
    if (!base::Vector(to.data(), to.size() / base::bytes_of(entry.element), entry.element).finite())
      throw base::Error(base::Fault::input,
                        fmt::format("the stored weights are damaged: {} is not finite", name));
  };
  return {entry.element, entry.shape, {}, source};
}

std::vector<double> mean_row(const Stored& matrix) {
  std::vector<double> mean(std::size_t(matrix.shape[1]));
  std::size_t next = 0;
  base::converted(matrix, base::Element::float64).for_each_chunk([&](std::span<std::byte> chunk) {
    const base::Vector values(chunk.data(), chunk.size() / sizeof(double), base::Element::float64);
    for (const double value : values.as<double>()) mean[next++ % mean.size()] += value;
  });
  for (double& sum : mean) sum /= double(matrix.shape[0]);
  return mean;
}

/// Added tokens begin with the mean embedding, as in Transformers' `resize_token_embeddings`.
/// Random ones could take all probability, because a trained model's logits may lie far below 0.
Stored with_added_tokens(const Stored& embedding, std::int64_t tokens) {
  const auto mean = std::make_shared<std::vector<double>>();
  const auto source = [=](std::size_t offset, std::span<std::byte> to) {
    if (mean->empty()) *mean = mean_row(embedding);
    const base::Vector values(to.data(), to.size() / sizeof(double), base::Element::float64);
    std::size_t next = offset / sizeof(double);
    for (double& value : values.as<double>()) value = (*mean)[next++ % mean->size()];
  };
  const Stored means{base::Element::float64, {tokens, embedding.shape[1]}, {}, source};
  const auto had = std::size_t(embedding.shape[0] * embedding.shape[1]);
  const auto all = std::size_t(tokens * embedding.shape[1]);
  Stored grown = base::assembled(
      embedding.element, all,
      {{embedding, {0, had}, 0}, {base::converted(means, embedding.element), {had, all}, had}});
  grown.shape = means.shape;
  return grown;
}

/// The tensors that a net has not yet taken, and what was found about the others.
struct Fitting {
  base::Archive left;
  base::Element element;
  bool pretrained;
  Naming naming = naming_of(left);
  Fitted fitted = {};
  std::vector<std::string> faults = {};

  /// Drops positions or adds tokens. Returns the options that give an embedding its shape.
  std::string_view resize_embedding(const std::string& name, const Sizes& shape, Stored& entry) {
    if (name != "wpe.weight" && name != "wte.weight") return "";
    const bool as_wide = entry.shape.size() == 2 && entry.shape[1] == shape[1];
    const std::int64_t had = as_wide ? entry.shape[0] : 0;
    if (name == "wpe.weight") {
      if (had > shape[0]) {
        entry.shape = shape;
        fitted.changes.push_back(
            fmt::format("the context is cut to the first {} of {} positions", shape[0], had));
      }
      return " (gpt2.context, gpt2.width)";
    }
    if (had > 0 && had < shape[0]) {
      entry = with_added_tokens(entry, shape[0]);
      fitted.new_tokens = true;
      fitted.changes.push_back(fmt::format(
          "the vocabulary grows from {} to {} tokens; the new ones begin with the mean embedding",
          had, shape[0]));
    }
    return " (gpt2.vocabulary, gpt2.width)";
  }

  void take(const std::string& name, const Sizes& shape) {
    const std::string theirs = unwrapped(name_in(naming, name));
    auto found = left.entries().extract(theirs);
    if (!found) return faults.push_back(theirs + " is missing");
    Stored entry = std::move(found.mapped());
    if (entry.element >= base::Element::int64)
      return faults.push_back(theirs + " is not of type float32, float16, bfloat16 or float64");
    const Sizes wanted = stored_by(naming, name, {element, shape, {}}).shape;
    entry = base::converted(entry, element);
    const std::string_view options = resize_embedding(name, shape, entry);
    if (entry.shape != wanted)
      return faults.push_back(fmt::format("{} has the shape {}, but the model needs {}{}", theirs,
                                          base::shown(fmt::format("{}", entry.shape)), wanted,
                                          options));
    if (naming == Naming::transformers_gpt2) entry = stored_by(naming, name, entry);
    if (pretrained) entry = only_finite(entry, theirs);
    entry.shape = shape;
    fitted.values.put(name, std::move(entry));
  }

  /// Draws the net's last matrix and bias, unless the weights have them for as many classes.
  void renew_last_layer(nn::Net& net, std::uint64_t seed) {
    if (!net.body().is_chain() || net.body().blocks().back().kind != nn::Body::Block::Kind::linear)
      return;
    const auto all = net.body().named_parameters().pairs();
    const auto theirs = [&](std::size_t p) { return unwrapped(name_in(naming, all[p].first)); };
    const std::size_t matrix = all.size() - 2, bias = matrix + 1;
    const std::int64_t had = rows_of(left, {theirs(matrix), theirs(bias)});
    const std::int64_t classes = all[bias].second.size(0);
    if (had == classes) return;
    for (const std::size_t p : {matrix, bias})
      left.entries().insert_or_assign(theirs(p), nn::initial_values(net, seed, p));
    fitted.new_classes = true;
    fitted.changes.push_back(
        fmt::format("the last layer, {}, is new: the data have {} classes, and the weights {}",
                    all[bias].first.substr(0, all[bias].first.rfind('.')), classes,
                    had > 0 ? fmt::to_string(had) : "none"));
  }
};

std::string first_of(const std::vector<std::string>& findings) {
  if (findings.size() == 1) return findings.front();
  return fmt::format("{} (and {} more)", findings.front(), findings.size() - 1);
}

}  // namespace

std::string name_in(Naming naming, const std::string& ours) {
  if (naming == Naming::transformers_gpt2) return "transformer." + ours;
  if (naming == Naming::transformers_resnet) return resnet_name(ours);
  if (naming == Naming::ours || !ours.starts_with("classifier.")) return ours;
  const std::size_t dot = ours.rfind('.');
  constexpr std::array layers = {"pre_logits.fc1", "pre_logits.fc2", "head.fc"};  // ours: 0, 3, 6
  return layers.at(std::size_t(ours[dot - 1] - '0') / 3) + ours.substr(dot);
}

Stored stored_by(Naming naming, const std::string& ours, Stored entry) {
  if (entry.shape.size() != 2) return entry;
  if (naming == Naming::transformers_gpt2 && ours.starts_with("h.")) return base::transposed(entry);
  if (naming == Naming::timm_vgg && ours != "classifier.6.weight") {  // These are convolutions.
    const std::int64_t side = ours == "classifier.0.weight" && entry.shape[1] % 49 == 0 ? 7 : 1;
    entry.shape = {entry.shape[0], entry.shape[1] / side / side, side, side};
  }
  return entry;
}

Weights open_weights(const std::filesystem::path& path, const experiment::Experiment& experiment) {
  if (!experiment::is_pretrained(path)) return read_weights(path);
  Weights weights{.values = trained_tensors(path), .learnt = {}, .pretrained = true};
  const std::string_view data = experiment.data.name;
  const std::int64_t vocabulary = rows_of(weights.values, {"wte.weight"});
  // Models of bytes have 256 tokens, and perhaps some special ones.
  if (data == "text" && vocabulary > 512)
    throw experiment::wrong(fmt::format(
        "data = text: makes each byte a token, but {} has {} tokens of its own; make those with "
        "`parajoule data prepare text --tokenizer`, and use data = \"tokens\"",
        path.string(), vocabulary));
  if (experiment.model.name == "gpt2") {
    weights.learnt.put("settings.data", data);
    weights.learnt.put("vocabulary", std::max<std::int64_t>(vocabulary, 1));
  }
  const std::int64_t classes = rows_of(weights.values, {classifier_of(weights.values) + "bias"});
  if (const auto known = experiment::known_data(data); classes > 0 && known.channels > 0) {
    const std::int64_t size =
        data == "images" ? experiment.data.settings.whole("size") : known.size;
    weights.learnt.put("shape", std::span<const std::int64_t>(Sizes{known.channels, size, size}));
    weights.learnt.put("images.data", data);
    put_class_names(path, classes, weights.learnt);
  }
  return weights;
}

std::vector<std::string> match_classes(Weights& weights, const base::Archive& learnt_now) {
  const auto then = learnt_images(weights.learnt), now = learnt_images(learnt_now);
  if (!weights.pretrained || !then || !now || now->classes.size() != then->classes.size())
    return {};
  const std::size_t classes = then->classes.size();
  const data::ClassOrder matched = data::class_order(
      weights.learnt.holds("named_classes") ? then->classes : std::vector<std::string>(),
      weights.learnt.holds("classes_of_timm") ? data::FolderOrder::natural
                                              : data::FolderOrder::text,
      now->classes);
  const std::string layer = classifier_of(weights.values);
  for (auto& [name, entry] : weights.values.entries()) {
    if (!name.starts_with(layer) || std::ranges::is_sorted(matched.outputs)) continue;
    const std::size_t width = entry.size() / base::bytes_of(entry.element) / classes;
    std::vector<base::Range> order;
    order.reserve(classes);
    for (const std::size_t row : matched.outputs) order.push_back({row * width, (row + 1) * width});
    entry.source = base::selected(entry, order).source;
  }
  if (matched.warning.empty()) return {};
  return {matched.warning};
}

Fitted fit(const Weights& weights, nn::Net& net, const FitOptions& options) {
  Fitting fitting{weights.values, options.element, weights.pretrained};
  if (options.seed) fitting.renew_last_layer(net, *options.seed);
  for (const auto& tensors : {net.body().named_parameters(), net.body().named_buffers()})
    for (const auto& tensor : tensors) fitting.take(tensor.key(), tensor.value().sizes().vec());
  std::vector<std::string> left, faults;
  for (const auto& [name, entry] : fitting.left.entries())
    left.push_back(base::shown(name, 200) + " is left over");
  if (!fitting.faults.empty()) faults.push_back(first_of(fitting.faults));
  if (!left.empty())
    (weights.pretrained ? faults : fitting.fitted.changes).push_back(first_of(left));
  if (faults.empty()) return std::move(fitting.fitted);
  throw base::Error(base::Fault::input,
                    fmt::format("{}: these weights do not fit the model: {}; choose the model and "
                                "options that they were trained with, or other weights",
                                options.source, fmt::join(faults, "; ")));
}

Fitted first_weights(const experiment::Experiment& experiment, nn::Net& net,
                     const data::Dataset& training, base::Element element) {
  Weights weights = open_weights(experiment.start_from, experiment);
  const base::Archive now = learnt_by(experiment, training);
  std::string source = "start_from = " + experiment.start_from;
  if (const std::string changed = difference(weights.learnt, now); !changed.empty())
    source += ": " + changed;
  std::vector<std::string> doubts = match_classes(weights, now);
  Fitted fitted = fit(weights, net, {source, element, experiment.seed});
  need_normalisation(experiment.start_from, experiment);
  need_same_vocabulary(experiment.start_from, experiment);
  fitted.warnings = std::move(doubts);
  const auto names = net.body().named_parameters().keys();
  if (fitted.new_tokens && layout::frozen_by(experiment.freeze, names).front())
    throw experiment::wrong(
        "freeze: the model cannot tell its new tokens apart while wte is frozen; add \"!wte\", or "
        "set gpt2.vocabulary to that of the weights");
  if (fitted.new_classes && layout::frozen_by(experiment.freeze, names)[names.size() - 2])
    throw experiment::wrong(
        fmt::format("freeze: the last layer is new and must be trained; add \"!{}\"",
                    names.back().substr(0, names.back().rfind('.'))));
  // The changes already tell of these.
  weights.learnt.entries().erase("settings.gpt2.context");
  weights.learnt.entries().erase("settings.gpt2.vocabulary");
  if (fitted.new_classes) weights.learnt.entries().erase("settings.classes");
  if (const std::string changed = difference(weights.learnt, now); !changed.empty())
    fitted.warnings.push_back("those weights were trained with other settings: " + changed);
  if (const auto was = learnt_images(weights.learnt), is = learnt_images(now); was && is)
    for (const auto& [key, value] : is->preprocessing)
      if (const auto old = was->preprocessing.find(key);
          old != was->preprocessing.end() && old->second != value)
        fitted.warnings.push_back(fmt::format("{}.{} = {}: those weights were trained with {}",
                                              is->data_set, key, value,
                                              base::shown(old->second, 200)));
  return fitted;
}

}  // namespace parajoule::train

#pragma once

// Pretrained models of other libraries: where they are, and the settings that their config.json
// implies.

#include <array>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "runs/experiment/collected.h"

namespace parajoule::experiment {

/// A ResNet of ours as Transformers describes it.
struct ResNetDepths {
  std::string_view model, layer_type;
  std::array<int, 4> depths;
};
inline constexpr auto resnets =
    std::to_array<ResNetDepths>({{"resnet18", "basic", {2, 2, 2, 2}},
                                 {"resnet34", "basic", {3, 4, 6, 3}},
                                 {"resnet50", "bottleneck", {3, 4, 6, 3}},
                                 {"resnet101", "bottleneck", {3, 4, 23, 3}},
                                 {"resnet152", "bottleneck", {3, 8, 36, 3}}});

/// The sizes of GPT-2: our option, and the key of Transformers.
inline constexpr auto gpt2_sizes =
    std::to_array<std::array<const char*, 2>>({{"layers", "n_layer"},
                                               {"width", "n_embd"},
                                               {"heads", "n_head"},
                                               {"context", "n_positions"},
                                               {"vocabulary", "vocab_size"}});

/// Whether this file or folder is a model of another library, and not a checkpoint or run of ours.
bool is_pretrained(const std::filesystem::path& path);

/// The file or folder of the pretrained model that a user means by a path or by its name on the
/// Hub. A run of that name in `checkpoints` comes first, and then there is none.
std::optional<std::filesystem::path> find_pretrained(const std::string& meant,
                                                     const std::filesystem::path& checkpoints);

/// The same, but a run or checkpoint of ours leads to its copy of the files that it was fine-tuned
/// from, which has no weights, or else to that model. If `meant` is gone or has lost files, the
/// result is the copy in a run of the experiment `name` that started from it.
std::optional<std::filesystem::path> pretrained_origin(std::string meant,
                                                       const std::filesystem::path& checkpoints,
                                                       std::string_view name = {});

/// The path of a model's JSON file in this folder, or beside this file.
std::filesystem::path config_of(const std::filesystem::path& pretrained,
                                std::string_view name = "config.json");

/// The tokenizer.json in or beside the first of these places that has one.
std::optional<std::filesystem::path> tokenizer_at(const std::vector<std::filesystem::path>& places);

/// Adds the model, its options and the preprocessing of `start_from`, where none were given. Throws
/// Error{input} if that model computes something else than any of ours.
void add_pretrained_options(Collected& collected);

}  // namespace parajoule::experiment

#include "analysis/predict/llm/known_models.h"

#include <algorithm>
#include <cctype>
#include <sstream>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/nearest.h"
#include "base/parse.h"

namespace parajoule::llm {
namespace {

constexpr std::string_view tied_embeddings = R"("tie_word_embeddings": true)";
constexpr std::string_view deepseek_v3 = R"("n_routed_experts": 256, "num_experts_per_tok": 8,
    "kv_lora_rank": 512, "qk_nope_head_dim": 128, "qk_rope_head_dim": 64, "v_head_dim": 128,
    "num_nextn_predict_layers": 1)";

constexpr KnownModel shapes[] = {
    // These sizes are from LitGPT (litgpt/config.py at commit 26857050). Tied embeddings and padded
    // vocabularies follow
    // from the published numbers of parameters, which model_test.cpp has.
    {"meta-llama/Llama-2-7b-hf", "llama", 32, 4096, 32, 32, 11008, 32000, 4096},
    {"meta-llama/Llama-2-13b-hf", "llama", 40, 5120, 40, 40, 13824, 32000, 4096},
    {"meta-llama/Llama-2-70b-hf", "llama", 80, 8192, 64, 8, 28672, 32000, 4096},
    {"meta-llama/Llama-3.1-8B", "llama", 32, 4096, 32, 8, 14336, 128256, 131072},
    {"meta-llama/Llama-3.1-70B", "llama", 80, 8192, 64, 8, 28672, 128256, 131072},
    {"meta-llama/Llama-3.1-405B", "llama", 126, 16384, 128, 8, 53248, 128256, 131072},
    {"meta-llama/Llama-3.2-1B", "llama", 16, 2048, 32, 8, 8192, 128256, 131072, tied_embeddings},
    {"meta-llama/Llama-3.2-3B", "llama", 28, 3072, 24, 8, 8192, 128256, 131072, tied_embeddings},
    {"meta-llama/Llama-3.3-70B-Instruct", "llama", 80, 8192, 64, 8, 28672, 128256, 131072},
    {"mistralai/Mistral-7B-v0.3", "mistral", 32, 4096, 32, 8, 14336, 32768, 32768,
     R"("sliding_window": null)"},
    {"mistralai/Mixtral-8x7B-v0.1", "mixtral", 32, 4096, 32, 8, 14336, 32000, 32768,
     R"("num_local_experts": 8, "num_experts_per_tok": 2)"},
    {"Qwen/Qwen2.5-0.5B", "qwen2", 24, 896, 14, 2, 4864, 151936, 32768, tied_embeddings},
    {"Qwen/Qwen2.5-1.5B", "qwen2", 28, 1536, 12, 2, 8960, 151936, 131072, tied_embeddings},
    {"Qwen/Qwen2.5-3B", "qwen2", 36, 2048, 16, 2, 11008, 151936, 32768, tied_embeddings},
    {"Qwen/Qwen2.5-7B", "qwen2", 28, 3584, 28, 4, 18944, 152064, 131072},
    {"Qwen/Qwen2.5-14B", "qwen2", 48, 5120, 40, 8, 13824, 152064, 131072},
    {"Qwen/Qwen2.5-32B", "qwen2", 64, 5120, 40, 8, 27648, 152064, 131072},
    {"Qwen/Qwen2.5-72B", "qwen2", 80, 8192, 64, 8, 29568, 152064, 131072},
    {"Qwen/Qwen3-0.6B", "qwen3", 28, 1024, 16, 8, 3072, 151936, 40960, tied_embeddings},
    {"Qwen/Qwen3-4B", "qwen3", 36, 2560, 32, 8, 9728, 151936, 40960, tied_embeddings},
    {"Qwen/Qwen3-8B", "qwen3", 36, 4096, 32, 8, 12288, 151936, 40960},
    {"Qwen/Qwen3-14B", "qwen3", 40, 5120, 40, 8, 17408, 151936, 40960},
    {"Qwen/Qwen3-32B", "qwen3", 64, 5120, 64, 8, 25600, 151936, 40960},
    {"Qwen/Qwen3-30B-A3B", "qwen3_moe", 48, 2048, 32, 4, 6144, 151936, 40960,
     R"("head_dim": 128, "num_experts": 128, "num_experts_per_tok": 8,
        "moe_intermediate_size": 768)"},
    {"google/gemma-2-9b", "gemma2", 42, 3584, 16, 8, 14336, 256000, 8192},
    {"google/gemma-2-27b", "gemma2", 46, 4608, 32, 16, 36864, 256000, 8192, R"("head_dim": 128)"},
    {"google/gemma-3-1b-it", "gemma3_text", 26, 1152, 4, 1, 6912, 262144, 32768,
     R"("sliding_window": 512)"},
    {"google/gemma-3-4b-it", "gemma3_text", 34, 2560, 8, 4, 10240, 262208, 131072,
     R"("sliding_window": 1024)", true},
    {"google/gemma-3-12b-it", "gemma3_text", 48, 3840, 16, 8, 15360, 262208, 131072,
     R"("sliding_window": 1024)", true},
    {"google/gemma-3-27b-it", "gemma3_text", 62, 5376, 32, 16, 21504, 262208, 131072,
     R"("sliding_window": 1024, "head_dim": 128)", true},
    {"microsoft/phi-4", "phi3", 40, 5120, 40, 10, 17920, 100352, 16384, R"("pad_token_id": null)"},
    // These sizes are from the models' own config.json.
    {"openai-community/gpt2", "gpt2", 12, 768, 12, 12, 3072, 50257, 1024},
    {"meta-llama/Llama-4-Scout-17B-16E", "llama4_text", 48, 5120, 40, 8, 8192, 202048, 10485760,
     R"("num_local_experts": 16, "num_experts_per_tok": 1, "intermediate_size_mlp": 16384)", true},
    {"meta-llama/Llama-4-Maverick-17B-128E", "llama4_text", 48, 5120, 40, 8, 8192, 202048, 1048576,
     R"("num_local_experts": 128, "num_experts_per_tok": 1, "intermediate_size_mlp": 16384,
        "interleave_moe_layer_step": 2)",
     true},
    {"mistralai/Mixtral-8x22B-v0.1", "mixtral", 56, 6144, 48, 8, 16384, 32000, 65536,
     R"("num_local_experts": 8, "num_experts_per_tok": 2)"},
    {"Qwen/Qwen3-1.7B", "qwen3", 28, 2048, 16, 8, 6144, 151936, 40960, tied_embeddings},
    {"Qwen/Qwen3-235B-A22B", "qwen3_moe", 94, 4096, 64, 4, 12288, 151936, 40960,
     R"("head_dim": 128, "num_experts": 128, "num_experts_per_tok": 8,
        "moe_intermediate_size": 1536)"},
    {"Qwen/Qwen3-VL-8B", "qwen3", 36, 4096, 32, 8, 12288, 151936, 262144, "", true},
    {"Qwen/Qwen3.5-27B", "qwen3_5_text", 64, 5120, 24, 4, 17408, 248320, 262144,
     R"("linear_num_key_heads": 16, "linear_num_value_heads": 48, "linear_key_head_dim": 128,
        "linear_value_head_dim": 128, "linear_conv_kernel_dim": 4, "mtp_num_hidden_layers": 1)",
     true},
    {"Qwen/Qwen3.5-35B-A3B", "qwen3_5_moe_text", 40, 2048, 16, 2, 512, 248320, 262144,
     R"("linear_num_key_heads": 16, "linear_num_value_heads": 32, "linear_key_head_dim": 128,
        "linear_value_head_dim": 128, "linear_conv_kernel_dim": 4, "mtp_num_hidden_layers": 1,
        "num_experts": 256, "num_experts_per_tok": 8)",
     true},
    {"google/gemma-4-26B-A4B", "gemma4_text", 30, 2816, 16, 8, 2112, 262144, 262144,
     R"("attention_k_eq_v": true, "num_global_key_value_heads": 2, "sliding_window": 1024,
        "hidden_size_per_layer_input": 0, "final_logit_softcapping": 30.0, "enable_moe_block": true,
        "num_experts": 128, "top_k_experts": 8, "moe_intermediate_size": 704)",
     true},
    {"google/gemma-4-31B", "gemma4_text", 60, 5376, 32, 16, 21504, 262144, 262144,
     R"("attention_k_eq_v": true, "num_global_key_value_heads": 4, "sliding_window": 1024,
        "hidden_size_per_layer_input": 0, "final_logit_softcapping": 30.0)",
     true},
    {"openai/gpt-oss-20b", "gpt_oss", 24, 2880, 64, 8, 2880, 201088, 131072,
     R"("num_local_experts": 32, "num_experts_per_tok": 4)"},
    {"openai/gpt-oss-120b", "gpt_oss", 36, 2880, 64, 8, 2880, 201088, 131072,
     R"("num_local_experts": 128, "num_experts_per_tok": 4)"},
    {"deepseek-ai/DeepSeek-V3", "deepseek_v3", 61, 7168, 128, 128, 18432, 129280, 163840,
     deepseek_v3},
    {"deepseek-ai/DeepSeek-R1", "deepseek_v3", 61, 7168, 128, 128, 18432, 129280, 163840,
     deepseek_v3},
    {"moonshotai/Kimi-K2-Instruct", "deepseek_v3", 61, 7168, 64, 64, 18432, 163840, 131072,
     R"("n_routed_experts": 384, "num_experts_per_tok": 8, "first_k_dense_replace": 1,
        "kv_lora_rank": 512, "qk_nope_head_dim": 128, "qk_rope_head_dim": 64, "v_head_dim": 128)"},
    {"zai-org/GLM-5", "glm_moe_dsa", 78, 6144, 64, 64, 12288, 154880, 202752,
     R"("n_routed_experts": 256, "num_experts_per_tok": 8, "q_lora_rank": 2048, "kv_lora_rank": 512,
        "qk_nope_head_dim": 192, "qk_rope_head_dim": 64, "v_head_dim": 256, "index_n_heads": 32,
        "index_head_dim": 128, "num_nextn_predict_layers": 1)"},
    {"MiniMaxAI/MiniMax-M2.5", "minimax_m2", 62, 3072, 48, 8, 1536, 200064, 196608,
     R"("num_local_experts": 256, "num_experts_per_tok": 8, "num_mtp_modules": 3)"},
};

std::string_view without_organisation(std::string_view name) {
  return name.substr(name.find('/') + 1);
}

/// Returns what determines the shape: `llama3.1-8b` of `meta-llama/Meta-Llama-3.1-8B-Instruct`.
std::string shape_name(std::string_view name) {
  constexpr std::string_view ignored[] = {"", "base", "chat", "hf", "instruct", "it", "meta", "pt"};
  const auto is_digit = [](unsigned char letter) { return std::isdigit(letter) != 0; };
  std::string lowered = base::lower_case(without_organisation(name)), shape;
  for (const char separator : {'_', ' '}) std::ranges::replace(lowered, separator, '-');
  std::istringstream words(lowered);
  for (std::string word; std::getline(words, word, '-');) {
    if (std::ranges::contains(ignored, word)) continue;
    if (!shape.empty() && is_digit(shape.back()) && is_digit(word.front())) shape += '-';
    shape += word;
  }
  return shape;
}

/// Returns the names that contain `wanted` or are a part of it, or else up to three that are
/// spelled nearly like it, or else those that begin with the same word. All are shape names.
std::vector<std::string_view> names_near(std::string_view wanted,
                                         std::vector<std::string_view> names) {
  std::vector<std::string_view> found;
  if (wanted.empty()) return found;
  for (const std::string_view name : names)
    if (name.contains(wanted) || wanted.contains(name)) found.push_back(name);
  if (!found.empty()) return found;
  while (found.size() < 3) {
    const auto name = base::nearest(wanted, names);
    if (!name) break;
    found.push_back(*name);
    std::erase(names, *name);
  }
  if (!found.empty()) return found;
  std::erase_if(names, [&](std::string_view name) {
    return !wanted.starts_with(name.substr(0, name.find_first_of("0123456789")));
  });
  return names;
}

}  // namespace

std::string KnownModel::config() const {
  const std::string sizes =
      family == "gpt2"
          ? fmt::format(R"("n_layer": {}, "n_embd": {}, "n_head": {}, "n_inner": {},
                           "n_positions": {})",
                        layers, hidden, heads, mlp_width, context)
          : fmt::format(R"("num_hidden_layers": {}, "hidden_size": {}, "num_attention_heads": {},
                           "num_key_value_heads": {}, "intermediate_size": {},
                           "max_position_embeddings": {})",
                        layers, hidden, heads, kv_heads, mlp_width, context);
  return fmt::format(R"({{"model_type": "{}", "vocab_size": {}, {}{}{}}})", family, vocabulary,
                     sizes, other_keys.empty() ? "" : ", ", other_keys);
}

std::span<const KnownModel> known_models() { return shapes; }

const KnownModel* known_model(std::string_view name) {
  const std::string shape = shape_name(name),
                    organisation = base::lower_case(name.substr(0, name.find('/') + 1));
  for (const KnownModel& model : shapes)
    if (shape == shape_name(model.name) && base::lower_case(model.name).starts_with(organisation))
      return &model;
  return nullptr;
}

std::string known_names_hint(std::string_view name) {
  std::vector<std::string> shape_names;
  for (const KnownModel& model : shapes) shape_names.push_back(shape_name(model.name));
  const std::vector<std::string_view> all(shape_names.begin(), shape_names.end());
  const auto nearest = names_near(shape_name(name), all);
  std::vector<std::string_view> listed = nearest.empty() ? all : nearest;
  for (std::string_view& each : listed) each = without_organisation(known_model(each)->name);
  return fmt::format("{}: {}", nearest.empty() ? "Built-in names" : "Nearest built-in names",
                     fmt::join(listed, ", "));
}

}  // namespace parajoule::llm

#include "analysis/llm/model.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <filesystem>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/llm/known_models.h"
#include "base/error.h"
#include "base/hub.h"
#include "base/model_config.h"
#include "base/parse.h"
#include "base/plain_file.h"
#include "base/text.h"

namespace parajoule::llm {
namespace {

namespace fs = std::filesystem;
using Config = base::ModelConfig;
using nlohmann::json;
using enum Linear::Role;

constexpr std::int64_t most_layers = 4096, most_width = 1 << 20, most_tokens = 1 << 30;

/// `keys` name the depth, the width, the heads and the context.
void read_sizes(Model& m, const Config& c, std::array<const char*, 4> keys) {
  m.layers = c.whole(keys[0], most_layers);
  m.hidden = c.whole(keys[1]);
  m.heads = c.whole(keys[2], most_layers);
  m.longest_context = c.whole(keys[3], most_tokens);
  m.vocabulary = c.whole("vocab_size", 16 * most_width);
  m.kv_heads = c.whole_or("num_key_value_heads", m.heads);
  m.head_width = c["head_dim"].is_null() ? m.hidden / m.heads : c.whole("head_dim", 4096);
  m.tied = c.flag("tie_word_embeddings");
  if (c["head_dim"].is_null() && m.hidden % m.heads != 0)
    c.refuse(fmt::format("{} = {} does not divide {} = {}", keys[2], m.heads, keys[1], m.hidden));
  if (m.heads % m.kv_heads != 0)
    c.refuse(fmt::format("num_key_value_heads = {} does not divide {} = {}", m.kv_heads, keys[2],
                         m.heads));
}

constexpr std::array usual_keys{"num_hidden_layers", "hidden_size", "num_attention_heads",
                                "max_position_embeddings"};

void add_attention(Model& m, bool input_bias, bool output_bias) {
  const auto hidden = double(m.hidden), queries = double(m.heads * m.head_width),
             keys = double(m.kv_heads * m.head_width);
  m.linears = {{"q_proj", query, hidden, queries, input_bias},
               {"k_proj", key_value, hidden, keys, input_bias},
               {"v_proj", key_value, hidden, keys, input_bias},
               {"o_proj", attention_output, queries, hidden, output_bias}};
}

void add_gated(Model& m, Linear shape) {
  for (const std::string_view name : {"gate_proj", "up_proj", "down_proj"}) {
    shape.name = name;
    if (name == "down_proj") {
      shape.role = down;
      std::swap(shape.inputs, shape.outputs);
    }
    m.linears.push_back(shape);
  }
}

/// `names` are those of the joint projection, attention's output, and the two layers of the MLP.
void add_classic(Model& m, std::array<std::string_view, 4> names, std::int64_t width, bool bias) {
  const auto hidden = double(m.hidden);
  m.linears = {{names[0], query, hidden, 3 * hidden, bias},
               {names[1], attention_output, hidden, hidden, bias},
               {names[2], up, hidden, double(width), bias},
               {names[3], down, double(width), hidden, bias}};
  m.norm_bias = bias;
}

/// `share` of the blocks have the window, unless the file lists them.
void read_window(Model& m, const Config& c, double share) {
  if (c["use_sliding_window"] == false) return;
  m.window = c.whole_or("sliding_window", 0);
  if (const json& kinds = c["layer_types"]; kinds.is_array() && !kinds.empty())
    share =
        double(std::count(kinds.begin(), kinds.end(), "sliding_attention")) / double(kinds.size());
  m.windowed = m.window > 0 ? std::clamp(share, 0.0, 1.0) : 0;
}

void gated_decoder(Model& m, const Config& c, bool input_bias, bool output_bias) {
  read_sizes(m, c, usual_keys);
  m.gated = m.rotary = m.rms_norms = true;
  m.attention_dropout = c.positive("attention_dropout");
  add_attention(m, input_bias, output_bias);
  add_gated(m, {"", up, double(m.hidden), double(c.whole("intermediate_size"))});
}

void llama(Model& m, const Config& c) {
  gated_decoder(m, c, c.flag("attention_bias"), c.flag("attention_bias"));
  for (Linear& linear : m.linears)
    if (!linear.in_attention()) linear.bias = c.flag("mlp_bias");
}

void mistral(Model& m, const Config& c) {
  gated_decoder(m, c, false, false);
  read_window(m, c, 1);
}

void phi3(Model& m, const Config& c) {
  mistral(m, c);
  const std::vector<Linear> apart = m.linears;
  m.linears = {{"qkv_proj", query, apart[0].inputs, apart[0].outputs + 2 * apart[1].outputs},
               apart[3],
               {"gate_up_proj", up, apart[4].inputs, 2 * apart[4].outputs},
               apart[6]};
}

void qwen(Model& m, const Config& c) {
  m.head_norms = m.family.starts_with("qwen3");
  const bool bias = m.head_norms && c.flag("attention_bias");
  gated_decoder(m, c, m.head_norms ? bias : c.flag("qkv_bias"), bias);
  read_window(m, c, 1 - double(c.whole_or("max_window_layers", 0)) / double(m.layers));
}

/// `share` of the blocks have experts of this width in place of their MLP.
void add_experts(Model& m, const Config& c, double share, std::int64_t width) {
  const auto hidden = double(m.hidden);
  const std::int64_t experts =
      c.whole(c["num_experts"].is_null() ? "num_local_experts" : "num_experts", most_layers);
  const auto chosen = double(c.whole("num_experts_per_tok", experts));
  for (Linear& linear : m.linears)
    if (!linear.in_attention()) linear.stored = linear.used = 1 - share;
  add_gated(m, {"", up, hidden, double(width), false, share * double(experts), share * chosen});
  m.linears.push_back({"gate", router, hidden, double(experts), false, share, share});
  m.has_experts = true;
}

void mixtral(Model& m, const Config& c) {
  mistral(m, c);
  add_experts(m, c, 1, c.whole("intermediate_size"));
}

void qwen_experts(Model& m, const Config& c) {
  qwen(m, c);
  const json& listed = c["mlp_only_layers"];
  std::set<double> dense;
  for (const json& layer : listed)
    if (layer.is_number()) dense.insert(layer.get<double>());
  const std::int64_t step = c.whole_or("decoder_sparse_step", 1);
  double sparse = 0;
  for (std::int64_t layer = step - 1; layer < m.layers; layer += step)
    sparse += dense.contains(double(layer)) ? 0 : 1;
  const double share = sparse / double(m.layers), hidden = double(m.hidden);
  add_experts(m, c, share, c.whole("moe_intermediate_size"));
  if (m.family != "qwen2_moe") return;
  const auto shared = double(c.whole("shared_expert_intermediate_size"));
  add_gated(m, {"", up, hidden, shared, false, share, share});
  m.linears.push_back({"shared_expert_gate", router, hidden, 1, false, share, share});
}

void gemma(Model& m, const Config& c) {
  gated_decoder(m, c, c.flag("attention_bias"), c.flag("attention_bias"));
  if (m.family == "gemma") return;
  m.norms = 4;
  m.head_norms = m.family == "gemma3_text";
  const std::int64_t period = c.whole_or("sliding_window_pattern", m.head_norms ? 6 : 2);
  const std::int64_t global_layers = m.layers / period;
  read_window(m, c, 1 - double(global_layers) / double(m.layers));
}

void gpt2(Model& m, const Config& c) {
  read_sizes(m, c, {"n_layer", "n_embd", "n_head", "n_positions"});
  if (c.flag("add_cross_attention")) c.refuse("add_cross_attention: only decoders can be planned");
  add_classic(m, {"c_attn", "c_proj", "c_fc", "c_proj"}, c.whole_or("n_inner", 4 * m.hidden), true);
  m.learned_positions = true;
  m.composed_gelu = c["activation_function"] == "gelu_new";
  m.attention_dropout = c.positive("attn_pdrop");
  m.residual_dropout = c.positive("resid_pdrop");
}

void gpt_neox(Model& m, const Config& c) {
  read_sizes(m, c, usual_keys);
  add_classic(m, {"query_key_value", "dense", "dense_h_to_4h", "dense_4h_to_h"},
              c.whole("intermediate_size"), true);
  m.linears[0].bias = m.linears[1].bias = c.flag("attention_bias");
  m.rotary = true;
  m.composed_gelu = c["hidden_act"] == "gelu_new" || c["hidden_act"] == "gelu_fast";
  m.attention_dropout = c.positive("attention_dropout");
  m.residual_dropout = c.positive("hidden_dropout");
}

void mpt(Model& m, const Config& c) {
  read_sizes(m, c, {"n_layers", "d_model", "n_heads", "max_seq_len"});
  add_classic(m, {"Wqkv", "out_proj", "up_proj", "down_proj"},
              c.whole("expansion_ratio", 64) * m.hidden, false);
}

void starcoder2(Model& m, const Config& c) {
  read_sizes(m, c, usual_keys);
  const bool bias = c.flag("use_bias");
  const auto hidden = double(m.hidden), width = double(c.whole("intermediate_size"));
  add_attention(m, bias, bias);
  m.linears.push_back({"c_fc", up, hidden, width, bias});
  m.linears.push_back({"c_proj", down, width, hidden, bias});
  m.rotary = m.norm_bias = true;
  m.attention_dropout = c.positive("attention_dropout");
  m.residual_dropout = c.positive("residual_dropout");
  read_window(m, c, 1);
}

struct Family {
  std::string_view type;
  void (*read)(Model&, const Config&);
  std::string_view defaults;  ///< of Transformers 5, for the keys that files leave out
};

constexpr std::array<Family, 17> families{{
    {"llama", llama, R"({"max_position_embeddings": 2048, "vocab_size": 32000})"},
    {"smollm3", llama, R"({"tie_word_embeddings": true, "num_key_value_heads": 4})"},
    {"mistral", mistral,
     R"({"max_position_embeddings": 131072, "num_key_value_heads": 8, "sliding_window": 4096})"},
    {"ministral", mistral, R"({"num_key_value_heads": 8, "sliding_window": 4096})"},
    {"mixtral", mixtral, R"({"num_key_value_heads": 8})"},
    {"phi3", phi3, "{}"},
    {"qwen2", qwen, R"({"qkv_bias": true, "use_sliding_window": false})"},
    {"qwen3", qwen, R"({"head_dim": 128, "use_sliding_window": false})"},
    {"qwen2_moe", qwen_experts, R"({"qkv_bias": true, "use_sliding_window": false})"},
    {"qwen3_moe", qwen_experts, R"({"num_key_value_heads": 4, "use_sliding_window": false})"},
    {"gemma", gemma, R"({"tie_word_embeddings": true, "head_dim": 256})"},
    {"gemma2", gemma, R"({"tie_word_embeddings": true, "head_dim": 256, "sliding_window": 4096})"},
    {"gemma3_text", gemma,
     R"({"tie_word_embeddings": true, "head_dim": 256, "sliding_window": 4096, "vocab_size": 262208,
         "num_attention_heads": 8, "num_key_value_heads": 4, "max_position_embeddings": 131072})"},
    {"gpt2", gpt2,
     R"({"tie_word_embeddings": true, "n_positions": 1024, "activation_function": "gelu_new",
         "attn_pdrop": 0.1, "resid_pdrop": 0.1})"},
    {"gpt_neox", gpt_neox, R"({"attention_bias": true})"},
    {"mpt", mpt, R"({"tie_word_embeddings": true, "expansion_ratio": 4})"},
    {"starcoder2", starcoder2, R"({"tie_word_embeddings": true, "use_bias": true})"},
}};

const Family& family_of(const Config& config) {
  if (config["base_model_name_or_path"].is_string())
    config.refuse("describes an adapter; give the base model's config.json, and --lora RANK");
  if (!config["model_type"].is_string())
    config.refuse("has no model_type, so it is not a config.json of Transformers");
  const std::string type = base::lower_case(config["model_type"].get<std::string>());
  const auto found = std::ranges::find(families, type, &Family::type);
  if (found != families.end()) return *found;
  std::vector<std::string_view> known;
  for (const Family& family : families) known.push_back(family.type);
  config.refuse(fmt::format(
      "model_type = {} is not known. Build the model under torch.device(\"meta\"), call "
      "parajoule.torch.profile(model, batch), and simulate with --profile profile.toml "
      "(docs/profiles.md). Known: {}",
      base::shown(type), fmt::join(known, ", ")));
}

Model model_at(fs::path file) {
  std::error_code error;
  if (fs::is_directory(file, error)) file /= "config.json";
  constexpr std::size_t most_bytes = 1 << 20;
  const fs::path whole = fs::absolute(file, error).lexically_normal();
  Model model = model_in(
      fs::is_fifo(file, error) ? base::piped_text(file) : base::plain_text(file, most_bytes),
      whole.string());
  model.name =
      base::shown(whole.filename() == "config.json" ? whole.parent_path().filename().string()
                                                    : whole.stem().string());
  return model;
}

}  // namespace

double Model::block_norm_parameters() const {
  return norms * norm_parameters() + (head_norms ? 2 * double(head_width) : 0);
}

double Model::position_parameters() const {
  return learned_positions ? double(longest_context) * double(hidden) : 0;
}

std::int64_t Model::parameters() const {
  double block = block_norm_parameters();
  for (const Linear& linear : linears) block += linear.parameters();
  return std::llround(std::min(1e18, double(layers) * block + (tied ? 1 : 2) * table_parameters() +
                                         position_parameters() + norm_parameters()));
}

Model model_in(std::string_view text, const std::string& file) {
  const json whole = base::config_in(text, file);
  const Config outer(whole, "{}", file);
  const bool nested = outer["text_config"].is_object();
  const json& given = nested ? outer["text_config"] : whole;
  const Family& family = family_of(Config(given, "{}", file));
  Model model{.name = std::string(family.type), .file = file, .family = std::string(family.type)};
  model.part_of_larger = nested;
  model.quantised = outer["quantization_config"].is_object();
  family.read(model, Config(given, family.defaults, file));
  std::erase_if(model.linears, [](const Linear& linear) { return linear.stored == 0; });
  if (double(model.parameters()) > 1e15) outer.refuse("a model may have at most 1e15 parameters");
  return model;
}

Model read_model(const std::string& wanted) {
  if (std::error_code error; fs::exists(wanted, error)) return model_at(wanted);
  const KnownModel* known = known_model(wanted);
  std::optional<fs::path> snapshot;
  try {
    snapshot = base::hub_snapshot(wanted, {"config.json"});
    if (!snapshot && known)
      snapshot = base::hub_snapshot(std::string(known->name), {"config.json"});
  } catch (const base::Error&) {  // A built-in shape needs no choice among cached revisions.
    if (!known) throw;
  }
  if (!snapshot && !known)
    throw base::Error(
        base::Fault::input,
        fmt::format("--model {}: is no file or folder, and is not in the cache {}; give a "
                    "config.json, or download one with `hf download {} config.json`. {}",
                    base::shown(wanted, 300), base::shown(base::hub_cache().string(), 300),
                    base::is_hub_name(wanted) ? base::shown(wanted, 300) : "ORGANISATION/NAME",
                    known_names_hint(wanted)));
  Model model = snapshot ? model_at(*snapshot) : model_in(known->config(), "");
  model.name = base::shown(wanted);
  if (snapshot) model.revision = snapshot->filename().string();
  return model;
}

}  // namespace parajoule::llm

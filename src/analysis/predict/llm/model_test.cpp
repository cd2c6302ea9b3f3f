#include "analysis/predict/llm/model.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "analysis/predict/llm/known_models.h"
#include "base/error.h"

namespace parajoule::llm {
namespace model_test {

std::string decoder(const std::string& type, int layers, int hidden, int heads,
                    const std::string& more) {
  return fmt::format(R"({{"model_type": "{}", "num_hidden_layers": {}, "hidden_size": {},
      "num_attention_heads": {}, "max_position_embeddings": 2048, {}}})",
                     type, layers, hidden, heads, more);
}

double windowed_share(const Model& model) {
  double share = 0;
  for (const Mixer& mixer : model.mixers) share += mixer.window > 0 ? mixer.share : 0;
  return share;
}

// The counts are those of the released weights.
TEST(Model, HasTheParametersOfPublishedModels) {
  const std::vector<std::pair<std::string, std::int64_t>> all{
      {decoder("llama", 32, 4096, 32,
               R"("num_key_value_heads": 8, "intermediate_size": 14336, "vocab_size": 128256)"),
       8'030'261'248},
      {decoder("mistral", 32, 4096, 32, R"("intermediate_size": 14336, "vocab_size": 32000)"),
       7'241'732'096},
      {decoder("mixtral", 32, 4096, 32,
               R"("intermediate_size": 14336, "vocab_size": 32000,
              "num_local_experts": 8, "num_experts_per_tok": 2)"),
       46'702'792'704},
      {decoder("qwen2", 28, 3584, 28,
               R"("num_key_value_heads": 4, "intermediate_size": 18944, "vocab_size": 152064)"),
       7'615'616'512},
      {decoder("gemma2", 42, 3584, 16,
               R"("num_key_value_heads": 8, "intermediate_size": 14336, "vocab_size": 256000)"),
       9'241'705'984},
      {decoder("gpt_neox", 12, 768, 12, R"("intermediate_size": 3072, "vocab_size": 50304)"),
       162'322'944},
      {R"({"model_type": "gpt2", "n_layer": 12, "n_embd": 768, "n_head": 12,
           "n_inner": null, "vocab_size": 50257})",
       124'439'808},
      {R"({"model_type": "mpt", "n_layers": 32, "d_model": 4096, "n_heads": 32,
           "max_seq_len": 2048, "vocab_size": 50432})",
       6'649'286'656}};
  for (const auto& [text, parameters] : all)
    EXPECT_EQ(model_in(text, "f").parameters(), parameters) << text;
}

// The counts are those of KerasHub's presets, or those that other projects quote from the Hub.
constexpr std::pair<std::string_view, std::int64_t> known_counts[] = {
    {"Llama-2-7b-hf", 6'738'415'616},
    {"Llama-3.1-8B", 8'030'261'248},
    {"Llama-3.1-70B", 70'553'706'496},
    {"Llama-3.1-405B", 405'853'388'800},
    {"Llama-3.2-1B", 1'235'814'400},
    {"Llama-3.2-3B", 3'212'749'824},
    {"Llama-3.3-70B-Instruct", 70'553'706'496},
    {"Mistral-7B-v0.3", 7'248'023'552},
    {"Mixtral-8x7B-v0.1", 46'702'792'704},
    {"Qwen2.5-0.5B", 494'032'768},
    {"Qwen2.5-7B", 7'615'616'512},
    {"Qwen2.5-72B", 72'706'203'648},
    {"Qwen3-0.6B", 596'049'920},
    {"Qwen3-4B", 4'022'468'096},
    {"Qwen3-8B", 8'190'735'360},
    {"Qwen3-14B", 14'768'307'200},
    {"Qwen3-32B", 32'762'123'264},
    {"Qwen3-30B-A3B", 30'532'122'624},
    {"gemma-2-9b", 9'241'705'984},
    {"gemma-2-27b", 27'227'128'320},
    {"phi-4", 14'659'507'200},
    {"gpt2", 124'439'808},
    {"Llama-2-13b", 13'015'864'320},
    {"Llama-2-70b", 68'976'648'192},
    {"Qwen2.5-1.5B", 1'543'714'304},
    {"Qwen2.5-3B", 3'085'938'688},
    {"Qwen2.5-14B", 14'770'033'664},
    {"Qwen2.5-32B", 32'763'876'352},
    {"gemma-3-1b", 999'885'952},
    {"gemma-3-4b", 3'880'263'168},
    {"gemma-3-12b", 11'766'034'176},
    {"gemma-3-27b", 27'009'346'304},
    // Transformers 5.27 builds these from the models' own files.
    {"Llama-4-Scout-17B-16E", 107'769'861'120},
    {"Llama-4-Maverick-17B-128E", 400'711'848'960},
    {"Mixtral-8x22B-v0.1", 140'620'634'112},
    {"Qwen3-1.7B", 1'720'574'976},
    {"Qwen3-235B-A22B", 235'093'634'560},
    {"Qwen3-VL-8B", 8'190'735'360},
    {"Qwen3.5-27B", 26'895'998'464},
    {"Qwen3.5-35B-A3B", 34'660'610'688},
    {"gemma-4-26B-A4B", 25'233'141'760},
    {"gemma-4-31B", 30'697'345'280},
    {"gpt-oss-20b", 20'914'757'184},
    {"gpt-oss-120b", 116'829'156'672},
    {"DeepSeek-V3", 671'026'404'352},
    {"DeepSeek-R1", 671'026'404'352},
    {"Kimi-K2", 1'026'408'209'408},
    {"GLM-5", 743'911'199'232},
    {"MiniMax-M2.5", 228'689'748'992},
};

TEST(KnownModels, HaveTheirPublishedNumbersOfParameters) {
  EXPECT_EQ(known_models().size(), std::size(known_counts));
  for (const auto& [name, parameters] : known_counts) {
    ASSERT_NE(known_model(name), nullptr) << name;
    const Model model = model_in(known_model(name)->config(), "");
    EXPECT_EQ(model.parameters(), parameters) << name;
    EXPECT_EQ(windowed_share(model) > 0, name.starts_with("gemma") || name.starts_with("gpt-oss") ||
                                             name.starts_with("Llama-4"))
        << name;
  }
}

TEST(KnownModels, AreFoundAsPeopleSpellThem) {
  for (const auto& [typed, name] :
       {std::pair{"meta-llama/Meta-Llama-3.1-8B-Instruct", "meta-llama/Llama-3.1-8B"},
        {"llama 3.3 70b", "meta-llama/Llama-3.3-70B-Instruct"},
        {"llama2_7b", "meta-llama/Llama-2-7b-hf"},
        {"Mistral-7B-Instruct-v0.3", "mistralai/Mistral-7B-v0.3"},
        {"GPT-2", "openai-community/gpt2"}}) {
    ASSERT_NE(known_model(typed), nullptr) << typed;
    EXPECT_EQ(known_model(typed)->name, name);
  }
}

TEST(KnownModels, AreSuggestedButNeverTakenForAnotherName) {
  for (const auto& [name, start] :
       {std::pair{"meta-llama/Llama-3.1-8B-FP8", "Nearest built-in names: Llama-3.1-8B"},
        {"llama-27b", "Nearest built-in names: Llama-2-7b-hf"},
        {"mistral-7b", "Nearest built-in names: Mistral-7B-v0.3"},
        {"Phi-3-mini-4k-instruct", "Nearest built-in names: phi-4"},
        {"other/Qwen3-8B", "Nearest built-in names: Qwen3-8B"},
        {"llama3.1-7b", "Nearest built-in names: Llama-3.1-8B, Llama-3.1-70B"},
        {"gemma", "Nearest built-in names: gemma-2-9b, gemma-2-27b"},
        {"bert-base", "Built-in names: Llama-2-7b-hf, Llama-2-13b-hf"}}) {
    EXPECT_EQ(known_model(name), nullptr) << name;
    EXPECT_THAT(known_names_hint(name), testing::StartsWith(start));
  }
}

TEST(Model, KnowsWhichBlocksHaveAWindow) {
  const auto share = [](const std::string& type, const std::string& more) {
    return windowed_share(model_in(
        decoder(type, 12, 64, 8, R"("intermediate_size": 8, "vocab_size": 9)" + more), "f"));
  };
  EXPECT_EQ(share("mistral", ""), 1);
  EXPECT_EQ(share("mistral", R"(, "sliding_window": null)"), 0);
  EXPECT_EQ(share("qwen2", R"(, "sliding_window": 99)"), 0);
  EXPECT_EQ(share("qwen2",
                  R"(, "sliding_window": 99, "use_sliding_window": true, "max_window_layers": 9)"),
            0.25);
  EXPECT_EQ(share("gemma2", ""), 0.5);
  EXPECT_DOUBLE_EQ(share("gemma3_text", ""), 5.0 / 6);
}

TEST(Model, CountsOnlyTheKeysThatSoftmaxAttentionSees) {
  const auto keys = [](const char* name) {
    return model_in(known_model(name)->config(), "").keys_seen(4096);
  };
  EXPECT_EQ(keys("DeepSeek-V3"), 2048);
  EXPECT_EQ(keys("Qwen3.5-27B"), 2048);
  EXPECT_EQ(keys("gpt-oss-20b"), (2048 + 126) / 2);
}

TEST(Model, TakesTiedTablesFromTheOuterModel) {
  const auto tied = [](const char* type, const char* outer, const std::string& inner) {
    return model_in(
               fmt::format(
                   R"({{"model_type": "{}", "tie_word_embeddings": {}, "text_config": {}}})", type,
                   outer, decoder("llama", 2, 8, 2, R"("tie_word_embeddings": )" + inner)),
               "f")
        .tied;
  };
  EXPECT_TRUE(tied("mistral3", "true", "false"));
  EXPECT_FALSE(tied("mistral3", "false", "true"));
  EXPECT_TRUE(tied("mistral3", "null", "true"));
  EXPECT_TRUE(tied("llava", "false", "true"));
}

TEST(Model, SaysWhatItLeavesOut) {
  for (const auto& [name, part] : {std::pair{"DeepSeek-V3", "multi-token prediction"},
                                   {"GLM-5", "Sparse attention"},
                                   {"Qwen3.5-27B", "flash-linear-attention"},
                                   {"gemma-3-4b", "encoders"}})
    EXPECT_THAT(read_model(name).remarks, testing::Contains(testing::HasSubstr(part)));
  EXPECT_THAT(read_model("Qwen3-8B").remarks, testing::IsEmpty());
}

TEST(Model, HasTheBitsOfItsFileOrSaysWhyNot) {
  for (const auto& [scheme, bits] : {std::pair{R"({"load_in_4bit": true})", 4},
                                     {R"({"load_in_4bit": false, "load_in_8bit": true})", 8},
                                     {R"({"quant_method": "awq", "bits": 4})", 4},
                                     {R"({"quant_method": "gptq", "bits": 3})", 16},
                                     {R"({"quant_method": "mxfp4"})", 16}}) {
    const std::string keys = R"("intermediate_size": 8, "quantization_config": )";
    const Model model = model_in(decoder("llama", 2, 8, 2, keys + scheme), "f");
    EXPECT_EQ(model.weight_bits, bits) << scheme;
    EXPECT_EQ(model.remarks.empty(), bits < 16) << scheme;
  }
}

TEST(Model, ReadsAFileAsEditorsSaveIt) {
  const std::string text = decoder("llama", 2, 8, 2, R"("intermediate_size": 1.6e1)");
  std::string wide = "\xff\xfe";
  for (const char letter : text) wide += {letter, '\0'};
  for (const std::string& saved : {"\xef\xbb\xbf" + text, wide})
    EXPECT_EQ(model_in(saved, "f").parameters(), 2 * (4 * 64 + 3 * 128 + 16) + 8 + 2 * 8 * 32000);
}

TEST(Model, ReadsTheInfinityThatPythonWrites) {
  const std::string keys = R"("time_step_limit": [-Infinity, Infinity], "intermediate_size": 8)";
  EXPECT_EQ(model_in(decoder("llama", 2, 8, 2, keys), "f").layers, 2);
}

TEST(Model, NamesWhatIsWrong) {
  const std::vector<std::pair<std::string, std::string>> all{
      {"", "is not JSON"},
      {"[1]", "has no model_type"},
      {"version https://git-lfs.github.com/spec/v1", "Git LFS"},
      {R"({"base_model_name_or_path": "gpt2"})", "--lora"},
      {R"({"model_type": "t5"})", "parajoule.torch.profile"},
      {decoder("llama", 2, 8, 2, R"("a": 1)"), "intermediate_size is missing"},
      {decoder("llama", 2, 8, 2, R"("intermediate_size": "8")"),
       R"(intermediate_size = "8": must be a whole)"},
      {decoder("llama", 2, 8, 2, R"("layer_types": [1])"), "a word for each block"},
      {decoder("nemotron_h", 2, 8, 8, R"("vocab_size": 9, "hybrid_override_pattern": "*X")"),
       "the kind X is not known"},
      {decoder("llama", 5000, 8, 2, R"("intermediate_size": 8)"), "from 1 to 4096"},
      {decoder("llama", 2, 8, 3, R"("intermediate_size": 8)"), "does not divide hidden_size"},
      {decoder("Llama", 2, 8, 4, R"("num_key_value_heads": 0)"), "num_key_value_heads = 0"},
      {decoder("llama", 2, 8, 4, R"("num_key_value_heads": 3)"),
       "does not divide num_attention_heads"}};
  for (const auto& wrong : all)
    EXPECT_THAT([&] { model_in(wrong.first, "f"); },
                testing::ThrowsMessage<base::Error>(testing::HasSubstr(wrong.second)));
}

}  // namespace model_test
}  // namespace parajoule::llm

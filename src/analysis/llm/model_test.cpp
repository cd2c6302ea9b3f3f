#include "analysis/llm/model.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"

namespace parajoule::llm {
namespace model_test {

std::string decoder(const std::string& type, int layers, int hidden, int heads,
                    const std::string& more) {
  return fmt::format(R"({{"model_type": "{}", "num_hidden_layers": {}, "hidden_size": {},
      "num_attention_heads": {}, "max_position_embeddings": 2048, {}}})",
                     type, layers, hidden, heads, more);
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

TEST(Model, KnowsWhichBlocksHaveAWindow) {
  const auto share = [](const std::string& type, const std::string& more) {
    return model_in(decoder(type, 12, 64, 8, R"("intermediate_size": 8, "vocab_size": 9)" + more),
                    "f")
        .windowed;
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

TEST(Model, ReadsAFileAsEditorsSaveIt) {
  const std::string text = decoder("llama", 2, 8, 2, R"("intermediate_size": 1.6e1)");
  std::string wide = "\xff\xfe";
  for (const char letter : text) wide += {letter, '\0'};
  for (const std::string& saved : {"\xef\xbb\xbf" + text, wide})
    EXPECT_EQ(model_in(saved, "f").parameters(), 2 * (4 * 64 + 3 * 128 + 16) + 8 + 2 * 8 * 32000);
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

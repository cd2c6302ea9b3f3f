#include "training/data/text.h"

#include <fstream>
#include <map>
#include <set>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/error.h"
#include "runs/experiment/data_sets.h"
#include "training/data/appearance.h"
#include "training/data/catalog.h"
#include "training/data/fingerprint.h"

namespace parajoule::data {
namespace text_test {

using namespace std::string_literals;
using testing::HasSubstr;

TEST(WordOptions, AreThoseOfTheCatalog) {
  for (const Kind& set : kinds())
    for (const base::Option& option : set.options)
      EXPECT_EQ(experiment::is_word_option(option.name), option.kind == base::Option::Kind::word)
          << set.name << '.' << option.name;
}

class Texts : public testing::Test {
 protected:
  ~Texts() override { std::filesystem::remove_all(folder); }

  std::string file(const std::string& name, const std::string& bytes) const {
    std::filesystem::create_directories((folder / name).parent_path());
    std::ofstream(folder / name) << bytes;
    return folder / name;
  }

  std::unique_ptr<Dataset> open(const char* name, Split split = Split::training) const {
    return kind(name).open(base::Settings(name, kind(name).options, given), split);
  }

  /// Each sample of three tokens as "input>target ", or the error.
  std::string samples(const char* name, Split split = Split::training, const View& view = {}) const
      try {
    const auto set = open(name, split);
    dynamic_cast<Text&>(*set).cut(3, 0);
    std::vector<float> in(3);
    std::vector<std::int64_t> out(3);
    std::string all;
    for (std::int64_t i = 0; i < set->size(); ++i) {
      set->fill(i, view, {in, base::Vector(std::span(out))});
      for (const float token : in) all += char(int(token));
      all += '>' + std::string(out.begin(), out.end()) + ' ';
    }
    return all;
  } catch (const base::Error& error) {
    return error.what();
  }

  std::string of_bytes(const char* name, const std::string& bytes, Split split = Split::training) {
    given["path"] = file("f", bytes);
    return samples(name, split);
  }

  const std::filesystem::path folder =
      std::filesystem::temp_directory_path() / ("parajoule-text-" + std::to_string(getpid()));
  std::map<std::string, base::Value> given;
};

std::string widened(const std::string& text, std::size_t bytes) {
  std::string wide;
  for (const char c : text) wide += c + std::string(bytes - 1, '\0');
  return wide;
}

std::string npy(const std::string& type, const std::string& values) {
  const std::string head = "{'descr': '" + type + "', 'fortran_order': False, 'shape': (2, 2)}";
  return "\x93NUMPY\1\0"s + char(head.size()) + '\0' + head + values;
}

TEST_F(Texts, AFolderIsJoinedWithoutItsValidationFile) {
  file("b/c.txt", "\xef\xbb\xbfnopqr");
  file("a.txt", "lm");
  file("a0.txt", "");
  file("a.dat", "XX");
  file(".git/d.txt", "XX");
  given = {{"path", folder.string()}, {"ending", ".txt"s}, {"validation", file("a1.txt", "12345")}};
  EXPECT_EQ(samples("text"), "lmn>mno opq>pqr ");
  EXPECT_EQ(samples("text", Split::validation), "123>234 ");
}

TEST_F(Texts, NoEpochSeesTheLastTenth) {
  EXPECT_EQ(of_bytes("text", "abc" + std::string(34, 'd') + "WXYZ", Split::validation), "WXY>XYZ ");
  std::set<char> firsts;
  for (int epoch = 0; epoch < 20; ++epoch) {
    const std::string seen = samples("text", Split::training, View::training(1, epoch));
    EXPECT_EQ(seen.find('W'), seen.npos);
    firsts.insert(seen.front());
  }
  EXPECT_EQ(firsts, (std::set{'a', 'b', 'c'}));
}

TEST_F(Texts, TokensHaveAnyTypeOfInteger) {
  EXPECT_EQ(of_bytes("tokens", widened("abcd", 2)), "abc>bcd ");
  EXPECT_EQ(of_bytes("tokens", npy("|u1", "abcd")), "abc>bcd ");
  EXPECT_EQ(of_bytes("tokens", npy("<i8", widened("abcd", 8))), "abc>bcd ");
  given["type"] = "uint32"s;
  EXPECT_EQ(of_bytes("tokens", widened("abcd", 4)), "abc>bcd ");
}

TEST_F(Texts, FaultsAreNamed) {
  const std::string prose(300, 'a'), last_large = widened("abc", 2) + "\x9c\xff";
  EXPECT_THAT(samples("text"), HasSubstr("text.path: is missing"));
  EXPECT_THAT(of_bytes("text", ""), HasSubstr("f: is empty"));
  EXPECT_THAT(of_bytes("text", "abc"), HasSubstr("a sample needs 4 tokens"));
  EXPECT_THAT(of_bytes("text", widened(prose, 2)), HasSubstr("not UTF-8 text"));
  EXPECT_THAT(of_bytes("text", "\x1f\x8b\x08" + prose), HasSubstr("unpack it"));
  EXPECT_THAT(of_bytes("tokens", prose), HasSubstr("is text"));
  EXPECT_THAT(of_bytes("tokens", widened(prose, 4)), HasSubstr("more than 16 bits"));
  EXPECT_THAT(of_bytes("tokens", widened(prose, 2) + 'a'), HasSubstr("cut short"));
  EXPECT_THAT(of_bytes("tokens", last_large), HasSubstr("token 65436 at position 3"));
  EXPECT_THAT(of_bytes("tokens", npy("<i2", last_large)), HasSubstr("token -100 at position 3"));
  EXPECT_THAT(of_bytes("tokens", npy("<i4", last_large)), HasSubstr("cut short"));
  EXPECT_THAT(of_bytes("tokens", npy("<f4", prose)), HasSubstr("integers"));
}

std::string padded(std::string bytes, std::size_t size) {
  bytes.resize(size);
  return bytes;
}

std::string safetensors(const std::string& name, const std::string& type) {
  const std::string head = R"({"mask":{"dtype":"U8","shape":[2],"data_offsets":[0,2]},")" + name +
                           R"(":{"dtype":")" + type + R"(","shape":[2,2],"data_offsets":[2,34]}})";
  return padded({char(head.size())}, 8) + head + "XX" + widened("abcd", 8);
}

TEST_F(Texts, PaddingIsNotText) {
  std::string tokens;
  for (int i = 0; i < 3000; ++i) tokens += "\x50\xc4";
  EXPECT_EQ(token_file(file("padded", tokens), 2).read(2999, 1).at(0), 50256);
}

TEST_F(Texts, HeadersAreNotTokens) {
  const std::string gpt2 = padded("\x88\xd8\x34\1" + widened("\1\4", 4), 1024),
                    llama = padded("\xa1\xd9\x34\1" + widened("\7\4", 4), 1024);
  const auto lit = [](char type) { return padded("LITPKDS\1", 15) + type + padded("\4", 8); };
  for (const std::string& bytes :
       {gpt2 + widened("abcd", 2), llama + widened("abcd", 4), lit(8) + widened("abcd", 2),
        lit(4) + widened("abcd", 4), safetensors("input_ids", "I64")}) {
    EXPECT_EQ(of_bytes("tokens", bytes), "abc>bcd ");
    EXPECT_THAT(of_bytes("tokens", bytes.substr(0, bytes.size() - 4)), HasSubstr("cut short"));
  }
  EXPECT_THAT(of_bytes("tokens", lit(6) + widened("abcd", 4)),
              HasSubstr("unknown version or type"));
  EXPECT_THAT(of_bytes("tokens", safetensors("labels", "I64")), HasSubstr("input_ids"));
  EXPECT_THAT(of_bytes("tokens", safetensors("input_ids", "F64")), HasSubstr("integers"));
  EXPECT_THAT(of_bytes("tokens", "\x80\2]q\0."s), HasSubstr("is a Python pickle"));
  for (const char* token : {"\x80\2", "{\""})
    EXPECT_THAT(of_bytes("tokens", token + widened("bcd", 2)), HasSubstr(">bcd "));
}

TEST_F(Texts, APointerOfGitLfsIsNamed) {
  const std::string pointer = "version https://git-lfs.github.com/spec/v1\nsize 20\n";
  for (const char* name : {"text", "tokens"})
    EXPECT_THAT(of_bytes(name, pointer), HasSubstr("f: is a pointer of Git LFS"));
  file("train-images-idx3-ubyte", pointer);
  file("train-labels-idx1-ubyte", pointer);
  file("train/cat/1.jpg", pointer);
  given = {{"folder", folder.string()}};
  const auto named = testing::ThrowsMessage<base::Error>(HasSubstr("is a pointer of Git LFS"));
  EXPECT_THAT([&] { open("idx"); }, named);
  EXPECT_THAT([&] { dynamic_cast<Pictures&>(*open("images")).picture(0); }, named);
}

TEST_F(Texts, JsonLinesGiveTheirTexts) {
  std::string lines = "\xef\xbb\xbf", plain;
  for (std::size_t i = 0; i < 9; ++i) {
    lines += "\r\n\n{\"url\": \"" + std::string(i * i * 300, 'x') + R"(", "text": "\u0041\n)" +
             std::to_string(i * i) + "\"}";
    plain += "A\n" + std::to_string(i * i) + "\n";
  }
  for (const Split split : {Split::training, Split::validation})
    EXPECT_EQ(of_bytes("text", lines, split), of_bytes("text", plain, split));
  EXPECT_THAT(of_bytes("text", "{\n\"text\": 1}"), testing::StartsWith("{\n\">"));
  EXPECT_THAT(appearance_warnings(*open("text")),
              testing::ElementsAre(HasSubstr("not JSON Lines")));
  EXPECT_THAT(of_bytes("text", "{\"c\":\"ab\"}\n{\"c\":\"d\"}"), HasSubstr("line 1 has no string"));
  given["field"] = "c"s;
  EXPECT_EQ(samples("text"), "ab\n>b\nd ");
  given["field"] = ""s;
  EXPECT_THAT(samples("text"), testing::StartsWith("{\"c>"));
}

TEST_F(Texts, HalfAnEmojiIsAReplacementCharacter) {
  const std::string half = "\xef\xbf\xbd", whole = "\xf0\x9f\x98\x82";
  for (const auto& [escaped, text] : {std::pair(R"(a\ud83d)", "a" + half),
                                      {R"(\uDE02a)", half + "a"},
                                      {R"(\ud83d\ud83d\ude02\ude02)", half + whole + half},
                                      {R"(\\ud83d\ud83d\u0041)", R"(\ud83d)" + half + "A"}}) {
    const TokenFile found =
        text_file(file("f.json", R"({"title": "\ud83d", "text": ")"s + escaped + "\"}"), "text");
    const auto bytes = found.read(0, found.count);
    EXPECT_EQ(std::string(bytes.begin(), bytes.end()), text + "\n");
  }
}

std::string repeated(const std::string& line, int times) {
  std::string all;
  for (int i = 0; i < times; ++i) all += line + "\n";
  return all;
}

TEST_F(Texts, AFewBadDocumentsAreSkippedAndCounted) {
  const std::string url(6000, 'x');  // Reading begins at several lines then.
  std::string lines, plain;
  for (const char* bad : {R"({"text": null})", R"({"te)", "[1]", "{\"text\": \"\xfc\"}", "{}"}) {
    const std::string text = std::to_string(lines.size());
    lines += fmt::format("{{\"url\": \"{}\", \"text\": \"{}\"}}\n{}\n", url, text, bad);
    plain += text + "\n";
  }
  const std::string good = repeated(R"({"text": "ab"})", 3);
  file("web/1.jsonl", lines + good);
  file("web/2.jsonl", R"({"text": 7})");
  const std::string expected = of_bytes("text", plain + "ab\nab\nab\n");
  given["path"] = (folder / "web").string();
  EXPECT_EQ(samples("text"), expected);
  EXPECT_THAT(appearance_warnings(*open("text")),
              testing::ElementsAre(AllOf(HasSubstr("skipped 6 bad documents of 14"),
                                         HasSubstr("1.jsonl: line 2 has no string \"text\""))));
}

TEST_F(Texts, TheEndingTellsJsonLinesWhoseFirstLineIsTorn) {
  const std::string expected = of_bytes("text", repeated("ab", 20));
  for (const char* name : {"f.jsonl", "f.ndjson", "F.NDJSON"}) {
    given["path"] = file(name, "xt\": \"cd\"}\n" + repeated(R"({"text": "ab"})", 20));
    EXPECT_EQ(samples("text"), expected) << name;
  }
}

TEST_F(Texts, ManyBadDocumentsAreRefused) {
  const auto with = [&](int good, int bad) {
    given["path"] = file("f.jsonl", repeated(R"({"text": "ab"})", good) + repeated("{\"te", bad));
    return [this] { open("text"); };
  };
  for (const auto& [good, few] : {std::pair(3, 2), {50, 10}, {1980, 20}}) {
    EXPECT_NO_THROW(with(good, few)());
    EXPECT_THAT(with(good, few + 1),
                testing::ThrowsMessage<base::Error>(
                    AllOf(HasSubstr(fmt::format("{} of {} documents", few + 1, good + few + 1)),
                          HasSubstr(fmt::format("line {} is not a JSON object", good + 1)))));
  }
  EXPECT_THAT(with(0, 3000), testing::ThrowsMessage<base::Error>(HasSubstr("and 999 more lines")));
}

TEST_F(Texts, LinksAreFollowedOnceAndEndingsHaveAnyCase) {
  file("mix/b.TXT", "ab");
  file("elsewhere/1.txt", "cde");
  file("mix/z/1.txt", "fg");
  file("outside.txt", "XXX");
  for (const auto& [link, target] : {std::pair("mix/a", "z"),
                                     {"mix/c", "../elsewhere"},
                                     {"mix/up", ".."},
                                     {"elsewhere/back", "../mix"}})
    std::filesystem::create_symlink(target, folder / link);
  given = {{"path", (folder / "mix").string()}, {"ending", ".txt"s}};
  EXPECT_EQ(samples("text"), "abc>bcd def>efg ");
  std::filesystem::create_symlink("unmounted", folder / "mix/web");
  EXPECT_THAT(samples("text"), HasSubstr("mix/web: cannot be read"));
}

TEST_F(Texts, PatternsSelectFiles) {
  file("train_[1]", "abcd");
  file("z/z/train_2", "efg");
  file("val_1", "1234");
  given["validation"] = (folder / "val_*").string();
  for (const auto& [pattern, expected] : {std::pair("train_*", "abc>bcd "),
                                          {"train_[1]", "abc>bcd "},
                                          {"**/train_*", "abc>bcd def>efg "},
                                          {"*", "abc>bcd def>efg "}}) {
    given["path"] = (folder / pattern).string();
    EXPECT_EQ(samples("text"), expected) << pattern;
    EXPECT_EQ(samples("text", Split::validation), "123>234 ");
  }
  given["path"] = (folder / "*.txt").string();
  EXPECT_THAT(samples("text"), HasSubstr("no file matches"));
}

TEST_F(Texts, AFolderOfNpyIsReadAndWhatIsOddGetsAWarning) {
  given["path"] = folder.string();
  file("README", "about");
  EXPECT_THAT(samples("tokens"), HasSubstr("set tokens.ending"));
  file("a.npy", npy("|u1", "abcd"));
  EXPECT_EQ(samples("tokens"), "abc>bcd ");
  file("b.bin", padded(widened(std::string(4200, 'a'), 2), 20000));
  EXPECT_THAT(
      appearance_warnings(*open("tokens")),
      testing::ElementsAre(HasSubstr("a.npy: is left out"), HasSubstr("b.bin: about 58 %")));
}

TEST_F(Texts, DataInBothSetsAreRefused) {
  const auto both = [&] { need_distinct(*open("text"), *open("text", Split::validation)); };
  const auto refused = testing::ThrowsMessage<base::Error>(HasSubstr("in both sets"));
  file("t/1", std::string(99, 'a'));
  file("v/1", std::string(99, 'b'));
  for (const char* name : {"t/LICENSE", "v/LICENSE"}) file(name, "free");
  given = {{"path", (folder / "t").string()}, {"validation", (folder / "t/.").string()}};
  EXPECT_THAT(both, refused);
  given["validation"] = (folder / "v").string();
  EXPECT_NO_THROW(both());
  file("t/copy", std::string(99, 'b'));
  EXPECT_THAT(both, refused);
}

TEST_F(Texts, AFingerprintSeesEachShardButNotItsPlace) {
  const auto print = [&](const std::string& place, char most, const char* small) {
    for (const char* name : {"/1", "/3"}) file(place + name, std::string(200'000, most));
    file(place + "/2", small);
    given["path"] = (folder / place).string();
    return fingerprint_of(*open("text"));
  };
  const Fingerprint first = print("a", 'a', "x");
  EXPECT_EQ(first.front(), 2879459460);  // Checkpoints store it.
  EXPECT_EQ(change_between(first, print("b", 'a', "x")), Change::none);
  EXPECT_EQ(change_between(first, print("a", 'a', "y")), Change::edited);
  EXPECT_EQ(change_between(first, print("a", 'b', "x")), Change::replaced);
}

}  // namespace text_test
}  // namespace parajoule::data

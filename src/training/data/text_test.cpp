#include "training/data/text.h"

#include <fstream>
#include <map>
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include "base/error.h"
#include "runs/experiment/data_sets.h"
#include "training/data/catalog.h"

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

  /// Each sample of three tokens as "input>target ", or the error.
  std::string samples(const char* name, Split split = Split::training, const View& view = {}) const
      try {
    const auto set = kind(name).open(base::Settings(name, kind(name).options, given), split);
    dynamic_cast<Text&>(*set).cut(3, 0);
    std::vector<float> in(3);
    std::vector<std::int64_t> out(3);
    std::string all;
    for (std::int64_t i = 0; i < set->size(); ++i) {
      set->fill(i, view, {in, base::Vector(std::span(out))});
      all += std::string(in.begin(), in.end()) + '>' + std::string(out.begin(), out.end()) + ' ';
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

}  // namespace text_test
}  // namespace parajoule::data

// ImageNet in the forms it is handed out in.
#include <algorithm>
#include <functional>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/data/catalog.h"
#include "training/data/devkit.h"
#include "training/testing/made_pictures.h"

namespace parajoule::data {
namespace imagenet_test {

using testing::ElementsAre;
using testing::HasSubstr;

/// A table like that of the devkit's meta.mat, behind the text a file begins with. SciPy wrote it
/// and reads it; the first number is stored as MATLAB does, in two bytes.
constexpr std::string_view meta =
    "0001494d0f0000003000000078dae36360600800623620e680d220c00ae5330331231483c4f24b32"
    "528b803427104b30a0830ff6508603008b0c043c0f000000e400000078dae3636060a86066606003"
    "d21c40ccc40001ac503e508a81118ad981b8b832af38b5a41828cfc2c00715b700624f9fe0b02067"
    "230343a3784f1786703f200107e5f94529c5705e5e696e7c7246664e4a516a1e03d80c030684fd6c"
    "68f6332261106001ba10c406e97340d2c782451f27923e01283fcfc0c8d0d0d2dcc2122ace07753f"
    "3e73d8d1cc01f1b3334b14d2f22b30dccf49c0fd4c5016babd84fccd09158702074afc6f60606e6c"
    "8ae47f42e6f0a19903e2bbe6a5e764166728001343496a11c3c08483473f05e16069646466614669"
    "3a4854482fca2f2d20dbff0042dd284e";

std::string meta_mat() {
  std::string file(124, ' ');
  for (std::size_t i = 0; i < meta.size(); i += 2)
    file += char(std::stoi(std::string(meta.substr(i, 2)), nullptr, 16));
  return file;
}

std::string refusal(const std::function<void()>& call) {
  try {
    call();
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::input) << error.what();
    return error.what();
  }
  return "read";
}

/// Two of its classes, whose numbers in the devkit are in another order than their names. Six
/// pictures for training, one of them in inks, one a PNG that calls itself JPEG; four for
/// validation, each of the brightness of its class.
class Imagenet : public testing::Test {
 protected:
  Imagenet() {
    const Picture photograph = made::photograph(40, 30);
    for (const char* name : {"n02100735", "n02119789"}) {
      const std::string file = fmt::format("train/{0}/{0}_", name);
      weather::made::write(folder_ / (file + "1.JPEG"), made::jpeg(photograph));
      weather::made::write(folder_ / (file + "2.JPEG"),
                           made::jpeg(photograph, {.colours = made::Colours::adobe_cmyk}));
      weather::made::write(folder_ / (file + "3.JPEG"), made::png(photograph));
    }
    for (int i = 0; i < 4; ++i)
      weather::made::write(folder_ / fmt::format("val/ILSVRC2012_val_0000000{}.JPEG", i + 1),
                           made::jpeg(made::plain(16, 16, std::vector(3, bright(truth[i])))));
    weather::made::write(folder_ / "kit/meta.mat", meta_mat());
  }

  static std::uint8_t bright(std::int64_t label) { return std::uint8_t(50 + 100 * label); }

  void pack(const std::string& tar, const std::string& from, const std::string& what) {
    const std::string command = fmt::format("tar -cf '{}' -C '{}' {}", (folder_ / tar).string(),
                                            (folder_ / from).string(), what);
    if (std::system(command.c_str()) != 0) throw std::runtime_error(command);
  }

  std::unique_ptr<Pictures> open(Split split, std::map<std::string, base::Value> given) {
    given.merge(std::map<std::string, base::Value>{
        {"folder", folder_.path().string()}, {"size", 16}, {"resize", 16}});
    return kind("images").pictures(base::Settings("images", kind("images").options, given), split);
  }

  /// Each validation picture has the class that it shows.
  void expect_truth(const Pictures& validation) {
    ASSERT_EQ(validation.size(), 4);
    EXPECT_THAT(validation.class_names(), ElementsAre("n02100735", "n02119789"));
    std::vector<float> out(validation.shape().count());
    for (std::int64_t i = 0; i < 4; ++i) {
      EXPECT_EQ(validation.label(i), truth[i]);
      EXPECT_EQ(validation.read(i, View::evaluation(), out).label, truth[i]);
      EXPECT_NEAR(validation.picture(i).pixels.front(), bright(truth[i]), 2);
    }
  }

  std::string why_not(const std::string& truth_file) {
    weather::made::write(folder_ / "truth.txt", truth_file);
    return refusal([&] { open(Split::validation, {{"ground_truth", "truth.txt"}}); });
  }

  static constexpr std::int64_t truth[] = {1, 0, 0, 1};
  weather::made::Folder folder_;
};

TEST_F(Imagenet, AsksForNamesWhereImagesHaveTwoOrders) {
  for (const char* name : {"10", "9"})
    weather::made::write(folder_ / fmt::format("val/ILSVRC2012_val_{}.JPEG", name),
                         made::jpeg(made::plain(16, 16, std::vector(3, bright(0)))));
  const std::string six = "n02119789\nn02100735\nn02100735\nn02119789\nn02100735\nn02100735\n";
  EXPECT_THAT(why_not(six), HasSubstr("is ILSVRC2012_val_9.JPEG before or after "
                                      "ILSVRC2012_val_10.JPEG? Write the name of the image"));
}

TEST_F(Imagenet, IsReadFromTheTarsAndTheDevkitAsTheyCome) {
  for (const char* name : {"n02119789", "n02100735"})
    pack(fmt::format("{}.tar", name), fmt::format("train/{}", name), ".");
  pack("img_train.tar", "", "n02119789.tar n02100735.tar");
  pack("img_val.tar", "val", ".");
  weather::made::write(folder_ / "kit/truth.txt", "1\n2\n2\n1\n");
  const std::map<std::string, base::Value> given{{"training", "img_train.tar"},
                                                 {"validation", "img_val.tar"},
                                                 {"ground_truth", "kit/truth.txt"}};
  expect_truth(*open(Split::validation, given));

  const auto packed = open(Split::training, given), unpacked = open(Split::training, {});
  ASSERT_EQ(packed->size(), 6);
  std::vector<float> a(packed->shape().count()), b(a.size());
  for (std::int64_t i = 0; i < 6; ++i) {
    EXPECT_EQ(packed->read(i, View::training(1, 2), a).label, i / 3);
    EXPECT_EQ(unpacked->read(i, View::training(1, 2), b).label, i / 3);
    EXPECT_EQ(a, b) << i;
  }
}

TEST_F(Imagenet, OddFilesShowTheSamePictureAsTheOthers) {
  const auto training = open(Split::training, {});
  const Picture plain = training->picture(0);
  for (const std::int64_t odd : {1, 2}) {
    const Picture picture = training->picture(odd);
    ASSERT_EQ(picture.pixels.size(), plain.pixels.size());
    double apart = 0;
    for (std::size_t i = 0; i < plain.pixels.size(); ++i)
      apart += std::abs(double(picture.pixels[i]) - plain.pixels[i]);
    EXPECT_LT(apart / double(plain.pixels.size()), 4) << odd;
  }
}

TEST_F(Imagenet, TheGroundTruthMayNameClassesOrPictures) {
  for (const char* lines :
       {"n02119789\nn02100735\nn02100735\nn02119789\n",
        "\xEF\xBB\xBFn02119789\r\nn02100735\r\nn02100735\r\nn02119789",
        "image;class\n\"ILSVRC2012_val_00000001\";\"n02119789\"\nILSVRC2012_val_00000002;"
        "n02100735\n"
        "ILSVRC2012_val_00000003;3\nILSVRC2012_val_00000004;n02119789\n",
        "ImageId,PredictionString\n"
        "ILSVRC2012_val_00000004,n02119789 85 1 499 272 \nILSVRC2012_val_00000002,n02100735 1 1 2 "
        "2\n"
        "ILSVRC2012_val_00000003,n02100735 1 1 2 2\nILSVRC2012_val_00000001,n02119789 0 0 9 9\n",
        "ILSVRC2012_val_00000001.JPEG 7\r\nILSVRC2012_val_00000002.JPEG 3\r\n"
        "ILSVRC2012_val_00000003.JPEG 3\r\nILSVRC2012_val_00000004.JPEG 7"}) {
    weather::made::write(folder_ / "truth.txt", lines);
    weather::made::write(folder_ / "map_clsloc.txt",
                         "n02119789 7 kit_fox\nn02100735 3 English_setter\n");
    expect_truth(*open(Split::validation, {{"ground_truth", "truth.txt"}}));
  }
}

TEST_F(Imagenet, SaysWhatTheGroundTruthLacks) {
  EXPECT_THAT(refusal([&] { open(Split::validation, {}); }),
              HasSubstr("val: has no folders of classes; set images.ground_truth to the file with "
                        "the class of each image"));
  EXPECT_THAT(why_not("n02119789\nn02100735\n"),
              HasSubstr("truth.txt:2: ends without the class of"));
  EXPECT_THAT(why_not("n02119789\nn1\n"),
              HasSubstr("truth.txt:2: 'n1' is not one of the 2 classes of the training set"));
  EXPECT_THAT(why_not(fmt::format("{0}{0}{0}{0}{0}", "n02119789\n")),
              HasSubstr("truth.txt:5: has more classes than"));
  EXPECT_THAT(why_not("a n02119789\nb n02119789\n"), HasSubstr("truth.txt:2: no image b in"));
  EXPECT_THAT(why_not("1\n"), HasSubstr("has neither map_clsloc.txt nor meta.mat"));
  weather::made::write(folder_ / "map_clsloc.txt", "n02119789 7 kit_fox\n");
  EXPECT_THAT(why_not("1\n"), HasSubstr("truth.txt:1: no class has the number 1"));
}

TEST_F(Imagenet, TheDevkitNumbersTheClasses) {
  EXPECT_EQ(numbered_classes(folder_ / "kit"),
            (std::map<std::int64_t, std::string>{
                {1, "n02119789"}, {2, "n02100735"}, {1001, "n09226869"}}));
  for (const std::string& damaged :
       {meta_mat().substr(0, 300), meta_mat().substr(0, 400), std::string("words")}) {
    weather::made::write(folder_ / "kit/meta.mat", damaged);
    EXPECT_THAT(refusal([&] { numbered_classes(folder_ / "kit"); }),
                HasSubstr("kit/meta.mat: is damaged"));
  }
}

}  // namespace imagenet_test
}  // namespace parajoule::data

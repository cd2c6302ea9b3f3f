#include "training/weather/new_folder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/error.h"
#include "training/testing/made_files.h"

namespace parajoule::weather {
namespace new_folder_test {

namespace fs = std::filesystem;
using testing::HasSubstr;

std::string refusal(const fs::path& folder) {
  try {
    const NewFolder made(folder);
  } catch (const base::Error& error) {
    EXPECT_EQ(error.fault, base::Fault::usage);
    return error.what();
  }
  return "";
}

TEST(NewFolder, IsThereWholeOrNotAtAll) {
  const made::Folder around;
  const fs::path folder = around / "new";
  {
    const NewFolder given_up(folder);
    made::write(given_up.path() / "a", "1");
  }
  EXPECT_FALSE(fs::exists(folder));
  {
    NewFolder kept(folder);
    made::write(kept.path() / "a", "1");
    made::write(kept.path() / "index", "2");
    EXPECT_FALSE(fs::exists(folder / "a"));
    kept.keep("index");
  }
  EXPECT_TRUE(fs::exists(folder / "a") && fs::exists(folder / "index"));
  EXPECT_EQ(std::distance(fs::directory_iterator(folder), {}), 2);
  EXPECT_THAT(refusal(folder), HasSubstr("is not empty"));
}

TEST(NewFolder, TakesThePlaceOfWhatSomebodyKilledHasLeft) {
  const made::Folder around;
  {
    const NewFolder first(around.path());
    made::write(first.path() / "half", "1");
    fs::copy(first.path(), around / "copy", fs::copy_options::recursive);
  }
  fs::rename(around / "copy", around / ".unfinished");
  NewFolder second(around.path());
  EXPECT_TRUE(fs::is_empty(second.path()));
  EXPECT_THAT(refusal(around.path()), HasSubstr("another process is writing to it"));
}

}  // namespace new_folder_test
}  // namespace parajoule::weather

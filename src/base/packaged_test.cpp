#include "base/packaged.h"

#include <cstdlib>
#include <filesystem>

#include <gtest/gtest.h>

namespace parajoule::base::packaged_test {

TEST(Packaged, ProgramsOfTheEnvironmentComeFirst) {
  EXPECT_EQ(packaged_program("env", "/usr"), "/usr/bin/env");
  EXPECT_EQ(packaged_program("absent", "/usr"), "absent");
  EXPECT_EQ(packaged_program("sh", ""), "sh");
}

TEST(Packaged, OnlyDataThatTheSystemLacksComesFromTheEnvironment) {
  std::string conda = ::testing::TempDir() + "packaged.XXXXXX";
  ASSERT_NE(mkdtemp(conda.data()), nullptr);
  std::filesystem::create_directories(conda + "/share/made-up");
  EXPECT_EQ(packaged_data("/usr/share/made-up", conda), conda + "/share/made-up");
  for (const char* same : {"/usr/share/", "/usr/share/absent", "/opt/share/made-up"})
    EXPECT_EQ(packaged_data(same, conda), same);
  std::filesystem::remove_all(conda);
}

}  // namespace parajoule::base::packaged_test

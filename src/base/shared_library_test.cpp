#include "base/shared_library.h"

#include <array>

#include <gmock/gmock.h>

namespace parajoule::base {
namespace shared_library_test {

TEST(SharedLibrary, OpensTheFirstNameThatLoads) {
  const auto opened = SharedLibrary::open(std::array<std::string, 2>{"libabsent.so", "libc.so.6"});
  const SharedLibrary& library = std::get<SharedLibrary>(opened);
  EXPECT_EQ(std::get<int>(library.call("abs", -3)), 3);
  EXPECT_EQ(std::get<std::string>(library.call("absent")), "absent is missing");
  EXPECT_EQ(library.symbol<int()>("absent"), nullptr);
}

TEST(SharedLibrary, SaysWhyTheFirstNameFails) {
  const auto opened = SharedLibrary::open(std::array<std::string, 2>{"libone.so", "libtwo.so"});
  EXPECT_THAT(std::get<std::string>(opened), testing::StartsWith("libone.so: "));
}

}  // namespace shared_library_test
}  // namespace parajoule::base

#include "training/data/class_order.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace parajoule::data::class_order_test {

using testing::ElementsAre;
using testing::HasSubstr;

TEST(ClassOrders, NamesLeaveNoDoubt) {
  const ClassOrder order = class_order({"2", "1", "10"}, FolderOrder::natural, {"1", "10", "2"});
  EXPECT_THAT(order.outputs, ElementsAre(1, 2, 0));
  EXPECT_EQ(order.warning, "");
}

TEST(ClassOrders, AClassWithoutANameHasItsNumber) {
  const ClassOrder order =
      class_order({}, FolderOrder::text, {"0", "1", "10", "2", "3", "4", "5", "6", "7", "8", "9"});
  EXPECT_THAT(order.outputs, ElementsAre(0, 1, 10, 2, 3, 4, 5, 6, 7, 8, 9));
  EXPECT_THAT(order.warning, HasSubstr("\"10\" is its class 10"));
}

TEST(ClassOrders, OtherFoldersAreNumberedAsByTheLibrary) {
  const std::vector<std::string> folders = {"Zoo", "a", "a003", "a10", "a2", "a2b", "a_1"};
  const ClassOrder timm = class_order({}, FolderOrder::natural, folders);
  EXPECT_THAT(timm.outputs, ElementsAre(6, 0, 3, 4, 1, 2, 5));
  EXPECT_THAT(timm.warning, HasSubstr("timm's order, and \"Zoo\" is its class 6"));
  const ClassOrder other = class_order({"x", "y"}, FolderOrder::text, {"10", "9"});
  EXPECT_THAT(other.outputs, ElementsAre(0, 1));
  EXPECT_THAT(other.warning, HasSubstr("torchvision's order"));
}

TEST(ClassOrders, AnOrderThatAllLibrariesShareGetsNoWarning) {
  for (const std::vector<std::string>& classes :
       {std::vector<std::string>{"n01", "n02", "n10"}, {"0", "1", "2"}, {"top", "dress", "coat"}}) {
    const ClassOrder order = class_order({}, FolderOrder::natural, classes);
    EXPECT_THAT(order.outputs, ElementsAre(0, 1, 2));
    EXPECT_EQ(order.warning, "");
  }
}

}  // namespace parajoule::data::class_order_test

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "metering/meter/gpu_variables.h"
#include "metering/testing/made_up_tree.h"

namespace parajoule::meter {
namespace gpu_files_test {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

TEST(GpuFiles, AreThoseOfDevicesAlone) {
  const MadeUpTree tree;
  for (const char* file : {"nvidia1", "nvidia0", "nvidiactl", "nvidia", "nvidia-uvm", "null",
                           "dri/renderD128", "dri/card0"})
    tree.write(file, "");
  EXPECT_THAT(own_gpu_files(tree.root()),
              ElementsAre(tree.root() / "dri/renderD128", tree.root() / "nvidia0",
                          tree.root() / "nvidia1"));
  EXPECT_THAT(own_gpu_files(tree.root() / "none"), testing::IsEmpty());
}

TEST(GpuFiles, ThatOnlyOthersMayOpenAreToldOnce) {
  const MadeUpTree tree;
  tree.write("nvidia0", "");
  const std::string own = tree.root() / "nvidia0", other = tree.root() / "nvidia1";
  EXPECT_EQ(gpus_out_of_reach({own, own}), "");
  const std::string told = gpus_out_of_reach({other, own, other});
  EXPECT_THAT(told,
              AllOf(HasSubstr("the energy of " + other + " is missing"), Not(HasSubstr(own))));
}

}  // namespace gpu_files_test
}  // namespace parajoule::meter

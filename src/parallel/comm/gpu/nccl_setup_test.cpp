#include "parallel/comm/gpu/nccl_setup.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <unistd.h>

#include "base/environment.h"

// NOLINTBEGIN(concurrency-mt-unsafe): there is one thread
namespace parajoule::comm::nccl::nccl_setup_test {

using base::environment, testing::ElementsAre, testing::HasSubstr, testing::IsEmpty;

struct NcclSetup : testing::Test {
  void SetUp() override {
    ASSERT_NE(mkdtemp(home.data()), nullptr);
    be_new_host();
  }
  void TearDown() override { std::filesystem::remove_all(home); }
  void be_new_host() const {
    clearenv();
    setenv("HOME", home.c_str(), 1);
  }

  std::string home = testing::TempDir() + "nccl_setup.XXXXXX";
};

TEST_F(NcclSetup, AnotherHostGetsTheVariablesThatItLacks) {
  for (const char* name : {"NCCL_DEBUG", "NCCL_HOSTID", "NCCL_RAS_ADDR", "TORCH_NCCL_X"})
    setenv(name, "first", 1);
  setenv("NCCL_EMPTY", "", 1);
  setenv("NCCL_IB_HCA", "=mlx5_0:1, a\nb", 1);
  const std::string shared = shared_variables();
  be_new_host();
  setenv("NCCL_DEBUG", "own", 1);
  adopt_variables(shared);
  EXPECT_EQ(environment("NCCL_DEBUG"), "own");
  EXPECT_EQ(environment("NCCL_EMPTY"), "");
  EXPECT_EQ(environment("NCCL_IB_HCA"), "=mlx5_0:1, a\nb");
  for (const char* name : {"NCCL_HOSTID", "NCCL_RAS_ADDR", "TORCH_NCCL_X"})
    EXPECT_FALSE(environment(name)) << name;
}

TEST_F(NcclSetup, TheInterfaceIsNamedExactlyAndWithItsFamily) {
  for (const std::string address : {"192.0.2.1", "2001:db8::1", "::1"}) {
    be_new_host();
    prefer_interface("eth1", address);
    EXPECT_EQ(environment("NCCL_SOCKET_IFNAME"), "=eth1");
    EXPECT_EQ(environment("NCCL_SOCKET_FAMILY") == "AF_INET6", address == "2001:db8::1");
  }
}

TEST_F(NcclSetup, TheUsersInterfaceStays) {
  setenv("NCCL_SOCKET_IFNAME", "ib", 1);
  prefer_interface("eth1", "2001:db8::1");
  EXPECT_EQ(environment("NCCL_SOCKET_IFNAME"), "ib");
  EXPECT_FALSE(environment("NCCL_SOCKET_FAMILY"));

  be_new_host();
  std::ofstream(home + "/.nccl.conf") << "NCCL_DEBUG=WARN\nNCCL_SOCKET_IFNAME=ib\n";
  prefer_interface("eth1", "192.0.2.1");
  EXPECT_FALSE(environment("NCCL_SOCKET_IFNAME")) << "a variable would override the file";

  std::ofstream(home + "/other") << "#NCCL_SOCKET_IFNAME=ib\n";
  setenv("NCCL_CONF_FILE", (home + "/other").c_str(), 1);
  prefer_interface("eth1", "192.0.2.1");
  EXPECT_EQ(environment("NCCL_SOCKET_IFNAME"), "=eth1");
}

TEST_F(NcclSetup, WarnsOfSeveralNodes) {
  EXPECT_THAT(warnings(1), IsEmpty());
  EXPECT_THAT(warnings(2), ElementsAre(HasSubstr("not encrypted")));
}

}  // namespace parajoule::comm::nccl::nccl_setup_test
// NOLINTEND(concurrency-mt-unsafe)

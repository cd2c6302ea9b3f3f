// A program of its own: HDF5 decides once, when it is first used, whether it locks files. So the
// file is made and written to by children, and this process reads first.

#include <array>
#include <cstdlib>
#include <functional>
#include <vector>

#include <gtest/gtest.h>
#include <hdf5.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/settings.h"
#include "training/testing/made_files.h"
#include "training/testing/made_weather.h"
#include "training/weather/weather.h"

namespace parajoule::weather {
namespace weather_sharing_test {

pid_t begun(const std::function<bool()>& work) {
  const pid_t child = fork();
  if (child != 0) return child;
  bool good = false;
  try {
    good = work();
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s\n", error.what());
  }
  _exit(good ? EXIT_SUCCESS : EXIT_FAILURE);
}

bool succeeded(pid_t child) {
  int status = 0;
  return waitpid(child, &status, 0) == child && status == EXIT_SUCCESS;
}

bool make(const std::filesystem::path& path) {
  made::Netcdf file(path, NC_NETCDF4);
  file.axis("time", {0, 6, 12, 18, 24, 30, 36, 42}, "hours since 2000-01-01");
  file.axis("lat", {0}, "degrees_north");
  file.axis("lon", {0, 1}, "degrees_east");
  made::Numbers values;
  for (int i = 0; i < 16; ++i) values.push_back(i);
  file.variable({.name = "x", .axes = {"time", "lat", "lon"}}, values);
  return true;
}

TEST(SharedWeather, IsReadByFourWhileOneHasItOpenForWriting) {
  const made::Folder folder;
  const std::filesystem::path path = folder / "made.nc";
  ASSERT_TRUE(succeeded(begun([&] { return make(path); })));
  std::array<int, 2> opened{}, over{};
  ASSERT_EQ(pipe(opened.data()) + pipe(over.data()), 0);
  const pid_t writer = begun([&] {
    close(over[1]);
    const hid_t file = H5Fopen(path.c_str(), H5F_ACC_RDWR, H5P_DEFAULT);
    char sign = file >= 0 ? 'y' : 'n';
    const bool told = write(opened[1], &sign, 1) == 1;
    return told && read(over[0], &sign, 1) == 0 && H5Fclose(file) >= 0;
  });
  char sign = 'n';
  ASSERT_EQ(read(opened[0], &sign, 1), 1);
  ASSERT_EQ(sign, 'y');
  std::vector<pid_t> readers;
  for (int i = 0; i < 4; ++i)
    readers.push_back(begun([&] {
      const base::Settings settings("weather", weather_options(), {{"files", path.string()}});
      return check_weather(settings, [](const auto&) {}).found[0].surveyed.values == 12;
    }));
  for (const pid_t reader : readers) EXPECT_TRUE(succeeded(reader));
  close(over[1]);
  EXPECT_TRUE(succeeded(writer));
}

}  // namespace weather_sharing_test
}  // namespace parajoule::weather

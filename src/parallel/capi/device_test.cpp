// A method on vectors of a device, whose addresses nobody here can follow: this program does with a
// map of them what PyTorch does on a GPU.
#include "parallel/capi/device.h"

#include <bit>
#include <cmath>
#include <limits>
#include <map>
#include <vector>

#include <gtest/gtest.h>

#include "base/archive.h"
#include "base/error.h"

namespace parajoule::capi {
namespace device_test {

using base::Vector;
using Values = std::vector<double>;

constexpr std::uint64_t elsewhere = std::uint64_t(1) << 60;

/// Answers operations on float64, in plain loops.
class Program {
 public:
  void run(const std::function<void()>& task) {
    const parajoule_request* request = &requests.begin(task);
    while (request->kind == PARAJOULE_OPERATE)
      request = &requests.answer(std::bit_cast<std::int64_t>(result(*request)));
    ASSERT_EQ(request->kind, PARAJOULE_OVER) << request->text;
  }

  Vector vector(const Values& values) {
    const std::uint64_t address = elsewhere + 1000 * memory_.size();
    memory_[address] = values;
    return {reinterpret_cast<void*>(address), values.size(), base::Element::float64,
            base::Place::device, device};
  }
  Values values(Vector vector) {
    const double* const begin = at(vector.data());
    return {begin, begin + vector.count()};
  }

  Requests requests;
  Device device{requests};

 private:
  double* at(void* place) {
    const auto address = std::uint64_t(place);
    if (address < elsewhere) return static_cast<double*>(place);  // of the host
    const auto block = std::prev(memory_.upper_bound(address));
    return block->second.data() + (address - block->first) / sizeof(double);
  }

  double result(const parajoule_request& asked) {
    double* const y = at(asked.values);
    const double* const x = at(asked.others);
    double result = asked.operation == PARAJOULE_FINITE;
    for (std::uint64_t i = 0; i < asked.count; ++i) switch (asked.operation) {
        case PARAJOULE_COPY:
          y[i] = x[i];
          break;
        case PARAJOULE_ADD:
          y[i] += asked.number * x[i];
          break;
        case PARAJOULE_DOT:
          result += y[i] * x[i];
          break;
        case PARAJOULE_FINITE:
          if (!std::isfinite(y[i])) result = 0;
          break;
        default:
          ADD_FAILURE() << "operation " << asked.operation;
      }
    return result;
  }

  std::map<std::uint64_t, Values> memory_;
};

TEST(Device, ProgramComputes) {
  Program program;
  const Vector x = program.vector({1, 2, 3}), y = program.vector({10, 20, 30});
  program.run([&] {
    y.add(x, 2);
    y[{1, 3}].copy(x[{0, 2}]);
    EXPECT_EQ(x.dot(y), 12 + 2 + 6);
    EXPECT_TRUE(x.finite());
    const Vector nothing = x[{1, 1}];
    EXPECT_TRUE(nothing.finite());
    EXPECT_EQ(nothing.dot(nothing), 0);
  });
  EXPECT_EQ(program.values(y), (Values{12, 1, 2}));
}

TEST(Device, ArchiveStoresWhatLiesThere) {
  Program program;
  const Vector x = program.vector({1, 2, 3}), y = program.vector({0, 0, 0});
  program.run([&] {
    base::Archive archive;
    archive.put("x", x);
    archive.get("x", y);
    Values host(3);
    archive.get("x", Vector(std::span(host)));
    EXPECT_EQ(host, (Values{1, 2, 3}));
  });
  EXPECT_EQ(program.values(y), (Values{1, 2, 3}));
}

TEST(Device, NobodyFollowsItsAddresses) {
  Program program;
  const Vector x = program.vector({1});
  EXPECT_THROW(x.as<double>(), base::Error);
  EXPECT_THROW(x.add(program.vector({1, 2})), base::Error);
}

}  // namespace device_test
}  // namespace parajoule::capi

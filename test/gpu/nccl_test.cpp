// comm::Nccl over the stand-in, without libtorch. Ranks are threads.
#include "parallel/comm/gpu/nccl.h"

#include <cstdlib>
#include <filesystem>
#include <latch>
#include <stdexcept>

#include <gmock/gmock.h>
#include <unistd.h>

#include "gpu_vectors.h"
#include "parallel/comm/threads.h"
#include "queues.h"
#include "state.h"

namespace parajoule::comm::nccl_test {

using base::Element, base::Vector, standin::downloaded, testing::ElementsAre;

Vector behind(Vector x) { return {standin::bytes_at(x.data()), x.count(), x.element()}; }

/// The operations that Nccl needs, as kernels of the computing stream.
struct Kernels final : base::Operations {
  using Indices = std::span<const std::int64_t>;
  [[noreturn]] static void unused() { throw std::logic_error("Nccl needs another operation"); }

  void copy(Vector to, Vector from) const override { cast(to, from); }
  void cast(Vector to, Vector from) const override {
    standin::in_order(nullptr, [=] { behind(to).cast(behind(from)); });
  }
  void scale(Vector x, double factor) const override {
    standin::in_order(nullptr, [=] { behind(x).scale(factor); });
  }
  void fill(Vector x, double value) const override {
    standin::in_order(nullptr, [=] { behind(x).fill(value); });
  }
  void add(Vector, Vector, double) const override { unused(); }
  void lerp(Vector, Vector, double) const override { unused(); }
  void multiply(Vector, Vector) const override { unused(); }
  double dot(Vector, Vector) const override { unused(); }
  double sum(Vector) const override { unused(); }
  double sum_of_magnitudes(Vector) const override { unused(); }
  double largest_magnitude(Vector) const override { unused(); }
  bool finite(Vector) const override { unused(); }
  void gather(Vector, Vector, Indices) const override { unused(); }
  void scatter(Vector, Vector, Indices) const override { unused(); }
};

Vector zeros(Element element, std::size_t count) {
  static const Kernels kernels{};
  const Vector x(standin::gpu_bytes(count * base::bytes_of(element)), count, element,
                 base::Place::device, kernels);
  x.fill(0);
  return x;
}

/// Kernels write first, first + 1 and first + 2.
Vector three_from(int first, Element element = Element::float32) {
  const Vector x = zeros(element, 3);
  for (std::size_t i = 0; i < 3; ++i) x[{i, i + 1}].fill(first + int(i));
  return x;
}

class OverNccl : public testing::Test {
 protected:
  using Body = std::function<void(Nccl&, Communicator&, int rank)>;

  OverNccl() {
    std::filesystem::create_directories(folder_);
    setenv("STANDIN", folder_.c_str(), 1);
    unsetenv("CUDA_VISIBLE_DEVICES");
    unsetenv("STANDIN_NCCL_ERROR_AFTER");
    standin::use_streams("late");
  }
  ~OverNccl() override { std::filesystem::remove_all(folder_); }

  static void run(int ranks, const Body& body, double give_up = 60) {
    Threads(ranks).run([&](Communicator& host) {
      cuda::use_gpu(host.rank());
      Nccl nccl(host, {host.rank(), zeros, base::Seconds(give_up)});
      body(nccl, nccl.world(), host.rank());
      nccl.finish();
    });
  }

  static void in_every_mode(const std::function<void(Communicator&, int rank)>& body) {
    for (const char* mode : standin::modes) {
      standin::use_streams(mode);
      run(3, [&](Nccl&, Communicator& world, int rank) {
        SCOPED_TRACE(mode);
        body(world, rank);
      });
    }
  }

  const std::filesystem::path folder_ =
      std::filesystem::temp_directory_path() / ("parajoule-nccl-test-" + std::to_string(getpid()));
};

auto fails(base::Fault fault, const char* words) {
  return testing::Throws<base::Error>(
      testing::AllOf(testing::Field(&base::Error::fault, fault),
                     testing::Property(&base::Error::what, testing::HasSubstr(words))));
}

TEST_F(OverNccl, CollectivesOfEveryElement) {
  in_every_mode([](Communicator& world, int rank) {
    for (const Element element : {Element::float32, Element::float64, Element::float16,
                                  Element::bfloat16, Element::int64, Element::byte}) {
      const auto after = [&](Collective::Kind kind) {
        const Vector x = three_from(10 * rank, element);
        world.start({.kind = kind, .values = x, .root = 1}).wait();
        return downloaded(x);
      };
      using Kind = Collective::Kind;
      EXPECT_THAT(after(Kind::sum), ElementsAre(30, 33, 36));
      EXPECT_THAT(after(Kind::minimum), ElementsAre(0, 1, 2));
      EXPECT_THAT(after(Kind::maximum), ElementsAre(20, 21, 22));
      EXPECT_THAT(after(Kind::broadcast), ElementsAre(10, 11, 12));
      EXPECT_THAT(after(Kind::all_gather), ElementsAre(0, 11, 22));
      EXPECT_EQ(after(Kind::reduce_scatter)[std::size_t(rank)], 30 + 3 * rank);
      EXPECT_TRUE(after(Kind::reduce) == std::vector<double>({30, 33, 36}) || rank != 1);
    }
    EXPECT_EQ(world.all_reduce(1.0), 3) << "on the host";
  });
}

TEST_F(OverNccl, SumsHaveFactorsAndAreRoundedOnce) {
  in_every_mode([](Communicator& world, int rank) {
    const Vector x = three_from(rank), y = three_from(rank == 0 ? 256 : 1, Element::bfloat16);
    world.all_reduce(x, rank);
    world.all_reduce(y);
    EXPECT_THAT(downloaded(x), ElementsAre(5, 8, 11));
    EXPECT_EQ(downloaded(y)[0], 258);
  });
}

TEST_F(OverNccl, PartsMayBeUnequalOrEmpty) {
  in_every_mode([](Communicator& world, int rank) {
    const Vector x = three_from(10 * rank), y = three_from(10 * rank);
    world.reduce_scatter(x, {2, 0, 1});
    for (const Vector each : {x, y}) world.all_gather(each, {2, 0, 1});
    EXPECT_THAT(downloaded(x), ElementsAre(30, 33, 36));
    EXPECT_THAT(downloaded(y), ElementsAre(0, 1, 22));
  });
}

TEST_F(OverNccl, AGroupNeedsOnlyItsMembersAndHasTheirOrder) {
  in_every_mode([](Communicator& world, int rank) {
    if (rank == 1) return;
    const auto group = world.group(std::array{2, 0});
    const Vector x = three_from(10 * rank), y = three_from(10 * rank);
    group->broadcast(x, 0);
    rank == 0 ? group->send(y, 0, 0) : group->receive(y, 1, 0);
    EXPECT_THAT(downloaded(x), ElementsAre(20, 21, 22));
    EXPECT_THAT(downloaded(y), ElementsAre(0, 1, 2));
  });
}

TEST_F(OverNccl, MessagesGoAroundARingAndToTheRankItself) {
  in_every_mode([](Communicator& world, int rank) {
    for (int distance = 0; distance < 3; ++distance) {
      const int from = (rank + 3 - distance) % 3;
      const Vector in = three_from(50);
      world.exchange(three_from(rank), (rank + distance) % 3, in, from, 0);
      EXPECT_THAT(downloaded(in), ElementsAre(from, from + 1, from + 2));
    }
  });
}

TEST_F(OverNccl, PollingEndsWithTheResult) {
  in_every_mode([](Communicator& world, int rank) {
    const Vector x = three_from(rank);
    Request sum = world.start_all_reduce(x);
    while (!sum.done()) usleep(100);
    EXPECT_THAT(downloaded(x), ElementsAre(3, 6, 9));
  });
}

TEST_F(OverNccl, ADeadRankReleasesAHostThatIsBlockedInCuda) {
  std::latch launched(1);
  const Body body = [&](Nccl& nccl, Communicator& world, int rank) {
    const Vector x = three_from(0);
    world.all_reduce(x);
    downloaded(x);
    if (rank == 1) {
      launched.wait();
      throw base::Error(base::Fault::environment, "gone");
    }
    world.all_reduce(x);
    launched.count_down();
    downloaded(x);
    EXPECT_THAT([&] { nccl.poll(); }, fails(base::Fault::peer, "rank 1"));
  };
  EXPECT_THROW(run(2, body), base::Error);
}

TEST_F(OverNccl, ARankGivesUpOnOneThatNeverComes) {
  const Body body = [](Nccl& nccl, Communicator& world, int rank) {
    const Vector x = three_from(0);
    world.all_reduce(x);
    if (rank == 0) world.all_reduce(x);
    downloaded(x);
    nccl.poll();
  };
  EXPECT_THAT([&] { run(2, body, 0.2); }, fails(base::Fault::peer, "NCCL has waited 0.2 s"));
}

TEST_F(OverNccl, AnErrorOfNcclIsNamed) {
  setenv("STANDIN_NCCL_ERROR_AFTER", "0", 1);
  const Body body = [](Nccl&, Communicator& world, int) { world.all_reduce(three_from(0)); };
  EXPECT_THAT([&] { run(2, body); }, fails(base::Fault::environment, "NCCL_DEBUG"));
}

}  // namespace parajoule::comm::nccl_test

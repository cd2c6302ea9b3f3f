// comm::staged over the stand-in, without libtorch. Its streams run only what somebody waits for.
#include "parallel/comm/gpu/staged.h"

#include <algorithm>
#include <cstdlib>

#include <gmock/gmock.h>

#include "gpu_vectors.h"
#include "parallel/comm/collectives/codecs.h"
#include "parallel/comm/collectives/sums.h"
#include "parallel/comm/threads.h"
#include "queues.h"
#include "state.h"

namespace parajoule::comm::staged_test {

using base::Element, base::Vector, standin::downloaded, testing::Each;

constexpr std::size_t length = 100;
constexpr int tag = 1;

void*& current_stream() {
  thread_local void* stream = nullptr;
  return stream;
}

standin::Mark launch(Vector x, const std::function<void(Vector)>& kernel) {
  return standin::in_order(current_stream(),
                           [=] { kernel({standin::bytes_at(x.data()), x.count(), x.element()}); });
}

standin::Mark fill(Vector x, double value) {
  return launch(x, [=](Vector y) { y.fill(value); });
}

bool has_run(standin::Mark mark) {
  const std::lock_guard lock(standin::state().mutex);
  return mark.passed();
}

Vector on_gpu(double value) {
  const Vector x(standin::gpu_bytes(length * sizeof(float)), length, Element::float32,
                 base::Place::device);
  fill(x, value);
  return x;
}

/// Memory that is given back is overwritten at once, as its next user would do.
std::shared_ptr<void> pinned(std::size_t bytes) {
  char* address = nullptr;
  standin::call_cuda("cudaHostAlloc", &address, bytes);
  return {address, [bytes](char* freed) { std::fill_n(freed, bytes, 1); }};
}

void run(int ranks, const std::function<void(Communicator& world, Communicator& host)>& body) {
  unsetenv("CUDA_VISIBLE_DEVICES");
  standin::use_streams("late");
  Threads(ranks).run([&](Communicator& host) {
    cuda::use_gpu(host.rank());
    const auto run_on = [&](const cuda::Stream& stream, const std::function<void()>& function) {
      cuda::use_gpu(host.rank());
      current_stream() = stream.handle();
      function();
    };
    body(*staged(host, {.allocate = {}, .pinned = pinned, .run_on = run_on}), host);
    host.barrier();
  });
}

TEST(Staged, APeerNeedsNoGpu) {
  run(3, [](Communicator& world, Communicator& host) {
    if (world.rank() == 2) {
      const Vector x = host.allocate(Element::float32, length);
      for (int i = 0; i < 2; ++i) {
        const int from = host.await(Communicator::anyone, tag).from;
        host.receive(x, from, tag);
        x.scale(10);
        host.send(x, from, tag);
      }
      return host.all_reduce(x, 0);
    }
    const Vector x = on_gpu(0);
    world.exchange(on_gpu(world.rank() + 1), 2, x, 2, tag);
    EXPECT_THAT(downloaded(x), Each(10 * (world.rank() + 1)));
    world.all_reduce(x, 0.5);
    EXPECT_THAT(downloaded(x), Each(15));
  });
}

TEST(Staged, WhatIsDoneIsUploadedOnce) {
  run(2, [](Communicator& world, Communicator&) {
    const Vector x = on_gpu(1);
    Request sum = world.start_all_reduce(x);
    sum.wait_or([] { return false; });
    launch(x, [](Vector y) { y.scale(3); });
    EXPECT_TRUE(sum.done());
    sum.wait();
    EXPECT_THAT(downloaded(x), Each(6));
  });
}

TEST(Staged, ACodecActsOnTheHost) {
  run(2, [](Communicator& world, Communicator&) {
    Summing ring(world);
    const Vector x = on_gpu(2.0001);
    start_ring_sum(ring, x, 0.5, &truncate16()).wait();
    EXPECT_THAT(downloaded(x), Each(2));
  });
}

TEST(Staged, NoMessageOvertakesTheGpu) {
  run(1, [](Communicator& world, Communicator&) {
    const standin::Mark pass = fill(on_gpu(0), 1);
    world.exchange({}, 0, {}, 0, tag);
    EXPECT_TRUE(has_run(pass));
  });
}

TEST(Staged, AServiceAnswersDuringAPass) {
  run(2, [](Communicator& world, Communicator& host) {
    const Vector x = on_gpu(7), other = on_gpu(0);
    if (world.rank() == 1) {
      host.barrier();
      world.exchange({}, 0, other, 0, tag);
      EXPECT_THAT(downloaded(other), Each(7));
      return;
    }
    const auto service = world.beside();
    const auto lock = service->make_lock();
    service->start([&] {
      service->group().receive({}, 1, tag);
      const Hold hold(*lock);
      service->group().send(x, 1, tag);
    });
    const standin::Mark pass = fill(other, 1);
    host.barrier();
    service->join();
    EXPECT_FALSE(has_run(pass));
    const Hold hold(*lock);
    EXPECT_TRUE(has_run(pass)) << "or the lock would be held during the pass";
  });
}

TEST(Staged, LocksAndJoinsOrderTheStreams) {
  run(1, [](Communicator& world, Communicator& host) {
    const Vector x = on_gpu(0);
    const auto service = world.beside();
    const auto lock = service->make_lock();
    service->start([&] {
      service->group().receive({}, 0, tag);
      launch(x, [](Vector y) { y.scale(2); });
    });
    {
      const Hold hold(*lock);
      fill(x, 5);
    }
    host.send({}, 0, tag);
    service->join();
    EXPECT_THAT(downloaded(x), Each(10));
  });
}

}  // namespace parajoule::comm::staged_test

// The methods over their C interface, by a program of two ranks: this one and its mirror image. So
// a sum is twice what this rank has, a mean what it has itself, and each method trains as plain SGD
// does, as long as it applies no gradient late.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "parallel/capi/parajoule_method.h"

namespace parajoule::capi {
namespace method_test {

constexpr double rate = 0.1, target = 3;

class Program {
 public:
  Program(const char* method, const std::map<std::string, std::string>& options) {
    std::vector<const char*> keys, values;
    for (const auto& [key, value] : options) {
      keys.push_back(key.c_str());
      values.push_back(value.c_str());
    }
    const std::int32_t node[] = {0, 0};
    const char* const names[] = {"first", "second"};
    const std::uint64_t ends[] = {2, 5};
    const std::uint64_t rows[] = {1, 1};
    const parajoule_setup setup{.size = sizeof(parajoule_setup),
                                .method = method,
                                .keys = keys.data(),
                                .values = values.data(),
                                .options = std::int32_t(keys.size()),
                                .rank = 0,
                                .ranks = 2,
                                .node = node,
                                .machine = node,
                                .shared = nullptr,
                                .on_device = 0,
                                .knows_epochs = 0,
                                .momentum = 0,
                                .element = 1,
                                .parameters = 2,
                                .names = names,
                                .ends = ends,
                                .rows = rows,
                                .buffers = 1,
                                .timeout = 100,
                                .grouped = 0,
                                .sharded = 0};
    method_.reset(parajoule_method_new(&setup));
    run(PARAJOULE_MAKE);
  }

  void step(int number) {
    const parajoule_progress progress{.step = number,
                                      .epoch = 0,
                                      .epochs = 0,
                                      .last_of_epoch = 0,
                                      .samples = 1,
                                      .samples_of_all = 2,
                                      .batch = 1,
                                      .learning_rate = rate,
                                      .loss = 0};
    run(PARAJOULE_STEP, &progress);
  }

  void run(int task, const parajoule_progress* progress = nullptr) {
    const parajoule_request* request = parajoule_method_begin(method_.get(), task, progress);
    while (request->kind > PARAJOULE_OVER)
      request = request->kind == PARAJOULE_GRADIENTS
                    ? compute()
                    : parajoule_method_answer(method_.get(), answer(*request));
    ASSERT_EQ(request->kind, PARAJOULE_OVER) << request->text;
  }

  /// Takes the state of another one up.
  void go_on_from(Program& other) {
    other.run(PARAJOULE_SAVE);
    parajoule_entry entry;
    for (int i = 0; parajoule_method_entry(other.method_.get(), i, &entry); ++i)
      parajoule_method_put(method_.get(), &entry);
    std::ranges::copy(other.weights(), weights().begin());
    run(PARAJOULE_LOAD);
  }

  std::span<double> weights() { return vector(0, 5); }

 private:
  struct Free {
    void operator()(parajoule_method* method) const { parajoule_method_free(method); }
  };

  std::span<double> vector(int which, std::size_t count) {
    return {static_cast<double*>(parajoule_method_vector(method_.get(), which)), count};
  }

  /// The gradients of 1/2 |w - target|^2; those of the last layer are ready first.
  const parajoule_request* compute() {
    for (std::size_t i = 0; i < 5; ++i) vector(1, 5)[i] = weights()[i] - target;
    for (const auto& [begin, end] : {std::pair(2, 5), std::pair(0, 2)}) {
      const parajoule_request* request = parajoule_method_ready(method_.get(), begin, end);
      while (request->kind != PARAJOULE_GRADIENTS)
        request = parajoule_method_answer(method_.get(), answer(*request));
    }
    return parajoule_method_answer(method_.get(), 0);
  }

  std::int64_t answer(const parajoule_request& request) {
    auto* const values = static_cast<double*>(request.values);
    const auto* const gradients = static_cast<const double*>(request.gradients);
    switch (request.kind) {
      case PARAJOULE_ALLOCATE:
        memory_.emplace_back(request.count * 8);
        return reinterpret_cast<std::int64_t>(memory_.back().data());
      case PARAJOULE_UPDATE:
        for (std::size_t i = request.begin; i < request.end; ++i) values[i] -= rate * gradients[i];
        return 0;
      case PARAJOULE_SUM:
        for (double& value : std::span(values, request.count)) value *= 2;
        return ++transfers_;
      case PARAJOULE_SEND:
        sent_ = {values, values + request.count};
        return ++transfers_;
      case PARAJOULE_RECEIVE:
        received_ = {values, request.count};
        return ++transfers_;
      case PARAJOULE_WAIT:
        std::ranges::copy(sent_, received_.begin());
        return 0;
      case PARAJOULE_DONE:
        return 0;
      default:
        ADD_FAILURE() << "request " << request.kind;
        return 0;
    }
  }

  std::vector<std::vector<std::byte>> memory_;
  std::int64_t transfers_ = 0;
  std::vector<double> sent_;
  std::span<double> received_;
  std::unique_ptr<parajoule_method, Free> method_;
};

struct Case {
  const char* method;
  std::map<std::string, std::string> options;
};

const std::vector<Case> cases{{"synchronous", {}},
                              {"synchronous", {{"overlap", "layer"}}},
                              {"local_sgd", {{"period", "2"}}},
                              {"post_local_sgd", {{"first_decay", "false"}, {"period", "2"}}},
                              {"delayed_averaging", {}},
                              {"cocod_sgd", {{"period", "2"}}},
                              {"oldsgd", {{"period", "2"}}},
                              {"biased_local_sgd", {{"fast_steps", "3"}}}};

TEST(Method, OfEqualRanksTrainsAsOneDoes) {
  for (const Case& each : cases) {
    Program program(each.method, each.options);
    double weight = 0;
    for (int step = 0; step < 5; ++step) {
      program.step(step);
      weight -= rate * (weight - target);
      for (const double ours : program.weights())
        EXPECT_NEAR(ours, weight, 1e-12) << each.method << ", step " << step;
    }
    program.run(PARAJOULE_FINISH);
    EXPECT_NEAR(program.weights()[4], weight, 1e-12) << each.method;
  }
}

TEST(Method, GoesOnFromWhatItHasSaved) {
  const Case late{"pipe_sgd", {{"width", "3"}}};
  for (const Case& each : {late, cases[5], cases[6]}) {
    Program whole(each.method, each.options), first(each.method, each.options);
    Program second(each.method, each.options);
    for (int step = 0; step < 9; ++step) whole.step(step);
    for (int step = 0; step < 5; ++step) first.step(step);
    second.go_on_from(first);
    for (int step = 5; step < 9; ++step) second.step(step);
    for (Program* program : {&whole, &second}) program->run(PARAJOULE_FINISH);
    EXPECT_EQ(std::vector(whole.weights().begin(), whole.weights().end()),
              std::vector(second.weights().begin(), second.weights().end()))
        << each.method;
  }
}

}  // namespace method_test
}  // namespace parajoule::capi

#include "parallel/methods/driver.h"

#include <functional>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "base/error.h"
#include "parallel/comm/threads.h"
#include "parallel/testing/toy_worker.h"

namespace parajoule::methods {
namespace driver_test {

class Logging final : public Method {
 public:
  explicit Logging(std::string& log) : log_(log) {}
  void step(Worker&) override { log_ += "step "; }
  void serve(Worker&) override { log_ += "serve "; }
  void enter(Worker&) override { log_ += "enter "; }
  void leave(Worker&) override { log_ += "leave "; }
  void evaluation_weights(Worker&, base::Vector, base::Vector) override { log_ += "evaluate "; }
  void save(base::Archive&) override { log_ += "save "; }
  void load(const base::Archive&) override { log_ += "load "; }
  void finish(Worker&) override { log_ += "finish "; }

 private:
  std::string& log_;
};

using Loop = std::function<void(Driver&, base::Archive&)>;
constexpr Role trainer{.trains = 0, .share = 1};
constexpr Role server{};

std::string calls(const Role& role, const Loop& loop) {
  std::string log;
  comm::Threads(1).run([&](comm::Communicator& group) {
    toy::Worker worker(group, 1);
    Driver driver(std::make_unique<Logging>(log), worker, role);
    base::Archive archive;
    loop(driver, archive);
  });
  return log;
}

TEST(Driver, RunsTheSameLoopOnEveryRole) {
  const Loop loop = [](Driver& driver, base::Archive& archive) {
    driver.load(archive);
    driver.train([&] {
      driver.step();
      driver.step();
    });
    driver.evaluation_weights({}, {});
    driver.save(archive);
    driver.train([] {});
    driver.finish();
    driver.save(archive);
  };
  const std::string steps = "load enter step step leave evaluate save enter leave finish save ";
  EXPECT_EQ(calls(trainer, loop), steps);
  EXPECT_EQ(calls({.trains = 1, .share = 0}, loop), steps) << "a rank that loads no samples";
  EXPECT_EQ(calls(server, loop), "load serve evaluate save serve finish save ");
}

TEST(Driver, PausesBeforeEverythingThatRanksDoTogether) {
  EXPECT_EQ(calls(trainer,
                  [](Driver& driver, base::Archive& archive) {
                    driver.step();
                    driver.save_alone(archive);
                    driver.step();
                    driver.save(archive);
                    driver.step();
                    driver.evaluation_weights({}, {});
                    driver.step();
                    driver.finish();
                  }),
            "enter step save step leave save enter step leave evaluate enter step leave finish ");
}

TEST(Driver, RefusesCallsOutOfOrder) {
  EXPECT_THROW(calls(server, [](Driver& driver, base::Archive&) { driver.step(); }), base::Error);
  const Loop late_load = [](Driver& driver, base::Archive& archive) {
    driver.train([] {});
    driver.load(archive);
  };
  EXPECT_THROW(calls(trainer, late_load), base::Error);
  const Loop late_step = [](Driver& driver, base::Archive&) {
    driver.finish();
    driver.step();
  };
  EXPECT_THROW(calls(trainer, late_step), base::Error);
}

}  // namespace driver_test
}  // namespace parajoule::methods

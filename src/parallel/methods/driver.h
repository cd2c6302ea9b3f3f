#pragma once

// The order in which a rank calls its method. Every training loop goes through this class.

#include <cstdint>
#include <memory>
#include <utility>

#include "parallel/methods/catalog.h"
#include "parallel/methods/method.h"

namespace parajoule::methods {

/// Training alternates between stretches of steps and pauses, and begins with a pause. All ranks,
/// servers too, go through the same stretches:
///
///   driver.train([&] { for (...) driver.step(); });
///   driver.save(archive);
///   driver.train(...);
///   driver.finish();
class Driver {
 public:
  /// `worker` outlives the driver.
  Driver(std::unique_ptr<Method> method, Worker& worker, const Role& role)
      : method_(std::move(method)), worker_(worker), trains_(role.trains.has_value()) {}

  /// One stretch. A rank that trains calls `steps`; a server serves until all its ranks are done.
  template <class Steps>
  void train(Steps steps) {
    resume();
    if (trains_) steps();
    pause();
  }

  /// The two ends of a stretch, for a loop that cannot be a function. Neither acts twice in a row.
  void resume();
  void pause();

  /// Trains on the batch that the worker has been given. It resumes first.
  void step();

  // These are collective, and pause first.
  void evaluation_weights(base::Vector weights, base::Vector buffers);
  base::Vector forward();
  void save(base::Archive& archive);
  void finish();

  /// Saves this rank's state as it is, while the others may train on. It needs a method without
  /// servers.
  void save_alone(base::Archive& archive) { method_->save(archive); }
  /// Only a driver that has not trained yet can load.
  void load(const base::Archive& archive);

  const Method& method() const { return *method_; }

 private:
  enum class State : std::uint8_t { fresh, training, paused, finished };

  std::unique_ptr<Method> method_;
  Worker& worker_;
  bool trains_;
  State state_ = State::fresh;
};

}  // namespace parajoule::methods

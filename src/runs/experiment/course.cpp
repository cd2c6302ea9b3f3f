#include "runs/experiment/course.h"

#include <cmath>
#include <memory>

#include "parallel/methods/catalog.h"
#include "parallel/optimize/learning_rate.h"

namespace parajoule::experiment {
namespace {

/// The learning rate by the position in epochs.
class Rates {
 public:
  explicit Rates(const Experiment& e)
      : schedule_(e.schedule),
        options_{.learning_rate = e.learning_rate,
                 .reference_batch_size = e.reference_batch_size,
                 .global_batch_size = e.global_batch_size,
                 .epochs = e.epochs} {
    restart();  // What its options do not allow is said before anything starts.
  }

  /// It is quick for positions that come one after the other.
  double operator()(double position) {
    constexpr std::int64_t samples = 1'000'000;  // of an epoch: any will do
    const auto epoch = std::int64_t(position);
    if (epoch < ended_) restart();
    for (; ended_ < epoch; ++ended_) rate_->epoch_ended(ended_, 0);
    return rate_->at({.epochs = epoch,
                      .samples = std::llround((position - double(epoch)) * double(samples)),
                      .of = samples});
  }

 private:
  void restart() {
    rate_ = std::make_shared<optimize::LearningRate>(schedule_.name, schedule_.settings, options_);
    ended_ = 0;
  }

  Choice schedule_;
  optimize::LearningRate::Options options_;
  std::shared_ptr<optimize::LearningRate> rate_;
  std::int64_t ended_ = 0;  ///< epochs
};

}  // namespace

methods::Course course_of(const Experiment& experiment) {
  return {.epochs = experiment.epochs, .learning_rate = Rates(experiment)};
}

void check_course(const Experiment& experiment) {
  if (const auto check = methods::method(experiment.method.name).check_course)
    check(experiment.method.settings, course_of(experiment));
}

}  // namespace parajoule::experiment

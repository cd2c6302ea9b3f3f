#pragma once

// The replica of a rank that another program trains.

#include <optional>

#include "parallel/capi/requests.h"
#include "parallel/capi/world.h"
#include "parallel/methods/worker.h"

namespace parajoule::capi {

class Worker final : public methods::Worker {
 public:
  struct Model {
    base::Element element = base::Element::float32;  ///< of weights, gradients and buffers
    layout::Layout layout;
    std::size_t buffers = 0;
    std::optional<double> momentum;
    bool has_gradients = true;  ///< Otherwise `gradients()` has a length, but no memory.
  };
  /// Asks the program for memory.
  Worker(Requests& requests, World& world, Model model);

  base::Vector weights() override { return weights_; }
  base::Vector gradients() override { return gradients_; }
  base::Vector buffers() override { return buffers_; }
  const layout::Layout& layout() const override { return model_.layout; }
  base::Vector spare() override { return world_.allocate(model_.element, weights_.count()); }

  using methods::Worker::compute_gradients;
  /// The program computes, and meanwhile tells by `ready` what is final.
  void compute_gradients(methods::PassHooks& watch) override;
  const parajoule_request& ready(base::Range range);

  using methods::Worker::update;
  void update(base::Vector weights, base::Vector gradients, base::Range range,
              double learning_rate) override;
  std::optional<double> momentum() const override { return model_.momentum; }

  methods::Progress progress() const override { return progress_; }
  void begin_step(const methods::Progress& progress) {
    progress_ = progress;
    steps_ = true;
  }
  base::Seconds now() const override;

 private:
  Requests& requests_;
  World& world_;
  Model model_;
  base::Vector weights_, gradients_, buffers_;
  methods::Progress progress_;
  base::Range ready_;
  bool steps_ = false;
};

}  // namespace parajoule::capi

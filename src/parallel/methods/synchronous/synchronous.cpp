// Synchronous SGD: every step all ranks take the mean gradient over the global batch.
// With linear scaling and warm-up: P. Goyal et al., "Accurate, Large Minibatch SGD: Training
// ImageNet in 1 Hour", 2017, arXiv:1706.02677. Overlap with the backward pass: overlap.h.
//
//   g  <- sum_r (n_r / n) g_r(w)      n_r samples of rank r in this step, n of all ranks
//   w  <- w - lr g
//
// A rank without samples has the gradient zero and the weight zero, and takes part all the same.
// A compression (compression/compressor.h) approximates the sum.
#include <fmt/format.h>

#include "parallel/methods/options.h"
#include "parallel/methods/synchronous/overlap.h"

namespace parajoule::methods::synchronous {
namespace {

class Synchronous final : public Method {
 public:
  Synchronous(comm::Communicator& group, const Settings& settings) : gradients_(group, settings) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { gradients_.save(archive); }
  void load(const base::Archive& archive) override { gradients_.load(archive); }

 private:
  OverlappedSum gradients_;
};

void Synchronous::step(Worker& worker) {
  gradients_.compute_gradients(worker, worker.progress().share());
  worker.update();
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  check_compression(settings);
  const Compression& compression = compression_in(settings);
  const std::string& overlap = settings.word("overlap");
  if (!compression.overlaps && overlap != "none" && overlap != usual_overlap)
    refuse(fmt::format("overlap = {}: {} compresses after the backward pass; leave out `overlap`",
                       overlap, compression.name));
  if (compresses(settings) && Cut(settings).kind == Cut::Kind::by_times)
    refuse(
        "merge_by = times: measures uncompressed all-reduces; with a compression, merge by bytes");
  return equal_shares(rank, ranks, nodes, settings);
}

void check_optimizer(const Settings& settings, std::optional<double> momentum) {
  if (const Compression& compression = compression_in(settings);
      compression.has_momentum(settings) && momentum != 0.0)
    refuse(fmt::format("{}.momentum takes the place of the optimizer's; use SGD with momentum = 0",
                       compression.name));
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::common,
          .drift = 1,
          .gradients_only = !compresses(settings),
          .scratch_gradients = Cut(settings).kind == Cut::Kind::by_times,
          .one_model = true,
          .spares = compression_in(settings).has_residual ? 1 : 0};
}

}  // namespace

Entry entry() {
  return {.name = "synchronous",
          .summary = "every step applies the mean gradient of the global batch on all ranks",
          .paper = "arXiv:1706.02677",
          .addons = {overlap_addon(), compression_addon()},
          .role = role,
          .traits = traits,
          .make = construct<Synchronous>,
          .check_optimizer = check_optimizer};
}

}  // namespace parajoule::methods::synchronous

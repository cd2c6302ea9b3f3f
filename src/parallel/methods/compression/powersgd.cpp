// PowerSGD: T. Vogels, S. P. Karimireddy, M. Jaggi, "PowerSGD: Practical Low-Rank Gradient
// Compression for Distributed Optimization", NeurIPS 2019, arXiv:1905.13727. For each parameter, as
// a matrix of its first dimension by the others:
//
//   M <- e + g
//   P <- orthonormalise(mean_r M_r Q)     Q is that of the last step (warm start)
//   Q <- mean_r M_r^T P
//   g <- P Q^T     e <- M - g
//
// One all-reduce carries all P, and another all Q. Vectors, and matrices that would not get
// smaller, travel uncompressed with P. Beyond the paper, Q is orthonormalised before it is used:
// that leaves P as it is, but keeps M Q in range. A column of Q that is zero or depends on others
// is replaced by its random start, or one zero gradient would stop a matrix for good.
#include <algorithm>
#include <cstdint>
#include <functional>
#include <numeric>
#include <vector>

#include "base/seed.h"
#include "parallel/kernels/batched.h"
#include "parallel/kernels/device_pieces.h"
#include "parallel/methods/compression/error_feedback.h"
#include "parallel/methods/options.h"

namespace parajoule::methods {
namespace {

struct Factors {
  std::vector<kernels::Part> matrices, uncompressed;
  std::size_t p = 0, q = 0;  ///< elements of all; those that travel uncompressed count with P
};

Factors factors_of(const layout::Layout& layout, std::size_t rank) {
  Factors all;
  const auto take = [](std::size_t& end, std::size_t count) {
    end += count;
    return base::Range{end - count, end};
  };
  for (const layout::Parameter& parameter : layout.parameters) {
    const auto& shape = parameter.shape;
    const auto first = std::ranges::find_if(shape, [](std::int64_t size) { return size > 1; });
    const auto rows = std::size_t(first == shape.end() ? 1 : *first);
    // In a simulation, a parameter is a layer: its bias follows the elements of its shape.
    const std::size_t count =
        std::accumulate(shape.begin(), shape.end(), std::size_t(1), std::multiplies());
    base::Range rest = parameter.range;
    if (rank * (rows + count / rows) <= count)
      all.matrices.push_back(
          {take(rest.begin, count), take(all.p, rank * rows), take(all.q, rank * (count / rows))});
    if (rest.size() > 0) all.uncompressed.push_back({rest, take(all.p, rest.size())});
  }
  return all;
}

CompressionMemory powersgd_memory(const Settings& settings, const Exchanged& all) {
  const Factors factors = factors_of(all.model, std::size_t(settings.whole("rank")));
  return {all.wide() * double(2 * factors.p + 3 * factors.q),
          kernels::low_rank_temporaries(std::max(factors.p, factors.q), all.wide())};
}

class PowerSgd final : public ErrorFeedback {
 public:
  PowerSgd(comm::Communicator& group, const Settings& settings)
      : ErrorFeedback(group), rank_(std::size_t(settings.whole("rank"))) {}

  void save(base::Archive& archive) const override {
    ErrorFeedback::save(archive);
    q_.save(archive, "compression.q");
  }
  void load(const base::Archive& archive) override {
    ErrorFeedback::load(archive);
    q_.load(archive, "compression.q");
  }

 private:
  void prepare(Worker& worker) override;
  void exchange(const layout::Layout&, base::Vector values, double weight) override;
  void draw_start(std::uint64_t seed);

  std::size_t rank_;  ///< r
  Factors factors_;
  OwnVector q_;
  base::Vector p_, unit_p_, unit_q_, random_q_;
};

void PowerSgd::exchange(const layout::Layout&, base::Vector values, double weight) {
  unit_q_.copy(random_q_);
  residual_->add(values, weight);
  p_.fill(0);
  const kernels::Batched& batched = kernels::batched(values);
  batched.take(*residual_, p_, factors_.uncompressed);
  batched.project({*residual_, p_, unit_q_, rank_, factors_.matrices}, *q_);
  group_.mean(p_);
  batched.put(values, p_, factors_.uncompressed);
  if (factors_.matrices.empty()) return;
  unit_p_.fill(0);
  const kernels::LowRank factors{*residual_, unit_p_, *q_, rank_, factors_.matrices};
  batched.project_transposed(factors, p_);
  group_.mean(*q_);
  batched.subtract_product(factors, values);
}

void PowerSgd::prepare(Worker& worker) {
  factors_ = factors_of(worker.layout(), rank_);
  const std::size_t p = factors_.p, q = factors_.q;
  p_ = new_values(p);
  unit_p_ = new_values(p);
  q_.make(new_values(q));
  unit_q_ = new_values(q);
  random_q_ = new_values(q);
  if (random_q_.place() != base::Place::nowhere) draw_start(worker.progress().seed);
}

/// Uniform numbers have the same bits with every mathematics library.
void PowerSgd::draw_start(std::uint64_t seed) {
  base::Stream random = base::stream(seed, base::Purpose::strategy);
  std::vector<double> drawn(random_q_.count());
  for (double& value : drawn) value = random.uniform(-1, 1);
  random_q_.cast(base::Vector(std::span(drawn)));
}

}  // namespace

Compression powersgd_entry() {
  return {.name = "powersgd",
          .summary = "a low-rank approximation of each matrix, with error feedback",
          .paper = "arXiv:1905.13727",
          .options = {whole("rank", "2", "rank of the approximation (r)", 1, 4096)},
          .make = new_compressor<PowerSgd>,
          .memory = powersgd_memory,
          .has_residual = true};
}

}  // namespace parajoule::methods

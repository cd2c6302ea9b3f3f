// Top-k sparsification with Deep Gradient Compression: Y. Lin, S. Han, H. Mao, Y. Wang, W. J.
// Dally, "Deep Gradient Compression: Reducing the Communication Bandwidth for Distributed
// Training", ICLR 2018, arXiv:1712.01887. On each of R ranks:
//
//   g <- g min(1, (c / sqrt(R)) / |g / R|)           local gradient clipping
//   u <- m u + g     v <- v + u                      momentum correction; v is the residual
//   for each parameter, the k = ceil(density n) largest |v| are sent, and there
//     v <- 0     u <- 0                              momentum factor masking
//   g <- the mean of what the ranks sent
//
// The defaults leave plain top-k with error feedback. The paper's warm-up lowers the density from
// 1/4 by a factor in each epoch; here it falls in each exchange. The selection is exact, and an
// index takes 32 bits, where the paper has 16-bit run lengths. Weight decay stays the optimizer's.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <vector>

#include "parallel/kernels/batched.h"
#include "parallel/kernels/device_pieces.h"
#include "parallel/methods/compression/error_feedback.h"
#include "parallel/methods/options.h"

namespace parajoule::methods {
namespace {

double density_at(double exchange, double density, std::int64_t warmup_steps) {
  constexpr double first = 0.25;
  if (exchange >= double(warmup_steps) || density >= first) return density;
  return first * std::pow(density / first, exchange / double(warmup_steps));
}

/// A few constant densities stand for the warm-up. A run of unknown length is past it.
std::vector<Regime> topk_regimes(const Settings& settings, std::int64_t exchanges) {
  const std::int64_t steps = settings.whole("warmup_steps"), warm = std::min(steps, exchanges);
  const std::int64_t parts = std::min<std::int64_t>(warm, 8);
  std::vector<Regime> all;
  const auto add = [&](double share, double exchange) {
    all.push_back({.share = share,
                   .options = {{"density", density_at(exchange, settings.number("density"), steps)},
                               {"warmup_steps", std::int64_t(0)}}});
  };
  for (std::int64_t part = 0; part < parts; ++part) {
    const double length = double(warm) / double(parts);
    add(length / double(exchanges), double(part) * length + (length - 1) / 2);
  }
  if (exchanges == 0) add(1, double(steps));
  if (exchanges > warm) add(1 - double(warm) / double(exchanges), double(steps));
  return all;
}

std::vector<kernels::Part> selected_parts(const layout::Layout& layout, double density) {
  using kernels::index_bytes;
  constexpr std::size_t most_indexed = 1U << 31;
  std::vector<kernels::Part> parts;
  std::size_t sent = 0;
  for (const layout::Parameter& each : layout.parameters)
    for (std::size_t begin = each.range.begin; begin < each.range.end; begin += most_indexed) {
      const base::Range range{begin, std::min(begin + most_indexed, each.range.end)};
      // A product that should be whole may lie a little above.
      const auto k = std::size_t(std::ceil(density * double(range.size()) * (1 - 1e-12)));
      parts.push_back({range, {sent, sent + k}, {sent * index_bytes, (sent + k) * index_bytes}});
      sent += k;
    }
  return parts;
}

/// The first exchange sends most.
CompressionMemory topk_memory(const Settings& settings, const Exchanged& all) {
  const std::vector<kernels::Part> parts = selected_parts(
      all.model, density_at(0, settings.number("density"), settings.whole("warmup_steps")));
  const double velocity = settings.number("momentum") > 0 ? all.wide() * double(all.count()) : 0;
  const double message = (all.wide() + kernels::index_bytes) * double(parts.back().first.end);
  return {velocity + all.peers() * message,
          kernels::selection_temporaries(parts, all.wide(), all.peers())};
}

class TopK final : public ErrorFeedback {
 public:
  TopK(comm::Communicator& group, const Settings& settings)
      : ErrorFeedback(group),
        density_(settings.number("density")),
        momentum_(settings.number("momentum")),
        masking_(settings.flag("masking")),
        clip_norm_(settings.number("clip_norm")),
        warmup_steps_(settings.whole("warmup_steps")) {}

  void save(base::Archive& archive) const override;
  void load(const base::Archive& archive) override;

 private:
  using Part = kernels::Part;

  void prepare(Worker& worker) override;
  void exchange(const layout::Layout& layout, base::Vector values, double weight) override;
  double clipped(base::Vector values, double weight) const override;
  void accumulate(base::Vector values, double weight);
  std::vector<Part> parts_of(const layout::Layout& layout) const {
    return selected_parts(layout, density_at(double(exchanges_), density_, warmup_steps_));
  }

  double density_;
  double momentum_;  ///< m
  bool masking_;
  double clip_norm_;  ///< c
  std::int64_t warmup_steps_;
  std::int64_t exchanges_ = 0;
  OwnVector velocity_;           ///< u
  base::Vector sent_, indices_;  ///< of all ranks
};

void TopK::exchange(const layout::Layout& layout, base::Vector values, double weight) {
  accumulate(values, weight);
  const std::vector<Part> parts = parts_of(layout);
  const std::size_t count = ranks_ * parts.back().first.end, rank = std::size_t(group_.rank());
  const kernels::Matrix sent(sent_[{0, count}], ranks_);
  const kernels::Matrix indices(indices_[{0, count * kernels::index_bytes}], ranks_);
  const base::Vector masked = momentum_ > 0 && masking_ ? *velocity_ : base::Vector();
  kernels::batched(values).take_largest(*residual_, sent.row(rank), indices.row(rank), masked,
                                        parts);
  all_gather(sent.memory, indices.memory);
  values.fill(0);
  kernels::batched(values).add_at(values, sent, indices, 1 / double(ranks_), parts);
  ++exchanges_;
}

double TopK::clipped(base::Vector values, double weight) const {
  const double norm = clip_norm_ > 0 ? std::sqrt(values.dot(values)) : 0;
  return norm > 0 ? std::min(weight, clip_norm_ * std::sqrt(double(ranks_)) / norm) : weight;
}

void TopK::accumulate(base::Vector values, double weight) {
  if (momentum_ == 0) return residual_->add(values, weight);
  velocity_->scale(momentum_);
  velocity_->add(values, weight);
  residual_->add(*velocity_);
}

/// No later exchange sends more than the first.
void TopK::prepare(Worker& worker) {
  if (momentum_ > 0) velocity_.make(new_values(residual_->count()));
  sent_ = new_values(ranks_ * parts_of(worker.layout()).back().first.end);
  indices_ = group_.allocate(base::Element::byte, sent_.count() * kernels::index_bytes);
}

void TopK::save(base::Archive& archive) const {
  ErrorFeedback::save(archive);
  velocity_.save(archive, "compression.velocity");
  archive.put("compression.exchanges", exchanges_);
}

void TopK::load(const base::Archive& archive) {
  ErrorFeedback::load(archive);
  velocity_.load(archive, "compression.velocity");
  exchanges_ = count_in(archive, "compression.exchanges");
}

}  // namespace

Compression topk_entry() {
  return {
      .name = "topk",
      .summary = "only the largest values of each parameter, with error feedback",
      .paper = "arXiv:1712.01887",
      .options = {number("density", "0.01", "fraction of the values that a rank sends", 1e-6, 1),
                  number("momentum", "0",
                         "momentum correction (m), in place of the optimizer's momentum; 0: off", 0,
                         1),
                  flag("masking", "true",
                       "set the correction's momentum to zero for each value that was sent"),
                  number("clip_norm", "0",
                         "each rank's share of the mean gradient is clipped at this norm / "
                         "sqrt(ranks); 0: off",
                         0),
                  whole("warmup_steps", "0",
                        "exchanges over which the fraction sent falls from 0.25 to `density`", 0)},
      .make = new_compressor<TopK>,
      .memory = topk_memory,
      .has_residual = true,
      .has_momentum = [](const Settings& settings) { return settings.number("momentum") > 0; },
      .regimes = topk_regimes};
}

}  // namespace parajoule::methods

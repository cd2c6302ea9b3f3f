// Coarse-grained sparse communication, the part of GradientFlow that changes the training: P. Sun,
// W. Feng, R. Han, S. Yan, Y. Wen, "Optimizing Network Performance for Distributed DNN Training on
// GPU Clusters", 2019, arXiv:1902.06855. Gradients are cut into equal chunks, and only the
// important ones are summed; what is held back fades by the momentum and is added to the next.
//
//   g  <- g + hg
//   important chunks      hg <- 0       g <- mean over the ranks of g
//                         hu <- mu hu + lr g    w <- w - hu
//   the others            hg <- mu g    hu and w stay
//   next important: the k = ceil((1 - sparsity) chunks) largest sums over the ranks of |chunk|_1
//
// The sparsity rises evenly from 0 over the warm-up steps. The first step sends all, as no norms
// are known. Of equal norms the chunk that comes first is chosen; a chunk that holds no numbers
// comes before all, so that they are met by everyone at once.
//
// Sums run during the backward pass: the important chunks are copied end to end as they become
// final, and summed whenever they fill a threshold (the paper has it so and does not tell its own).
// The paper sends them as float16, which `downcast` chooses.
//
// mu and the update are the optimizer's (SGD), whose velocity has the learning rate outside; with
// mu = 0 what is held back is dropped, as in the paper. Weight decay pulls where w moves. A rank's
// gradient weighs R n_r / n, which is 1 if all take equally many samples, as in the paper. The
// important chunks hold the mean, not the sum, when their norms are taken: the paper's division by
// the number of ranks is in it.
#include <algorithm>
#include <cmath>
#include <cstdint>
#include <functional>
#include <limits>
#include <memory>
#include <numeric>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "parallel/kernels/batched.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/synchronous/merge.h"

namespace parajoule::methods::coarse_sparse {
namespace {

void check_optimizer(const Settings&, std::optional<double> momentum) {
  if (momentum) return;
  refuse(
      "coarse_sparse: gradients that are kept back decay with SGD's momentum, which "
      "this optimizer does not have; use optimizer = \"sgd\"");
}

class CoarseSparse final : public Method {
 public:
  CoarseSparse(comm::Communicator& group, const Settings& settings)
      : group_(group),
        sparsity_(settings.number("sparsity")),
        chunk_(settings.whole("chunk")),
        warmup_steps_(settings.whole("warmup_steps")),
        threshold_bytes_(settings.whole("threshold_bytes")),
        downcast_(downcast_to(settings.word("downcast"), group)) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  /// What one sum is made for: elements of the gradients, the important ones of them, and where
  /// these lie in `packed_`.
  struct Region {
    base::Range all;
    std::vector<base::Range> important;
    base::Range packed;
  };

  void begin(Worker& worker);
  void compute_gradients(Worker& worker, double weight);
  comm::Request start_all_reduce(const Region& region, Worker& worker, double weight);
  void hold_back(base::Vector gradients, double momentum);
  void choose(std::int64_t step);
  std::vector<Region> regions() const;
  std::vector<base::Range> ranges(bool important) const;

  comm::Communicator& group_;
  double sparsity_;                      ///< share of the chunks that is held back
  std::int64_t chunk_;                   ///< elements
  std::int64_t warmup_steps_;            ///< in which the sparsity rises from 0
  std::int64_t threshold_bytes_;         ///< of important gradients, for a sum to start
  OwnVector residual_;                   ///< hg: what has not been sent yet
  base::Vector packed_;                  ///< the important chunks, end to end
  base::Vector norms_;                   ///< of each chunk
  std::vector<std::uint8_t> important_;  ///< of each chunk, equal on all ranks
  std::unique_ptr<Compressor> downcast_;
};

using base::Range;
using base::Vector;

void CoarseSparse::begin(Worker& worker) {
  if (residual_.made()) return;
  check_optimizer({}, worker.momentum());
  residual_.make(worker.spare());
  packed_ = worker.spare();
  const std::size_t chunk = std::size_t(chunk_);
  const std::size_t chunks = (packed_.count() + chunk - 1) / chunk;
  norms_ = group_.allocate(packed_.element(), chunks);
  if (important_.empty()) important_.assign(chunks, 1);
}

void CoarseSparse::step(Worker& worker) {
  begin(worker);
  const Progress at = worker.progress();
  // One that takes part in a step of no samples at all has the gradient zero.
  const bool weighs = at.samples > 0 && at.samples * group_.size() != at.samples_of_all;
  compute_gradients(worker,
                    weighs ? double(at.samples * group_.size()) / double(at.samples_of_all) : 1);
  const Vector gradients = worker.gradients();
  kernels::batched(gradients).chunk_norms(gradients, std::size_t(chunk_), norms_);
  group_.all_reduce(norms_);
  hold_back(gradients, *worker.momentum());
  for (const Range& range : ranges(true)) worker.update(worker.weights(), gradients, range);
  choose(at.step + 1);
}

/// Leaves g + hg, each important chunk of it summed while the pass still runs.
void CoarseSparse::compute_gradients(Worker& worker, double weight) {
  const std::vector<Region> regions = this->regions();
  const Vector gradients = worker.gradients();
  std::vector<Range> ranges;
  for (const Region& region : regions) ranges.push_back(region.all);
  MergedSum sums(std::move(ranges), [&](std::size_t region) {
    return start_all_reduce(regions[region], worker, weight);
  });
  worker.compute_gradients(sums);
  sums.finish();
  downcast_->finish(worker, packed_[{0, regions.back().packed.end}], 1.0 / group_.size());
  for (const Region& region : regions) {
    std::size_t at = region.packed.begin;
    for (const Range& range : region.important) {
      gradients[range].copy(packed_[{at, at + range.size()}]);
      at += range.size();
    }
  }
}

comm::Request CoarseSparse::start_all_reduce(const Region& region, Worker& worker, double weight) {
  const Vector gradients = worker.gradients();
  if (weight != 1) gradients[region.all].scale(weight);
  gradients[region.all].add((*residual_)[region.all]);
  std::size_t at = region.packed.begin;
  for (const Range& range : region.important) {
    packed_[{at, at + range.size()}].copy(gradients[range]);
    at += range.size();
  }
  if (region.packed.size() == 0) return {};
  return downcast_->start(worker, packed_, region.packed, 1.0 / group_.size());
}

/// From the last chunk, whose gradients are final first, to the first.
std::vector<CoarseSparse::Region> CoarseSparse::regions() const {
  const std::size_t enough =
      std::max<std::size_t>(1, std::size_t(threshold_bytes_) / base::bytes_of(packed_.element()));
  std::vector<Region> regions;
  std::vector<Range> ranges = this->ranges(true);
  std::size_t end = packed_.count(), packed = 0;
  Region next;
  for (auto range = ranges.rbegin(); range != ranges.rend(); ++range) {
    // A long run of chunks is cut where it is enough for a sum.
    while (range->size() > 0) {
      const std::size_t wanted = enough - next.packed.size();
      const std::size_t begin = range->end - std::min(range->size(), wanted);
      next.important.push_back({begin, range->end});
      packed += range->end - begin;
      next.packed.end = packed;
      range->end = begin;
      if (next.packed.size() < enough) continue;
      next.all = {begin, end};
      end = begin;
      regions.push_back(std::exchange(next, Region()));
      next.packed = {packed, packed};
    }
  }
  next.all = {0, end};
  if (end > 0) regions.push_back(std::move(next));
  return regions;
}

/// Afterwards all ranks hold the same gradients: zero where they have been held back.
void CoarseSparse::hold_back(Vector gradients, double momentum) {
  for (const Range& range : ranges(true)) (*residual_)[range].fill(0);
  for (const Range& range : ranges(false)) {
    (*residual_)[range].copy(gradients[range]);
    (*residual_)[range].scale(momentum);
    gradients[range].fill(0);
  }
}

void CoarseSparse::choose(std::int64_t step) {
  const double ramp = step < warmup_steps_ ? double(step) / double(warmup_steps_) : 1;
  const std::size_t chunks = norms_.count();
  // A product that should be whole may lie a little below.
  const auto held_back = std::size_t(sparsity_ * ramp * double(chunks) + 1e-9);
  std::vector<double> norm(chunks), downloaded;
  Vector norms = norms_;
  if (norms.place() == base::Place::device) {  // The host waits once, not for each chunk.
    downloaded.resize(chunks);
    norms = Vector(downloaded.data(), chunks, norms_.element());
    norms_.operations().copy(norms, norms_);
  }
  for (std::size_t c = 0; c < chunks; ++c) {
    norm[c] = norms[{c, c + 1}].sum();
    if (std::isnan(norm[c])) norm[c] = std::numeric_limits<double>::infinity();
  }
  std::vector<std::size_t> order(chunks);
  std::iota(order.begin(), order.end(), std::size_t(0));
  std::ranges::stable_sort(order, std::greater(), [&](std::size_t c) { return norm[c]; });
  std::ranges::fill(important_, 0);
  for (std::size_t i = 0; i < chunks - held_back; ++i) important_[order[i]] = 1;
}

/// The chunks that are important, or those that are not; neighbours in one range.
std::vector<Range> CoarseSparse::ranges(bool important) const {
  const std::size_t chunk = std::size_t(chunk_);
  std::vector<Range> ranges;
  for (std::size_t c = 0; c < important_.size(); ++c) {
    if (bool(important_[c]) != important) continue;
    const Range range{c * chunk, std::min((c + 1) * chunk, packed_.count())};
    if (!ranges.empty() && ranges.back().end == range.begin)
      ranges.back().end = range.end;
    else
      ranges.push_back(range);
  }
  return ranges;
}

void CoarseSparse::save(base::Archive& archive) {
  downcast_->save(archive);
  residual_.save(archive, "residual");
  archive.put("important", Vector(std::as_writable_bytes(std::span(important_))));
}

void CoarseSparse::load(const base::Archive& archive) {
  downcast_->load(archive);
  residual_.load(archive, "residual");
  const auto stored = archive.entries().find("important");
  important_.resize(stored == archive.entries().end() ? 0 : stored->second.size());
  archive.get("important", Vector(std::as_writable_bytes(std::span(important_))));
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (settings.number("sparsity") == 1)
    refuse("coarse_sparse.sparsity = 1: would send nothing; must be below 1");
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings&) {
  return {.pace = Pace::common, .drift = 1, .accumulates = true, .spares = 2};
}

}  // namespace

Entry entry() {
  return {
      .name = "coarse_sparse",
      .summary = "only the chunks of the gradient with the largest norms are summed",
      .paper = "arXiv:1902.06855",
      .options =
          {number("sparsity", "0.85", "fraction of the chunks that is not sent in a step", 0, 1),
           whole("chunk", "32000", "elements in a chunk", 1),
           whole("warmup_steps", "0", "steps over which the sparsity rises from 0 (W)", 0),
           whole("threshold_bytes", "1000000", "bytes of selected chunks in each all-reduce", 1),
           word("downcast", "none", "type in which the chunks are sent; the paper has float16",
                {"none", "float16", "bfloat16"})},
      .role = role,
      .traits = traits,
      .make = construct<CoarseSparse>,
      .check_optimizer = check_optimizer};
}

}  // namespace parajoule::methods::coarse_sparse

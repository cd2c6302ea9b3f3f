// Streaming DiLoCo: A. Douillard et al., "Streaming DiLoCo with overlapping communication: Towards
// a Distributed Free Lunch", 2025, arXiv:2501.18512. The weights are cut into P fragments, which
// take the outer step of DiLoCo in turn. Fragment p = 0 ... P - 1 is merged after the steps
// m = (p + 1) H / P + k H, and its exchange is under way during tau steps. Q is the compression.
//
//   after step m - tau:  start d <- mean_r Q(phi - w_r)
//   after step m:        v <- mu v + d     phi <- phi - gamma (d + mu v)
//                        w_r <- alpha w_r + (1 - alpha) phi
//
// Our choices: the fragments are nearly equal ranges of the flat vector, not sets of layers. The
// mean of the replicas is evaluated, and the end drops an exchange that is under way. Running
// statistics are averaged only then, because passes of training do not read them.
#include <algorithm>
#include <cstdint>
#include <memory>

#include <fmt/format.h>

#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/local/outer_optimizer.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/push.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::streaming_diloco {
namespace {

/// H / P: the steps from one merge to the next.
std::int64_t stride_in(const Settings& settings) {
  return std::max<std::int64_t>(1, settings.whole("period") / settings.whole("fragments"));
}

class StreamingDiloco final : public Replicated {
 public:
  StreamingDiloco(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        stride_(stride_in(settings)),
        fragments_(std::size_t(settings.whole("fragments"))),
        delay_(settings.whole("delay")),
        own_share_(settings.number("own_share")),
        outer_(settings),
        encoding_(compression_in(settings).encoding(group, settings)),
        senders_(group.size()) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return to_go() != 1 && to_go() != delay_ + 1; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void wait() override { exchange_.wait(); }
  /// The steps until the next merge.
  std::int64_t to_go() const { return stride_ - steps_ % stride_; }
  bool under_way() const { return to_go() <= delay_; }
  base::Range next_fragment(std::size_t count) const;
  void allocate(Worker& worker);
  void start(base::Vector weights, base::Range fragment);
  void merge(base::Vector weights, base::Range fragment);

  std::int64_t stride_;
  std::size_t fragments_;  ///< P
  std::int64_t delay_;     ///< tau
  double own_share_;       ///< alpha
  OuterOptimizer outer_;
  std::unique_ptr<Encoding> encoding_;
  std::int64_t steps_ = 0;
  base::Vector piece_;             ///< of d
  base::Vector memory_, message_;  ///< for the longest message; the part that is in use
  int senders_;                    ///< of that message. A checkpoint's may have had other ranks.
  OwnVector loaded_;               ///< a checkpoint's message, until the first step
  bool allocated_ = false;
  comm::Request exchange_;
};

void StreamingDiloco::step(Worker& worker) {
  outer_.prepare(worker, steps_);
  if (!allocated_) allocate(worker);
  const base::Range fragment = next_fragment(outer_.weights().count());
  Push push(exchange_);
  worker.compute_gradients(push);
  if (worker.progress().samples > 0) worker.update();
  if (to_go() == delay_ + 1) start(worker.weights(), fragment);
  if (to_go() == 1) merge(worker.weights(), fragment);
  ++steps_;
}

void StreamingDiloco::start(base::Vector weights, base::Range fragment) {
  senders_ = group_.size();
  message_ = memory_[{0, encoding_->length(fragment.size(), senders_)}];
  for (const base::Range range : pieces(fragment.size(), piece_.count())) {
    const base::Vector difference = piece_[{0, range.size()}];
    difference.copy(outer_.weights()[fragment][range]);
    difference.add(weights[fragment][range], -1);
    encoding_->encode(message_, range.begin, difference);
  }
  exchange_ = encoding_->start(message_);
}

void StreamingDiloco::merge(base::Vector weights, base::Range fragment) {
  wait();
  for (const base::Range range : pieces(fragment.size(), piece_.count())) {
    const base::Vector difference = piece_[{0, range.size()}];
    encoding_->decode(message_, range.begin, difference, senders_);
    outer_.step({fragment.begin + range.begin, fragment.begin + range.end}, difference);
  }
  // Unlike a weighted sum, `lerp` leaves a weight exactly as it is if phi equals it.
  if (own_share_ > 0) return weights[fragment].lerp(outer_.weights()[fragment], 1 - own_share_);
  weights[fragment].copy(outer_.weights()[fragment]);
}

/// The longer fragments come first.
base::Range StreamingDiloco::next_fragment(std::size_t count) const {
  const auto begin = [&](std::size_t p) {
    return p * (count / fragments_) + std::min(p, count % fragments_);
  };
  const std::size_t next = std::size_t(steps_ / stride_) % fragments_;
  return {begin(next), begin(next + 1)};
}

void StreamingDiloco::allocate(Worker& worker) {
  const base::Vector like = outer_.weights();
  const std::size_t longest = (like.count() + fragments_ - 1) / fragments_;
  // A GPU launches kernels for each piece, so it takes longer ones.
  const std::size_t piece =
      piece_length(like.place() == base::Place::device ? like.count() : longest);
  piece_ = worker.counted(group_.allocate(like.element(), std::min(longest, piece)));
  memory_ = worker.counted(
      group_.allocate(encoding_->element(like.element()),
                      encoding_->length(longest, std::max(senders_, group_.size()))));
  message_ = memory_[{0, encoding_->length(next_fragment(like.count()).size(), senders_)}];
  loaded_.make(message_);
  allocated_ = true;
}

void StreamingDiloco::save(base::Archive& archive) {
  wait();
  archive.put("steps", steps_);
  outer_.save(archive);
  if (!under_way()) return;
  archive.put("senders", std::int64_t(senders_));
  allocated_ ? archive.lend("message", message_) : loaded_.save(archive, "message");
}

void StreamingDiloco::load(const base::Archive& archive) {
  steps_ = count_in(archive, "steps");
  outer_.load(archive);
  if (!under_way()) return;
  senders_ = int(count_in(archive, "senders"));
  if (senders_ < 1 || !archive.holds("message"))
    throw base::Error(base::Fault::input, "the exchange that was under way is missing");
  loaded_.load(archive, "message");
}

void check_encoding(const Settings& settings) {
  check_compression(settings);
  if (compression_in(settings).encoding == nullptr)
    refuse(
        fmt::format("compression = {}: its error feedback makes the ranks wait for each other, so "
                    "streaming_diloco could not train on meanwhile; use four_bits, or diloco",
                    settings.word("compression")));
  if (settings.word("compression") == "half" && settings.word("type") == "float16")
    refuse(
        "compression = half: float16 sends its values again after an overflow, when those of "
        "streaming_diloco have already changed; set half.type = \"bfloat16\"");
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  check_encoding(settings);
  const std::int64_t period = settings.whole("period"), fragments = settings.whole("fragments");
  if (period % fragments != 0)
    refuse(
        fmt::format("streaming_diloco.period = {}: must be a multiple of fragments = {}, because "
                    "they are merged at equal distances",
                    period, fragments));
  if (settings.whole("delay") >= period / fragments)
    refuse(
        fmt::format("streaming_diloco.delay = {}: must be below period / fragments = {}, because "
                    "only one fragment is under way at a time",
                    settings.whole("delay"), period / fragments));
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  return {.pace = Pace::common,
          .drift = stride_in(settings),
          .round = settings.whole("period"),
          .elastic = true,
          .outer_optimizer = true,
          .own_gradients = true,
          .groups = true,
          .spares = 2};
}

}  // namespace

Entry entry() {
  return {
      .name = "streaming_diloco",
      .summary = "like diloco, one fragment of the weights at a time, while training goes on",
      .paper = "arXiv:2501.18512",
      .options = {whole("period", "100", "steps between two outer steps of a fragment (H)", 1),
                  whole("fragments", "4", "parts of the weights; must divide period (P)", 1),
                  whole("delay", "1", "steps during which an exchange is under way (tau)", 0),
                  number(
                      "own_share", "0.5",
                      "share of its own weights that a rank keeps when merging an exchange (alpha)",
                      0, 1),
                  number("outer_rate", "0.4", "learning rate of the outer step (gamma)", 0),
                  number("outer_momentum", "0.9", "momentum of the outer step (mu)", 0, 1)},
      .addons = {compression_addon()},
      .role = role,
      .traits = traits,
      .make = construct<StreamingDiloco>};
}

}  // namespace parajoule::methods::streaming_diloco

// Pipe-SGD: Y. Li, M. Yu, S. Li, S. Avestimehr, N. S. Kim, A. Schwing, "Pipe-SGD: A Decentralized
// Pipelined SGD Framework for Distributed Deep Net Training", NeurIPS 2018, arXiv:1811.03619. K
// iterations are in the pipe: while gradients are summed, the next are computed already.
//
//   L_t     <- sum_r (n_r / n) g_r(w_t)              its sum is started
//   w_{t+1} <- w_t - lr G_{t-K+1}                    G_t is L_t once it is summed
//
// So every gradient but those of the beginning is K - 1 steps old, on all ranks alike; K = 1 is
// synchronous SGD. Momentum and weight decay act when a gradient is applied. n_r are the samples of
// rank r in the step, n those of all (the paper has equal ones).
//
// The first W steps are synchronous (the paper warms large nets up so). What fills the pipe then:
//   zero    the paper's: G is zero where there is none. Here such a step makes no update, which is
//           the same for plain SGD and does not let momentum or decay act on no gradient.
//   repeat  as BytePS (github.com/bytedance/byteps) does, for K = 2: the gradient of the first step
//           after the warm-up is applied at once and then a second time.
//
// With a codec the sums run round a ring and each hop sends the encoded chunk: the upper half of
// each float32, or eight bits on a scale of the chunk (comm/collectives/codecs.h; the paper's
// truncation and quantisation). All ranks take the same decoded sum.
//
// With `predict_weights`, a gradient is computed where the weights will probably be when it is
// applied, if the optimizer's last step is repeated (SAPipe: Y. Chen et al., NeurIPS 2022):
//
//   g_r(w_t - (K - 1) (w_{t-1} - w_t))               in place of g_r(w_t), once the pipe is full
//
// That step is lr v with momentum, and the rule needs no knowledge of the optimizer. Between steps
// the worker has the predicted weights, because a PyTorch program computes its gradient then. The
// prediction is subtracted again, not overwritten, so that the program's own changes last.
//
// A sum is started after the oldest has been applied, not before: K - 1 vectors are enough then,
// and sums run one after the other anyway. At the end what is in the pipe is applied. A checkpoint
// holds the sums, unapplied.
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "parallel/comm/collectives/codecs.h"
#include "parallel/comm/collectives/sums.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/push.h"

namespace parajoule::methods::pipe_sgd {
namespace {

const comm::Codec* codec(std::string_view name) {
  if (name == "truncate16") return &comm::truncate16();
  return name == "scale8" ? &comm::scale8() : nullptr;
}

bool predicts(const Settings& settings) {
  return settings.flag("predict_weights") && settings.whole("width") > 1;
}

class PipeSgd final : public Method {
 public:
  PipeSgd(comm::Communicator& group, const Settings& settings);

  void step(Worker& worker) override;
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  void finish(Worker& worker) override;

 private:
  struct Sum {
    OwnVector gradients;
    comm::Request under_way;
  };
  comm::Request start_all_reduce(base::Vector gradients, double factor);
  bool synchronous(std::int64_t step) const;
  bool fills_by_repeating(std::int64_t step) const;
  void take_up(Worker& worker);
  void apply_oldest(Worker& worker);
  Sum& keep(Worker& worker);
  void remove_prediction(base::Vector weights) const;
  void begin_prediction(base::Vector weights);
  void end_prediction(base::Vector weights);

  comm::Communicator& group_;
  std::int64_t width_;                   ///< K: iterations in the pipe
  bool repeats_;                         ///< whether the first gradient fills the pipe
  std::int64_t warmup_steps_;            ///< W: synchronous ones before it
  const comm::Codec* codec_;             ///< on every hop of a sum; none: sums are exact
  std::unique_ptr<comm::Summing> ring_;  ///< with a codec
  std::deque<Sum> pipe_;                 ///< G_{t-K+1} ... G_{t-1}: at most K - 1, the oldest first
  std::vector<OwnVector> free_;
  bool predicts_;
  OwnVector last_step_;  ///< w_{t-1} - w_t; zero while the worker's weights are not predicted
};

PipeSgd::PipeSgd(comm::Communicator& group, const Settings& settings)
    : group_(group),
      width_(settings.whole("width")),
      repeats_(settings.word("start") == "repeat"),
      warmup_steps_(settings.whole("warmup_steps")),
      codec_(codec(settings.word("codec"))),
      predicts_(predicts(settings)) {
  if (codec_) ring_ = std::make_unique<comm::Summing>(group);
}

comm::Request PipeSgd::start_all_reduce(base::Vector gradients, double factor) {
  if (!ring_) return group_.start_all_reduce(gradients, factor);
  return comm::start_ring_sum(*ring_, gradients, factor, codec_);
}

void PipeSgd::step(Worker& worker) {
  const Progress at = worker.progress();
  const double factor = at.samples_of_all == 0 ? 0 : double(at.samples) / double(at.samples_of_all);
  take_up(worker);
  comm::Request nothing;
  Push push(pipe_.empty() ? nothing : pipe_.back().under_way);
  worker.compute_gradients(push);
  if (synchronous(at.step)) {
    start_all_reduce(worker.gradients(), factor).wait();
    worker.update();
    if (fills_by_repeating(at.step)) keep(worker);
  } else {
    const bool is_full = std::int64_t(pipe_.size()) == width_ - 1;
    if (is_full && predicts_) begin_prediction(worker.weights());
    if (is_full) apply_oldest(worker);
    Sum& sum = keep(worker);
    sum.under_way = start_all_reduce(*sum.gradients, factor);
    if (is_full && predicts_) end_prediction(worker.weights());
  }
}

void PipeSgd::remove_prediction(base::Vector weights) const {
  if (predicts_) weights.add(*last_step_, double(width_ - 1));
}

void PipeSgd::begin_prediction(base::Vector weights) {
  remove_prediction(weights);
  last_step_->copy(weights);
}

void PipeSgd::end_prediction(base::Vector weights) {
  last_step_->add(weights, -1);
  weights.add(*last_step_, -double(width_ - 1));
}

void PipeSgd::evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) {
  take_up(worker);
  Method::evaluation_weights(worker, weights, buffers);
  remove_prediction(weights);
}

bool PipeSgd::synchronous(std::int64_t step) const {
  return width_ == 1 || step < warmup_steps_ || fills_by_repeating(step);
}

bool PipeSgd::fills_by_repeating(std::int64_t step) const {
  return repeats_ && width_ > 1 && step == warmup_steps_;
}

/// Puts a copy of the gradients at the end of the pipe: the next pass overwrites them.
PipeSgd::Sum& PipeSgd::keep(Worker& worker) {
  if (free_.empty()) free_.emplace_back().make(worker.spare());
  Sum& sum = pipe_.emplace_back(std::move(free_.back()), comm::Request());
  free_.pop_back();
  sum.gradients->copy(worker.gradients());
  return sum;
}

void PipeSgd::apply_oldest(Worker& worker) {
  Sum& oldest = pipe_.front();
  oldest.under_way.wait();
  worker.update(worker.weights(), *oldest.gradients);
  free_.push_back(std::move(oldest.gradients));
  pipe_.pop_front();
}

/// What was loaded becomes vectors.
void PipeSgd::take_up(Worker& worker) {
  for (Sum& sum : pipe_)
    if (!sum.gradients.made()) sum.gradients.make(worker.spare());
  if (!predicts_ || last_step_.made()) return;
  const base::Vector zeros = worker.spare();
  zeros.fill(0);
  last_step_.make(zeros);
}

void PipeSgd::save(base::Archive& archive) {
  archive.put("in_pipe", std::int64_t(pipe_.size()));
  for (std::size_t i = 0; i < pipe_.size(); ++i) {
    pipe_[i].under_way.wait();
    pipe_[i].gradients.save(archive, "sum" + std::to_string(i));
  }
  last_step_.save(archive, "last_step");
}

void PipeSgd::load(const base::Archive& archive) {
  pipe_.clear();
  for (std::int64_t i = 0; i < archive.whole("in_pipe"); ++i)
    pipe_.emplace_back().gradients.load(archive, "sum" + std::to_string(i));
  last_step_.load(archive, "last_step");
}

void PipeSgd::finish(Worker& worker) {
  take_up(worker);
  remove_prediction(worker.weights());
  if (predicts_) last_step_->fill(0);
  while (!pipe_.empty()) apply_oldest(worker);
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (settings.word("start") == "repeat" && settings.whole("width") != 2)
    refuse("pipe_sgd.start = repeat: needs width = 2; otherwise use start = \"zero\"");
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  const std::int64_t width = settings.whole("width");
  Traits stated{.pace = Pace::common,
                .drift = width,
                .round = width,
                .spares = int(width) + int(predicts(settings))};
  if (settings.word("codec") != "none") stated.needs = {{Need::Kind::polling, "codec"}};
  return stated;
}

}  // namespace

Entry entry() {
  return {
      .name = "pipe_sgd",
      .summary =
          "gradients are summed while the next ones are computed, and applied `width` - 1 steps "
          "late",
      .paper = "arXiv:1811.03619",
      .options =
          {whole("width", "2",
                 "pipeline depth in steps (K): gradients are K - 1 steps old when they are applied",
                 1),
           word("start", "zero",
                "while the pipeline fills: make no update (zero), or apply the first gradient "
                "twice (repeat)",
                {"zero", "repeat"}),
           whole("warmup_steps", "0", "synchronous steps before the pipeline starts (W)", 0),
           word("codec", "none",
                "how gradients are sent: in full, truncated to 16 bits, or as 8 bits and a scale "
                "for each chunk",
                {"none", "truncate16", "scale8"}),
           flag("predict_weights", "false",
                "compute gradients at predicted weights; the prediction repeats the optimizer's "
                "last step `width` - 1 times")},
      .role = role,
      .traits = traits,
      .make = construct<PipeSgd>};
}

}  // namespace parajoule::methods::pipe_sgd

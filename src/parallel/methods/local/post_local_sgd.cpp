// Post-local SGD: T. Lin, S. U. Stich, K. K. Patel, M. Jaggi, "Don't Use Large Mini-Batches, Use
// Local SGD", ICLR 2020, arXiv:1808.07217. Training begins with the mean gradient of all ranks in
// every step (H = 1), and goes over to local steps with the first decay of the learning rate: in
// the paper's runs at epoch 150 of 300, where the rate falls to a tenth. A schedule without such a
// step, such as a cosine, has its first decay where the rate has come down to half its highest;
// for a cosine that is half of the training too.
//
//   before:  w <- w - lr sum_r (n_r / n) g_r(w)
//   then:    w_r <- w_r - lr g_r(w_r),  every H steps  w_r <- (w_1 + ... + w_R) / R
//
// The authors' code (epfml/LocalSGD-Code) averages weights in the first phase too, which for SGD
// with or without momentum is the same; gradients are what the paper speaks of, they weigh a short
// batch rightly, and they keep the state of any optimizer equal on all ranks until the change. The
// rate is the same on all ranks, and so is the step in which they change. H steps are counted from
// there. Momentum is each rank's own and not averaged; running statistics are averaged with the
// weights. A rank without samples in a local step leaves its weights alone.
#include "parallel/methods/local/post_local_sgd.h"

#include <algorithm>
#include <cstdint>
#include <optional>

#include "parallel/methods/options.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::post_local_sgd {

bool FirstDecay::after(double rate) {
  // A cosine that changes once an epoch, of ten or more, falls by less until its middle.
  constexpr double step = 0.8;
  const bool risen = highest_ > 0;  // a warm-up may begin at 0
  if (risen && ((held_ && rate <= step * last_) || rate <= highest_ / 2)) decayed_ = true;
  held_ = rate == last_;
  last_ = rate;
  highest_ = std::max(highest_, rate);
  return decayed_;
}

void FirstDecay::save(base::Archive& archive) const {
  archive.put("last_rate", last_);
  archive.put("highest_rate", highest_);
  archive.put("rate_held", std::int64_t(held_));
  archive.put("decayed", std::int64_t(decayed_));
}

void FirstDecay::load(const base::Archive& archive) {
  last_ = archive.number("last_rate");
  highest_ = archive.number("highest_rate");
  held_ = archive.whole("rate_held") != 0;
  decayed_ = archive.whole("decayed") != 0;
}

namespace {

/// The first epoch of local steps, from 0; none: they begin with the first decay of the rate.
std::optional<std::int64_t> from_epoch(const Settings& settings) {
  if (settings.flag("first_decay") && !is_given(settings, "from_epoch")) return std::nullopt;
  return settings.whole("from_epoch");
}

class PostLocalSgd final : public Replicated {
 public:
  PostLocalSgd(comm::Communicator& group, const Settings& settings)
      : Replicated(group), period_(settings.whole("period")), from_epoch_(from_epoch(settings)) {}

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  bool apart() const override { return local_ && local_steps_ % period_ != 0; }

 private:
  void average(base::Vector weights, base::Vector buffers) override;
  bool local(const Progress& progress);
  void step_together(Worker& worker);
  void step_alone(Worker& worker);

  std::int64_t period_;  ///< H
  std::optional<std::int64_t> from_epoch_;
  bool local_ = false;
  FirstDecay decay_;
  std::int64_t local_steps_ = 0;
};

void PostLocalSgd::step(Worker& worker) {
  if (local(worker.progress()))
    step_alone(worker);
  else
    step_together(worker);
}

/// Whether this step is one of the second phase, from which there is no way back.
bool PostLocalSgd::local(const Progress& progress) {
  const bool decayed = decay_.after(progress.learning_rate);
  const bool begins = from_epoch_ ? progress.epoch >= *from_epoch_ : decayed;
  return local_ = local_ || begins;
}

void PostLocalSgd::step_together(Worker& worker) {
  const Progress progress = worker.progress();
  worker.compute_gradients();
  group_.all_reduce(worker.gradients(),
                    progress.samples_of_all == 0
                        ? 0
                        : double(progress.samples) / double(progress.samples_of_all));
  worker.update();
}

void PostLocalSgd::step_alone(Worker& worker) {
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  if (++local_steps_ % period_ == 0) average(worker.weights(), worker.buffers());
}

/// Before the change the weights are equal as they are.
void PostLocalSgd::average(base::Vector weights, base::Vector buffers) {
  if (local_) group_.mean(weights);
  group_.mean(buffers);
}

void PostLocalSgd::save(base::Archive& archive) {
  archive.put("local", std::int64_t(local_));
  decay_.save(archive);
  archive.put("local_steps", local_steps_);
}

void PostLocalSgd::load(const base::Archive& archive) {
  local_ = archive.whole("local") != 0;
  decay_.load(archive);
  local_steps_ = archive.whole("local_steps");
}

/// Where the rate first decays, in epochs; the end, if it never does.
double first_decay(const Course& course) {
  constexpr std::int64_t many = 1000;
  const std::int64_t each = course.epochs < many ? many : 1;  // looks an epoch
  FirstDecay decay;
  for (std::int64_t look = 0; look < course.epochs * each; ++look) {
    const double position = double(look) / double(each);
    if (decay.after(course.learning_rate(position))) return position;
  }
  return double(course.epochs);
}

void check_course(const Settings& settings, const Course& course) {
  if (!from_epoch(settings) && first_decay(course) == double(course.epochs))
    refuse(
        "post_local_sgd: local steps begin when the learning rate decays, which it never does in "
        "this run; set post_local_sgd.from_epoch, or use a schedule such as cosine");
}

std::vector<Regime> regimes(const Settings& settings, const Course& course) {
  const auto epochs = double(course.epochs);
  const auto first = from_epoch(settings);
  const double change = first ? std::min(epochs, double(*first)) : first_decay(course);
  const auto local_from = [](std::int64_t epoch) -> std::map<std::string, base::Value> {
    return {{"first_decay", false}, {"from_epoch", epoch}};
  };
  std::vector<Regime> all;
  if (change > 0) all.push_back({.share = change / epochs, .options = local_from(1)});
  if (change < epochs)
    all.push_back({.share = 1 - change / epochs,
                   .options = local_from(0),
                   .round = settings.whole("period")});
  return all;
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  if (is_given(settings, "from_epoch") && is_given(settings, "first_decay") &&
      settings.flag("first_decay"))
    refuse(
        "post_local_sgd: from_epoch and first_decay = true both say when the local steps begin; "
        "set only one of them");
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  const std::int64_t period = settings.whole("period");
  const auto need = is_given(settings, "from_epoch") ? Need::Kind::epochs : Need::Kind::rates;
  return {.pace = Pace::common, .drift = period, .needs = {{need, "from_epoch"}}, .groups = true};
}

}  // namespace

Entry entry() {
  return {
      .name = "post_local_sgd",
      .summary = "synchronous until the first decay of the learning rate, then like local_sgd",
      .paper = "arXiv:1808.07217",
      .options = {whole("period", "16", "steps from one average to the next (H)", 1),
                  whole("from_epoch", "0",
                        "first epoch with local steps, counted from 0; replaces first_decay", 0),
                  flag("first_decay", "true",
                       "begin local steps when the learning rate first decays; with a gradual "
                       "schedule, when it has fallen to half its peak")},
      .role = role,
      .traits = traits,
      .make = construct<PostLocalSgd>,
      .check_course = check_course,
      .regimes = regimes};
}

}  // namespace parajoule::methods::post_local_sgd

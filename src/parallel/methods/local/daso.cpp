// DASO: D. Coquelin, C. Debus, M. Goetz, F. von der Lehr, J. Kahn, M. Siggel, A. Streit,
// "Accelerating neural network training with distributed asynchronous and selective optimization
// (DASO)", Journal of Big Data 2022, arXiv:2104.05588, by its code (helmholtz-analytics/heat,
// heat/optim/dp_optimizer.py). P nodes of g ranks: gradients are averaged within a node; between
// the nodes weights are exchanged by one rank of each, in turn the q-th.
//
//   every batch       x <- x - lr (mean of g(x) within the node)        every `local_skip`-th only,
//                     and while an exchange is under way, if local_skip > 1; else the rank's own
//   blocking          ranks q: x <- sum_p x_p / P, in bfloat16 on the way;  x of q to its node
//   every global_skip ranks q: start sum_p x_p;  S batches later
//                     x <- (2 S x + sum_p x_p) / (2 S + P);  x of q to its node;  q <- q + 1 mod g
//   last of an epoch  as blocking, in a cycle in full precision, which overtakes an exchange under
//                     way;  q <- 0
//
// When which of these holds is in daso_pace.h. A rank's samples count P n_r / n in the mean within
// its node, so that blocking equals synchronous SGD with short batches too. bfloat16 keeps 8 bits:
// in blocking phases a change below 2^-9 of a weight is lost between nodes, as in the authors'
// code; downcast = "none" sends all bits. Passes of training do not read running statistics, so
// their mean is taken where it is read. What is evaluated is the mean of all ranks, which are equal
// after the last batch of an epoch. The end drops what is under way and takes that mean.
#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <numeric>
#include <string>
#include <utility>
#include <vector>

#include "parallel/methods/local/daso_pace.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/push.h"
#include "parallel/methods/replicated.h"

namespace parajoule::methods::daso {
namespace {

DasoCycle::Options cycle_options(const Settings& settings) {
  return {.start = {.global_skip = settings.whole("global_skip"),
                    .local_skip = settings.whole("local_skip"),
                    .wait = settings.whole("wait")},
          .warmup_epochs = settings.whole("warmup_epochs"),
          .cooldown_epochs = settings.whole("cooldown_epochs")};
}

class Daso final : public Replicated {
 public:
  /// Every node has the same number of ranks.
  Daso(comm::Communicator& group, const Settings& settings);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;
  bool apart() const override { return apart_; }

 private:
  /// A sum of weights between the nodes. All ranks know of it; those in its seat take part.
  struct Exchange {
    OwnVector values = {};  ///< what was sent, and once `sum` is done the sum
    comm::Request sum = {};
    bool open = false;
    int seat = 0;
    std::int64_t wait = 0;  ///< batches it was to take (S)
    std::int64_t left = 0;  ///< batches until it is merged
  };

  void wait() override;
  void begin_epoch(const Progress& progress);
  void prepare(Worker& worker);
  void take_batch(Worker& worker);
  bool averages_gradients(bool last) const;
  void exchange(base::Vector weights, bool last);
  void take_mean(base::Vector weights);
  void send(Exchange& exchange, base::Vector weights);
  void merge(Exchange& exchange, base::Vector weights);
  void drop();
  bool mine(int seat) const { return inside_->rank() == seat; }

  bool downcasts_;
  std::unique_ptr<comm::Communicator> inside_;   ///< the ranks of this node
  std::unique_ptr<comm::Communicator> between_;  ///< those in this rank's seat on every node
  DasoCycle cycle_;
  std::int64_t epoch_ = -1;            ///< under way; none before the first step
  std::int64_t batch_ = 0;             ///< of the epoch
  int seat_ = 0;                       ///< whose turn it is (q)
  std::array<Exchange, 2> exchanges_;  ///< the one that was sent last is the first
  base::Vector wire_;                  ///< weights in bfloat16
  bool apart_ = false;                 ///< the last batch did not end with a common mean
};

Daso::Daso(comm::Communicator& group, const Settings& settings)
    : Replicated(group),
      downcasts_(settings.word("downcast") == "bfloat16"),
      cycle_(cycle_options(settings)) {
  const comm::Nodes nodes = group.nodes();
  std::vector<std::vector<int>> on_node(std::size_t(nodes.count()));
  std::size_t seat = 0;
  for (int rank = 0; rank < group.size(); ++rank) {
    auto& ranks = on_node[std::size_t(nodes.node[std::size_t(rank)])];
    if (rank == group.rank()) seat = ranks.size();
    ranks.push_back(rank);
  }
  std::vector<int> in_seat;
  for (const auto& ranks : on_node) in_seat.push_back(ranks.at(seat));
  inside_ = group.group(on_node[std::size_t(nodes.node[std::size_t(group.rank())])]);
  between_ = group.group(in_seat);
}

void Daso::step(Worker& worker) {
  const Progress progress = worker.progress();
  prepare(worker);
  if (progress.epoch != epoch_) begin_epoch(progress);
  take_batch(worker);
  exchange(worker.weights(), progress.last_of_epoch);
  ++batch_;
}

void Daso::prepare(Worker& worker) {
  if (exchanges_[0].values.made()) return;
  for (Exchange& exchange : exchanges_) exchange.values.make(worker.spare());
  if (downcasts_ && between_->size() > 1)
    wire_ = group_.allocate(base::Element::bfloat16, worker.weights().count());
}

void Daso::begin_epoch(const Progress& progress) {
  cycle_.begin_epoch(progress.epoch, progress.epochs, progress.loss);
  epoch_ = progress.epoch;
  batch_ = 0;
}

void Daso::take_batch(Worker& worker) {
  const Progress progress = worker.progress();
  Push push(exchanges_[0].sum);
  worker.compute_gradients(push);
  if (averages_gradients(progress.last_of_epoch)) {
    const double own = double(between_->size()) * double(progress.samples);
    inside_->all_reduce(worker.gradients(),
                        progress.samples_of_all == 0 ? 0 : own / double(progress.samples_of_all));
    worker.update();
  } else if (progress.samples > 0) {
    worker.update();
  }
}

bool Daso::averages_gradients(bool last) const {
  const DasoPace& pace = cycle_.pace();
  return pace.local_skip <= 1 || batch_ % pace.local_skip == 0 ||
         batch_ % pace.global_skip <= pace.wait || last;
}

void Daso::exchange(base::Vector weights, bool last) {
  const DasoPace& pace = cycle_.pace();
  for (Exchange& exchange : exchanges_) --exchange.left;
  apart_ = !pace.blocking() && !last;
  if (pace.blocking() || last) {
    drop();
    take_mean(weights);
    seat_ = last ? 0 : (seat_ + 1) % inside_->size();
  } else if (batch_ % pace.global_skip == 0) {
    std::swap(exchanges_[0], exchanges_[1]);
    send(exchanges_[0], weights);
    if (exchanges_[1].open) merge(exchanges_[1], weights);
    seat_ = (seat_ + 1) % inside_->size();
  } else if (exchanges_[0].open && exchanges_[0].left == 0) {
    merge(exchanges_[0], weights);
  }
}

/// Waits: all ranks have the mean of the nodes after it.
void Daso::take_mean(base::Vector weights) {
  if (mine(seat_)) {
    if (!wire_.empty() && cycle_.pace().blocking()) {
      wire_.cast(weights);
      between_->mean(wire_);
      weights.cast(wire_);
    } else {
      between_->mean(weights);
    }
  }
  inside_->broadcast(weights, seat_);
}

void Daso::send(Exchange& exchange, base::Vector weights) {
  const std::int64_t wait = cycle_.pace().wait;
  exchange.open = true;
  exchange.seat = seat_;
  exchange.wait = exchange.left = wait;
  if (!mine(seat_)) return;
  exchange.values->copy(weights);
  exchange.sum = between_->start_all_reduce(*exchange.values);
}

void Daso::merge(Exchange& exchange, base::Vector weights) {
  exchange.open = false;
  if (mine(exchange.seat) && between_->size() > 1) {
    exchange.sum.wait();
    const double own = 2 * double(exchange.wait);
    const double all = own + between_->size();
    weights.scale(own / all);
    weights.add(*exchange.values, 1 / all);
  }
  inside_->broadcast(weights, exchange.seat);
}

void Daso::wait() {
  for (Exchange& exchange : exchanges_) exchange.sum.wait();
}

void Daso::drop() {
  wait();
  for (Exchange& exchange : exchanges_) exchange.open = false;
}

void Daso::save(base::Archive& archive) {
  wait();
  archive.put("epoch", epoch_);
  archive.put("batch", batch_);
  archive.put("seat", std::int64_t(seat_));
  base::Archive cycle;
  cycle_.save(cycle);
  archive.nest("cycle", cycle);
  for (std::size_t i = 0; i < exchanges_.size(); ++i) {
    const Exchange& exchange = exchanges_[i];
    base::Archive part;
    part.put("open", std::int64_t(exchange.open));
    part.put("seat", std::int64_t(exchange.seat));
    part.put("wait", exchange.wait);
    part.put("left", exchange.left);
    const std::string name = "exchange" + std::to_string(i);
    archive.nest(name, part);
    exchange.values.save(archive, name + ".values");
  }
}

void Daso::load(const base::Archive& archive) {
  apart_ = true;  // not known
  epoch_ = archive.whole("epoch");
  batch_ = archive.whole("batch");
  seat_ = int(archive.whole("seat"));
  cycle_.load(archive.part("cycle"));
  for (std::size_t i = 0; i < exchanges_.size(); ++i) {
    const base::Archive part = archive.part("exchange" + std::to_string(i));
    Exchange& exchange = exchanges_[i];
    exchange.open = part.whole("open") != 0;
    exchange.seat = int(part.whole("seat"));
    exchange.wait = part.whole("wait");
    exchange.left = part.whole("left");
    exchange.values.load(part, "values");
  }
}

Regime regime_at(const DasoPace& pace) {
  // Before and after the cycle the nodes wait for each other: that is how a skip of 0 goes too.
  if (pace.blocking()) return {.share = 0, .options = {{"global_skip", std::int64_t(0)}}};
  return {.share = 0,
          .options = {{"global_skip", pace.global_skip},
                      {"local_skip", pace.local_skip},
                      {"wait", pace.wait},
                      {"warmup_epochs", std::int64_t(0)},
                      {"cooldown_epochs", std::int64_t(0)}},
          .round = std::lcm(pace.global_skip, pace.local_skip)};
}

/// The regimes of a run whose loss does not fall.
std::vector<Regime> regimes(const Settings& settings, const Course& course) {
  DasoCycle cycle(cycle_options(settings));
  std::vector<DasoPace> paces;
  std::vector<Regime> all;
  for (std::int64_t epoch = 0; epoch < course.epochs; ++epoch) {
    cycle.begin_epoch(epoch, course.epochs, 0);
    const auto at = std::size_t(std::ranges::find(paces, cycle.pace()) - paces.begin());
    if (at == paces.size()) all.push_back(regime_at(paces.emplace_back(cycle.pace())));
    all[at].share += 1 / double(course.epochs);
  }
  return all;
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  const DasoPace start = cycle_options(settings).start;
  if (!start.blocking() && start.wait > start.global_skip)
    refuse("daso.wait = " + std::to_string(start.wait) + ": at most global_skip (" +
           std::to_string(start.global_skip) +
           "), because the next exchange merges the previous one");
  std::vector<int> on_node(std::size_t(nodes.count()));
  for (const int node : nodes.node) ++on_node[std::size_t(node)];
  for (const int there : on_node)
    if (there != on_node[0])
      refuse("daso: one node has " + std::to_string(on_node[0]) + " ranks and another " +
             std::to_string(there) +
             "; each group has one rank of every node, so set ranks to a multiple of " +
             std::to_string(on_node[0]));
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  const std::int64_t skip = settings.whole("global_skip");
  Traits stated{.pace = Pace::common,
                .drift = skip == 0 ? 1 : 2 * skip + std::max(settings.whole("wait"), skip / 2),
                .spares = 2};
  for (const char* option : {"cooldown_epochs", "warmup_epochs"})
    if (is_given(settings, option) || settings.whole(option) != 0)
      stated.needs.push_back({Need::Kind::epochs, option});
  return stated;
}

}  // namespace

Entry entry() {
  return {.name = "daso",
          .summary =
              "averages gradients within each node, and weights between nodes through one rank per "
              "node in turn",
          .paper = "arXiv:2104.05588",
          .options = {whole("global_skip", "4",
                            "initial number of batches between two exchanges of the nodes; 0: a "
                            "blocking exchange in every batch",
                            0),
                      whole("local_skip", "1",
                            "initial number of batches between two averages within a node", 1),
                      whole("wait", "1",
                            "initial number of batches from starting an exchange to applying it "
                            "(S); at most global_skip",
                            1),
                      whole("warmup_epochs", "4",
                            "epochs at the beginning with a blocking exchange in every batch", 0),
                      whole("cooldown_epochs", "4",
                            "epochs at the end with a blocking exchange in every batch", 0),
                      word("downcast", "bfloat16",
                           "number format of the weights in blocking exchanges between nodes",
                           {"bfloat16", "none"})},
          .role = role,
          .traits = traits,
          .make = construct<Daso>,
          .regimes = regimes};
}

}  // namespace parajoule::methods::daso

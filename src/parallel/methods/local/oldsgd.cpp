// OLDSGD: Y. Zhou, S. Pu, "Accelerating Decentralized Optimization via Overlapping Local Steps",
// 2026, arXiv:2601.01493. On an undirected graph of ranks with a symmetric, doubly stochastic W:
// while each rank takes tau steps of its own, its neighbours' weights of the start of the round are
// under way; then each adds its own progress to their mixture.
//
//   t mod tau != 0:  x_i <- x_i - lr g_i(x_i)
//   t mod tau == 0:  x_i <- sum_j w_ij z_j + (x_i - z_i),    z_j = x_j of tau steps ago
//
// So the mean of all replicas moves by the mean of all gradients in every step, whatever W is. The
// paper does not speak of momentum: it is each rank's own and not mixed. A rank without samples in
// a step leaves its weights alone. Passes of training do not read running statistics, so their mean
// is taken where it is read. What is evaluated is the mean of the replicas, which mixing does not
// change, so the end drops what is under way.
#include <cstdint>

#include "parallel/layout/topology.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_vector.h"
#include "parallel/methods/replicated.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods::oldsgd {
namespace {

class Oldsgd final : public Replicated {
 public:
  Oldsgd(comm::Communicator& group, const Settings& settings)
      : Replicated(group),
        period_(settings.whole("period")),
        mixing_(layout::mixing(settings.word("topology"), group.rank(), group.size())) {}

  void step(Worker& worker) override;
  bool next_step_is_local() const override { return steps_ % period_ != 0; }
  void save(base::Archive& archive) override;
  void load(const base::Archive& archive) override;

 private:
  void prepare(Worker& worker);
  void begin_round(base::Vector weights);
  void end_round(base::Vector weights);
  base::Vector received(std::size_t neighbour) const;
  void wait() override { transfers_.wait(); }

  std::int64_t period_;    ///< tau
  layout::Mixing mixing_;  ///< this rank's row of W
  std::int64_t steps_ = 0;
  OwnVector sent_;      ///< z: this rank's weights at the start of the round
  OwnVector received_;  ///< the neighbours' z, end to end
  Transfers transfers_;
};

void Oldsgd::step(Worker& worker) {
  prepare(worker);
  if (steps_ % period_ == 0) begin_round(worker.weights());
  transfers_.hide_behind_pass(worker);
  if (worker.progress().samples > 0) worker.update();
  if (++steps_ % period_ == 0) end_round(worker.weights());
}

void Oldsgd::prepare(Worker& worker) {
  if (sent_.made()) return;
  const base::Vector weights = worker.weights();
  sent_.make(worker.spare());
  received_.make(group_.allocate(weights.element(), mixing_.neighbours.size() * weights.count()));
}

base::Vector Oldsgd::received(std::size_t neighbour) const {
  const std::size_t count = sent_->count();
  return (*received_)[{neighbour * count, (neighbour + 1) * count}];
}

void Oldsgd::begin_round(base::Vector weights) {
  constexpr int tag = 1;
  sent_->copy(weights);
  const auto& neighbours = mixing_.neighbours;
  for (std::size_t i = 0; i < neighbours.size(); ++i) {
    transfers_.add(group_.start_receive(received(i), neighbours[i].rank, tag));
    transfers_.add(group_.start_send(*sent_, neighbours[i].rank, tag));
  }
}

void Oldsgd::end_round(base::Vector weights) {
  wait();
  weights.add(*sent_, mixing_.self - 1);
  const auto& neighbours = mixing_.neighbours;
  for (std::size_t i = 0; i < neighbours.size(); ++i)
    weights.add(received(i), neighbours[i].weight);
}

void Oldsgd::save(base::Archive& archive) {
  wait();
  archive.put("steps", steps_);
  sent_.save(archive, "sent");
  received_.save(archive, "received");
}

void Oldsgd::load(const base::Archive& archive) {
  const auto bytes_of = [&](const char* name) {
    return archive.holds(name) ? archive.entries().at(name).size() : 0;
  };
  // Of another number of ranks: these begin a new round, with the same weights.
  if (bytes_of("received") != mixing_.neighbours.size() * bytes_of("sent")) return;
  steps_ = archive.whole("steps");
  sent_.load(archive, "sent");
  received_.load(archive, "received");
}

Role role(int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
  layout::mixing(settings.word("topology"), rank, ranks);
  return equal_shares(rank, ranks, nodes, settings);
}

Traits traits(const Settings& settings) {
  const std::int64_t steps = 2 * settings.whole("period");
  return {.pace = Pace::common, .drift = steps, .round = steps, .spares = 2};
}

}  // namespace

Entry entry() {
  return {
      .name = "oldsgd",
      .summary =
          "each rank trains alone while it receives its neighbours' weights of `period` steps ago",
      .paper = "arXiv:2601.01493",
      .options = {whole("period", "4",
                        "steps in a round, during which one exchange takes place (tau)", 1),
                  word("topology", "ring",
                       "which ranks are neighbours: ring, exponential, complete, or a file with "
                       "the mixing matrix (W)")},
      .role = role,
      .traits = traits,
      .make = construct<Oldsgd>};
}

}  // namespace parajoule::methods::oldsgd

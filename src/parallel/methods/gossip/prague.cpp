// Prague: Q. Luo, J. He, Y. Zhuo, X. Qian, "Prague: High-Performance Heterogeneity-Aware
// Asynchronous Decentralized Training", ASPLOS 2020, doi:10.1145/3373376.3378499. In each step:
//
//   x_i <- x_i - lr g_i(x_i)
//   with the group G that rank i is given (partial all-reduce):  x_j <- mean over G, for all j in G
//
// Static groups come from a table that all ranks know. Dynamic ones come from a generator beside
// rank 0 (prague_groups.h), which leaves slow ranks out of the groups of quick ones. In the paper a
// rank joins a group when it next asks for one. Here its service joins as soon as the pass under
// way has ended, so a rank that has finished, or waits for something else, holds up no group.
// Momentum is each rank's own.
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "parallel/methods/gossip/answering.h"
#include "parallel/methods/gossip/prague_groups.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_pace.h"
#include "parallel/methods/replicated.h"
#include "parallel/methods/transfers.h"

namespace parajoule::methods::prague {
namespace {

GroupOptions group_options(const Settings& settings) {
  return {.size = int(settings.whole("group_size")),
          .inter_intra = settings.flag("inter_intra"),
          .table = settings.wholes("groups"),
          .slowdown_threshold = settings.whole("slowdown_threshold")};
}

comm::Nodes nodes_for(const GroupOptions& options, const comm::Communicator& group) {
  return options.inter_intra ? group.nodes() : comm::Nodes();
}

/// Tells the members of groups who they are. It does not wait for them: they may be in earlier
/// ones.
class Announcements {
 public:
  void send(comm::Communicator& group, const Members& members, int tag) {
    while (!sent_.empty() && sent_.front().transfer.done()) sent_.pop_front();
    for (const int member : members) {
      Sent& one = sent_.emplace_back(Sent{.members = {members.begin(), members.end()}});
      one.transfer = group.start_send(base::Vector(std::span(one.members)), member, tag);
    }
  }
  void wait() {
    for (Sent& one : sent_) one.transfer.wait();
  }

 private:
  struct Sent {
    std::vector<std::int64_t> members;
    comm::Request transfer = {};
  };
  std::deque<Sent> sent_;
};

class StaticPrague final : public Replicated {
 public:
  StaticPrague(comm::Communicator& group, const GroupOptions& options);

  void step(Worker& worker) override;
  void save(base::Archive& archive) override { archive.put("steps", steps_); }
  void load(const base::Archive& archive) override { steps_ = archive.whole("steps"); }

 private:
  void average(base::Vector weights, base::Vector buffers) override {
    mean_.average(weights, buffers);
  }

  std::vector<Members> table_;
  std::vector<std::unique_ptr<comm::Communicator>> groups_;  ///< of each row, once it was needed
  std::int64_t steps_ = 0;
  FiniteMean mean_{group_};
};

StaticPrague::StaticPrague(comm::Communicator& group, const GroupOptions& options)
    : Replicated(group),
      table_(group_table(options, group.rank(), group.size(), nodes_for(options, group))),
      groups_(table_.size()) {}

void StaticPrague::step(Worker& worker) {
  worker.compute_gradients();
  if (worker.progress().samples > 0) worker.update();
  const std::size_t row = std::size_t(steps_++) % table_.size();
  // Also of one rank: over torch.distributed all ranks make their groups together.
  if (!groups_[row]) groups_[row] = group_.group(table_[row]);
  if (groups_[row]->size() > 1) average_finite(*groups_[row], mean_.tally(), worker.weights());
}

class DynamicPrague final : public Answering::Rule {
 public:
  DynamicPrague(SharedReplica& replica, const Settings& settings)
      : replica_(replica),
        options_(group_options(settings)),
        pass_(replica.service.make_lock()),
        tally_of_groups_(replica.group.allocate(base::Element::float64, 1)),
        generator_(replica.group.rank() == 0 ? replica.group.beside() : nullptr) {}

  void step(Worker& worker) override;

 private:
  /// Requests go to the generator, and replies from it to a service, which tells its rank.
  static constexpr int averaged = first_free_tag;

  void entering(Worker& worker) override;
  void generate(comm::Communicator& group, GroupGenerator& generator) const;
  void answer(comm::Communicator& group) override;
  void dismiss(SharedReplica& replica) override;
  void left() override;

  SharedReplica& replica_;
  GroupOptions options_;
  std::unique_ptr<comm::Lock> pass_;  ///< held while this rank computes
  std::int64_t asked_ = 0;            ///< since it entered
  // The service uses these:
  std::int64_t done_ = 0;
  base::Vector tally_of_groups_;
  std::map<Members, std::unique_ptr<comm::Communicator>> groups_;
  std::optional<GroupGenerator> generator_state_;  ///< No checkpoint has it.
  std::unique_ptr<comm::Service> generator_;       ///< on rank 0; declared last, so it ends first
};

void DynamicPrague::step(Worker& worker) {
  {
    const comm::Hold computing(*pass_);
    worker.compute_gradients();
    if (worker.progress().samples > 0) replica_.update(worker);
  }
  replica_.group.send(replica_.nothing(), 0, request_tag);
  ++asked_;
  replica_.group.receive(replica_.nothing(), replica_.group.rank(), averaged);
  replica_.take_snapshot(worker);
}

void DynamicPrague::answer(comm::Communicator& group) {
  while (const std::size_t bytes = group.await(0, reply_tag).bytes) {
    std::vector<std::int64_t> told(bytes / sizeof(std::int64_t));
    group.receive(base::Vector(std::span(told)), 0, reply_tag);
    pass_->lock();  // not in the middle of a step
    pass_->unlock();
    if (told.size() > 1) {
      const Members ranks(told.begin(), told.end());
      auto& members = groups_[ranks];
      if (!members) members = group.group(ranks);
      members->barrier();  // x is not locked while others still compute
      const comm::Hold hold(*replica_.lock);
      average_finite(*members, tally_of_groups_, *replica_.x);
      ++replica_.changes;
    }
    ++done_;
    group.send(replica_.nothing(), group.rank(), averaged);
  }
  group.receive(replica_.nothing(), 0, reply_tag);
}

/// Until it has had as many requests as `dismiss` says that there were.
void DynamicPrague::generate(comm::Communicator& group, GroupGenerator& generator) const {
  Announcements announcements;
  double all = -1;
  for (std::int64_t requests = 0; double(requests) != all;) {
    const auto message = group.await(comm::Communicator::anyone, request_tag);
    if (message.bytes > 0) {
      group.receive(vector_of(all), message.from, request_tag);
      continue;
    }
    group.receive(replica_.nothing(), message.from, request_tag);
    ++requests;
    for (const Members& members : generator.ask(message.from))
      announcements.send(group, members, reply_tag);
  }
  announcements.wait();
  for (int rank = 0; rank < group.size(); ++rank) group.send(replica_.nothing(), rank, reply_tag);
}

void DynamicPrague::entering(Worker& worker) {
  asked_ = done_ = 0;
  if (!generator_) return;
  GroupGenerator fresh(
      options_, replica_.group.size(), nodes_for(options_, replica_.group),
      base::stream(worker.progress().seed, base::Purpose::strategy, replica_.steps));
  if (generator_state_) fresh.inherit_slow_ranks(*generator_state_);
  generator_->start([this, &state = generator_state_.emplace(std::move(fresh)),
                     &group = generator_->group()] { generate(group, state); });
}

void DynamicPrague::dismiss(SharedReplica& replica) {
  double all = replica.group.all_reduce(double(asked_));
  if (!generator_) return;
  replica.group.send(vector_of(all), 0, request_tag);
  generator_->join();
}

/// The service may have done a group for which this rank never came to ask.
void DynamicPrague::left() {
  for (; asked_ < done_; ++asked_)
    replica_.group.receive(replica_.nothing(), replica_.group.rank(), averaged);
}

bool is_dynamic(const Settings& settings) { return settings.word("generator") == "dynamic"; }

std::unique_ptr<Method> make(comm::Communicator& group, const Settings& settings) {
  if (is_dynamic(settings)) return answering<DynamicPrague>(group, settings);
  return std::make_unique<StaticPrague>(group, group_options(settings));
}

Role role(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  const bool dynamic = is_dynamic(settings), table = !settings.wholes("groups").empty();
  // A run or study with static groups stores slowdown_threshold too, and gives it when it resumes.
  refuse_unless(dynamic, settings, "speeds", "with generator = \"dynamic\"");
  refuse_unless(!dynamic, settings, "groups", "with generator = \"static\"");
  refuse_unless(!table, settings, "group_size", "without `groups`");
  refuse_unless(!table || !settings.flag("inter_intra"), settings, "inter_intra",
                "without `groups`");
  if (settings.whole("slowdown_threshold") == 1)
    refuse(
        "prague.slowdown_threshold = 1: would leave out every rank that is still "
        "computing; must be 0 or at least 2");
  if (table && rank == 0) check_table(settings.wholes("groups"), ranks);
  return role_by_speed(rank, ranks, listed_speeds(settings));
}

Traits traits(const Settings& settings) {
  const bool dynamic = is_dynamic(settings);
  Traits stated{.pace = dynamic ? Pace::own : Pace::loose,
                .drift = usual_drift,
                .services = dynamic,
                .fences = true,
                .elastic = true,
                .spares = dynamic ? 1 : 0};
  if (dynamic) stated.needs = needs_of_speeds(settings);
  return stated;
}

}  // namespace

Entry entry() {
  return {.name = "prague",
          .summary = "after every step small groups of ranks average their weights",
          .paper = "doi:10.1145/3373376.3378499",
          .options = {word("generator", "dynamic",
                           "dynamic: random groups that avoid slow ranks; static: a fixed schedule",
                           {"dynamic", "static"}),
                      whole("group_size", "3", "ranks in a group", 2),
                      wholes("groups", "[]",
                             "your own static schedule: the group of each rank, step after step, "
                             "such as [0, 0, 1, 1, 0, 1, 0, 1] for four ranks",
                             0),
                      whole("slowdown_threshold", "6",
                            "a rank that is this many steps behind is left out of the dynamic "
                            "groups of faster ranks (C_thres); 0: never",
                            0),
                      flag("inter_intra", "false",
                           "alternate between groups across nodes, with one rank of each, and "
                           "groups within nodes"),
                      speeds()},
          .role = role,
          .traits = traits,
          .make = make};
}

}  // namespace parajoule::methods::prague

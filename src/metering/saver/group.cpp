#include "metering/saver/group.h"

#include <algorithm>
#include <random>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "base/fnv.h"
#include "metering/saver/mailbox.h"
#include "metering/saver/steering.h"

namespace parajoule::saver {
namespace {

/// A node that gives no sign of life for so many seconds has left the group.
constexpr double longest_silence = 60;

/// Our end of the mailbox of another node.
template <class Said, class Heard>
struct Peer {
  Mailbox box;
  double heard_at = 0;
  Said said = {};
  Heard heard = {};

  void say() { box.send(encoded(said)); }

  /// Returns whether a message has come.
  bool listen(double now) {
    const auto text = box.receive();
    auto message = text ? decoded<Heard>(*text) : std::nullopt;
    if (!message) return false;
    heard = *std::move(message);
    heard_at = now;
    return true;
  }

  void keep_in_touch(double now) {
    say();
    listen(now);
    if (!box.is_open() || now > heard_at + longest_silence) throw Node::Regroup();
  }
};

/// Closes the mailboxes when the group ends, for whatever reason.
template <class Said, class Heard>
class Peers {
 public:
  explicit Peers(Node& node) : node_(node) {}
  ~Peers() {
    node_.while_waiting = {};
    for (const auto& peer : all) peer.box.close();
  }
  Peers(const Peers&) = delete;
  Peers& operator=(const Peers&) = delete;

  void keep_in_touch() {
    node_.while_waiting = [this] {
      for (auto& peer : all) peer.keep_in_touch(node_.now());
    };
  }

  /// Limits must not stay low while no window is measured.
  void await(Peer<Said, Heard>& peer, const std::function<bool()>& arrived) {
    const auto listens = [&] { return arrived() || (peer.listen(node_.now()) && arrived()); };
    while (!node_.await(listens))
      node_.suspend({meter::Disturbance::Cause::node, "another node did not finish its window"});
  }

  std::vector<Peer<Said, Heard>> all;

 private:
  Node& node_;
};

using Followers = Peers<Order, Report>;

class Member {
 public:
  explicit Member(Node& node)
      : node_(node), steering_(node.job.percent / 100, std::random_device()(), node.meter.keep) {}

  /// The first leader stays the leader, because its record has the rounds.
  void take_part_in_next_group() {
    const Introduction own = node_.introduce();
    if (leads_.value_or(node_.ranks().members().contains(0)))
      lead(own);
    else
      follow(own);
  }

 private:
  std::filesystem::path meeting_folder() const {
    return node_.job.records / fmt::format(".saving-{:x}", base::fnv1a(node_.ranks().job));
  }

  /// Jobs without a name would find each other's nodes.
  void meet(const std::function<bool()>& has_met) {
    const bool has_name = !node_.ranks().job.empty();
    if (node_.await([&] { return has_name && has_met(); })) return;
    if (leads_) throw std::runtime_error("another node has let go, or does not answer");
    if (!has_name)
      throw std::runtime_error(
          "the job has ranks on other nodes; start it with srun, mpirun or torchrun");
    throw std::runtime_error(
        fmt::format("the job's nodes did not find each other; all need the option, and must share "
                    "the folder '{}'",
                    node_.job.records.string()));
  }

  void follow(const Introduction& own) {
    Peers<Report, Order> peers(node_);
    meet([&] {
      // The leader begins by removing all mailboxes, since some may be those of a killed job.
      if (peers.all.empty() || !peers.all[0].box.is_open()) {
        peers.all = {{.box = Mailbox::make(meeting_folder()), .said = {own}}};
        peers.all[0].say();
      }
      return peers.all[0].listen(node_.now());
    });
    leads_ = false;
    peers.keep_in_touch();
    for (auto& leader = peers.all[0];; leader.say()) {
      peers.await(leader, [&] { return leader.heard.number > leader.said.done; });
      const Order order = leader.heard;
      leader.said.measured = node_.carry_out(order);
      leader.said.done = order.number;
    }
  }

  void gather(int own_ranks, Followers& followers) {
    const int all_ranks = node_.ranks().members().begin()->second.ranks;
    if (own_ranks >= all_ranks) return;
    std::error_code in_use;
    if (!node_.ranks().job.empty()) std::filesystem::remove_all(meeting_folder(), in_use);
    meet([&] {
      followers.all.clear();
      int ranks = own_ranks;
      bool all_spoke = true;
      for (Mailbox& box : Mailbox::all_in(meeting_folder())) {
        followers.all.push_back({std::move(box)});
        all_spoke &= followers.all.back().listen(node_.now());
        ranks += followers.all.back().heard.node.ranks;
      }
      return all_spoke && ranks == all_ranks;
    });
  }

  /// Each node gets its part of the order's depths.
  std::vector<Measured> ask_all(Followers& followers, std::size_t own_gpus, const Order& order) {
    auto depth = order.depths.begin();
    const auto part = [&](std::size_t gpus) {
      Order own = order;
      if (order.depths.empty()) return own;
      own.depths.assign(depth, depth + std::ptrdiff_t(gpus));
      depth += std::ptrdiff_t(gpus);
      return own;
    };
    const Order own = part(own_gpus);
    for (auto& follower : followers.all) {
      follower.said = part(follower.heard.node.deepest.size());
      follower.say();
    }
    std::vector<Measured> answers{node_.carry_out(own)};
    for (auto& follower : followers.all) {
      followers.await(follower, [&] { return follower.heard.done == order.number; });
      answers.push_back(follower.heard.measured);
    }
    return answers;
  }

  void lead(const Introduction& own) {
    Followers followers(node_);
    gather(own.ranks, followers);
    followers.keep_in_touch();
    std::vector<Introduction> nodes{own};
    for (const auto& follower : followers.all) nodes.push_back(follower.heard.node);
    steering_.begin_group(nodes, leads_ ? node_.now() : node_.began, node_.take_lowered_seconds());
    leads_ = true;
    std::int64_t orders = 0;
    const auto ask = [&](Order order) {
      order.number = ++orders;
      return ask_all(followers, own.deepest.size(), order);
    };
    for (std::vector<double> depths;;) {
      // No node measures before all have set their limits.
      const bool switches = std::exchange(depths, steering_.depths()) != steering_.depths();
      if (switches) ask({.task = Order::Task::set_limits, .depths = depths});
      const saving::WindowPlan window{.depth = depths.empty() ? 0 : std::ranges::max(depths),
                                      .follows_switch = switches,
                                      .begins_round = steering_.begins_round()};
      if (!steering_.add(ask({.task = Order::Task::measure, .window = window}))) depths.clear();
    }
  }

  Node& node_;
  Steering steering_;
  std::optional<bool> leads_;  ///< none before the first group
};

}  // namespace

void take_part(Node& node) {
  for (Member member(node);;) {
    try {
      member.take_part_in_next_group();
    } catch (const Node::Regroup&) {
      continue;
    }
  }
}

}  // namespace parajoule::saver

#include "parallel/virtual_time/costs.h"

#include <algorithm>
#include <bit>
#include <numeric>

#include "parallel/comm/collectives/algorithms.h"

namespace parajoule::virtual_time {

// What a sum over a group costs in virtual time, by the formula of each algorithm of
// comm/collectives/sums.h: n members, a message of b bytes takes a + b / B, the values have M
// bytes. Parts of the values count as even.

class SumCost {
 public:
  virtual ~SumCost() = default;
  /// From when each member came to when each is through, in place. Exact where no port is shared
  /// and all links are alike.
  virtual void finish(double bytes, std::span<double> clocks) const = 0;
  /// How long after a member came it is through at the earliest, however early the others came.
  virtual double least(double bytes) const = 0;
  /// What a member sends.
  virtual comm::Communicator::Traffic sent(std::uint64_t bytes, int member) const = 0;

  /// All come at once: until the last is through.
  double seconds(double bytes, int members) const {
    std::vector<double> clocks(std::size_t(members), 0.0);
    finish(bytes, clocks);
    return *std::ranges::max_element(clocks);
  }
};

namespace {

using Traffic = comm::Communicator::Traffic;

// Vector halving with distance doubling among some members of a group.

/// Among a power of two of members: rounds at the distances 1, 2, 4 ... with a half, a quarter ...
/// of the values. Back it takes as long.
class Halving {
 public:
  Halving(const Ways& ways, const std::vector<int>& players);
  double seconds(double bytes) const;
  comm::Communicator::Traffic sent(std::uint64_t bytes) const;

 private:
  int players_;
  std::vector<Round> rounds_;
};

/// A whole sum among any number of `players`.
class HalvingDoubling {
 public:
  HalvingDoubling(const Ways& ways, std::vector<int> players);
  /// Clocks of all members of the group, of which those of the players move.
  void finish(double bytes, std::span<double> clocks) const;
  double least(double bytes) const { return 2 * halving_.seconds(bytes); }
  comm::Communicator::Traffic sent(std::uint64_t bytes, int place) const;

 private:
  std::vector<int> unpaired() const;
  Round pairs(const Ways& ways) const;

  std::vector<int> players_;
  int paired_;  ///< pairs, of the first players
  Halving halving_;
  Round pairs_;
};

Halving::Halving(const Ways& ways, const std::vector<int>& players)
    : players_(int(players.size())) {
  for (int distance = 1; distance < players_; distance *= 2)
    rounds_.push_back(ways.exchange(players, distance));
}

double Halving::seconds(double bytes) const {
  double sum = 0;
  for (const Round& round : rounds_) sum += round.seconds(bytes /= 2);
  return sum;
}

Traffic Halving::sent(std::uint64_t bytes) const {
  const auto n = std::uint64_t(players_);
  return {(n - 1) * bytes / n, rounds_.size()};
}

HalvingDoubling::HalvingDoubling(const Ways& ways, std::vector<int> players)
    : players_(std::move(players)),
      paired_(int(players_.size() - std::bit_floor(players_.size()))),
      halving_(ways, unpaired()),
      pairs_(pairs(ways)) {}

std::vector<int> HalvingDoubling::unpaired() const {
  std::vector<int> unpaired;
  for (int place = 0; place < int(players_.size()); ++place)
    if (place >= 2 * paired_ || place % 2 == 0) unpaired.push_back(players_[std::size_t(place)]);
  return unpaired;
}

Round HalvingDoubling::pairs(const Ways& ways) const {
  std::vector<Ways::Message> messages;
  for (std::size_t pair = 0; pair < std::size_t(paired_); ++pair)
    messages.push_back({players_[2 * pair + 1], players_[2 * pair]});
  return ways.round(messages);
}

void HalvingDoubling::finish(double bytes, std::span<double> clocks) const {
  const auto clock = [&](std::size_t place) -> double& {
    return clocks[std::size_t(players_[place])];
  };
  // A pair exchanges halves, then one of them hands over its half of the sum.
  const double joining = paired_ > 0 ? 2 * pairs_.seconds(bytes / 2) : 0;
  const double returning = paired_ > 0 ? pairs_.seconds(bytes) : 0;
  for (std::size_t pair = 0; pair < std::size_t(paired_); ++pair)
    clock(2 * pair) = clock(2 * pair + 1) =
        std::max(clock(2 * pair), clock(2 * pair + 1)) + joining;
  double last = clock(0);
  for (std::size_t place = 0; place < players_.size(); ++place) last = std::max(last, clock(place));
  last += 2 * halving_.seconds(bytes);
  for (std::size_t place = 0; place < players_.size(); ++place)
    clock(place) = place < 2 * std::size_t(paired_) ? last + returning : last;
}

Traffic HalvingDoubling::sent(std::uint64_t bytes, int place) const {
  Traffic all = halving_.sent(bytes);
  all = {2 * all.bytes, 2 * all.messages};
  if (place >= 2 * paired_) return all;
  // Half of the values each; then the odd one its half of the sum, and at the end the even one all.
  if (place % 2 == 1) return {bytes, 2};
  return {all.bytes + bytes / 2 + bytes, all.messages + 2};
}

// A binomial tree among some members of a group.

/// The first of `players` is the root. Clocks are those of all members of the group, of which those
/// of the players move. Exact, however early or late each came.
///
///   8 players     0 <- 1, 2, 4;  2 <- 3;  4 <- 5, 6;  6 <- 7
class Tree {
 public:
  Tree(const Ways& ways, std::vector<int> players);
  /// Each takes from those right below it one after the other, the one with the least below it
  /// first.
  void reduce(double bytes, std::span<double> clocks) const;
  /// Each sends to those below it one after the other, the one with the most below it first.
  void broadcast(double bytes, std::span<double> clocks) const;
  /// Players right below the one at `place`.
  const std::vector<int>& below(int place) const { return below_[std::size_t(place)]; }

 private:
  const Ways& ways_;
  std::vector<int> players_;
  std::vector<std::vector<int>> below_;
};

Tree::Tree(const Ways& ways, std::vector<int> players)
    : ways_(ways), players_(std::move(players)), below_(players_.size()) {
  const int count = int(players_.size());
  for (int place = 0; place < count; ++place)
    for (int d = 1; place + d < count && (place & d) == 0; d *= 2)
      below_[std::size_t(place)].push_back(place + d);
}

void Tree::reduce(double bytes, std::span<double> clocks) const {
  const auto player = [&](int place) { return players_[std::size_t(place)]; };
  for (int place = int(players_.size()) - 1; place >= 0; --place) {
    double& clock = clocks[std::size_t(player(place))];
    for (int child : below(place)) {
      const double both = std::max(clock, clocks[std::size_t(player(child))]);
      clock = both + ways_.hop(player(child), player(place)).seconds(bytes);
    }
  }
}

void Tree::broadcast(double bytes, std::span<double> clocks) const {
  const auto player = [&](int place) { return players_[std::size_t(place)]; };
  for (int place = 0; place < int(players_.size()); ++place) {
    const std::vector<int>& children = below(place);
    double& clock = clocks[std::size_t(player(place))];
    for (auto child = children.rbegin(); child != children.rend(); ++child) {
      clock += ways_.hop(player(place), player(*child)).seconds(bytes);
      double& theirs = clocks[std::size_t(player(*child))];
      theirs = std::max(theirs, clock);
    }
  }
}

double latest(std::span<const double> clocks) { return *std::ranges::max_element(clocks); }

std::vector<int> members_from(int begin, int count) {
  std::vector<int> members(std::size_t(count), 0);
  std::iota(members.begin(), members.end(), begin);
  return members;
}

/// 2 (n - 1) (a + M / n / B). Parts travel around a ring: P. Patarasuk, X. Yuan, "Bandwidth optimal
/// all-reduce algorithms for clusters of workstations", J. Parallel Distrib. Comput. 69 (2009).
class RingCost final : public SumCost {
 public:
  explicit RingCost(const Ways& ways) : members_(ways.members()), round_(ways.shift(1)) {}
  void finish(double bytes, std::span<double> clocks) const override {
    // After n - 1 rounds everyone has heard from the last one who came.
    std::ranges::fill(clocks, latest(clocks) + least(bytes));
  }
  double least(double bytes) const override {
    return 2 * (members_ - 1) * round_.seconds(bytes / members_);
  }
  Traffic sent(std::uint64_t bytes, int) const override {
    const auto n = std::uint64_t(members_);
    return {2 * (n - 1) * bytes / n, 2 * (n - 1)};
  }

 private:
  int members_;
  Round round_;
};

/// 2 log2(n) a + 2 (n - 1) / n M / B: halves of the vector over doubled distances and back; R.
/// Thakur, R. Rabenseifner, W. Gropp, "Optimization of collective communication operations in
/// MPICH", Int. J. High Perform. Comput. Appl. 19 (2005). Beyond a power of two, pairs join before
/// (2 a + M / B) and take the sum after (a + M / B).
class HalvingDoublingCost final : public SumCost {
 public:
  explicit HalvingDoublingCost(const Ways& ways) : all_(ways, members_from(0, ways.members())) {}
  void finish(double bytes, std::span<double> clocks) const override { all_.finish(bytes, clocks); }
  double least(double bytes) const override { return all_.least(bytes); }
  Traffic sent(std::uint64_t bytes, int member) const override { return all_.sent(bytes, member); }

 private:
  HalvingDoubling all_;
};

/// One block for each binary digit of n halves and doubles; the smaller hand what they have to the
/// next larger and take it back: R. Rabenseifner, "Optimization of collective reduction
/// operations", ICCS 2004.
class BinaryBlocksCost final : public SumCost {
 public:
  explicit BinaryBlocksCost(const Ways& ways) {
    int begin = 0;
    for (unsigned left = unsigned(ways.members()); left > 0; left -= std::bit_floor(left)) {
      const int size = int(std::bit_floor(left));
      blocks_.push_back({begin, size, Halving(ways, members_from(begin, size)), Round()});
      begin += size;
    }
    for (std::size_t i = 1; i < blocks_.size(); ++i) blocks_[i].up = to_larger(ways, i);
  }

  void finish(double bytes, std::span<double> clocks) const override {
    const auto of = [&](const Block& block) {
      return clocks.subspan(std::size_t(block.begin), std::size_t(block.size));
    };
    std::vector<double> at;
    for (const Block& block : blocks_)
      at.push_back(latest(of(block)) + block.halving.seconds(bytes));
    for (std::size_t i = blocks_.size() - 1; i > 0; --i)
      at[i - 1] = std::max(at[i - 1], at[i]) + handing_over(i, bytes);
    for (std::size_t i = 1; i < blocks_.size(); ++i)
      at[i - 1] = at[i] = at[i - 1] + handing_over(i, bytes);
    for (std::size_t i = 0; i < blocks_.size(); ++i)
      std::ranges::fill(of(blocks_[i]), at[i] + blocks_[i].halving.seconds(bytes));
  }
  double least(double bytes) const override { return blocks_.back().halving.seconds(bytes); }
  Traffic sent(std::uint64_t bytes, int member) const override {
    std::size_t i = 0;
    while (member >= blocks_[i].begin + blocks_[i].size) ++i;
    Traffic sent = blocks_[i].halving.sent(bytes);
    sent = {2 * sent.bytes, 2 * sent.messages};
    const std::uint64_t part = bytes / std::uint64_t(blocks_[i].size);
    if (i > 0)
      sent = {sent.bytes + part,
              sent.messages + std::uint64_t(blocks_[i - 1].size / blocks_[i].size)};
    if (i + 1 < blocks_.size()) sent = {sent.bytes + part, sent.messages + 1};
    return sent;
  }

 private:
  struct Block {
    int begin;
    int size;
    Halving halving;
    Round up;  ///< its parts to the next larger block
  };

  /// A member's part goes in pieces to as many members of the larger block.
  Round to_larger(const Ways& ways, std::size_t i) const {
    const Block& larger = blocks_[i - 1];
    const Block& block = blocks_[i];
    std::vector<Ways::Message> messages;
    for (int to = 0; to < larger.size; ++to)
      messages.push_back({block.begin + to % block.size, larger.begin + to});
    return ways.round(messages);
  }
  double handing_over(std::size_t i, double bytes) const {
    return blocks_[i].up.seconds(bytes / blocks_[i - 1].size);
  }

  std::vector<Block> blocks_;  ///< the largest first
};

/// To the first member along a binomial tree and back: 2 log2(n) (a + M / B) for a power of two.
class TreeCost final : public SumCost {
 public:
  explicit TreeCost(const Ways& ways) : tree_(ways, members_from(0, ways.members())) {}
  void finish(double bytes, std::span<double> clocks) const override {
    tree_.reduce(bytes, clocks);
    tree_.broadcast(bytes, clocks);
  }
  double least(double) const override { return 0; }
  Traffic sent(std::uint64_t bytes, int member) const override {
    const std::uint64_t messages = tree_.below(member).size() + (member == 0 ? 0 : 1);
    return {messages * bytes, messages};
  }

 private:
  Tree tree_;
};

std::vector<int> first_of_nodes(const Ways& ways) {
  std::vector<int> first;
  for (int node = 0; node < ways.topology().node_count(); ++node)
    first.push_back(ways.topology().on_node(node)[0]);
  return first;
}

/// A tree to the first member of each node, halving and doubling among these, and a tree back.
class HierarchicalCost final : public SumCost {
 public:
  explicit HierarchicalCost(const Ways& ways)
      : topology_(ways.topology()), first_(ways, first_of_nodes(ways)) {
    for (int node = 0; node < topology_.node_count(); ++node)
      trees_.emplace_back(ways, topology_.on_node(node));
  }
  void finish(double bytes, std::span<double> clocks) const override {
    for (const Tree& tree : trees_) tree.reduce(bytes, clocks);
    first_.finish(bytes, clocks);
    for (const Tree& tree : trees_) tree.broadcast(bytes, clocks);
  }
  double least(double bytes) const override { return first_.least(bytes); }
  Traffic sent(std::uint64_t bytes, int member) const override {
    const int node = topology_.node_of(member);
    const auto& here = topology_.on_node(node);
    const int place = int(std::ranges::find(here, member) - here.begin());
    const std::uint64_t messages =
        trees_[std::size_t(node)].below(place).size() + (place == 0 ? 0 : 1);
    Traffic sent = {messages * bytes, messages};
    if (place > 0) return sent;
    const Traffic across = first_.sent(bytes, node);
    return {sent.bytes + across.bytes, sent.messages + across.messages};
  }

 private:
  const comm::Topology& topology_;
  std::vector<Tree> trees_;  ///< of each node
  HalvingDoubling first_;    ///< among the first members of the nodes
};

// The collectives.

/// In the order in which the first of equals is taken.
constexpr std::array algorithms{Sum::ring, Sum::halving_doubling, Sum::binary_blocks, Sum::tree,
                                Sum::hierarchical};

std::unique_ptr<SumCost> make(Sum sum, const Ways& ways) {
  switch (sum) {
    case Sum::halving_doubling:
      return std::make_unique<HalvingDoublingCost>(ways);
    case Sum::binary_blocks:
      return std::make_unique<BinaryBlocksCost>(ways);
    case Sum::tree:
      return std::make_unique<TreeCost>(ways);
    case Sum::hierarchical:
      return std::make_unique<HierarchicalCost>(ways);
    case Sum::automatic:
    case Sum::ring:
      break;
  }
  return std::make_unique<RingCost>(ways);
}

/// A ring that widens its partial sums sends twice the bytes in half of its rounds.
std::uint64_t mean_bytes(const comm::Collective& call, Sum sum, int members) {
  const bool wide = sum == Sum::ring && call.kind == comm::Collective::Kind::sum &&
                    comm::widens_partial_sums(call.values.element(), members);
  return wide ? call.values.bytes() / 2 * 3 : call.values.bytes();
}

double longest_part(const comm::Collective& call, int members) {
  const auto width = double(base::bytes_of(call.values.element()));
  if (!call.lengths.empty()) return width * double(*std::ranges::max_element(call.lengths));
  return double(call.values.bytes()) / members;
}

}  // namespace

Costs::Costs(const comm::Topology& members, const Places& places, Sum sum)
    : ways_(members, places), sum_(sum), rounds_(std::bit_width(unsigned(members.size() - 1))) {}
Costs::~Costs() = default;

const SumCost& Costs::algorithm(Sum sum) const {
  auto& made = algorithms_[std::size_t(sum)];
  if (!made) made = make(sum, ways_);
  return *made;
}

Sum Costs::chosen(double bytes) const {
  if (sum_ != Sum::automatic) return sum_;
  const auto known = quickest_.find(bytes);
  if (known != quickest_.end()) return known->second;
  const auto seconds = [&](Sum sum) { return algorithm(sum).seconds(bytes, ways_.members()); };
  const Sum quickest = *std::ranges::min_element(algorithms, {}, seconds);
  quickest_[bytes] = quickest;
  return quickest;
}

const Round& Costs::shift() const {
  if (!shift_) shift_ = std::make_unique<Round>(ways_.shift(1));
  return *shift_;
}

double Costs::parts_around(const comm::Collective& call) const {
  return (ways_.members() - 1) * shift().seconds(longest_part(call, ways_.members()));
}

double Costs::from_root(double bytes) const {
  const int n = ways_.members();
  const double tree = rounds_ * shift().seconds(bytes);
  const double in_parts = rounds_ * shift().seconds(0) +
                          (shift().seconds(bytes) - shift().seconds(0)) * (n - 1) / n +
                          (n - 1) * shift().seconds(bytes / n);
  return std::min(tree, in_parts);
}

double Costs::barrier() const { return rounds_ * shift().seconds(0); }

void Costs::finish(const comm::Collective& call, std::span<double> clocks) const {
  if (clocks.size() == 1) return;
  const auto bytes = double(mean_bytes(call, sum_, ways_.members()));
  const auto latest = [&] { return *std::ranges::max_element(clocks); };
  switch (call.kind) {
    case Kind::sum:
    case Kind::minimum:
    case Kind::maximum:
      return algorithm(bytes).finish(bytes, clocks);
    case Kind::broadcast:
    case Kind::reduce:
      std::ranges::fill(clocks, latest() + from_root(bytes));
      return;
    case Kind::reduce_scatter:
    case Kind::all_gather:
      std::ranges::fill(clocks, latest() + parts_around(call));
      return;
    case Kind::barrier:
      std::ranges::fill(clocks, latest() + barrier());
      return;
  }
}

double Costs::least(const comm::Collective& call) const {
  if (ways_.members() == 1) return 0;
  switch (call.kind) {
    case Kind::sum:
    case Kind::minimum:
    case Kind::maximum:
      return algorithm(double(call.values.bytes()))
          .least(double(mean_bytes(call, sum_, ways_.members())));
    case Kind::broadcast:
    case Kind::reduce:
      return from_root(double(call.values.bytes()));
    case Kind::reduce_scatter:
    case Kind::all_gather:
      return parts_around(call);
    case Kind::barrier:
      return barrier();
  }
  return 0;
}

double Costs::latencies(const comm::Collective& call) const {
  const int n = ways_.members();
  if (n == 1) return 0;
  switch (call.kind) {
    case Kind::sum:
    case Kind::minimum:
    case Kind::maximum: {
      const Sum sum = chosen(double(call.values.bytes()));
      auto& known = empty_sums_[std::size_t(sum)];
      if (!known) known = algorithm(sum).seconds(0, n);
      return *known;
    }
    case Kind::broadcast:
    case Kind::reduce:
      return from_root(0);
    case Kind::reduce_scatter:
    case Kind::all_gather:
      return (n - 1) * shift().seconds(0);
    case Kind::barrier:
      return barrier();
  }
  return 0;
}

Traffic Costs::sent(const comm::Collective& call, int member) const {
  const auto n = std::uint64_t(ways_.members());
  const std::uint64_t bytes = mean_bytes(call, sum_, ways_.members());
  if (n == 1 || bytes == 0) return {};
  // Of a tree or of parts, n - 1 copies are sent by n members, to the byte.
  const std::uint64_t copies = (n - 1) * bytes;
  const std::uint64_t share = copies / n + std::uint64_t(std::uint64_t(member) < copies % n);
  switch (call.kind) {
    case Kind::sum:
    case Kind::minimum:
    case Kind::maximum:
      return algorithm(double(bytes)).sent(bytes, member);
    case Kind::broadcast:
    case Kind::reduce:
      return {share, 1};
    case Kind::reduce_scatter:
    case Kind::all_gather:
      return {share, n - 1};
    case Kind::barrier:
      return {};
  }
  return {};
}

}  // namespace parajoule::virtual_time

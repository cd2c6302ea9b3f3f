#include "parallel/methods/groups.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "parallel/comm/collectives/topology.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/options.h"
#include "parallel/methods/synchronous/merge.h"
#include "parallel/methods/synchronous/overlap.h"

namespace parajoule::methods {
namespace {

/// A vector that is equal on all ranks of a group, until each changes its own part.
class Divided {
 public:
  Divided(comm::Communicator& group, base::Vector whole)
      : group_(group),
        gather_{.kind = comm::Collective::Kind::all_gather, .values = whole},
        own_(whole[comm::blocks(gather_, group.size())[std::size_t(group.rank())]]) {}

  std::size_t own_count() const { return own_.count(); }
  bool lent() const { return lent_; }
  base::Vector lend() {
    lent_ = true;
    return own_;
  }
  /// Collective. Makes the vector equal again if its parts were lent.
  void gather() {
    if (std::exchange(lent_, false) && !gather_.values.empty()) group_.start(gather_).wait();
  }

 private:
  comm::Communicator& group_;
  comm::Collective gather_;
  base::Vector own_;
  bool lent_ = false;
};

/// The method's hooks keep its transfers moving, but no gradient is final before the group's sum.
class GroupHooks final : public PassHooks {
 public:
  GroupHooks(MergedSum& sum, PassHooks& method) : sum_(sum), method_(method) {}

  void before_forward(int unit) override { method_.before_forward(unit); }
  void before_backward(int unit) override {
    sum_.before_backward(unit);
    method_.before_backward(unit);
  }
  void ready(base::Range range) override {
    sum_.ready(range);
    method_.ready({});
  }

 private:
  MergedSum& sum_;
  PassHooks& method_;
};

/// What a method sees of a group during one call: this rank's part of the vectors, and the samples,
/// passes and updates of all. Only the vectors that the method asks for are gathered afterwards.
class GroupWorker final : public Worker {
 public:
  GroupWorker(Worker& rank, comm::Communicator& group, base::Vector weights, base::Vector buffers)
      : rank_(rank),
        group_(group),
        all_buffers_(buffers),
        weights_(group, weights),
        gradients_(group, rank.gradients()),
        buffers_(group, buffers),
        progress_(rank.progress()) {}

  void begin_step(std::vector<base::Range> buckets) {
    buckets_ = std::move(buckets);
    progress_.samples = std::int64_t(group_.all_reduce(double(progress_.samples)));
    progress_.batch *= group_.size();
  }
  void gather() {
    weights_.gather();
    buffers_.gather();
  }

  base::Vector weights() override { return weights_.lend(); }
  base::Vector gradients() override { return gradients_.lend(); }
  /// Each rank has running statistics of its own, and the group's are their mean.
  base::Vector buffers() override {
    if (!buffers_.lent() && !all_buffers_.empty()) group_.mean(all_buffers_);
    return buffers_.lend();
  }
  base::Vector spare() override {
    return counted(group_.allocate(rank_.weights().element(), weights_.own_count()));
  }

  void compute_gradients(PassHooks& watch) override {
    const double share =
        double(rank_.progress().samples) / double(std::max<std::int64_t>(1, progress_.samples));
    MergedSum sum(buckets_, [&](std::size_t bucket) {
      return group_.start_all_reduce(rank_.gradients()[buckets_[bucket]], share);
    });
    GroupHooks hooks(sum, watch);
    rank_.compute_gradients(hooks);
    sum.finish();
    watch.ready({0, gradients_.own_count()});
  }

  /// Each rank updates all weights by the same gradient, so all clip it and skip an overflow alike.
  void update() override {
    gradients_.gather();
    rank_.update();
  }
  void update(base::Vector, base::Vector, base::Range, double) override {
    base::ensure(false, "a group updates all its weights by its gradients");
  }

  base::Vector counted(base::Vector own) override { return rank_.counted(own); }
  const layout::Layout& layout() const override { return rank_.layout(); }
  std::optional<double> momentum() const override { return rank_.momentum(); }
  Progress progress() const override { return progress_; }
  base::Seconds now() const override { return rank_.now(); }

 private:
  Worker& rank_;
  comm::Communicator& group_;
  base::Vector all_buffers_;
  Divided weights_, gradients_, buffers_;
  Progress progress_;
  std::vector<base::Range> buckets_;
};

std::vector<int> evenly_spaced(int first, int count, int distance) {
  std::vector<int> ranks(std::size_t(count), first);
  for (int i = 0; i < count; ++i) ranks[std::size_t(i)] += i * distance;
  return ranks;
}

class InGroups final : public Method {
 public:
  InGroups(const Entry& method, comm::Communicator& world, const Settings& settings, int size)
      : group_(world.group(evenly_spaced(world.rank() / size * size, size, 1))),
        peers_(world.group(evenly_spaced(world.rank() % size, world.size() / size, size))),
        method_(method.make(*peers_, settings)) {}

  void step(Worker& worker) override {
    GroupWorker group(worker, *group_, worker.weights(), worker.buffers());
    group.begin_step(merged_ranges(worker.layout(), worker.gradients().element(), bucket_bytes_));
    method_->step(group);
    group.gather();
  }
  void evaluation_weights(Worker& worker, base::Vector weights, base::Vector buffers) override {
    Method::evaluation_weights(worker, weights, buffers);
    GroupWorker copies(worker, *group_, weights, buffers);
    method_->evaluation_weights(copies, copies.weights(), copies.buffers());
    copies.gather();
  }
  void finish(Worker& worker) override {
    GroupWorker group(worker, *group_, worker.weights(), worker.buffers());
    method_->finish(group);
    group.gather();
  }
  void save(base::Archive& archive) override { method_->save(archive); }
  void load(const base::Archive& archive) override { method_->load(archive); }
  bool apart() const override { return method_->apart(); }

 private:
  std::unique_ptr<comm::Communicator> group_, peers_;
  std::unique_ptr<Method> method_;
  std::size_t bucket_bytes_ = Cut(methods().front().defaults()).bytes;
};

}  // namespace

void check_groups(const Entry& method, const Settings& settings, InGroup members) {
  std::vector<std::string_view> able;
  if (!method.traits(settings).groups) {
    for (const Entry& each : methods())
      if (each.traits(each.defaults()).groups) able.push_back(each.name);
    refuse(fmt::format("{} does not run across groups; these methods do: {}", method.name,
                       fmt::join(able, ", ")));
  }
  if (members == InGroup::replicas || !method.offers("compression")) return;
  if (compression_in(settings).shards) return;
  for (const Compression& each : compressions())
    if (each.shards) able.push_back(each.name);
  refuse(
      fmt::format("compression = {}: needs whole parameters, but each rank exchanges only a shard; "
                  "choose one of {}",
                  settings.word("compression"), fmt::join(able, ", ")));
}

std::string note_on_shards(const Entry& method, const Settings& settings) {
  if (!method.offers("compression")) return {};
  const Compression& compression = compression_in(settings);
  if (compression.depends_on_shards.empty()) return {};
  return fmt::format("{} rounds differently with another number of shards, because {}",
                     compression.name, compression.depends_on_shards);
}

bool has_own_group_size(const Entry& method) {
  return std::ranges::contains(method.options, "group_size", &base::Option::name);
}

void check_group_size(const Entry& method, const Settings& settings, int group_size, int ranks) {
  if (group_size == 1) return;
  if (has_own_group_size(method))
    refuse(fmt::format("group_size = {0}: {1} forms its own groups; write {1}.group_size",
                       group_size, method.name));
  try {
    check_groups(method, settings, InGroup::shards);
  } catch (const base::Error& error) {
    refuse(fmt::format("group_size = {}: {}", group_size, error.what()));
  }
  if (ranks % group_size != 0)
    refuse(fmt::format("group_size = {}: must divide ranks = {}", group_size, ranks));
}

std::unique_ptr<Method> make_in_groups(const Entry& method, comm::Communicator& world,
                                       const Settings& settings, int group_size) {
  if (group_size == 1) return method.make(world, settings);
  check_group_size(method, settings, group_size, world.size());
  return std::make_unique<InGroups>(method, world, settings, group_size);
}

}  // namespace parajoule::methods

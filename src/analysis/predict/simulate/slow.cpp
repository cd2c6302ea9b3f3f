#include "analysis/predict/simulate/slow.h"

#include <algorithm>
#include <string>

#include <fmt/format.h>

#include "base/seed.h"
#include "runs/experiment/collected.h"

namespace parajoule::simulate {
namespace {

class SlowTable {
 public:
  SlowTable(const experiment::Collected& collected, std::string_view name)
      : name_(name), values_(collected.values(name)) {}

  bool empty() const { return values_.empty(); }

  template <class T>
  T value_or(const std::string& key, const T& fallback) const {
    return values_.contains(key) ? std::get<T>(values_.at(key)) : fallback;
  }

  /// The ranks or nodes, of `count`, that the key `noun` and its plural name.
  std::vector<int> members(const std::string& noun, int count) const {
    if (!empty() && !values_.contains(noun) && !values_.contains(noun + "s"))
      throw experiment::wrong(fmt::format("{0}.{1}: also say which {2}s are slow: {0}.{2}s = [0]",
                                          name_, values_.begin()->first, noun));
    std::vector<int> members;
    const auto add = [&](const std::string& key, std::int64_t member) {
      if (member >= count)
        throw experiment::wrong(fmt::format("{}.{} = {}: the last of {} {}s is {}", name_, key,
                                            base::written(values_.at(key)), count, noun,
                                            count - 1));
      members.push_back(int(member));
    };
    if (values_.contains(noun)) add(noun, std::get<std::int64_t>(values_.at(noun)));
    for (const auto member : value_or(noun + "s", std::vector<std::int64_t>()))
      add(noun + "s", member);
    std::ranges::sort(members);
    return members;
  }

  virtual_time::Window window() const {
    const double from = value_or("from_seconds", 0.0);
    const double until = value_or("until_seconds", base::Seconds::max().count());
    if (until <= from)
      throw experiment::wrong(fmt::format(
          "{}.until_seconds = {}: must be later than from_seconds = {}", name_, until, from));
    return {base::Seconds(from), base::Seconds(until)};
  }

 private:
  std::string_view name_;
  std::map<std::string, base::Value> values_;
};

}  // namespace

double Slow::of(int rank, std::int64_t step, base::Seconds now) const {
  double slower = window.contains(now) && std::ranges::binary_search(ranks, rank) ? factor : 1;
  if (random) {
    base::Stream stream{random->seed, std::uint64_t(rank), std::uint64_t(step)};
    if (stream.uniform() < random->probability) slower *= random->factor;
  }
  return slower;
}

Slow slow_of(const experiment::Collected& collected, int ranks, int ranks_per_node) {
  const SlowTable devices(collected, "slow"), random(collected, "slow.random"),
      link(collected, "slow.link");
  Slow slow{.ranks = devices.members("rank", ranks),
            .factor = devices.value_or("factor", 1.0),
            .window = devices.window(),
            .link = {.nodes = link.members("node", (ranks - 1) / ranks_per_node + 1),
                     .factor = link.value_or("factor", 1.0),
                     .window = link.window()}};
  if (!random.empty())
    slow.random = {random.value_or("probability", 0.0), random.value_or("factor", 1.0),
                   std::uint64_t(random.value_or<std::int64_t>("seed", 0))};
  for (const auto& [table, key] : {std::pair{"slow", "factor"},
                                   {"slow.link", "factor"},
                                   {"slow.random", "factor"},
                                   {"slow.random", "probability"}})
    if (const auto values = collected.values(table); !values.empty() && !values.contains(key))
      slow.warnings.push_back(fmt::format("[{0}] has no effect without {0}.{1}", table, key));
  if (!devices.empty() && slow.ranks.empty())
    slow.warnings.emplace_back("[slow] has no effect, because slow.ranks is empty");
  if (!link.empty() && (slow.link.nodes.empty() || ranks <= ranks_per_node))
    slow.warnings.push_back(
        fmt::format("[slow.link] has no effect, because {}",
                    slow.link.nodes.empty() ? "slow.link.nodes is empty" : "there is one node"));
  return slow;
}

}  // namespace parajoule::simulate

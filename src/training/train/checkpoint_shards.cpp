#include "training/train/checkpoint_shards.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/archive_views.h"
#include "base/error.h"

namespace parajoule::train {
namespace {

constexpr std::string_view count_name = "split.count";

void require_in_model(bool holds, std::string_view name) {
  if (holds) return;
  throw base::Error(base::Fault::input,
                    fmt::format("checkpoint: '{}' lies outside of the model; it is damaged", name));
}

layout::Shard stored_shard(const base::Archive& shared, int rank) {
  const std::string name = fmt::format("split.shards.{}", rank);
  const std::vector<std::int64_t> ends = shared.wholes(name);
  if (ends.empty()) return {};
  require_in_model(ends.size() % 2 == 0 && std::ranges::is_sorted(ends) && ends.front() >= 0 &&
                       ends.back() <= shared.whole(count_name),
                   name);
  layout::Shard shard;
  for (std::size_t i = 0; i < ends.size(); i += 2)
    shard.add({std::size_t(ends[i]), std::size_t(ends[i + 1])});
  return shard;
}

}  // namespace

void put_shard(const Partition& partition, const base::Archive& vectors, base::Archive& shared,
               base::Archive& own) {
  own.nest("shard", vectors);
  shared.put(count_name, std::int64_t(partition.model.parameter_count()));
  shared.put("split.channels_last", std::int64_t(partition.channels_last));
  for (const auto& [name, entry] : vectors.entries())
    shared.put("split.vectors." + name, base::Vector(nullptr, 0, entry.element));
  for (const layout::Parameter& parameter : partition.model.parameters) {
    std::vector<std::int64_t> place = parameter.shape;
    place.insert(place.begin(), std::int64_t(parameter.range.begin));
    shared.put("split.parameters." + parameter.name, place);
  }
  for (std::size_t rank = 0; rank < partition.shards.size(); ++rank) {
    std::vector<std::int64_t> ends;
    for (const base::Range range : partition.shards[rank].ranges)
      ends.insert(ends.end(), {std::int64_t(range.begin), std::int64_t(range.end)});
    shared.put(fmt::format("split.shards.{}", rank), ends);
  }
}

bool is_split(const base::Archive& shared) { return shared.holds(count_name); }

bool has_part_of(const base::Archive& shared, int rank, const layout::Shard& wanted) {
  if (!is_split(shared)) return false;
  return std::ranges::any_of(stored_shard(shared, rank).ranges, [&](base::Range stored) {
    const auto next = std::ranges::upper_bound(wanted.ranges, stored.begin, {}, &base::Range::end);
    return next != wanted.ranges.end() && next->begin < stored.end;
  });
}

base::Archive whole_vectors(const base::Archive& shared, const RankFiles& files) {
  base::Archive vectors = shared.part("split.vectors");
  for (auto& [name, whole] : vectors.entries()) {
    std::vector<base::Excerpt> excerpts;
    for (const auto& [rank, file] : files) {
      const layout::Shard shard = stored_shard(shared, rank);
      const auto& entry = file.at("shard." + name, whole.element, {std::int64_t(shard.count())});
      base::Range stored;
      for (const base::Range range : shard.ranges) {
        stored = {stored.end, stored.end + range.size()};
        excerpts.push_back({entry, stored, range.begin});
      }
    }
    whole =
        base::assembled(whole.element, std::size_t(shared.whole(count_name)), std::move(excerpts));
  }
  return vectors;
}

base::Archive whole_parameters(const base::Archive& shared, const RankFiles& files) {
  const base::Archive::Entry weights = whole_vectors(shared, files).at("weights");
  const auto all = std::size_t(shared.whole(count_name));
  base::Archive parameters = shared.part("split.parameters");
  for (auto& [name, entry] : parameters.entries()) {
    const std::vector<std::int64_t> place = parameters.wholes(name);
    require_in_model(place.size() > 1, name);
    const auto begin = std::size_t(place.front());
    std::size_t count = 1;
    for (const std::int64_t extent : std::span(place).subspan(1)) count *= std::size_t(extent);
    require_in_model(begin <= all && count <= all - begin, name);
    entry = base::selected(weights, {{begin, begin + count}});
    entry.shape.assign(place.begin() + 1, place.end());
    if (shared.whole("split.channels_last") != 0) entry = base::from_channels_last(entry);
  }
  return parameters;
}

}  // namespace parajoule::train

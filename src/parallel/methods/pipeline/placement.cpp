#include "parallel/methods/pipeline/placement.h"

#include <algorithm>
#include <functional>
#include <iterator>

#include <fmt/format.h>

#include "parallel/methods/options.h"
#include "parallel/schedule/cuts.h"

namespace parajoule::methods::pipeline {

/// The parameters give a cost to blocks without counted operations.
double work_of(const layout::Layout& model, base::Range blocks) {
  double work = 0;
  for (const layout::Block& block : std::span(model.blocks).subspan(blocks.begin, blocks.size()))
    work += block.flops + double(block.range.size() + block.frozen.size());
  return work;
}

double kept_by(const layout::Layout& model, base::Range blocks) {
  double kept = 0;
  for (std::size_t block = blocks.begin; block < blocks.end; ++block)
    kept += model.blocks[block].kept;
  return kept;
}

std::vector<base::Range> cut(std::string_view method, const layout::Layout& model,
                             const std::vector<std::int64_t>& cuts,
                             const std::vector<int>& replicas) {
  const std::size_t blocks = model.blocks.size();
  if (replicas.size() > blocks)
    refuse(
        fmt::format("{}: {} stages need a block each, and the model has only {}; use fewer stages "
                    "or a deeper model",
                    method, replicas.size(), blocks));
  std::vector<std::size_t> bounds{0, blocks};
  bounds.insert(bounds.begin() + 1, cuts.begin(), cuts.end());
  if (std::ranges::adjacent_find(bounds, std::greater_equal()) != bounds.end())
    refuse(
        fmt::format("{}.cuts = {}: leaves a stage without parameters; the model has {} blocks, so "
                    "cuts must ascend between 1 and {}",
                    method, base::written(cuts), blocks, blocks - 1));
  if (cuts.empty()) {
    std::vector<double> work(blocks);
    for (std::size_t block = 0; block < blocks; ++block)
      work[block] = work_of(model, {block, block + 1});
    bounds = schedule::balanced_cuts(work, replicas);
  }
  std::vector<base::Range> stages;
  for (std::size_t end = 1; end < bounds.size(); ++end)
    stages.push_back({bounds[end - 1], bounds[end]});
  return stages;
}

std::vector<int> users_of(std::size_t block, const layout::Layout& model,
                          std::span<const Stage> stages) {
  const Stage& home = stages[stage_of(block, stages)];
  if (!model.blocks[block].tied) return home.ranks.all;
  std::vector<int> users;
  std::ranges::set_union(home.ranks.all, stages.back().ranks.all, std::back_inserter(users));
  return users;
}

Sharding sharding_of(const layout::Layout& model, std::span<const Stage> stages, int rank) {
  Sharding sharding{.units = Sharding::whole_blocks(model, 0, 1),
                    .weights = Sharding::Buffers::per_block,
                    .gradients = Sharding::Buffers::per_block};
  for (std::size_t block = 0; block < model.blocks.size(); ++block) {
    Sharding::Unit& unit = sharding.units[block];
    const std::vector<int> users = users_of(block, model, stages);
    if (const auto own = std::ranges::find(users, rank); own != users.end()) {
      unit.owners = int(users.size());
      unit.slice = int(own - users.begin());
    } else {
      unit.parameters = {};
    }
  }
  return sharding;
}

}  // namespace parajoule::methods::pipeline

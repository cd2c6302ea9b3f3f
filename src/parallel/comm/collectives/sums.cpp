#include "parallel/comm/collectives/sums.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"
#include "parallel/comm/collectives/algorithms.h"

namespace parajoule::comm {
namespace {

template <Algorithm algorithm>
SumAlgorithm plain(const base::Settings&) {
  return algorithm;
}

/// For a table: the number of ranks decides nothing here.
Algorithm among_leaders(std::string_view name) {
  if (name == "ring") return ring;
  if (name == "halving_doubling") return halving_doubling;
  if (name == "binary_blocks") return binary_blocks;
  base::ensure(name == "tree", "the leaders of nodes add up by one of the other algorithms");
  return tree;
}

SumAlgorithm in_two_levels(const base::Settings& settings) {
  const Algorithm leaders = among_leaders(settings.word("leaders"));
  return [leaders](Summands& sum, Circle circle) {
    return hierarchical(sum, std::move(circle), leaders);
  };
}

const std::vector<Sum> table{
    {.name = "auto",
     .summary = "the built-in way: shared memory within a node, messages between nodes",
     .paper = "",
     .options = {},
     .make = [](const base::Settings&) { return SumAlgorithm(); }},
    {.name = "ring",
     .summary =
         "around a ring in 2 (p - 1) steps; sends the fewest bytes for any number p of ranks",
     .paper = "Patarasuk, Yuan, J. Parallel Distrib. Comput. 69, 2009",
     .options = {},
     .make = plain<ring>},
    {.name = "halving_doubling",
     .summary = "recursive halving and doubling in 2 log2 p steps; ranks beyond a power of two "
                "first pair up with others",
     .paper = "Thakur, Rabenseifner, Gropp, Int. J. High Perform. Comput. Appl. 19, 2005",
     .options = {},
     .make = plain<halving_doubling>},
    {.name = "binary_blocks",
     .summary = "halving and doubling in blocks of 2^k ranks; smaller blocks add their sums to "
                "larger ones",
     .paper = "Rabenseifner, ICCS 2004",
     .options = {},
     .make = plain<binary_blocks>},
    {.name = "tree",
     .summary = "the whole vector up a binomial tree and down again; for short vectors",
     .paper = "Thakur, Rabenseifner, Gropp, Int. J. High Perform. Comput. Appl. 19, 2005",
     .options = {},
     .make = plain<tree>},
    {.name = "hierarchical",
     .summary = "sums within each node first, then between the nodes by another algorithm",
     .paper = "Goyal et al., arXiv:1706.02677; Jia et al., arXiv:1807.11205",
     .options = {{.name = "leaders",
                  .kind = base::Option::Kind::word,
                  .fallback = "halving_doubling",
                  .help = "algorithm for the sum between the first ranks of the nodes",
                  .choices = {"ring", "halving_doubling", "binary_blocks", "tree"}}},
     .make = in_two_levels},
};

}  // namespace

std::span<const Sum> sums() { return table; }

const Sum& sum(std::string_view name) {
  const auto found = std::ranges::find(table, name, &Sum::name);
  if (found != table.end()) return *found;
  std::vector<std::string_view> names;
  for (const Sum& known : table) names.push_back(known.name);
  throw base::Error(base::Fault::usage, fmt::format("allreduce = {}: no such algorithm{}", name,
                                                    base::hint(name, names)));
}

}  // namespace parajoule::comm

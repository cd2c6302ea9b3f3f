#include "parallel/methods/catalog.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "base/error.h"
#include "base/nearest.h"
#include "parallel/comm/collectives/codecs.h"
#include "parallel/layout/topology.h"
#include "parallel/methods/gossip/gossip_methods.h"
#include "parallel/methods/local/biased_local_sgd.h"
#include "parallel/methods/local/cocod_sgd.h"
#include "parallel/methods/local/daso.h"
#include "parallel/methods/local/delayed_averaging.h"
#include "parallel/methods/local/hierarchical_parallel_sgd.h"
#include "parallel/methods/local/local_sgd.h"
#include "parallel/methods/local/oldsgd.h"
#include "parallel/methods/local/overlap_local_sgd.h"
#include "parallel/methods/local/post_local_sgd.h"
#include "parallel/methods/options.h"
#include "parallel/methods/parts.h"
#include "parallel/methods/server/served_methods.h"
#include "parallel/methods/synchronous/coarse_sparse.h"
#include "parallel/methods/synchronous/lsgd.h"
#include "parallel/methods/synchronous/pipe_sgd.h"
#include "parallel/methods/synchronous/synchronous.h"

namespace parajoule::methods {
namespace {

using base::Option;
using base::Settings;
using Made = std::unique_ptr<Method>;

const comm::Codec* codec(std::string_view name) {
  if (name == "truncate16") return &comm::truncate16();
  return name == "scale8" ? &comm::scale8() : nullptr;
}

Lsgd::Options lsgd_options(const Settings& settings) {
  return {.ranks_per_group = settings.whole("ranks_per_group")};
}

std::int64_t two_periods(const Settings& settings) { return 2 * settings.whole("period"); }

const std::vector<Entry> without_server{
    {.name = "synchronous",
     .summary = "every step applies the mean gradient of the global batch on all ranks",
     .paper = "arXiv:1706.02677",
     .options = overlap_options(),
     .part = equal_parts,
     .drift = [](const Settings&) -> std::int64_t { return 1; },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<Synchronous>(group, settings);
     }},
    {.name = "local_sgd",
     .summary = "each rank trains alone; every `period` steps their weights are averaged",
     .paper = "arXiv:1805.09767",
     .options = {{.name = "period",
                  .kind = Option::Kind::whole,
                  .fallback = "8",
                  .help = "steps from one average to the next (H)",
                  .least = 1}},
     .part = equal_parts,
     .drift = [](const Settings& settings) { return settings.whole("period"); },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<LocalSgd>(group, LocalSgd::Options{settings.whole("period")});
     },
     .elastic = true},
    {.name = "lsgd",
     .summary =
         "synchronous; one rank per group only sums gradients, while the others load their batches",
     .paper = "arXiv:1906.05936",
     .options = {{.name = "ranks_per_group",
                  .kind = Option::Kind::whole,
                  .fallback = "0",
                  .help =
                      "ranks in a group, including the one that only sums; 0: all ranks of a node",
                  .least = 0}},
     .part =
         [](int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
           return Lsgd::part(rank, ranks, nodes, lsgd_options(settings));
         },
     .drift = [](const Settings&) -> std::int64_t { return 2; },
     .make = [](comm::Communicator& world, const Settings& settings) -> Made {
       return std::make_unique<Lsgd>(world, lsgd_options(settings));
     },
     .has_servers = true},
    {.name = "pipe_sgd",
     .summary = "gradients are summed while the next ones are computed, and applied `width` - 1 "
                "steps late",
     .paper = "arXiv:1811.03619",
     .options =
         {{.name = "width",
           .kind = Option::Kind::whole,
           .fallback = "2",
           .help =
               "pipeline depth in steps (K): gradients are K - 1 steps old when they are applied",
           .least = 1},
          {.name = "start",
           .kind = Option::Kind::word,
           .fallback = "zero",
           .help = "while the pipeline fills: make no update (zero), or apply the first gradient "
                   "twice (repeat)",
           .choices = {"zero", "repeat"}},
          {.name = "warmup_steps",
           .kind = Option::Kind::whole,
           .fallback = "0",
           .help = "synchronous steps before the pipeline starts (W)",
           .least = 0},
          {.name = "codec",
           .kind = Option::Kind::word,
           .fallback = "none",
           .help = "how gradients are sent: in full, truncated to 16 bits, or as 8 bits and a "
                   "scale for each chunk",
           .choices = {"none", "truncate16", "scale8"}}},
     .part = part_of_pipe_sgd,
     .drift = [](const Settings& settings) { return settings.whole("width"); },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       const bool repeat = settings.word("start") == "repeat";
       return std::make_unique<PipeSgd>(
           group, PipeSgd::Options{.width = settings.whole("width"),
                                   .start = repeat ? PipeSgd::Start::repeat : PipeSgd::Start::zero,
                                   .warmup_steps = settings.whole("warmup_steps"),
                                   .codec = codec(settings.word("codec"))});
     }},
    {.name = "hierarchical_parallel_sgd",
     .summary = "ranks train on replicas; each period's gradients are summed and move the global "
                "weights one period later",
     .paper = "arXiv:2009.02701",
     .options = {{.name = "period",
                  .kind = Option::Kind::whole,
                  .fallback = "4",
                  .help = "steps in a period (H)",
                  .least = 1},
                 {.name = "adaptive",
                  .kind = Option::Kind::flag,
                  .fallback = "false",
                  .help = "make each period as long as the last sum took on the slowest rank"}},
     .part = part_of_hierarchical_parallel_sgd,
     .drift = [](const Settings& settings) -> std::int64_t {
       constexpr std::int64_t unknown = 8;  // whoever is further ahead waits for what is decided
       return settings.flag("adaptive") ? unknown : 2 * settings.whole("period");
     },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<HierarchicalParallelSgd>(
           group, HierarchicalParallelSgd::Options{.period = settings.whole("period"),
                                                   .adaptive = settings.flag("adaptive")});
     },
     .check_optimizer = HierarchicalParallelSgd::check_optimizer},
    {.name = "delayed_averaging",
     .summary = "weights are averaged while each rank computes its gradient, which is then applied "
                "to the mean",
     .paper = "arXiv:2002.01119",
     .options = {},
     .part = equal_parts,
     .drift = [](const Settings&) -> std::int64_t { return 1; },
     .make = [](comm::Communicator& group, const Settings&) -> Made {
       return std::make_unique<DelayedAveraging>(group);
     }},
    {.name = "coarse_sparse",
     .summary = "only the chunks of the gradient with the largest norms are summed",
     .paper = "arXiv:1902.06855",
     .options = {{.name = "sparsity",
                  .kind = Option::Kind::number,
                  .fallback = "0.85",
                  .help = "fraction of the chunks that is not sent in a step",
                  .least = 0.0,
                  .most = 1.0},
                 {.name = "chunk",
                  .kind = Option::Kind::whole,
                  .fallback = "32000",
                  .help = "elements in a chunk",
                  .least = 1},
                 {.name = "warmup_steps",
                  .kind = Option::Kind::whole,
                  .fallback = "0",
                  .help = "steps over which the sparsity rises from 0 (W)",
                  .least = 0},
                 whole("threshold_bytes", "1000000",
                       "during the backward pass, selected chunks are summed whenever this many "
                       "bytes are ready",
                       1)},
     .part = part_of_coarse_sparse,
     .drift = [](const Settings&) -> std::int64_t { return 1; },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<CoarseSparse>(
           group, CoarseSparse::Options{.sparsity = settings.number("sparsity"),
                                        .chunk = settings.whole("chunk"),
                                        .warmup_steps = settings.whole("warmup_steps"),
                                        .threshold_bytes = settings.whole("threshold_bytes")});
     },
     .check_optimizer = CoarseSparse::check_optimizer},
    {.name = "post_local_sgd",
     .summary = "synchronous until the first decay of the learning rate, then like local_sgd",
     .paper = "arXiv:1808.07217",
     .options = {whole("period", "16", "steps from one average to the next (H)", 1),
                 whole("from_epoch", "0",
                       "first epoch with local steps, counted from 0; replaces first_decay", 0),
                 {.name = "first_decay",
                  .kind = Option::Kind::flag,
                  .fallback = "true",
                  .help = "begin the local steps with the first decay of the learning rate; with a "
                          "gradual schedule, when the rate has fallen to half of its peak"}},
     .part = part_of_post_local_sgd,
     .drift = [](const Settings& settings) { return settings.whole("period"); },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<PostLocalSgd>(group, post_local(settings));
     },
     .stages = stages_of_post_local_sgd},
    {.name = "cocod_sgd",
     .summary = "each rank trains alone while the weights of `period` steps ago are averaged",
     .paper = "arXiv:1906.12043",
     .options = {whole("period", "4", "steps in a round, during which one average is computed (k)",
                       1)},
     .part = equal_parts,
     .drift = two_periods,
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<CocodSgd>(group, CocodSgd::Options{settings.whole("period")});
     }},
    {.name = "overlap_local_sgd",
     .summary =
         "each rank trains alone and is regularly pulled towards a mean computed in the background",
     .paper = "arXiv:2002.09539",
     .options = {whole("period", "2", "steps between two pulls (tau)", 1),
                 part_of_one(
                     "pull", "0.6",
                     "fraction of the distance to the mean that a pull covers (alpha), below 1"),
                 part_of_one("momentum", "0.7",
                             "momentum of the mean from one pull to the next (beta)")},
     .part = part_of_overlap_local_sgd,
     .drift = two_periods,
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<OverlapLocalSgd>(
           group, OverlapLocalSgd::Options{.period = settings.whole("period"),
                                           .pull = settings.number("pull"),
                                           .momentum = settings.number("momentum")});
     }},
    {.name = "oldsgd",
     .summary =
         "each rank trains alone while it receives its neighbours' weights of `period` steps ago",
     .paper = "arXiv:2601.01493",
     .options = {whole("period", "4",
                       "steps in a round, during which one exchange takes place (tau)", 1),
                 {.name = "topology",
                  .kind = Option::Kind::word,
                  .fallback = "ring",
                  .help = "which ranks are neighbours: ring, exponential, complete, or a file with "
                          "the mixing matrix (W)"}},
     .part = part_on_graph,
     .drift = two_periods,
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<Oldsgd>(
           group, Oldsgd::Options{.period = settings.whole("period"),
                                  .mixing = layout::mixing(settings.word("topology"), group.rank(),
                                                           group.size())});
     }},
    {.name = "biased_local_sgd",
     .summary =
         "local SGD in which slow ranks take fewer steps, on the samples with the largest losses",
     .paper = "arXiv:2508.08540",
     .options = {{.name = "slow_ranks",
                  .kind = Option::Kind::wholes,
                  .fallback = "[]",
                  .help = "the slow ranks, such as [2, 3]",
                  .least = 0},
                 whole("slow_steps", "1", "steps of a slow rank between two averages (tau_c)", 1),
                 whole("fast_steps", "32", "steps of the others (tau_g)", 1),
                 whole("candidates", "4",
                       "a slow rank draws this many times the samples it needs and keeps those "
                       "with the largest losses",
                       1),
                 {.name = "biased",
                  .kind = Option::Kind::flag,
                  .fallback = "true",
                  .help = "slow ranks choose their samples by the loss"},
                 {.name = "weights",
                  .kind = Option::Kind::word,
                  .fallback = "equal",
                  .help =
                      "weights of the ranks in an average: equal, or proportional to their steps",
                  .choices = {"equal", "steps"}}},
     .part = part_of_biased_local_sgd,
     .drift =
         [](const Settings& settings) {
           return std::max(settings.whole("slow_steps"), settings.whole("fast_steps"));
         },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<BiasedLocalSgd>(group, biased_local(settings));
     }},
    {.name = "daso",
     .summary = "averages gradients within each node, and weights between nodes through one rank "
                "per node in turn",
     .paper = "arXiv:2104.05588",
     .options =
         {whole("global_skip", "4",
                "initial number of batches between two exchanges of the nodes; 0: a blocking "
                "exchange in every batch",
                0),
          whole("local_skip", "1", "initial number of batches between two averages within a node",
                1),
          whole("wait", "1",
                "initial number of batches until an exchange is merged into the weights (S); at "
                "most global_skip, because the next exchange merges the previous one",
                1),
          whole("warmup_epochs", "4",
                "epochs at the beginning with a blocking exchange in every batch", 0),
          whole("cooldown_epochs", "4", "epochs at the end with a blocking exchange in every batch",
                0),
          {.name = "downcast",
           .kind = Option::Kind::word,
           .fallback = "bfloat16",
           .help = "number format of the weights in blocking exchanges between nodes",
           .choices = {"bfloat16", "none"}}},
     .part = part_of_daso,
     .drift =
         [](const Settings& settings) {
           const std::int64_t skip = settings.whole("global_skip");
           return skip == 0 ? 1 : 2 * skip + std::max(settings.whole("wait"), skip / 2);
         },
     .make = [](comm::Communicator& group, const Settings& settings) -> Made {
       return std::make_unique<Daso>(group,
                                     Daso::Options{.cycle = daso_cycle(settings),
                                                   .downcast = settings.word("downcast") == "none"
                                                                   ? Daso::Downcast::none
                                                                   : Daso::Downcast::bfloat16});
     },
     .stages = stages_of_daso},
};

}  // namespace

int Entry::parameter_servers(const base::Settings& settings) const {
  if (!has_servers || !(servers_update || lead)) return 0;
  if (!settings.entries().contains("servers")) return 1;
  return int(std::min<std::int64_t>(settings.whole("servers"), 1 << 30));
}

bool Entry::answers(const base::Settings& settings) const {
  return has_services && has_services(settings);
}

bool Entry::counts_samples(const base::Settings& settings) const {
  return !lead && !fences && !(servers_update && drift(settings) > 1);
}

bool Entry::overlaps() const {
  return std::ranges::find(options, "overlap", &Option::name) != options.end();
}

std::span<const base::Option> Entry::own_options() const {
  const auto own = std::ranges::find(options, "overlap", &Option::name) - options.begin();
  return std::span(options).first(std::size_t(own));
}

std::span<const Entry> methods() {
  static const std::vector<Entry> table = [] {
    std::vector<Entry> all = without_server;
    std::ranges::move(served_methods(), std::back_inserter(all));
    std::ranges::move(gossip_methods(), std::back_inserter(all));
    return all;
  }();
  return table;
}

const Entry& method(std::string_view name) {
  const std::span<const Entry> table = methods();
  const auto found = std::ranges::find(table, name, &Entry::name);
  if (found != table.end()) return *found;
  std::vector<std::string_view> names;
  for (const Entry& known : table) names.push_back(known.name);
  throw base::Error(base::Fault::usage, "strategy: unknown method '" + std::string(name) + "'" +
                                            base::hint(name, names));
}

}  // namespace parajoule::methods

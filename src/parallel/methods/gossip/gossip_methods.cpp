#include "parallel/methods/gossip/gossip_methods.h"

#include <algorithm>
#include <limits>
#include <string>

#include "base/error.h"
#include "parallel/methods/gossip/adpsgd.h"
#include "parallel/methods/gossip/dpsgd.h"
#include "parallel/methods/gossip/gossip_pull.h"
#include "parallel/methods/gossip/gossip_push.h"
#include "parallel/methods/gossip/hierarchical_adpsgd.h"
#include "parallel/methods/gossip/noloco.h"
#include "parallel/methods/gossip/prague.h"
#include "parallel/methods/gossip/sgp.h"
#include "parallel/methods/options.h"
#include "parallel/methods/own_pace.h"
#include "parallel/methods/parts.h"

namespace parajoule::methods {
namespace {

using base::Option;
using base::Settings;
using Made = std::unique_ptr<Method>;

/// Neighbours wait for each other, so ranks that are further apart are more steps apart.
constexpr std::int64_t drift_on_a_graph = 8;

Option word(std::string_view name, std::string_view fallback, std::string_view help,
            decltype(Option::choices) choices = {}) {
  return {.name = name,
          .kind = Option::Kind::word,
          .fallback = fallback,
          .help = help,
          .choices = std::move(choices)};
}

Option flag(std::string_view name, std::string_view fallback, std::string_view help) {
  return {.name = name, .kind = Option::Kind::flag, .fallback = fallback, .help = help};
}

bool always(const Settings&) { return true; }
bool is_free(const Settings& settings) { return settings.word("mode") == "free"; }
bool is_dynamic(const Settings& settings) { return settings.word("generator") == "dynamic"; }

/// An option that was given and would have no effect.
void refuse_unless(bool holds, const Settings& settings, const std::string& option,
                   const std::string& needs) {
  const auto& entry = settings.entries().at(option);
  if (holds || !entry.given || base::written(entry.value) == "[]") return;
  throw base::Error(base::Fault::usage,
                    option + " = " + base::written(entry.value) + ": works only " + needs);
}

/// What the rows of `gossip_pull` and `gossip_push` share.
Entry gossip(Entry row) {
  row.paper = "arXiv:1611.04581";
  row.options.insert(
      row.options.begin(),
      {whole("period", "1", "steps of a rank between two exchanges (tau)", 1),
       word("mode", "rounds",
            "rounds: all ranks exchange in the same step; free: each at its own pace",
            {"rounds", "free"}),
       speeds()});
  row.part = [](int rank, int ranks, const comm::Nodes&, const Settings& settings) {
    refuse_unless(is_free(settings), settings, "speeds", "with mode = \"free\"");
    return part_by_speed(rank, ranks, settings.wholes("speeds"));
  };
  row.drift = any_drift;
  row.stages = periods_alike;
  row.lead = no_limit;
  row.has_services = is_free;
  return row;
}

Entry gossip_pull() {
  return gossip({.name = "gossip_pull",
                 .summary = "each rank averages its weights with those of a random other rank",
                 .paper = {},
                 .options = {},
                 .part = nullptr,
                 .drift = nullptr,
                 .make = [](comm::Communicator& group, const Settings& settings) -> Made {
                   const std::int64_t period = settings.whole("period");
                   if (is_free(settings)) return std::make_unique<FreeGossipPull>(group, period);
                   return std::make_unique<GossipPullInRounds>(group, period);
                 }});
}

Entry gossip_push() {
  return gossip(
      {.name = "gossip_push",
       .summary = "each rank sends its weights to a random other rank, which averages them in",
       .paper = {},
       .options = {flag("weighted", "true",
                        "weight each average so that the mean of all ranks is conserved (GoSGD)")},
       .part = nullptr,
       .drift = nullptr,
       .make = [](comm::Communicator& group, const Settings& settings) -> Made {
         const GossipPushOptions options{.period = settings.whole("period"),
                                         .weighted = settings.flag("weighted")};
         if (is_free(settings)) return std::make_unique<FreeGossipPush>(group, options);
         return std::make_unique<GossipPushInRounds>(group, options);
       }});
}

Option topology(std::string_view help) { return word("topology", "ring", help); }

constexpr std::string_view graph_of_ranks =
    "which ranks are neighbours: ring, exponential, shuffled_ring, complete, or a file with the "
    "mixing matrix (W)";

std::optional<layout::Mixing> mixing_of(const Settings& settings, int rank, int ranks) {
  if (settings.word("topology") == "shuffled_ring") return std::nullopt;
  return layout::mixing(settings.word("topology"), rank, ranks, {"shuffled_ring"});
}

Entry dpsgd() {
  return {.name = "dpsgd",
          .summary = "in every step each rank averages its weights with those of its neighbours",
          .paper = "arXiv:1705.09056",
          .options = {topology(graph_of_ranks)},
          .part =
              [](int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
                mixing_of(settings, rank, ranks);
                return equal_parts(rank, ranks, nodes, settings);
              },
          .drift = [](const Settings&) { return drift_on_a_graph; },
          .make = [](comm::Communicator& group, const Settings& settings) -> Made {
            return std::make_unique<Dpsgd>(group, mixing_of(settings, group.rank(), group.size()));
          },
          .stages = all_alike};
}

Entry adpsgd() {
  return {
      .name = "adpsgd",
      .summary = "ranks average in random pairs of neighbours; no rank waits for another's step",
      .paper = "arXiv:1710.06952",
      .options = {topology(graph_of_ranks), speeds()},
      .part =
          [](int rank, int ranks, const comm::Nodes&, const Settings& settings) {
            partners_of(settings.word("topology"), rank, ranks);
            return part_by_speed(rank, ranks, settings.wholes("speeds"));
          },
      .drift = any_drift,
      .make = [](comm::Communicator& group, const Settings& settings) -> Made {
        return std::make_unique<Adpsgd>(
            group, partners_of(settings.word("topology"), group.rank(), group.size()));
      },
      .stages = all_alike,
      .lead = no_limit,
      .has_services = always};
}

Entry hierarchical_adpsgd() {
  return {.name = "hierarchical_adpsgd",
          .summary = "synchronous within each node, and adpsgd between the nodes",
          .paper = "arXiv:1907.05701",
          .options = {topology("which nodes are neighbours: ring, exponential, shuffled_ring, "
                               "complete, or a file with the mixing matrix (W)")},
          .part =
              [](int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
                if (rank == 0)
                  for (int node = 0, count = nodes.count(); node < count; ++node)
                    partners_of(settings.word("topology"), node, count);
                return equal_parts(rank, ranks, nodes, settings);
              },
          .drift = any_drift,
          .make = [](comm::Communicator& group, const Settings& settings) -> Made {
            return std::make_unique<HierarchicalAdpsgd>(group, settings.word("topology"));
          },
          .stages = all_alike,
          .has_services = always};
}

Sgp::Options sgp_options(const Settings& settings, int rank, int ranks) {
  return {.edges = layout::fixed_edges(settings.word("topology"), rank, ranks),
          .late = settings.whole("late")};
}

Entry sgp() {
  Option late = whole("late", "0", "steps after which a rank adds what it was sent (tau)", 0);
  late.most = usual_drift;
  return {
      .name = "sgp",
      .summary = "in every step each rank pushes half of its weights to one other rank in turn",
      .paper = "arXiv:1811.10792",
      .options = {word("topology", "exponential",
                       "who sends to whom: exponential (one peer in each step), or a file with "
                       "a column-stochastic matrix (P)"),
                  late},
      .part =
          [](int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
            sgp_options(settings, rank, ranks);
            return equal_parts(rank, ranks, nodes, settings);
          },
      .drift =
          [](const Settings& settings) { return drift_on_a_graph * (1 + settings.whole("late")); },
      .make = [](comm::Communicator& group, const Settings& settings) -> Made {
        return std::make_unique<Sgp>(group, sgp_options(settings, group.rank(), group.size()));
      },
      .stages = all_alike};
}

Noloco::Options noloco_options(const Settings& settings) {
  return {.period = settings.whole("period"),
          .outer_rate = settings.number("outer_rate"),
          .outer_momentum = settings.number("outer_momentum")};
}

Entry noloco() {
  return {.name = "noloco",
          .summary = "each rank trains alone; every `period` steps random pairs take an outer step",
          .paper = "arXiv:2506.10911",
          .options = {whole("period", "50", "steps between two outer steps (H)", 1),
                      {.name = "outer_rate",
                       .kind = Option::Kind::number,
                       .fallback = "0.7",
                       .help = "learning rate of the outer step (gamma)",
                       .least = 0},
                      part_of_one("outer_momentum", "0.5", "momentum of the outer step (mu)")},
          .part =
              [](int rank, int ranks, const comm::Nodes& nodes, const Settings& settings) {
                Noloco::check(noloco_options(settings), ranks);
                return equal_parts(rank, ranks, nodes, settings);
              },
          .drift = any_drift,
          .make = [](comm::Communicator& group, const Settings& settings) -> Made {
            return std::make_unique<Noloco>(group, noloco_options(settings));
          },
          .stages = periods_alike};
}

GroupOptions group_options(const Settings& settings) {
  const std::int64_t largest = std::numeric_limits<int>::max();
  return {.size = int(std::min(settings.whole("group_size"), largest)),
          .inter_intra = settings.flag("inter_intra"),
          .table = settings.wholes("groups"),
          .slowdown_threshold = settings.whole("slowdown_threshold")};
}

Role part_of_prague(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  const bool dynamic = is_dynamic(settings), table = !settings.wholes("groups").empty();
  for (const char* option : {"speeds", "slowdown_threshold"})
    refuse_unless(dynamic, settings, option, "with generator = \"dynamic\"");
  refuse_unless(!dynamic, settings, "groups", "with generator = \"static\"");
  refuse_unless(!table, settings, "group_size", "without `groups`");
  refuse_unless(!table || !settings.flag("inter_intra"), settings, "inter_intra",
                "without `groups`");
  if (settings.whole("slowdown_threshold") == 1)
    throw base::Error(base::Fault::usage,
                      "prague.slowdown_threshold = 1: would leave out every rank that is still "
                      "computing; must be 0 or at least 2");
  if (table && rank == 0) check_table(settings.wholes("groups"), ranks);
  return part_by_speed(rank, ranks, settings.wholes("speeds"));
}

Entry prague() {
  return {
      .name = "prague",
      .summary = "after every step small groups of ranks average their weights",
      .paper = "doi:10.1145/3373376.3378499",
      .options = {word("generator", "dynamic",
                       "dynamic: random groups that avoid slow ranks; static: a fixed schedule",
                       {"dynamic", "static"}),
                  whole("group_size", "3", "ranks in a group", 2),
                  {.name = "groups",
                   .kind = Option::Kind::wholes,
                   .fallback = "[]",
                   .help = "your own static schedule: the group of each rank, step after step, "
                           "such as [0, 0, 1, 1, 0, 1, 0, 1] for four ranks",
                   .least = 0},
                  whole("slowdown_threshold", "2",
                        "a rank that is this many steps behind is left out of the groups that "
                        "quicker ranks ask for (C_thres); 0: never",
                        0),
                  flag("inter_intra", "false",
                       "alternate between groups across nodes, with one rank of each, and groups "
                       "within nodes"),
                  speeds()},
      .part = part_of_prague,
      .drift = any_drift,
      .make = [](comm::Communicator& group, const Settings& settings) -> Made {
        if (is_dynamic(settings))
          return std::make_unique<DynamicPrague>(group, group_options(settings));
        return std::make_unique<StaticPrague>(group, group_options(settings));
      },
      .stages = all_alike,
      .has_services = is_dynamic};
}

}  // namespace

std::vector<Entry> gossip_methods() {
  std::vector<Entry> all{gossip_pull(),         gossip_push(), dpsgd(),  adpsgd(),
                         hierarchical_adpsgd(), sgp(),         noloco(), prague()};
  for (Entry& method : all) method.fences = method.elastic = true;
  return all;
}

}  // namespace parajoule::methods

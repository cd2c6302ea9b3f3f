#include "parallel/methods/server/served_methods.h"

#include <algorithm>

#include "parallel/methods/own_pace.h"
#include "parallel/methods/server/asp.h"
#include "parallel/methods/server/backup_workers.h"
#include "parallel/methods/server/bsp.h"
#include "parallel/methods/server/dssp.h"
#include "parallel/methods/server/easgd.h"
#include "parallel/methods/server/served.h"
#include "parallel/methods/server/ssp.h"

namespace parajoule::methods {
namespace {

using base::Option;
using base::Settings;

Option servers() {
  return Option{.name = "servers",
                .kind = Option::Kind::whole,
                .fallback = "1",
                .help = "ranks that only serve, each with a part of the weights",
                .least = 1};
}

std::int64_t drift_within(std::int64_t lead) { return std::min(lead, usual_drift - 1) + 1; }

Role part_with_servers(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  return Served::part(rank, ranks, settings.whole("servers"));
}

Role part_with_speeds(int rank, int ranks, const comm::Nodes&, const Settings& settings) {
  return Served::part(rank, ranks, settings.whole("servers"), settings.wholes("speeds"));
}

Role part_with_one_server(int rank, int ranks, const comm::Nodes&, const Settings&) {
  return Served::part(rank, ranks, 1);
}

Entry asp() {
  return {
      .name = "asp",
      .summary = "a server applies each rank's gradient as it comes; no rank waits for others",
      .paper = "arXiv:1908.11848",
      .options = {servers(),
                  speeds(),
                  {.name = "staleness",
                   .kind = Option::Kind::word,
                   .fallback = "none",
                   .help = "correction for stale gradients: none, a lower learning rate (scaled), "
                           "or delay compensation (compensated)",
                   .choices = {"none", "scaled", "compensated"}},
                  {.name = "compensation",
                   .kind = Option::Kind::number,
                   .fallback = "0.04",
                   .help = "strength of the correction with staleness = \"compensated\" (lambda)",
                   .least = 0}},
      .part = part_with_speeds,
      .drift = any_drift,
      .make = [](comm::Communicator& world, const Settings& settings) -> std::unique_ptr<Method> {
        const std::string& staleness = settings.word("staleness");
        return std::make_unique<Asp>(
            world,
            Asp::Options{.servers = settings.whole("servers"),
                         .speeds = settings.wholes("speeds"),
                         .staleness = staleness == "scaled"        ? Asp::Staleness::scaled
                                      : staleness == "compensated" ? Asp::Staleness::compensated
                                                                   : Asp::Staleness::none,
                         .compensation = settings.number("compensation")});
      },
      .stages = all_alike,
      .lead = no_limit,
      .has_servers = true,
      .servers_update = true};
}

Entry bsp() {
  return {
      .name = "bsp",
      .summary = "synchronous; a server sums the gradients and updates the weights",
      .paper = "arXiv:1908.11848",
      .options = {servers()},
      .part = part_with_servers,
      .drift = [](const Settings&) -> std::int64_t { return 1; },
      .make = [](comm::Communicator& world, const Settings& settings) -> std::unique_ptr<Method> {
        return std::make_unique<Bsp>(world, settings.whole("servers"));
      },
      .has_servers = true,
      .servers_update = true};
}

Entry ssp() {
  return {
      .name = "ssp",
      .summary = "like asp, but no rank gets more than `bound` steps ahead of the slowest",
      .paper = "arXiv:1908.11848",
      .options = {servers(),
                  {.name = "bound",
                   .kind = Option::Kind::whole,
                   .fallback = "3",
                   .help = "steps that a rank may be ahead of the slowest without waiting (s)",
                   .least = 0}},
      .part = part_with_servers,
      .drift = [](const Settings& settings) { return drift_within(settings.whole("bound")); },
      .make = [](comm::Communicator& world, const Settings& settings) -> std::unique_ptr<Method> {
        return std::make_unique<Ssp>(world, Ssp::Options{.servers = settings.whole("servers"),
                                                         .bound = settings.whole("bound")});
      },
      .stages = all_alike,
      .lead = [](const Settings& settings) { return settings.whole("bound"); },
      .has_servers = true,
      .servers_update = true};
}

Entry dssp() {
  return {
      .name = "dssp",
      .summary = "like ssp, but adapts the staleness limit to reduce waiting",
      .paper = "arXiv:1908.11848",
      .options =
          {{.name = "lower",
            .kind = Option::Kind::whole,
            .fallback = "3",
            .help = "steps that any rank may be ahead of the slowest without waiting "
                    "(s_L)",
            .least = 0},
           {.name = "range",
            .kind = Option::Kind::whole,
            .fallback = "12",
            .help = "steps that the fastest rank may take beyond that (r_max)",
            .least = 0,
            .most = 1000},
           {.name = "mode",
            .kind = Option::Kind::word,
            .fallback = "clamped",
            .help = "clamped: the fastest rank is never more than lower + range steps "
                    "ahead without waiting; literal: no such limit, as in the paper's pseudocode",
            .choices = {"clamped", "literal"}}},
      .part = part_with_one_server,
      .drift =
          [](const Settings& settings) {
            return settings.word("mode") == "literal"
                       ? usual_drift
                       : drift_within(settings.whole("lower") + settings.whole("range"));
          },
      .make = [](comm::Communicator& world, const Settings& settings) -> std::unique_ptr<Method> {
        return std::make_unique<Dssp>(
            world, Dssp::Options{.lower = settings.whole("lower"),
                                 .range = settings.whole("range"),
                                 .mode = settings.word("mode") == "literal" ? Dssp::Mode::literal
                                                                            : Dssp::Mode::clamped});
      },
      .stages = all_alike,
      .lead = [](const Settings& settings) { return settings.whole("lower"); },
      .has_servers = true,
      .servers_update = true};
}

Entry easgd() {
  return {
      .name = "easgd",
      .summary =
          "each rank trains alone; every `period` steps it and a centre on a server pull "
          "each other closer",
      .paper = "arXiv:1412.6651",
      .options = {servers(),
                  speeds(),
                  {.name = "period",
                   .kind = Option::Kind::whole,
                   .fallback = "10",
                   .help = "steps of a rank between two exchanges with the centre (tau)",
                   .least = 1},
                  {.name = "pull",
                   .kind = Option::Kind::number,
                   .fallback = "0",
                   .help = "moving rate (beta): a rank and the centre move towards each other by "
                           "this fraction of their distance; 0: 0.9 divided by the number of ranks "
                           "that train",
                   .least = 0,
                   .most = 1}},
      .part = part_with_speeds,
      .drift = any_drift,
      .make = [](comm::Communicator& world, const Settings& settings) -> std::unique_ptr<Method> {
        return std::make_unique<Easgd>(world, Easgd::Options{.servers = settings.whole("servers"),
                                                             .speeds = settings.wholes("speeds"),
                                                             .period = settings.whole("period"),
                                                             .pull = settings.number("pull")});
      },
      .stages = periods_alike,
      .lead = no_limit,
      .has_servers = true};
}

BackupWorkers::Options backup_options(const Settings& settings) {
  return {.backups = settings.whole("backups")};
}

Entry backup_workers() {
  return {
      .name = "backup_workers",
      .summary =
          "synchronous; in each step a server drops the gradients of the `backups` "
          "slowest ranks",
      .paper = "arXiv:1604.00981",
      .options = {{.name = "backups",
                   .kind = Option::Kind::whole,
                   .fallback = "1",
                   .help = "ranks that are not waited for in a step (b)",
                   .least = 0}},
      .part =
          [](int rank, int ranks, const comm::Nodes&, const Settings& settings) {
            return BackupWorkers::part(rank, ranks, backup_options(settings));
          },
      .drift = any_drift,
      .make = [](comm::Communicator& world, const Settings& settings) -> std::unique_ptr<Method> {
        return std::make_unique<BackupWorkers>(world, backup_options(settings));
      },
      .stages = all_alike,
      .has_servers = true,
      .servers_update = true};
}

}  // namespace

std::vector<Entry> served_methods() {
  return {bsp(), asp(), ssp(), dssp(), easgd(), backup_workers()};
}

}  // namespace parajoule::methods

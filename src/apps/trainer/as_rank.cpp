#include "apps/trainer/as_rank.h"

#include <chrono>
#include <exception>
#include <iostream>
#include <thread>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "apps/trainer/contact.h"
#include "apps/trainer/meeting.h"
#include "apps/trainer/over_mpi.h"
#include "metering/meter/open.h"
#include "parallel/comm/rendezvous/cluster.h"
#include "parallel/comm/solo.h"
#include "runs/launch/cause.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/surroundings.h"
#include "training/train/place.h"

namespace parajoule::trainer {
namespace {

/// Prints why this rank cannot go on. That another one has failed is said by rank 0 alone, and
/// late: most often that one has said it better by then, and ended all.
launch::Status tell(int rank) {
  const launch::Cause cause = launch::cause_of(std::current_exception());
  const bool of_another = cause.fault == base::Fault::peer;
  if (of_another) std::this_thread::sleep_for(std::chrono::seconds(1));
  if (!of_another || rank == 0)
    std::cerr << fmt::format("parajoule: rank {}: {}\n", rank, cause.text) << std::flush;
  return launch::status_of(cause.fault);
}

}  // namespace

std::string_view as_rank(const comm::Options& options,
                         const std::function<void(comm::Communicator&)>& body,
                         std::string_view transport) {
  const auto place = launch::place_in(base::environment);
  if (!place) {
    comm::Solo world;
    body(world);
    return "";
  }
  int rank = place->rank;
  std::exception_ptr refused;
  const auto among = [&](comm::Communicator& world) {
    rank = world.rank();
    try {
      body(world);
    } catch (const Refused&) {
      refused = std::current_exception();  // all ranks know it and end in good order
    }
  };
  std::string_view taken = "mpi";
  if (place->mpi && built_with_mpi() && transport == "auto") {
    over_mpi(options, among, [&] { return tell(rank); });
  } else {
    comm::Contact contact = contact_of_fixed_ranks(*place, base::environment);
    contact.ucx = transport == "ucx";
    comm::Cluster cluster(contact);
    taken = cluster.welcome().ucx ? "ucx" : "tls";
    cluster.run(options, among);
    cluster.leave();
  }
  // Ranks that were started by hand each have a terminal and an exit status of their own.
  const bool by_hand = place->starter == "WORLD_SIZE" && !base::environment("LOCAL_WORLD_SIZE");
  if (refused && (rank == 0 || by_hand)) std::rethrow_exception(refused);
  return taken;
}

int ranks_on_own_cores(comm::Communicator& world, Counts own) {
  return ranks_with(
      world,
      fmt::format("{} {}", train::this_machine().boot_id, fmt::join(meter::own_cores(), ",")), own);
}

}  // namespace parajoule::trainer

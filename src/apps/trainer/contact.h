#pragma once

// Where ranks meet without MPI, from what their launcher has put into the environment.

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/environment.h"
#include "parallel/comm/rendezvous/contact.h"
#include "runs/launch/surroundings.h"

namespace parajoule::trainer {

/// Ways to ask Slurm where rank 0 is, in the cases in which its variables do not say so.
struct SlurmQueries {
  std::function<bool(const std::string& name)> resolves;
  /// The output of one of Slurm's commands; empty if it is not installed.
  std::function<std::string(const std::vector<std::string>& words)> output_of;
};

SlurmQueries real_slurm();

/// Of a rank that starts with the others. Throws Error{environment} that names the variable that is
/// wrong or missing.
comm::Contact contact_of(const launch::Place& place, const base::Environment& environment,
                         const SlurmQueries& slurm = real_slurm());

/// The same for ranks that nobody will join: on one machine, they meet at the loopback address
/// whatever MASTER_ADDR is.
comm::Contact contact_of_fixed_ranks(const launch::Place& place,
                                     const base::Environment& environment);

/// Of one that joins the run at `endpoint`, "HOST:PORT". Throws Error{usage} if that is none.
comm::Contact contact_to_join(std::string_view endpoint, const base::Environment& environment);

/// What a person should know when an elastic run starts: how to join, and whether the launcher
/// lets the other ranks live if one dies.
std::string elastic_remark(const launch::Place& place, const comm::Contact& contact,
                           const base::Environment& environment);

/// The network interface that has this address: "eth0, link of 1 Gbit/s". Empty if none has.
std::string interface_text(const std::string& address);

}  // namespace parajoule::trainer

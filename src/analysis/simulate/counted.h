#pragma once

// What all ranks of a rehearsal have done between two of their steps.

#include "parallel/virtual_time/account.h"

namespace parajoule::simulate {

/// Accounts of several ranks, or of several stretches of one, added up.
struct Counted {
  base::Seconds computing{0}, waited{0}, transferring{0}, both{0};
  double bytes = 0, messages = 0;

  void add(const virtual_time::Account& from, const virtual_time::Account& to, double times = 1) {
    computing += times * (to.computing - from.computing);
    waited += times * (to.waited - from.waited);
    transferring += times * (to.transferring - from.transferring);
    both += times * (to.both - from.both);
    bytes += times * double(to.traffic.bytes - from.traffic.bytes);
    messages += times * double(to.traffic.messages - from.traffic.messages);
  }

  /// Of `devices` that were on for `time`.
  base::Joules energy(const virtual_time::Device& device, int devices, base::Seconds time) const {
    const virtual_time::Account sum{
        .computing = computing, .transferring = transferring, .both = both};
    return sum.energy(device, double(devices) * time);
  }
};

}  // namespace parajoule::simulate

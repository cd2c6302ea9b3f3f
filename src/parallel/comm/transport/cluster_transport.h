#pragma once

// The transports without MPI, and what they share: failures travel by way of the coordinator.

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "parallel/comm/rendezvous/member.h"
#include "parallel/comm/transport/transport.h"

namespace parajoule::comm {

/// For one generation of `member`, which outlives it. May be called from several threads, one at a
/// time.
class ClusterTransport : public Transport {
 public:
  explicit ClusterTransport(Member& member) : member_(member) {}

  void fail(const Failure& failure) noexcept override { member_.fail(failure); }
  std::optional<Failure> failure() const override { return member_.failure(); }

  /// A transport that `wakes` calls this when a note has arrived or a load is done.
  virtual void wake_by(const std::function<void()>&) {}
  /// Any other one sends and receives here what it can without waiting.
  virtual void progress() {}

 protected:
  using Clock = std::chrono::steady_clock;

  Member& member() { return member_; }
  /// The connection to `rank` has broken. That becomes the failure unless another is told soon.
  void lost(int rank, std::string_view why);
  /// `collect` has to call this.
  void hear_coordinator();

 private:
  Member& member_;
  std::optional<Failure> lost_;
  Clock::time_point lost_at_;
  Clock::time_point heard_at_;
};

/// Notes and values over TCP, encrypted and authenticated with the run's secret.
/// A thread moves the bytes, so they travel while the rank computes, and a rank that waits sleeps.
/// All ranks of the generation call it; `others` are those of other nodes. Throws
/// Error{environment} if no port is free, Error{peer} if two ranks cannot connect.
std::unique_ptr<ClusterTransport> tls_transport(Member& member, const std::vector<int>& others);

/// Notes and values as tagged messages of UCX, neither encrypted nor authenticated. All ranks of
/// the generation call it. Listens on the network interface by which `member` reaches the
/// coordinator, unless UCX_NET_DEVICES names another. Throws as `tls_transport` does.
std::unique_ptr<ClusterTransport> ucx_transport(Member& member, const std::vector<int>& others);

}  // namespace parajoule::comm

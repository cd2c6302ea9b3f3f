#pragma once

// The ranks of a program that has a transport of its own, such as torch.distributed.

#include <memory>
#include <vector>

#include "parallel/capi/device.h"
#include "parallel/capi/requests.h"
#include "parallel/comm/communicator.h"

namespace parajoule::capi {

/// A group of them. What the program's transport does not offer is refused: which messages have
/// come, messages from anyone, codecs and parts of unequal length.
///
/// If they share memory or answer each other, they have a communicator of their own, see `use`.
class World final : public comm::Communicator {
 public:
  struct Place {
    int group = 0;           ///< the program's number of it
    int rank = 0;            ///< this process among all
    std::vector<int> ranks;  ///< of the group, numbers among all
    std::vector<int> node;   ///< of all ranks
    comm::Nodes nodes() const;
  };
  World(Requests& requests, Place place) : requests_(requests), place_(std::move(place)) {}

  /// What is allocated from now on lies on a device.
  void use(const Device& device) { device_ = &device; }
  /// From now on the ranks talk to each other through `shared`, which has the same ones.
  void use(comm::Communicator& shared) { shared_ = &shared; }
  /// Sums within this vector are the transport's own all-reduce, as under DDP, also if that adds
  /// 16-bit floats in 16 bits. Other sums of such floats are rounded once: otherwise the mean of
  /// equal weights would differ from them.
  void mark_gradients(base::Vector gradients) { gradients_ = gradients; }

  int rank() const override;
  int size() const override { return int(place_.ranks.size()); }
  comm::Nodes nodes() const override { return place_.nodes(); }
  base::Vector allocate(base::Element element, std::size_t count) override;
  comm::Request start(const comm::Collective& call) override;
  comm::Request start_send(base::Vector values, int to, int tag) override;
  comm::Request start_receive(base::Vector values, int from, int tag) override;
  std::optional<Arrived> arrived(int from, int tag) override;
  Arrived await(int from, int tag) override;
  std::unique_ptr<Communicator> group(std::span<const int> ranks) override;
  std::unique_ptr<comm::Service> beside() override;
  /// Nobody counts what the program sends.
  Traffic traffic() const override { return {}; }

 private:
  comm::Request start(parajoule_request asked, int peer, int tag);
  bool is_gradient(base::Vector values) const;

  Requests& requests_;
  Place place_;
  const Device* device_ = nullptr;
  base::Vector gradients_;
  comm::Communicator* shared_ = nullptr;
  std::unique_ptr<comm::Communicator> own_;  ///< what `shared_` is, of a group made from another
};

}  // namespace parajoule::capi

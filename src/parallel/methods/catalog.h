#pragma once

// The one table that names the methods.

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/settings.h"
#include "parallel/comm/communicator.h"
#include "parallel/methods/method.h"
#include "parallel/methods/stages.h"

namespace parajoule::methods {

/// What one rank does in a method, known before anything starts.
struct Role {
  std::optional<int> trains;  ///< its number among the ranks that train; none: it serves
  double share = 0;           ///< of an epoch's samples
};

/// What a method cannot do is refused here, with the reason: throws Error{usage}.
using PartOf = Role (*)(int rank, int ranks, const comm::Nodes& nodes, const base::Settings&);

struct Entry {
  std::string_view name;  ///< as in `strategy = "local_sgd"`
  std::string_view summary;
  std::string_view paper;
  std::vector<base::Option> options;
  PartOf part;
  /// Steps by which ranks may drift apart: a decision all ranks take together takes effect this
  /// many steps later, so that taking it does not hold anyone up.
  std::int64_t (*drift)(const base::Settings&);
  std::unique_ptr<Method> (*make)(comm::Communicator&, const base::Settings&);
  /// Throws Error{usage} if its rule does not hold with an optimizer of this momentum (see
  /// Worker::momentum). Null: it holds with all. Each method asks again in its first step.
  void (*check_optimizer)(std::optional<double> momentum) = nullptr;
  /// Of one that does not do the same from the first step to the last: what it does when. Null: see
  /// `stages_of`.
  std::vector<Regime> (*stages)(const base::Settings&, const Course&) = nullptr;
  /// Of one whose ranks take steps one by one: by how many a rank may then be ahead of the slowest.
  /// Traces can choose the order. Null: ranks wait for steps that others take at the same time.
  std::int64_t (*lead)(const base::Settings&) = nullptr;
  /// Whether some ranks serve the others.
  bool has_servers = false;
  /// Whether ranks that serve update the weights: they know nothing of a pass and its loss scale.
  bool servers_update = false;
  /// Whether ranks answer each other while they compute (comm/service.h). Null: never.
  bool (*has_services)(const base::Settings&) = nullptr;
  /// Whether weights that are not finite stay out of all averages, so that other ranks can go on.
  bool fences = false;
  /// Whether it can go on from each rank's weights with other ranks, if some leave or join.
  bool elastic = false;

  /// How many parameter servers it has: the last ranks, which hold the weights. Not the ranks of
  /// `lsgd` that only sum.
  int parameter_servers(const base::Settings& settings) const;
  /// `has_services`, of any method.
  bool answers(const base::Settings& settings) const;
  /// Whether a step needs to know how many samples the other ranks really have in it. The others do
  /// not wait for each other in every step, or weight no gradients.
  bool counts_samples(const base::Settings& settings) const;
  /// Whether it sums gradients in the pass: then its last options are `overlap_options`, which
  /// experiments choose beside the method.
  bool overlaps() const;
  /// The options of its own table.
  std::span<const base::Option> own_options() const;
};

/// The usual one comes first.
std::span<const Entry> methods();

/// Throws Error{usage} that names the known ones.
const Entry& method(std::string_view name);

}  // namespace parajoule::methods

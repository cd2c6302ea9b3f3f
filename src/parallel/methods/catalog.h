#pragma once

// The catalog of methods: what other code may know of a method before it runs.

#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "base/settings.h"
#include "parallel/comm/communicator.h"
#include "parallel/methods/method.h"
#include "parallel/methods/regimes.h"

namespace parajoule::methods {

struct Holding;  // holding.h
struct Placement;

/// What one rank does in a method.
struct Role {
  std::optional<int> trains;  ///< its number among the ranks that train; none: it serves
  double share = 0;           ///< of an epoch's samples
};

/// The usual role: every rank trains, on an equal share.
inline Role equal_shares(int rank, int ranks, const comm::Nodes&, const base::Settings&) {
  return {.trains = rank, .share = 1.0 / ranks};
}

/// How the steps of the ranks that train are tied together.
enum class Pace : std::uint8_t {
  common,  ///< All ranks meet regularly. A step needs the true number of samples of all ranks.
  loose,   ///< Ranks take equally many steps, but each waits only for some of the others.
  own,     ///< Each rank may take any number of steps.
};

/// What the ranks do that do not train.
enum class Serving : std::uint8_t {
  none,
  sums,     ///< They only reduce gradients.
  weights,  ///< They are parameter servers that hold weights; the other ranks run the optimizer.
  updates,  ///< They are parameter servers that run the optimizer, and know no loss scale.
};

/// Something that a method needs of the program that runs it, and that not every program has.
struct Need {
  enum class Kind : std::uint8_t {
    epochs,   ///< the epoch of each step, and the number of epochs
    rates,    ///< every learning rate since the start of training
    shares,   ///< a loader that gives each rank the share of its role
    polling,  ///< a transport that can say which messages have arrived
    clock,    ///< a clock that does not run ahead of the computation
  };
  Kind kind;
  std::string_view option;  ///< the option that asks for it
};

/// The drift of a method whose ranks may be any number of steps apart.
inline constexpr std::int64_t usual_drift = 32;
inline constexpr std::int64_t unlimited_lead = std::numeric_limits<std::int64_t>::max();

/// The facts about a method with given settings. Each method states its own.
struct Traits {
  Pace pace = Pace::common;
  /// A rank may begin a step that is not local (method.h) this many steps ahead of the slowest.
  /// Beyond that it would wait anyway, and waits in the loop, where it can hear of a stop.
  std::int64_t drift = 1;
  /// The method's pattern of communication repeats after this many steps. A method with
  /// `regimes` states this for each of them instead.
  std::int64_t round = 1;
  /// A trace may script the order of the steps, with a rank at most this far ahead of the slowest.
  /// None: ranks take their steps together.
  std::optional<std::int64_t> lead = {};
  Serving serving = Serving::none;
  int parameter_servers = 0;  ///< the last ranks
  bool services = false;      ///< Ranks answer each other while they compute (comm/service.h).
  bool fences = false;        ///< Weights that are not finite stay out of all averages.
  bool elastic = false;  ///< Training can go on from each rank's weights if ranks leave or join.
  std::vector<Need> needs = {};
  /// A step applies the exact mean of its gradients. The method reads no weights and keeps no
  /// vector between steps.
  bool gradients_only = false;
  /// The gradient vector is overwritten before the worker is asked to fill it.
  bool scratch_gradients = false;
  /// Between two steps, each rank's weights are those to evaluate.
  bool one_model = false;
  /// The optimizer gets parts or sums of several steps' gradients, whose norm says nothing.
  bool accumulates = false;
  /// An outer optimizer takes any change of the weights for a gradient.
  bool outer_optimizer = false;
  /// A step applies this rank's own gradients, which the method neither reads nor writes.
  bool own_gradients = false;
  /// A group may count as one rank (groups.h): the method works element by element, and decides
  /// nothing by the values or by the order in which ranks arrive. A step changes the weights only
  /// in and after its update.
  bool groups = false;
  /// A rank that trains keeps at least this many further vectors of the weights' size.
  int spares = 0;
  bool stages = false;  ///< It is a pipeline, and needs the blocks' shapes and costs.
  bool shapes = false;  ///< It needs those shapes and costs, although it is no pipeline.
  /// Stages update with different delays, so no gradient of the whole model exists. `leave` applies
  /// what is in flight, which changes the result.
  bool drains = false;
};

/// A choice that several methods can offer. Experiments make it beside the method, as in
/// `overlap = "lazy"`.
struct Addon {
  std::string_view name;
  std::vector<base::Option> options;  ///< the choice itself, and the options of its alternatives
};

/// A method's entry in the catalog. It stands at the end of the method's source file.
struct Entry {
  std::string_view name;  ///< as in `method = "NAME"`
  std::string_view summary;
  std::string_view paper;
  std::vector<base::Option> options = {};  ///< The catalog appends those of the addons.
  std::vector<Addon> addons = {};
  /// Throws Error{usage} with the reason if the method cannot run with these ranks and settings.
  Role (*role)(int rank, int ranks, const comm::Nodes&, const base::Settings&) = equal_shares;
  Traits (*traits)(const base::Settings&);
  std::unique_ptr<Method> (*make)(comm::Communicator&, const base::Settings&);
  /// Throws Error{usage} if the method's rule does not hold with an optimizer of this momentum
  /// (Worker::momentum).
  void (*check_optimizer)(const base::Settings&, std::optional<double> momentum) =
      [](const base::Settings&, std::optional<double>) {};
  /// Throws Error{usage} if the method would wait in vain for something in this course.
  void (*check_course)(const base::Settings&, const Course&) = nullptr;
  /// The regimes of a method that changes its behaviour during a run. Null: it has only one.
  std::vector<Regime> (*regimes)(const base::Settings&, const Course&) = nullptr;
  /// What a rank holds under a method that splits the model. Null: each holds all of it.
  Holding (*holding)(const layout::Layout&, const Placement&, const base::Settings&) = nullptr;

  bool splits() const { return holding != nullptr; }
  base::Settings defaults() const { return {name, options, {}}; }
  bool offers(std::string_view addon) const;
  /// The options without those of the addons.
  std::span<const base::Option> own_options() const;
};

/// All methods; the default comes first.
std::span<const Entry> methods();

/// Throws Error{usage} that names the known methods.
const Entry& method(std::string_view name);

}  // namespace parajoule::methods

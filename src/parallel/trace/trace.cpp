#include "parallel/trace/trace.h"

#include <algorithm>
#include <limits>
#include <memory>
#include <tuple>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/comm/everyone.h"
#include "parallel/methods/groups.h"
#include "parallel/methods/own_pace.h"
#include "parallel/methods/rounds.h"
#include "parallel/trace/turns.h"

namespace parajoule::trace {
namespace {

struct Parts {
  std::vector<methods::Role> of;  ///< each rank
  int trainers = 0;
};

Parts parts(const Run& run, const comm::Nodes& nodes) {
  methods::refuse_auto_speeds(run.method.name, run.settings,
                              "a trace measures no ranks; list their speeds, such as [2, 1, 1]");
  Parts parts;
  const int ranks = int(nodes.node.size());
  for (int rank = 0; rank < ranks; ++rank) {
    const auto& part = parts.of.emplace_back(run.method.role(rank, ranks, nodes, run.settings));
    if (part.trains) ++parts.trainers;
  }
  return parts;
}

/// What each rank takes while the ranks with the largest share take the steps from `begin` to
/// `end`.
std::vector<std::int64_t> steps_of(const methods::Rounds& rounds, std::int64_t begin,
                                   std::int64_t end) {
  std::vector<std::int64_t> steps;
  for (int rank = 0; rank < int(rounds.steps.size()); ++rank)
    steps.push_back(rounds.taken(rank, end) - rounds.taken(rank, begin));
  return steps;
}

/// One rank from its first step to its last.
class Tracing {
 public:
  Tracing(comm::Communicator& world, const Run& run, const Clock& clock)
      : world_(world, run.sum, run.sum_settings),
        run_(run),
        clock_(clock),
        parts_(parts(run, world.nodes())),
        rounds_(methods::rounds_of(parts_.of)),
        taking_turns_(run.problem.events.empty() ? nullptr : world.group(comm::everyone(world))) {
    make();
  }

  std::vector<Line> take_part() {
    if (run_.resume_after) {
      train(0, *run_.resume_after);
      make_anew();
    }
    train(run_.resume_after.value_or(0), run_.steps);
    if (run_.before_finish) run_.before_finish(*driver_, *worker_);
    driver_->finish();
    write_down({});
    if (run_.method.splits())
      for (Line& line : lines_) world_.all_reduce(base::Vector(std::span(line.weights)));
    return std::move(lines_);
  }

 private:
  const methods::Role& part() const { return parts_.of[std::size_t(world_.rank())]; }

  void make() {
    auto method = make_in_groups(run_.method, world_, run_.settings, run_.group_size);
    const Role role{.trainer = part().trains, .trainers = parts_.trainers};
    worker_ = std::make_unique<Worker>(
        world_, run_.problem, role,
        Worker::Options{.clock = clock_,
                        .optimizer = run_.optimizer,
                        .epochs = epochs(),
                        .served = [this](std::int64_t updates) { write_down(updates); },
                        .holding = holding_of(run_.method, run_.settings, run_.problem, role)});
    driver_.emplace(std::move(method), *worker_, part());
  }

  /// While the ranks with the largest share take these steps.
  void train(std::int64_t begin, std::int64_t end) {
    const auto steps = steps_of(rounds_, begin, end);
    driver_->train([&] {
      if (taking_turns_) return take_turns(turns(run_.problem.events, steps));
      for (std::int64_t left = steps[std::size_t(world_.rank())]; left > 0; --left) take_step();
    });
  }

  void take_step(std::optional<int> partner = {}) {
    worker_->begin_step(step_);
    worker_->give_partner(partner);
    driver_->step();
    write_down(++step_);
  }

  /// Each rank tells the next one when its step is over.
  void take_turns(const std::vector<int>& order) {
    const int own = world_.rank();
    const base::Vector nothing = worker_->gradients()[{0, 0}];
    const auto scripted = partners(run_.problem.events, own);
    for (std::size_t i = 0, taken = 0; i < order.size(); ++i) {
      if (order[i] != own) continue;
      if (i > 0 && order[i - 1] != own) taking_turns_->receive(nothing, order[i - 1], 0);
      take_step(scripted[taken++ % scripted.size()]);
      if (i + 1 < order.size() && order[i + 1] != own)
        taking_turns_->send(nothing, order[i + 1], 0);
    }
  }

  /// All ranks meet, and nothing is left but what was saved.
  void make_anew() {
    world_.barrier();
    base::Archive of_method, of_worker;
    driver_->save(of_method);
    worker_->save(of_worker);
    driver_.reset();
    make();
    worker_->load(of_worker);
    driver_->load(of_method);
  }

  std::int64_t epochs() const {
    const auto steps = run_.problem.steps_per_epoch;
    return steps ? (run_.steps + *steps - 1) / *steps : 0;
  }

  void write_down(std::optional<std::int64_t> step) {
    lines_.push_back({.step = step,
                      .rank = world_.rank(),
                      .serves = !part().trains,
                      .weights = worker_->current_weights()});
  }

  comm::Summing world_;
  const Run& run_;
  const Clock& clock_;
  Parts parts_;
  methods::Rounds rounds_;
  std::unique_ptr<comm::Communicator> taking_turns_;  ///< none if the order is left to the ranks
  std::int64_t step_ = 0;                             ///< of this rank
  std::unique_ptr<Worker> worker_;
  std::optional<methods::Driver> driver_;
  std::vector<Line> lines_;
};

// On their way to rank 0 the lines of a rank are numbers end to end.

constexpr int tag = 1;
constexpr double finished = -1;

Row packed(const std::vector<Line>& lines) {
  Row numbers;
  for (const Line& line : lines) {
    numbers.push_back(line.step ? double(*line.step) : finished);
    numbers.push_back(line.serves);
    numbers.insert(numbers.end(), line.weights.begin(), line.weights.end());
  }
  return numbers;
}

void unpack(const Row& numbers, int rank, std::size_t parameters, std::vector<Line>& lines) {
  for (auto at = numbers.begin(); at != numbers.end();) {
    const double step = *at++;
    const bool serves = *at++ != 0;
    lines.push_back({.step = step == finished ? std::nullopt : std::optional(std::int64_t(step)),
                     .rank = rank,
                     .serves = serves,
                     .weights = Row(at, at + std::ptrdiff_t(parameters))});
    at += std::ptrdiff_t(parameters);
  }
}

}  // namespace

void check(const Run& run, const comm::Nodes& nodes) {
  const int ranks = int(nodes.node.size());
  const Parts all = parts(run, nodes);
  const methods::Rounds rounds = methods::rounds_of(all.of);
  check_group_size(run.method, run.settings, run.group_size, ranks);
  check_ranks(run.problem, all.trainers, ranks);
  holding_of(run.method, run.settings, run.problem, {0, all.trainers});
  run.method.check_optimizer(run.settings,
                             run.optimizer ? std::nullopt : std::optional(run.problem.momentum));
  if (run.problem.events.empty()) return;
  const methods::Traits traits = run.method.traits(run.settings);
  if (!traits.lead)
    throw base::Error(base::Fault::usage,
                      fmt::format("events: {} takes each step on {} ranks together, so their "
                                  "order cannot be chosen; remove \"events\" from the problem",
                                  run.method.name, traits.services ? "groups of" : "all"));
  check_turns(run.problem, steps_of(rounds, 0, run.steps), *traits.lead,
              traits.services ? Second::partner : Second::nothing);
}

std::vector<Line> take_part(comm::Communicator& world, const Run& run, const Clock& clock) {
  return Tracing(world, run, clock).take_part();
}

std::vector<Line> gathered(comm::Communicator& world, const std::vector<Line>& own) {
  // Apart from whatever the method has sent.
  const auto group = world.group(comm::everyone(world));
  if (world.rank() != 0) {
    Row numbers = packed(own);
    group->send(base::Vector(std::span(numbers)), 0, tag);
    return {};
  }
  std::vector<Line> lines = own;
  const std::size_t parameters = own.front().weights.size();
  for (int rank = 1; rank < world.size(); ++rank) {
    Row numbers(group->await(rank, tag).bytes / sizeof(double));
    group->receive(base::Vector(std::span(numbers)), rank, tag);
    unpack(numbers, rank, parameters, lines);
  }
  const auto order = [](const Line& line) {
    return std::tuple(line.step.value_or(std::numeric_limits<std::int64_t>::max()), line.rank);
  };
  std::ranges::stable_sort(lines, {}, order);
  return lines;
}

std::string text_of(const Line& line) {
  std::string text = R"({"step": )" + (line.step ? fmt::format("{}", *line.step) : "null");
  text += fmt::format(R"(, "rank": {})", line.rank);
  if (line.serves) text += R"(, "serves": true)";
  if (!line.step) text += R"(, "finished": true)";
  text += R"(, "weights": [)";
  for (std::size_t k = 0; k < line.weights.size(); ++k)
    text += fmt::format("{}{:.17g}", k == 0 ? "" : ", ", line.weights[k]);
  return text + "]}\n";
}

}  // namespace parajoule::trace

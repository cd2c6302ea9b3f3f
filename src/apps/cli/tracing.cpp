#include "apps/cli/tracing.h"

#include <algorithm>
#include <cmath>
#include <iostream>
#include <map>

#include <fmt/format.h>

#include "base/error.h"
#include "parallel/methods/compression/compressor.h"
#include "parallel/methods/groups.h"
#include "runs/experiment/wishes.h"

namespace parajoule::cli {
namespace {

constexpr std::string_view per_node = "ranks_per_node", per_group = "group_size";

const methods::Entry& method_called(const std::string& name) {
  if (name.empty())
    throw base::Error(base::Fault::usage,
                      "trace needs a method: --method NAME; `parajoule methods` lists them");
  return methods::method(name);
}

/// A choice of the trace, with the options that stand in the table of its name.
struct Options {
  std::string_view name;
  std::span<const base::Option> options;
  std::map<std::string, base::Value> given = {};

  void set(const experiment::Assignment& assignment) {
    const auto option = std::ranges::find(options, assignment.key, &base::Option::name);
    if (option == options.end()) refuse(assignment);
    given[assignment.key] = base::parse(*option, name, assignment.value);
  }

  base::Settings settings() const { return base::Settings(name, options, given); }

 private:
  [[noreturn]] void refuse(const experiment::Assignment& assignment) const {
    throw base::Error(base::Fault::usage,
                      fmt::format("{}.{} = {}: no such option{}", name, assignment.key,
                                  assignment.value, base::key_hint(assignment.key, options)));
  }
};

std::vector<experiment::Assignment> assignments_in(const std::vector<std::string>& set) {
  std::vector<experiment::Assignment> assignments;
  for (const std::string& argument : set)
    assignments.push_back(experiment::assignment_in(argument));
  return assignments;
}

/// What a key of the top of an experiment would be; the last one holds.
std::optional<std::string> top(const std::vector<experiment::Assignment>& assignments,
                               std::string_view key) {
  std::optional<std::string> value;
  for (const experiment::Assignment& assignment : assignments)
    if (assignment.table.empty() && assignment.key == key) value = assignment.value;
  return value;
}

std::optional<int> ranks_in(const std::vector<experiment::Assignment>& assignments,
                            std::string_view key) {
  const auto text = top(assignments, key);
  if (!text) return {};
  const base::Option option{.name = key,
                            .kind = base::Option::Kind::whole,
                            .fallback = "1",
                            .help = "",
                            .least = 1,
                            .most = most_ranks};
  const base::Settings checked("trace", std::span(&option, 1),
                               {{std::string(key), base::parse(option, "trace", *text)}});
  return int(checked.whole(key));
}

/// Throws if the compression that it names has no such option, or refuses the value.
bool is_of_a_compression(const experiment::Assignment& assignment) {
  const auto all = methods::compressions();
  const auto found = std::ranges::find(all, assignment.table, &methods::Compression::name);
  if (found == all.end()) return false;
  Options own{found->name, found->options};
  own.set(assignment);
  own.settings();
  return true;
}

/// Sorts the rest into the choices that it is about; a bare key is an option of the strategy.
void sort(const std::vector<experiment::Assignment>& assignments, Options& strategy, Options& sum) {
  const bool compresses = methods::method(strategy.name).offers("compression");
  const bool own_groups = has_own_group_size(methods::method(strategy.name));
  for (const experiment::Assignment& assignment : assignments) {
    const bool bare = assignment.table.empty();
    if (bare && (assignment.key == "allreduce" || assignment.key == per_node)) continue;
    if (bare && assignment.key == per_group && !own_groups) continue;
    if (bare && assignment.key == "compression" && !compresses) {
      if (assignment.value == "none") continue;
      throw base::Error(base::Fault::usage,
                        "compression: " + methods::why_not_compressed(strategy.name));
    }
    if (bare || assignment.table == strategy.name ||
        (compresses && is_of_a_compression(assignment)))
      strategy.set(assignment);
    else if (assignment.table == sum.name)
      sum.set(assignment);
    else
      throw base::Error(
          base::Fault::usage,
          fmt::format(
              "--set {}.{}: a trace has only options of its method, {}, and of its all-reduce, {}",
              assignment.table, assignment.key, strategy.name, sum.name));
  }
}

/// Every line is kept until all are sorted, and is meant to be read.
void check_length(std::int64_t steps, int ranks, std::size_t weights) {
  constexpr std::int64_t most_numbers = 4'000'000;
  constexpr std::int64_t of_a_line = 9;  // as large as so many numbers, beside its weights
  constexpr std::int64_t always = 100;   // steps, however many numbers they are
  const std::int64_t most =
      std::max(always, most_numbers / (ranks * (std::int64_t(weights) + of_a_line)));
  if (steps > most)
    throw base::Error(
        base::Fault::usage,
        fmt::format("--steps {}: too many, as a trace keeps every step of every rank; with {} "
                    "rank{} and {} weight{} use at most {} steps",
                    steps, ranks, ranks == 1 ? "" : "s", weights, weights == 1 ? "" : "s", most));
}

comm::Nodes nodes(int ranks, std::optional<int> ranks_per_node) {
  comm::Nodes nodes;
  for (int rank = 0; rank < ranks; ++rank)
    nodes.node.push_back(ranks_per_node ? rank / *ranks_per_node : 0);
  return nodes;
}

}  // namespace

Tracing::Tracing(const TraceWords& words)
    : problem_(trace::read_problem(words.file)),
      method_(method_called(words.method)),
      steps_(words.steps),
      ranks_(words.ranks.value_or(trace::trainers_in(problem_).value_or(1))) {
  const auto assignments = assignments_in(words.set);
  sum_ = &comm::sum(top(assignments, "allreduce").value_or("auto"));
  ranks_per_node_ = ranks_in(assignments, per_node);
  if (!has_own_group_size(method_)) group_size_ = ranks_in(assignments, per_group).value_or(1);
  Options strategy{method_.name, method_.options}, sum{sum_->name, sum_->options};
  sort(assignments, strategy, sum);
  settings_ = strategy.settings();
  sum_settings_ = sum.settings();
  if (!words.ranks) ranks_ += method_.traits(settings_).parameter_servers;
  check_length(steps_, ranks_, problem_.start.front().size());
  trace::check(run(), nodes(ranks_, ranks_per_node_));
}

trace::Run Tracing::run() const {
  return {.problem = problem_,
          .method = method_,
          .settings = settings_,
          .steps = steps_,
          .sum = *sum_,
          .sum_settings = sum_settings_,
          .group_size = group_size_};
}

std::vector<trace::Line> Tracing::take_part(comm::Communicator& world,
                                            const trace::Clock& clock) const {
  return trace::gathered(world, trace::take_part(world, run(), clock));
}

void print(const std::vector<trace::Line>& lines) {
  for (const trace::Line& line : lines) {
    if (!std::ranges::all_of(line.weights, [](double w) { return std::isfinite(w); }))
      throw base::Error(
          base::Fault::not_a_number,
          fmt::format("the weights of rank {} are NaN or infinite {}; lower the learning_rate of "
                      "the problem",
                      line.rank,
                      line.step ? fmt::format("after step {}", *line.step) : "at the end"));
    std::cout << trace::text_of(line);
  }
}

}  // namespace parajoule::cli

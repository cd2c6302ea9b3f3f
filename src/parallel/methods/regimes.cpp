#include "parallel/methods/stages.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "parallel/methods/catalog.h"
#include "parallel/methods/parts.h"

namespace parajoule::methods {
namespace {

/// Where the rate first decays, in epochs; the end, if it never does.
double first_decay(const Course& course) {
  constexpr std::int64_t many = 1000;
  const std::int64_t each = course.epochs < many ? many : 1;  // looks an epoch
  FirstDecay decay;
  for (std::int64_t look = 0; look < course.epochs * each; ++look) {
    const double position = double(look) / double(each);
    if (decay.after(course.learning_rate(position))) return position;
  }
  return double(course.epochs);
}

Regime daso_stage(const DasoPace& pace) {
  // Before and after the cycle the nodes wait for each other: that is how a skip of 0 goes too.
  if (pace.blocking()) return {.share = 0, .options = {{"global_skip", std::int64_t(0)}}};
  return {.share = 0,
          .options = {{"global_skip", pace.global_skip},
                      {"local_skip", pace.local_skip},
                      {"wait", pace.wait},
                      {"warmup_epochs", std::int64_t(0)},
                      {"cooldown_epochs", std::int64_t(0)}},
          .round = std::lcm(pace.global_skip, pace.local_skip)};
}

}  // namespace

std::vector<Regime> stages_of(const Entry& method, const base::Settings& settings,
                              const Course& course) {
  if (method.stages) return method.stages(settings, course);
  return {{.round = method.drift(settings)}};
}

base::Settings options_in(const Regime& stage, const Entry& method,
                          const base::Settings& settings) {
  std::map<std::string, base::Value> given = stage.options;
  for (const auto& [name, entry] : settings.entries())
    if (entry.given) given.emplace(name, entry.value);
  return {method.name, method.options, given};
}

std::vector<Regime> stages_of_post_local_sgd(const base::Settings& settings, const Course& course) {
  const PostLocalSgd::Options options = post_local(settings);
  const auto epochs = double(course.epochs);
  const double change =
      options.from_epoch ? std::min(epochs, double(*options.from_epoch)) : first_decay(course);
  const auto from_epoch = [](std::int64_t epoch) -> std::map<std::string, base::Value> {
    return {{"first_decay", false}, {"from_epoch", epoch}};
  };
  std::vector<Regime> stages;
  if (change > 0) stages.push_back({.share = change / epochs, .options = from_epoch(1)});
  if (change < epochs)
    stages.push_back(
        {.share = 1 - change / epochs, .options = from_epoch(0), .round = options.period});
  return stages;
}

std::vector<Regime> stages_of_daso(const base::Settings& settings, const Course& course) {
  DasoCycle cycle(daso_cycle(settings));
  std::vector<std::pair<DasoPace, Regime>> found;
  for (std::int64_t epoch = 0; epoch < course.epochs; ++epoch) {
    cycle.begin_epoch(epoch, course.epochs, 0);
    auto at = std::ranges::find(found, cycle.pace(), &std::pair<DasoPace, Regime>::first);
    if (at == found.end()) at = found.insert(at, {cycle.pace(), daso_stage(cycle.pace())});
    at->second.share += 1 / double(course.epochs);
  }
  std::vector<Regime> stages;
  for (auto& [pace, stage] : found) stages.push_back(std::move(stage));
  return stages;
}

}  // namespace parajoule::methods

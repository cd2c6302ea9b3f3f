
#include <algorithm>
#include <cmath>
#include <variant>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/predict/simulate/bounds.h"
#include "analysis/predict/simulate/output.h"

namespace parajoule::simulate {
namespace {

constexpr std::string_view paper = "arXiv:1805.03812";

std::string share(base::Seconds part, base::Seconds step) {
  return fmt::format("{:.0f} %", step > base::Seconds(0) ? 100 * (part / step) : 0);
}

/// Those that expose most, the longest first.
std::string most_exposed(std::vector<LayersOfSum> sums) {
  constexpr std::size_t few = 3;
  std::erase_if(sums, [](const LayersOfSum& sum) { return sum.exposed <= base::Seconds(0); });
  std::ranges::stable_sort(sums, std::greater(), &LayersOfSum::exposed);
  if (sums.size() > few) sums.resize(few);
  std::vector<std::string> texts;
  for (const LayersOfSum& sum : sums)
    texts.push_back(fmt::format("{}{} ({})", sum.first,
                                sum.first == sum.last ? "" : " to " + sum.last,
                                step_time(sum.exposed)));
  return fmt::format("{}", fmt::join(texts, ", "));
}

std::string_view bound(const Bounds& bounds) {
  if (bounds.loading > bounds.busy()) return "Loading";
  return bounds.communication > bounds.computing() ? "Communication" : "Computing";
}

std::string loading_text(const Bounds& bounds) {
  if (bounds.loading == base::Seconds(0))
    return "Loading is not simulated; --load-seconds adds it.\n";
  if (bounds.loading <= bounds.busy())
    return fmt::format("Loading takes {}, all of it beside the step.\n", step_time(bounds.loading));
  const base::Seconds waiting = bounds.loading - bounds.busy();
  return fmt::format("Loading takes {}; the device waits {} for it, {} of the step.\n",
                     step_time(bounds.loading), step_time(waiting), share(waiting, bounds.step()));
}

std::string text_of(const Bounds& bounds, const Outcome& outcome) {
  const base::Seconds step = bounds.step();
  std::string text = fmt::format(
      "{} bounds the step of {} (simulated, by the model of {}).\n"
      "Computing takes {}, {} of the step: forward pass {}, backward pass {}, update {}.\n"
      "Communication takes {}, {} of the step; {} are exposed, {} of the step.\n",
      bound(bounds), step_time(step), paper, step_time(bounds.computing()),
      share(bounds.computing(), step), step_time(bounds.forward), step_time(bounds.backward),
      step_time(bounds.update), step_time(bounds.communication), share(bounds.communication, step),
      step_time(bounds.exposed), share(bounds.exposed, step));
  if (bounds.exposed > base::Seconds(0))
    text += fmt::format("The layers that expose most: {}.\n", most_exposed(bounds.sums));
  text += fmt::format(
      "Without communication, the step would take {}; if all of it ran beside computing, {}.\n",
      step_time(std::max(bounds.loading, bounds.computing())), step_time(bounds.overlapped()));
  constexpr double visible = 5e-4;
  if (std::abs(step / outcome.per_step - 1) > visible)
    text += fmt::format(
        "The simulated step takes {}; the model assumes that all ranks are through with a sum at "
        "the same time.\n",
        step_time(outcome.per_step));
  return text + loading_text(bounds);
}

std::string text_of(const NoModel& none, const Outcome& outcome) {
  return fmt::format(
      "The model of a step ({}) is for synchronous SGD on equal devices, not for {}.\n"
      "Of a step of {}, {} are exposed communication, {} (simulated).\n",
      paper, none.of, step_time(outcome.per_step), step_time(outcome.exposed),
      share(outcome.exposed, outcome.per_step));
}

}  // namespace

std::string why_text(const Rehearsal& rehearsal, const Outcome& outcome) {
  return std::visit([&](const auto& found) { return text_of(found, outcome); },
                    bounds_of(rehearsal));
}

}  // namespace parajoule::simulate

// What did lower power limits save? Of runs under `--save-energy`.

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "analysis/run/saving_claim.h"
#include "analysis/show/report/sections.h"

namespace parajoule::report {
namespace {

using WindowNumber = std::function<double(const SavedRun::Window&)>;

/// Lowered windows give a line, and the others marks. Of a long run, only some are drawn.
Curve window_curve(const SavedRun& run, std::string name, bool lowered, const WindowNumber& y) {
  Curve curve{.name = std::move(name), .marks = {}, .line = lowered, .solid = lowered};
  const auto every = 1 + std::ranges::count(run.windows, lowered, &SavedRun::Window::lowered) / 400;
  int seen = 0;
  for (const SavedRun::Window& window : run.windows)
    if (window.lowered == lowered && seen++ % every == 0)
      curve.marks.push_back({window.end_seconds / 60, y(window)});
  return curve;
}

Figure window_figure(const SavedRun& run, const std::string& id, const std::string& what,
                     const WindowNumber& y) {
  return {.id = fmt::format("saving_{}_{}", id, run.id),
          .title = fmt::format("{} ({}): {} over the run", run.name, run.id,
                               what.substr(0, what.find(','))),
          .x = "time, minutes",
          .y = what,
          .curves = {window_curve(run, "original limits", false, y),
                     window_curve(run, "lowered", true, y)}};
}

void add_window_figures(const SavedRun& run, Section& section) {
  using Window = SavedRun::Window;
  Figure limits = window_figure(run, "limits", "power limit, W",
                                [](const Window& each) { return std::ranges::max(each.limits); });
  if (std::ranges::any_of(run.windows, [](const Window& each) {
        return std::ranges::min(each.limits) < std::ranges::max(each.limits);
      })) {
    limits.curves.back().name = "highest GPU";
    limits.curves.push_back(window_curve(
        run, "lowest GPU", true, [](const Window& each) { return std::ranges::min(each.limits); }));
  }
  section.parts.emplace_back(std::move(limits));
  section.parts.emplace_back(window_figure(run, "steps", "step time, s", &Window::step_seconds));
  section.parts.emplace_back(
      window_figure(run, "power", "measured power, W", &Window::measured_watts));
}

}  // namespace

std::optional<SavedRun> saved_run(const run::Run& run) {
  const auto proof = run::saving_proof(run);
  if (!proof) return {};
  SavedRun saved{run.header.id,
                 run.header.name,
                 run::saved_text(*proof),
                 run::slowdown_text(*proof),
                 run::modelled_saving_text(*proof),
                 run.saving_stopped.value_or("")};
  saved.is_undecided = proof->verdict == saving::Verdict::undecided;
  if (proof->damaged > 0)
    saved.stopped += (saved.stopped.empty() ? "" : ". ") + run::damaged_rounds_text(*proof);
  for (const saver::WindowPoint& point : proof->points)
    saved.windows.push_back({point.lowered,
                             point.end,
                             point.step_seconds,
                             point.measured_watts,
                             {point.lowest_limit, point.highest_limit}});
  return saved;
}

void add_saving(const Request& request, Page& page) {
  if (request.saved.empty()) return;
  int left_to_draw = 4;
  Section section{.id = "saving", .title = "What did lower power limits save?"};
  for (const SavedRun& run : request.saved) {
    std::string text = fmt::format("{} ({}). Saved: {}.", run.name, run.id, run.saved);
    if (!run.slowdown.empty()) text += fmt::format(" Slowdown: {}.", run.slowdown);
    if (!run.host.empty()) text += fmt::format(" Host: {}.", run.host);
    if (!run.stopped.empty()) text += fmt::format(" {}.", run.stopped);
    if (request.saved.size() == 1 && !run.slowdown.empty())
      page.answer.push_back(fmt::format(
          "In {}, {} {}. The slowdown was {}.", run.name,
          run.is_undecided ? "the comparison of power limits" : "lower power limits saved",
          run.saved, run.slowdown));
    section.say(std::move(text));
    if (!run.slowdown.empty() && left_to_draw-- > 0) add_window_figures(run, section);
  }
  section.say(
      "Now and then, the GPUs get their old limits back for a short time. These reference windows "
      "show what the run would have taken. They are the marks in the figures; the lines join only "
      "the windows with lowered limits. Their steps may differ in size, and may include "
      "evaluations. Of a long run, only a sample is drawn.");
  page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

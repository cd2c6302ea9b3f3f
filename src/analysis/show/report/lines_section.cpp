// The lines of a program's loop, as a flame graph.

#include <algorithm>
#include <functional>

#include <fmt/format.h>

#include "analysis/run/diagnose.h"
#include "analysis/run/wording.h"
#include "analysis/show/report/html.h"
#include "analysis/show/report/plot.h"
#include "analysis/show/report/sections.h"
#include "analysis/show/report/words.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"

namespace parajoule::report {
namespace {

/// A box of the flame graph, with those that it calls.
struct FlameBox {
  std::string name;
  run::Activity activity;
  double amount = 0;
  std::vector<FlameBox> callees = {};

  FlameBox& callee(const std::string& wanted, run::Activity phase) {
    const auto found = std::ranges::find(callees, wanted, &FlameBox::name);
    return found != callees.end() ? *found : callees.emplace_back(FlameBox{wanted, phase});
  }
};

/// A run without energy is drawn by its seconds.
double amount_of(const run::Run& run, const run::Cost& cost) {
  return run.label() ? cost.energy(*run.label()).value : cost.time.count();
}

/// The roots are the phases, with the time that no stack names. The closing parenthesis of a name
/// shows that it is not clipped.
FlameBox flames_of(const run::Run& run) {
  FlameBox all{"", run::Activity::start};
  const run::Attribution& whole = run.training->whole;
  for (const run::SampledStack& stack : run.training->stacks) {
    const run::Activity activity = stack.activity;
    if (!run::is_in_loop(activity)) continue;
    const bool waits = run::is_waiting(activity);
    FlameBox* box =
        &all.callee(waits ? "waiting" : std::string(run::names_of(activity).title), activity);
    box->amount = amount_of(run, waits ? whole.sum(run::is_waiting) : whole[activity]);
    for (const run::Frame& frame : stack.frames) {
      box = &box->callee(fmt::format("{} ({})", frame.function, frame.place()), activity);
      box->amount += amount_of(run, stack.cost);
    }
  }
  for (const FlameBox& phase : all.callees) all.amount += phase.amount;
  return all;
}

class FlameGraph {
 public:
  FlameGraph(const run::Run& run, double whole) : run_(run), whole_(whole) {}

  /// Each box is an SVG of its own, which clips its name at any width of the page.
  void add_callees(FlameBox caller, double left, double top) {
    constexpr double row = 20, narrowest = 0.2, narrowest_with_name = 2;  // pixels, percent
    std::ranges::stable_sort(caller.callees, std::greater(), &FlameBox::amount);
    for (FlameBox& box : caller.callees) {
      const double width = 100 * box.amount / whole_;
      if (!(width >= narrowest)) break;
      const std::string name = escaped(terminal::shown(box.name));
      drawing_.elements += fmt::format(
          "<svg x='{:.2f}%' y='{}' width='{:.2f}%' height='{}' overflow='hidden'><title>{}: {}"
          "</title><rect width='100%' height='100%' fill='{}' fill-opacity='{}'/><path d='M0 0V{}' "
          "stroke='currentColor' opacity='.5'/>{}</svg>\n",
          left, top, width, row - 1, name, amount_text(box.amount), colour_of(box.activity),
          top == 0 ? ".6" : ".3", row,
          width < narrowest_with_name ? "" : "<text x='4' y='13'>" + name + "</text>");
      drawing_.height = std::max(drawing_.height, top + row);
      add_callees(std::move(box), left, top + row);
      left += width;
    }
  }

  const Drawing& drawing() const { return drawing_; }

 private:
  std::string amount_text(double amount) const {
    if (!run_.label()) return terminal::spoken(base::Seconds(amount));
    return fmt::format("{} {}", run::unit_of(run_).text(base::Joules{amount}),
                       energy::name_of(*run_.label()));
  }

  const run::Run& run_;
  double whole_;
  Drawing drawing_;
};

Figure flame_figure(const run::Run& run) {
  const FlameBox all = flames_of(run);
  FlameGraph graph(run, all.amount);
  graph.add_callees(all, 0, 0);
  const double share = all.amount / amount_of(run, run.training->whole.sum(run::is_in_loop));
  const std::string_view quantity = run.label() ? "energy" : "time";
  return {.id = "flame-graph",
          .title = fmt::format("The {} of the loop, by function and line", quantity),
          .x = "",
          .y = "",
          .note = fmt::format("The whole width is {} of the loop's {}. Each box lies below its "
                              "caller. A line gets the mean power of its phase.",
                              percent_text(100 * share), quantity),
          .drawing = graph.drawing()};
}

Table lines_table(const run::Run& run) {
  Table table{.id = "lines",
              .title = "The lines of the program",
              .columns = {{"line", "line"},
                          {"calls", "callee"},
                          {"phase", "activity"},
                          {"runs", "runs"},
                          {"s of all ranks", "rank_seconds"},
                          {"J", "joules"}},
              .aside = true};
  for (const run::CallSite& site :
       run::call_sites(run.training->stacks, [](run::Activity) { return true; }))
    table.rows.push_back(
        {{site.caller.is_users() ? fmt::format("{}:{}", site.caller.file, site.caller.line)
                                 : site.caller.file},
         {site.callee},
         {std::string(run::key_of_stack(site.activity))},
         {site.frequency()},
         {fmt::to_string(site.cost.time.count())},
         {run.label() ? fmt::to_string(amount_of(run, site.cost)) : "-"}});
  return table;
}

}  // namespace

void add_lines(const Request& request, Page& page) {
  Section section{.id = "lines", .title = "Which lines took the energy?"};
  for (int number = 0; const Version& version : request.versions) {
    const run::Run& run = *version.first;
    const std::string suffix = fmt::format("-{}", ++number);
    if (!run.training || run.training->stacks.empty() || !(flames_of(run).amount > 0)) continue;
    Figure figure = flame_figure(run);
    figure.id += suffix;
    if (request.versions.size() > 1) figure.title += ": " + version.name;
    if (version.runs.size() > 1) figure.title += " (first run)";
    if (const std::string modules = run::modules_text(run); !modules.empty())
      figure.note += fmt::format(" The costliest layers of the forward pass are {}.", modules);
    section.parts.emplace_back(std::move(figure));
    Table table = lines_table(run);
    table.id += suffix;
    section.parts.emplace_back(std::move(table));
  }
  if (!section.parts.empty()) page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

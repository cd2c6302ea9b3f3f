#pragma once

// The sections of a page of results, one question and one file each.
//
// A new one is a file with a function like these, and its place in the table below. It adds a
// section to the page, and to `page.supported` what a reader should know first, or to
// `page.not_supported` what to keep in mind. Where the runs cannot answer its question, it says
// nothing. Tables and figures that only programs want are `aside`.

#include <map>
#include <string>
#include <vector>

#include "analysis/show/report/page.h"
#include "analysis/show/report/study_page.h"
#include "analysis/statistics/regression.h"

namespace parajoule::report {

void add_answer(const Request& request, Page& page);       // answer.cpp
void add_overview(const Request& request, Page& page);     // overview.cpp
void add_whole_job(const Request& request, Page& page);    // whole_job_section.cpp
void add_scores(const Request& request, Page& page);       // scores_section.cpp
void add_timelines(const Request& request, Page& page);    // timeline_section.cpp
void add_lines(const Request& request, Page& page);        // lines_section.cpp
void add_trace(const Request& request, Page& page);        // trace_section.cpp
void add_caveats(const Request& request, Page& page);      // caveats.cpp
void add_ranks(const Request& request, Page& page);        // ranks_section.cpp
void add_runs(const Request& request, Page& page);         // runs_section.cpp
void add_scaling(const Request& request, Page& page);      // scaling.cpp
void add_energy_line(const Request& request, Page& page);  // energy_line.cpp
void add_intensity(const Request& request, Page& page);    // intensity.cpp
void add_profiles(const Request& request, Page& page);     // power_section.cpp
void add_node_model(const Request& request, Page& page);   // node_model.cpp
void add_hardware(const Request& request, Page& page);     // hardware.cpp
void add_coverage(const Request& request, Page& page);     // coverage.cpp
void add_cost(const Request& request, Page& page);         // cost.cpp
void add_predictions(const Request& request, Page& page);  // predictions.cpp
void add_saving(const Request& request, Page& page);       // saving_section.cpp
void add_stages(const Request& request, Page& page);       // stages_section.cpp
void add_staleness(const Request& request, Page& page);    // staleness_section.cpp
void add_uses(const Request& request, Page& page);         // uses_section.cpp
void add_inputs(const Request& request, Page& page);       // inputs.cpp

void add_findings(const Request& request, Page& page);   // findings.cpp
void add_published(const Request& request, Page& page);  // published_section.cpp

void add_rankings(const Request& request, Page& page);  // ranking_section.cpp

/// The best method of each simulated cluster.
std::vector<std::string> ranking_answer(const Request& request);

/// Adds the trainings of a stand-in, scaled to the work of the published runs. Returns false if no
/// configuration is both simulated and published.
bool add_scaled_to_published(const Request& request, Section& section);  // scaled_to_published.cpp

/// In the order of the page. With a target, `add_cost` puts its section first.
inline constexpr void (*sections[])(const Request&, Page&) = {
    add_answer,   add_overview,    add_whole_job,   add_scores,     add_timelines, add_lines,
    add_trace,    add_caveats,     add_runs,        add_published,  add_findings,  add_rankings,
    add_saving,   add_ranks,       add_predictions, add_uses,       add_stages,    add_staleness,
    add_scaling,  add_energy_line, add_intensity,   add_node_model, add_hardware,  add_cost,
    add_profiles, add_coverage,    add_inputs};

/// The columns that say which configuration a row is of, with `more` behind them.
std::vector<Column> configuration_columns(const std::vector<Column>& more = {});
std::vector<Cell> configuration_cells(const Point& point, const std::vector<Cell>& more = {});

/// A curve for each series, with a mark for each of its points that has both numbers. `y` is shown
/// in `unit`.
std::vector<Curve> series_curves(const std::vector<Series>& all, const PointNumber& x,
                                 const PointNumber& y, const Unit& unit);

/// What a table or a legend calls a configuration: by its series, and with devices and local batch,
/// as in `a, 4 × 256`, where the series has several.
struct NamedPoint {
  std::string name;
  std::string series;  ///< its short name
  Point point;
};
std::vector<NamedPoint> named_points(const Request& request);
/// One of these names for each run, by its id.
std::map<std::string, std::string> names_by_run(const Request& request,
                                                std::string NamedPoint::* name = &NamedPoint::name);
/// A run that is not among them keeps its own name and id.
std::string name_in(const std::map<std::string, std::string>& names, const RunName& run);

/// An estimate of a fit with its interval.
Cell coefficient_cell(const Unit& unit, const statistics::Coefficient& coefficient);

/// "top-1 error, %", as the first run that has one calls it.
std::string name_of_error(const std::vector<Point>& points);

/// How a set of points was laid out, in words: constant data set or constant samples a device;
/// constant local or global batch.
std::string regime_of(const std::vector<Point>& points);

}  // namespace parajoule::report

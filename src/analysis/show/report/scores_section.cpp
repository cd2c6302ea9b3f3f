// The scores of one job or two versions, drawn against their work.

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "analysis/show/report/plot.h"
#include "analysis/show/report/sections.h"
#include "base/text.h"

namespace parajoule::report {
namespace {

Figure score_figure(const std::string& name, std::span<const Version> versions,
                    run::WorkUnit unit) {
  Figure figure{.id = "score",
                .title = "Score against work",
                .x = fmt::format("{}s", run::noun_of(unit)),
                .y = base::without_controls(name)};
  for (const Version& version : versions) {
    const run::Scores& scores = version.runs.front()->scores;
    const auto series = std::ranges::find(scores, name, &run::ScoreSeries::name);
    if (series == scores.end()) continue;
    Curve curve{.name = version.name,
                .marks = {},
                .line = true,
                .solid = true,
                .dots = series->points.size() <= 50};
    for (const run::ScorePoint& point : series->points)
      curve.marks.push_back({point.work(unit), std::isfinite(point.value) ? point.value : NAN});
    figure.curves.push_back(std::move(curve));
    if (version.runs.size() > 1) figure.note = "Of repeats, only the first run is drawn.";
  }
  return figure;
}

}  // namespace

void add_scores(const Request& request, Page& page) {
  constexpr std::size_t most = 2;
  std::vector<run::Work> work;
  std::vector<std::string> names;
  for (const Version& version : request.versions) {
    const RunDigest& first = *version.runs.front();
    if (!first.work) return;
    work.push_back(*first.work);
    for (const run::ScoreSeries& series : first.scores)
      if (series.points.size() > 1 && !std::ranges::contains(names, series.name))
        names.push_back(series.name);
  }
  Section section{.id = "scores", .title = "How good did the model get?"};
  for (const std::string& name : names) {
    Figure figure = score_figure(name, request.versions, run::common_unit(work));
    figure.id += fmt::format("-{}", section.parts.size() + 1);
    if (drawable(figure)) section.parts.emplace_back(std::move(figure));
    if (section.parts.size() == most) break;
  }
  if (!section.parts.empty()) page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

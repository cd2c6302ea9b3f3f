// A job over time: each rank's phases under its power, and the step time on the same axis.

#include <algorithm>
#include <cmath>
#include <functional>
#include <set>

#include <fmt/format.h>

#include "analysis/show/report/plot.h"
#include "analysis/show/report/sections.h"
#include "runs/terminal/numbers.h"

namespace parajoule::report {
namespace {

constexpr std::size_t most_power_curves = 8;  // More ranks share one plot of their power.
constexpr std::size_t most_lanes = 24;
constexpr double canvas_width = 1000;

/// Draws plots and lanes below each other, over the seconds since the start of a run.
class TimeChart {
 public:
  explicit TimeChart(double seconds) : seconds_(seconds) {}

  void skip(double pixels) { top_ += pixels; }

  /// The text stands in the left margin, so many pixels below what has been drawn.
  void label(const std::string& text, double below) {
    texts_ += fmt::format("<text x='-6' y='{:.0f}' text-anchor='end'>{}</text>\n", top_ + below + 4,
                          text);
  }

  struct Scale {
    double most, pixels;
    std::string unit;
  };
  /// Draws a line, and shades the range from `low` to `high`. A NaN interrupts the line.
  void plot(const std::vector<Mark>& line, std::vector<Mark> low, const std::vector<Mark>& high,
            const Scale& scale) {
    const auto points = [&](const std::vector<Mark>& marks) {
      std::string text;
      char move = 'M';
      for (const Mark& mark : marks) {
        if (!std::isnan(mark.y))
          text +=
              fmt::format("{}{:.1f} {:.1f}", move, x(mark.x),
                          top_ + scale.pixels * (1 - std::clamp(mark.y / scale.most, 0.0, 1.0)));
        move = std::isnan(mark.y) ? 'M' : 'L';
      }
      return text;
    };
    const std::vector<double> ticks = equal_ticks(0, scale.most);
    for (const double tick : ticks) {
      if (scale.pixels < 80 && tick != ticks.back()) continue;
      const double below = scale.pixels * (1 - tick / scale.most);
      label(fmt::format("{:g} {}", tick, scale.unit), below);
      rule(fmt::format("M0 {:.1f}H{}", top_ + below, canvas_width));
    }
    low.insert(low.end(), high.rbegin(), high.rend());
    std::erase_if(low, [](const Mark& mark) { return std::isnan(mark.y); });
    shapes_ += fmt::format(
        "<path d='{}' opacity='.14'/>\n<path d='{}' fill='none' stroke='currentColor' "
        "stroke-width='1.3' stroke-linejoin='round' vector-effect='non-scaling-stroke'/>\n",
        points(low), points(line));
    top_ += scale.pixels;
  }

  /// Stacks the shares of the activities in each column. Each layer is painted over the higher
  /// ones.
  void lane(const std::vector<run::Attribution>& columns, const std::vector<double>& edges,
            double pixels) {
    std::vector<double> filled(columns.size(), 0);
    std::string layers;
    for (const run::ActivityNames& names : run::activities) {
      std::string path;
      bool is_visible = false;
      long before = 0;
      for (std::size_t i = 0; i < columns.size(); ++i) {
        const double all = columns[i].total().time.count();
        const long under = std::lround(filled[i]);
        if (all > 0) filled[i] += pixels * columns[i][names.activity].time.count() / all;
        const long height = std::lround(filled[i]) > under ? std::lround(filled[i]) : 0;
        is_visible |= height > 0;
        if (height != before) path += fmt::format("H{:.0f}v{}", x(edges[i]), before - height);
        before = height;
      }
      if (!is_visible) continue;
      seen_.insert(names.activity);
      layers.insert(
          0, fmt::format("<path fill='{}' d='M0 {}{}H{:.0f}v{}z'/>", colour_of(names.activity),
                         top_ + pixels, path, x(edges.back()), before));
    }
    shapes_ += "<g shape-rendering='crispEdges'>" + layers + "</g>\n";
    top_ += pixels;
  }

  Drawing finish() {
    const auto [size, unit] = seconds_ > 3 * 3600 ? std::pair(3600, "h")
                              : seconds_ > 300    ? std::pair(60, "min")
                                                  : std::pair(1, "s");
    for (const double tick : equal_ticks(0, seconds_ / size)) {
      rule(fmt::format("M{:.1f} {}v5", x(tick * size), top_));
      texts_ += fmt::format("<text x='{:.1f}%' y='{}' text-anchor='middle'>{:g} {}</text>\n",
                            100 * tick * size / seconds_, top_ + 17, tick, unit);
    }
    Drawing drawing{.height = top_ + 22};
    drawing.elements =
        fmt::format("<svg viewBox='0 0 {} {}' preserveAspectRatio='none'>\n{}</svg>\n{}",
                    canvas_width, drawing.height, shapes_, texts_);
    for (const run::Activity activity : seen_)
      drawing.key.emplace_back(run::names_of(activity).title, colour_of(activity));
    return drawing;
  }

 private:
  double x(double seconds) const { return canvas_width * seconds / seconds_; }
  void rule(const std::string& path) {
    shapes_ += fmt::format(
        "<path d='{}' stroke='currentColor' opacity='.2' vector-effect='non-scaling-stroke'/>\n",
        path);
  }

  double seconds_, top_ = 8;
  std::string shapes_, texts_;
  std::set<run::Activity> seen_;
};

/// The windows of a run, joined into the columns of its timeline.
struct Timeline {
  std::vector<double> edges;  ///< seconds since the start; one more than there are columns
  std::vector<std::vector<run::Attribution>> ranks;
  std::vector<std::vector<Mark>> watts;  ///< of each rank; empty for one without a meter
};

Timeline timeline_of(const run::Run& run) {
  const run::Training& training = *run.training;
  const std::vector<energy::Span>& windows = training.windows;
  // Columns shorter than a few steps would show only where they cut the steps.
  const base::Seconds wanted = std::max(4 * training.step().time, base::Seconds(0.5));
  const double columns = std::clamp(run.wall() / wanted, 50.0,
                                    training.ranks.size() > most_power_curves ? 100.0 : 200.0);
  const auto joined = std::size_t(std::ceil(double(windows.size()) / columns));
  Timeline timeline;
  for (std::size_t i = 0; i < windows.size(); i += joined)
    timeline.edges.push_back((windows[i].begin - windows[0].begin).count());
  timeline.edges.push_back((windows.back().end - windows[0].begin).count());
  for (const run::Rank& rank : training.ranks) {
    auto& own = timeline.ranks.emplace_back(timeline.edges.size() - 1);
    for (std::size_t i = 0; i < rank.timeline.size(); ++i) own[i / joined] += rank.timeline[i];
    std::vector<Mark>& watts = timeline.watts.emplace_back();
    for (std::size_t i = 0; i < own.size() && rank.metered && run.label(); ++i) {
      const double from = timeline.edges[i], to = timeline.edges[i + 1];
      const double mean = own[i].total().energy(*run.label()).value / (to - from);
      watts.insert(watts.end(), {{from, mean}, {to, mean}});
    }
  }
  return timeline;
}

/// The ends of the axes, which the versions of a job share.
struct TimeScales {
  double seconds = 0, watts = 0, step_seconds = 0;
};

void draw_few_ranks(const run::Training& training, const Timeline& timeline, double most_watts,
                    TimeChart& chart) {
  for (std::size_t i = 0; i < timeline.ranks.size(); ++i) {
    if (i > 0) chart.skip(14);
    if (const auto& watts = timeline.watts[i]; !watts.empty() && most_watts > 0)
      chart.plot(watts, {{0, 0}, {timeline.edges.back(), 0}}, watts,
                 {most_watts, timeline.ranks.size() > 4 ? 30.0 : 50.0, "W"});
    chart.label(fmt::format("rank {}", training.ranks[i].rank), 14);
    chart.lane(timeline.ranks[i], timeline.edges, 28);
  }
}

void draw_range_of_power(const Timeline& timeline, double most_watts, TimeChart& chart) {
  std::vector<Mark> mean, low, high;
  double count = 0;
  for (const std::vector<Mark>& watts : timeline.watts) {
    if (watts.empty()) continue;
    if (++count == 1) mean = low = high = watts;
    for (std::size_t i = 0; i < watts.size(); ++i) {
      mean[i].y += (watts[i].y - mean[i].y) / count;
      low[i].y = std::min(low[i].y, watts[i].y);
      high[i].y = std::max(high[i].y, watts[i].y);
    }
  }
  if (count == 0 || most_watts <= 0) return;
  chart.plot(mean, low, high, {most_watts, 110, "W"});
  chart.skip(12);
}

/// The share of the run that two ranks spent on different activities.
double dissimilarity(const std::vector<run::Attribution>& a,
                     const std::vector<run::Attribution>& b) {
  double apart = 0, all = 0;
  for (std::size_t i = 0; i < a.size(); ++i)
    for (const run::ActivityNames& names : run::activities) {
      const double one = a[i][names.activity].time.count(),
                   other = b[i][names.activity].time.count();
      apart += std::abs(one - other);
      all += one + other;
    }
  return all > 0 ? apart / all : 0;
}

/// Returns the place after the last rank of each lane. Lanes part where neighbours differ most, and
/// around the ranks that a finding names.
std::set<std::size_t> ends_of_lanes(const Version& version, const Timeline& timeline) {
  constexpr double visible = 0.1;
  const std::vector<run::Rank>& ranks = version.first->training->ranks;
  std::vector<std::pair<double, std::size_t>> borders;
  for (std::size_t i = 1; i < ranks.size(); ++i) {
    double weight = dissimilarity(timeline.ranks[i - 1], timeline.ranks[i]);
    for (const run::Finding& finding : version.runs.front()->findings)
      if (std::ranges::count(finding.ranks, ranks[i - 1].rank) !=
          std::ranges::count(finding.ranks, ranks[i].rank))
        ++weight;
    // Regular borders show a gradual change across the ranks.
    if (ranks.size() <= most_lanes || i % ((ranks.size() + 7) / 8) == 0) weight += visible;
    if (weight >= visible) borders.emplace_back(weight, i);
  }
  std::ranges::sort(borders, std::greater<>());
  std::set<std::size_t> ends = {ranks.size()};
  for (const auto& [weight, place] : borders)
    if (ends.size() < most_lanes) ends.insert(place);
  return ends;
}

void draw_many_ranks(const Version& version, const Timeline& timeline, TimeChart& chart) {
  const std::vector<run::Rank>& ranks = version.first->training->ranks;
  for (std::size_t begin = 0; const std::size_t end : ends_of_lanes(version, timeline)) {
    std::vector<run::Attribution> columns = timeline.ranks[begin];
    for (std::size_t rank = begin + 1; rank < end; ++rank)
      for (std::size_t i = 0; i < columns.size(); ++i) columns[i] += timeline.ranks[rank][i];
    chart.skip(5);
    chart.label(end - begin == 1 ? fmt::format("rank {}", ranks[begin].rank)
                                 : fmt::format("{}-{}", ranks[begin].rank, ranks[end - 1].rank),
                12);
    chart.lane(columns, timeline.edges, 24);
    begin = end;
  }
}

Figure phases_figure(const Version& version, const Timeline& timeline, const TimeScales& scales) {
  const run::Run& run = *version.first;
  const bool has_few = timeline.ranks.size() <= most_power_curves;
  TimeChart chart(scales.seconds);
  if (has_few) {
    draw_few_ranks(*run.training, timeline, scales.watts, chart);
  } else {
    draw_range_of_power(timeline, scales.watts, chart);
    draw_many_ranks(version, timeline, chart);
  }
  std::string note = fmt::format("Colours show how a rank spent each {}.",
                                 terminal::approximate_time(base::Seconds(timeline.edges[1])));
  if (timeline.ranks.size() > most_lanes)
    note += " Neighbouring ranks that are most alike share a lane.";
  if (run.label())
    note += fmt::format(
        " The line is {} {} power, with an equal part of what the ranks of a node share{}.",
        has_few ? "its" : "a mean rank's", energy::name_of(*run.label()),
        has_few ? "" : "; the shade reaches from the lowest rank to the highest");
  return {.id = "timeline",
          .title = run.label() ? "Power and phases of each rank" : "Phases of each rank",
          .x = "seconds since the start",
          .y = "W",
          .note = note,
          .drawing = chart.finish()};
}

/// A few very long steps, such as the first, would flatten all others.
double highest_step_to_draw(std::vector<run::StepGroup> groups) {
  if (groups.empty()) return 0;
  std::ranges::sort(groups, {}, &run::StepGroup::longest);
  return std::min(groups.back().longest, 2 * groups[(groups.size() - 1) * 95 / 100].longest)
      .count();
}

Figure step_figure(const run::Training& training, const TimeScales& scales) {
  const double factor = scales.step_seconds < 2 ? 1000 : 1;
  Figure figure{.id = "step-time",
                .title = "Step time",
                .x = "seconds since the start",
                .y = "seconds",
                .curves = {{"mean", {}}},
                .note = "Evaluations and checkpoints are left out."};
  std::vector<Mark> means, longest;
  for (std::int64_t before = 0; const run::StepGroup& group : training.step_times) {
    const double at = (group.end - training.windows.front().begin).count();
    figure.curves[0].marks.push_back({at, group.mean.count()});
    const double length = group.mean.count() * double(group.last_step - before);
    before = group.last_step;
    if (means.empty() || at - length - means.back().x > scales.seconds / 100) {  // after a pause
      const Mark resumed{at - length, factor * group.mean.count()};
      if (!means.empty()) longest.push_back(means.back());
      longest.push_back(resumed);
      means.insert(means.end(), {{at, NAN}, resumed});
    }
    means.push_back({at, factor * group.mean.count()});
    longest.push_back({at, factor * group.longest.count()});
  }
  if (training.steps > std::ssize(training.step_times) + 1)
    figure.note +=
        " The line is the mean of neighbouring steps, and the shade reaches to their longest.";
  const base::Seconds most =
      std::ranges::max(training.step_times, {}, &run::StepGroup::longest).longest;
  if (most.count() > scales.step_seconds)
    figure.note +=
        fmt::format(" The longest step, {}, is beyond the scale.", terminal::step_time(most));
  TimeChart chart(scales.seconds);
  chart.plot(means, means, longest, {factor * scales.step_seconds, 120, factor > 1 ? "ms" : "s"});
  figure.drawing = chart.finish();
  return figure;
}

}  // namespace

void add_timelines(const Request& request, Page& page) {
  const std::vector<Version>& versions = request.versions;
  std::vector<Timeline> timelines;
  TimeScales scales;
  for (const Version& version : versions) {
    const run::Run& run = *version.first;
    if (!run.training || run.training->windows.empty() || run.wall() <= base::Seconds(0)) return;
    for (const std::vector<Mark>& watts : timelines.emplace_back(timeline_of(run)).watts)
      for (const Mark& mark : watts) scales.watts = std::max(scales.watts, 1.05 * mark.y);
    scales.seconds = std::max(scales.seconds, timelines.back().edges.back());
    scales.step_seconds =
        std::max(scales.step_seconds, 1.1 * highest_step_to_draw(run.training->step_times));
  }
  Section section{.id = "timeline", .title = "What happened when?"};
  const auto add = [&](Figure figure, std::size_t i) {
    figure.id += fmt::format("-{}", i + 1);
    if (versions.size() > 1) figure.title += ": " + versions[i].name;
    if (versions[i].runs.size() > 1) figure.title += " (first run)";
    section.parts.emplace_back(std::move(figure));
  };
  for (std::size_t i = 0; i < versions.size(); ++i)
    if (versions[i].first->training->has_phases)
      add(phases_figure(versions[i], timelines[i], scales), i);
  for (std::size_t i = 0; i < versions.size(); ++i)
    if (const run::Training& training = *versions[i].first->training;
        training.step_times.size() > 1 && scales.step_seconds > 0)
      add(step_figure(training, scales), i);
  if (!section.parts.empty()) page.sections.push_back(std::move(section));
}

}  // namespace parajoule::report

#include "runs/study/program.h"

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/error.h"
#include "runs/experiment/vocabulary.h"

namespace parajoule::study {
namespace {

/// Finds equal settings among many. What all of them have is compared first, as one text; only
/// those that agree in it are compared by `difference`, which forgives keys that one side does not
/// know.
class Alike {
 public:
  void know(const Settings& settings) {
    if (!any_) {
      for (const auto& [key, held] : settings) common_.insert(key);
      any_ = true;
    }
    std::erase_if(common_, [&](const std::string& key) { return !settings.contains(key); });
  }

  std::string text_of(const Settings& settings) const {
    std::string text;
    for (const std::string& key : common_) text += settings.at(key).value + '\0';
    return text;
  }

 private:
  bool any_ = false;
  std::set<std::string> common_;
};

/// Whether `key` is no option, or an option of something that the settings choose.
bool has_effect(const std::string& key, const Settings& settings) {
  const std::string table = key.substr(0, key.find('.') + 1);
  const auto next = settings.lower_bound(table);
  return table.empty() || (next != settings.end() && next->first.starts_with(table));
}

std::string no_effect_text(const std::string& option) {
  const std::string table = option.substr(0, option.find('.'));
  std::string key = "model or data";
  for (const experiment::ChoiceKey& choice : experiment::vocabulary().choices)
    if (std::ranges::count(choice.alternatives, table, &experiment::Alternative::name) > 0)
      key = choice.key;
  return option + " has no effect without " + key + " = " + table;
}

/// Finds the options that have no effect in any point of their case or axis. A point that differs
/// from another only by such options is refused. The rest get the returned warnings.
std::set<std::string> check_options(const Study& study, std::vector<Point>& points,
                                    const std::vector<Examined>& examined) {
  const auto source = [&](const Point& point, const std::string& key) {
    return std::pair(std::ranges::count(study.axes, key, &Axis::key) > 0 ? "" : point.of_case, key);
  };
  std::set<std::pair<std::string, std::string>> effective;
  for (std::size_t i = 0; i < points.size(); ++i)
    for (const Assignment& said : points[i].set)
      if (has_effect(said.key, examined[i].settings)) effective.insert(source(points[i], said.key));
  using Options = std::map<std::string, std::string>;
  std::multimap<Options, std::size_t> by_unused;  // Points without such options come first.
  for (std::size_t i = 0; i < points.size(); ++i) {
    Options unused;
    for (const Assignment& said : points[i].set)
      if (!effective.contains(source(points[i], said.key))) unused[said.key] = said.value;
    if (points[i].refused.empty() && examined[i].refused.empty()) by_unused.emplace(unused, i);
  }
  std::map<std::string, Options> first_with_values;
  std::set<std::string> warnings;
  for (const auto& [unused, i] : by_unused) {
    std::string values;
    for (const auto& [key, held] : examined[i].settings) values += held.value + '\0';
    if (first_with_values.try_emplace(values, unused).first->second != unused)
      points[i].refused = no_effect_text(unused.begin()->first);
    else
      for (const auto& [key, value] : unused) warnings.insert(no_effect_text(key));
  }
  return warnings;
}

/// Points that turn out to be the same runs become one, which belongs to all their series.
std::vector<Run> configurations(const Study& study, const std::vector<Point>& points,
                                const std::vector<Examined>& examined, const Alike& alike) {
  std::vector<Run> distinct;
  std::multimap<std::string, std::size_t> places;
  for (std::size_t i = 0; i < points.size(); ++i) {
    if (!points[i].refused.empty() || !examined[i].refused.empty()) continue;
    const Settings& settings = examined[i].settings;
    const std::string text = alike.text_of(settings);
    const auto [begin, end] = places.equal_range(text);
    const auto same = std::find_if(begin, end, [&](const auto& place) {
      return !difference(distinct[place.second].settings, settings);
    });
    if (same == end) {
      Run run{.study = study.name,
              .point = points[i],
              .configuration = distinct.size(),
              .set = study.set,
              .settings = settings,
              .simulated = examined[i].simulated};
      run.set.insert(run.set.end(), points[i].set.begin(), points[i].set.end());
      for (const auto& [key, value] : examined[i].earlier_defaults) run.set.push_back({key, value});
      places.emplace(text, distinct.size());
      distinct.push_back(std::move(run));
      continue;
    }
    std::vector<std::string>& all = distinct[same->second].point.series;
    for (const std::string& series : points[i].series)
      if (std::ranges::find(all, series) == all.end()) all.push_back(series);
    std::vector<std::string>& roles = distinct[same->second].point.roles;
    for (const std::string& role : points[i].roles)
      if (std::ranges::count(roles, role) == 0) roles.push_back(role);
  }
  return distinct;
}

std::vector<Point> refused(const std::vector<Point>& points,
                           const std::vector<Examined>& examined) {
  std::vector<Point> all;
  for (std::size_t i = 0; i < points.size(); ++i) {
    Point point = points[i];
    if (point.refused.empty()) point.refused = examined[i].refused;
    if (!point.refused.empty()) all.push_back(std::move(point));
  }
  return all;
}

/// The runs on disk, each of which is taken out once.
class Kept {
 public:
  Kept(std::vector<Run> runs, const Alike& alike) : runs_(std::move(runs)), alike_(alike) {
    for (std::size_t i = 0; i < runs_.size(); ++i)
      places_.emplace(std::pair(runs_[i].repeat, alike.text_of(runs_[i].settings)), i);
  }

  /// Gives the run its folder, if it is there.
  void find_folder(Run& run) {
    const auto [begin, end] =
        places_.equal_range(std::pair(run.repeat, alike_.text_of(run.settings)));
    const auto found = std::find_if(begin, end, [&](const auto& place) {
      return !difference(runs_[place.second].settings, run.settings);
    });
    if (found == end) return;
    run.folder = runs_[found->second].folder;
    run.record = runs_[found->second].record;
    run.diverged = runs_[found->second].diverged;
    places_.erase(found);
  }

  /// In their order.
  std::vector<Run> rest() && {
    std::set<std::size_t> left;
    for (const auto& [key, place] : places_) left.insert(place);
    std::vector<Run> rest;
    for (const std::size_t place : left) rest.push_back(std::move(runs_[place]));
    return rest;
  }

 private:
  std::vector<Run> runs_;
  const Alike& alike_;
  std::multimap<std::pair<std::int64_t, std::string>, std::size_t> places_;
};

/// What the study now has in the place of an old run.
Difference change(const Run& old, const std::vector<Run>& runs) {
  for (const Run& run : runs)
    if (run.point.set == old.point.set && run.point.trains != old.settings.contains("train"))
      if (auto changed = difference(old.settings, run.settings)) return *changed;
  return {};
}

}  // namespace

Program program(const Study& study, std::vector<Point> points,
                const std::vector<Examined>& examined, std::vector<Run> kept) {
  base::ensure(points.size() == examined.size(), "every point has been examined");
  const std::set<std::string> warnings = check_options(study, points, examined);
  Alike alike;
  for (std::size_t i = 0; i < points.size(); ++i)
    if (points[i].refused.empty() && examined[i].refused.empty()) alike.know(examined[i].settings);
  for (const Run& run : kept) alike.know(run.settings);
  const std::vector<Run> once = configurations(study, points, examined, alike);
  Kept on_disk(std::move(kept), alike);
  Program program{
      .refused = refused(points, examined), .runs = {}, .earlier = {}, .warnings = warnings};
  for (const Turn& turn : order(once.size(), study.repeats, study.order_seed)) {
    Run run = once[turn.point];
    run.repeat = turn.repeat;
    on_disk.find_folder(run);
    program.runs.push_back(std::move(run));
  }
  for (Run& old : std::move(on_disk).rest()) {
    const Difference changed = change(old, program.runs);
    auto group = std::ranges::find(program.earlier, changed, &Earlier::changed);
    if (group == program.earlier.end())
      group = program.earlier.insert(group, {.runs = {}, .changed = changed});
    group->runs.push_back(std::move(old));
  }
  return program;
}

}  // namespace parajoule::study

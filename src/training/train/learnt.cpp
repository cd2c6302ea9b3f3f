#include "training/train/learnt.h"

#include <algorithm>
#include <cstdint>
#include <sstream>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/error.h"
#include "base/text.h"
#include "training/data/following.h"
#include "training/data/text.h"

namespace parajoule::train {
namespace {

// Names in the archive. What is below `settings` must be equal.
constexpr std::string_view settings = "settings";
constexpr std::string_view means = "means";
constexpr std::string_view deviations = "deviations";

std::vector<double> of_each(const std::vector<weather::Variable>& variables,
                            double weather::Variable::*number) {
  std::vector<double> values;
  for (const weather::Variable& variable : variables) values.push_back(variable.*number);
  return values;
}

/// Long lists from their first difference on.
std::pair<std::string, std::string> where_they_part(std::string_view one, std::string_view other) {
  constexpr std::size_t most = 60;
  if (std::max(one.size(), other.size()) > most) {
    const auto at = std::size_t(std::ranges::mismatch(one, other).in1 - one.begin());
    const std::size_t begin = one.substr(0, at).rfind(", ");
    if (begin != one.npos) {
      one.remove_prefix(begin + 2);
      other.remove_prefix(begin + 2);
    }
  }
  return {base::shown(one, most), base::shown(other, most)};
}

/// The options of data sets that determine how an image is prepared for evaluation.
constexpr const char* preprocessing[] = {"size",      "resize",      "mean",
                                         "deviation", "orientation", "background"};

void keep_shape(base::Archive& kept, const data::Shape& shape) {
  const std::int64_t sizes[] = {shape.channels, shape.height, shape.width};
  kept.put("shape", std::span<const std::int64_t>(sizes));
}

base::Archive images_of(const experiment::Choice& data_set, const data::Pictures& pictures) {
  base::Archive kept;
  kept.put("data", std::string_view(data_set.name));
  std::string classes;  // a name may contain anything but a zero byte
  for (const std::string& name : pictures.class_names()) (classes += name) += '\0';
  kept.put("classes", std::string_view(classes));
  const auto& options = data_set.settings.entries();
  for (const char* key : preprocessing)
    if (const auto option = options.find(key); option != options.end())
      kept.put(key, std::string_view(base::written(option->second.value)));
  return kept;
}

}  // namespace

base::Archive learnt_by(const experiment::Choice& model) {
  base::Archive kept;
  kept.put(fmt::format("{}.model", settings), std::string_view(model.name));
  for (const auto& [key, entry] : model.settings.entries())
    kept.put(fmt::format("{}.{}.{}", settings, model.name, key),
             std::string_view(base::written(entry.value)));
  return kept;
}

base::Archive learnt_by(const experiment::Experiment& experiment, const data::Dataset& data) {
  base::Archive kept = learnt_by(experiment.model);
  const auto keep = [&](std::string_view key, std::string_view value) {
    kept.put(fmt::format("{}.{}", settings, key), value);
  };
  if (const auto* weather = dynamic_cast<const data::Following*>(&data.whole())) {
    const std::vector<weather::Variable>& variables = weather->series().grid().variables;
    std::vector<std::string> names;
    for (const weather::Variable& variable : variables) names.push_back(variable.name);
    keep("variables", fmt::format("{}", fmt::join(names, ", ")));
    std::vector<double> mean = of_each(variables, &weather::Variable::mean);
    std::vector<double> deviation = of_each(variables, &weather::Variable::deviation);
    keep_shape(kept, data.shape());
    kept.put(means, base::Vector(std::span(mean)));
    kept.put(deviations, base::Vector(std::span(deviation)));
  }
  if (const auto* pictures = dynamic_cast<const data::Pictures*>(&data.whole())) {
    keep("classes", fmt::format("{}", fmt::join(pictures->class_names(), ", ")));
    keep_shape(kept, data.shape());
    kept.nest("images", images_of(experiment.data, *pictures));
  }
  if (dynamic_cast<const data::Text*>(&data.whole())) {
    keep("data", experiment.data.name);
    keep_shape(kept, data.shape());
    kept.put("vocabulary", data.outputs());
  }
  return kept;
}

std::string difference(const base::Archive& then, const base::Archive& now) {
  const base::Archive before = then.part(settings);
  const base::Archive after = now.part(settings);
  std::vector<std::string> changed;
  for (const auto& [key, entry] : after.entries()) {
    if (!before.holds(key) || before.text(key) == after.text(key)) continue;
    const auto [was, is] = where_they_part(before.text(key), after.text(key));
    changed.push_back(fmt::format("{} was {} and is now {}", key, was, is));
  }
  return fmt::format("{}", fmt::join(changed, ", "));
}

bool unchanged(const base::Archive& then, const base::Archive& now) {
  return std::ranges::all_of(then.entries(), [&](const auto& kept) {
    return now.holds(kept.first) && now.entries().at(kept.first) == kept.second;
  });
}

std::optional<LearntImages> learnt_images(const base::Archive& then) {
  const base::Archive kept = then.part("images");
  if (kept.entries().empty()) return std::nullopt;
  const std::vector<std::int64_t> shape = then.wholes("shape");
  if (shape.size() != 3 || std::ranges::min(shape) < 1)
    throw base::Error(base::Fault::input, "the checkpoint has an invalid shape of images");
  LearntImages images{.data_set = kept.text("data"),
                      .shape = {shape[0], shape[1], shape[2]},
                      .classes = {},
                      .preprocessing = {}};
  std::istringstream classes(kept.text("classes"));
  for (std::string name; std::getline(classes, name, '\0');) images.classes.push_back(name);
  for (const char* key : preprocessing)
    if (kept.holds(key)) images.preprocessing[key] = kept.text(key);
  return images;
}

LearntText learnt_text(const base::Archive& then) {
  return {then.part(settings).text("data") == "text", then.whole("vocabulary")};
}

std::vector<weather::Variable> as_learnt(const base::Archive& then,
                                         std::vector<weather::Variable> variables) {
  if (!then.holds(means)) return variables;
  std::vector<double> mean(variables.size()), deviation(variables.size());
  then.get(means, base::Vector(std::span(mean)));
  then.get(deviations, base::Vector(std::span(deviation)));
  for (std::size_t i = 0; i < variables.size(); ++i) {
    variables[i].mean = mean[i];
    variables[i].deviation = deviation[i];
  }
  return variables;
}

}  // namespace parajoule::train

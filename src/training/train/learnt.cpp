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
#include "training/nn/catalog.h"
#include "training/nn/forecast.h"

namespace parajoule::train {
namespace {

// Names in the archive. What is below `settings` must be equal.
constexpr std::string_view settings = "settings";
constexpr std::string_view means = "means";
constexpr std::string_view deviations = "deviations";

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

void keep_setting(base::Archive& kept, std::string_view key, std::string_view value) {
  kept.put(fmt::format("{}.{}", settings, key), value);
}

class ClassesOfPictures final : public Objective {
 public:
  explicit ClassesOfPictures(const data::Pictures& pictures) : pictures_(pictures) {}
  nn::Output output() const override { return nn::Output::classes; }
  std::unique_ptr<nn::Task> task() const override {
    return nn::classification(int(pictures_.outputs()));
  }

  void describe(const experiment::Choice& data_set, base::Archive& kept) const override {
    keep_setting(kept, "classes", fmt::format("{}", fmt::join(pictures_.class_names(), ", ")));
    base::Archive images;
    images.put("data", std::string_view(data_set.name));
    std::string classes;  // a name may contain anything but a zero byte
    for (const std::string& name : pictures_.class_names()) (classes += name) += '\0';
    images.put("classes", std::string_view(classes));
    const auto& options = data_set.settings.entries();
    for (const char* key : preprocessing)
      if (const auto option = options.find(key); option != options.end())
        images.put(key, std::string_view(base::written(option->second.value)));
    kept.nest("images", images);
  }

 private:
  const data::Pictures& pictures_;
};

class NextStates final : public Objective {
 public:
  explicit NextStates(const data::Following& states) : states_(states) {}
  nn::Output output() const override { return nn::Output::fields; }
  std::unique_ptr<nn::Task> task() const override {
    return nn::forecast(fields_of(series()->grid()), passes());
  }
  std::int64_t passes() const override { return states_.steps(); }
  const weather::Series* series() const override { return &states_.series(); }

  void describe(const experiment::Choice&, base::Archive& kept) const override {
    std::vector<std::string> names;
    std::vector<double> mean, deviation;
    for (const weather::Variable& variable : series()->grid().variables) {
      names.push_back(variable.name);
      mean.push_back(variable.mean);
      deviation.push_back(variable.deviation);
    }
    keep_setting(kept, "variables", fmt::format("{}", fmt::join(names, ", ")));
    kept.put(means, base::Vector(std::span(mean)));
    kept.put(deviations, base::Vector(std::span(deviation)));
  }

 private:
  const data::Following& states_;
};

class NextTokens final : public Objective {
 public:
  explicit NextTokens(const data::Text& text) : text_(text) {}
  nn::Output output() const override { return nn::Output::tokens; }
  std::unique_ptr<nn::Task> task() const override { return nn::next_token(); }

  void describe(const experiment::Choice& data_set, base::Archive& kept) const override {
    keep_setting(kept, "data", data_set.name);
    kept.put("vocabulary", text_.outputs());
  }

 private:
  const data::Text& text_;
};

}  // namespace

std::unique_ptr<Objective> objective_of(const data::Dataset& dataset) {
  const data::Dataset& whole = dataset.whole();
  if (const auto* states = dynamic_cast<const data::Following*>(&whole))
    return std::make_unique<NextStates>(*states);
  if (const auto* text = dynamic_cast<const data::Text*>(&whole))
    return std::make_unique<NextTokens>(*text);
  return std::make_unique<ClassesOfPictures>(dynamic_cast<const data::Pictures&>(whole));
}

void cut_for_model(const experiment::Experiment& experiment, data::Dataset& dataset) {
  auto* const text = dynamic_cast<data::Text*>(&dataset);
  const experiment::Choice& model = experiment.model;
  if (!text || nn::model(model.name).usual.output != nn::Output::tokens) return;
  text->cut(model.settings.whole("context"), model.settings.whole("vocabulary"));
  constexpr std::int64_t quickly_read = 4'000'000;
  if (experiment.on_bad_sample == experiment::OnBadSample::abort) text->scan(quickly_read);
}

nn::Fields fields_of(const weather::Grid& grid) {
  nn::Fields fields{.variables = {},
                    .latitudes = grid.latitudes,
                    .width = std::int64_t(grid.longitudes.size()),
                    .mask = grid.mask,
                    .climatology = grid.climatology};
  for (const weather::Variable& variable : grid.variables)
    fields.variables.push_back(
        {.name = variable.name, .unit = variable.unit, .deviation = variable.deviation});
  return fields;
}

base::Archive learnt_by(const experiment::Choice& model) {
  base::Archive kept;
  keep_setting(kept, "model", model.name);
  for (const auto& [key, entry] : model.settings.entries())
    keep_setting(kept, fmt::format("{}.{}", model.name, key), base::written(entry.value));
  return kept;
}

base::Archive learnt_by(const experiment::Experiment& experiment, const data::Dataset& data) {
  base::Archive kept = learnt_by(experiment.model);
  const data::Shape shape = data.shape();
  const std::int64_t sizes[] = {shape.channels, shape.height, shape.width};
  kept.put("shape", std::span<const std::int64_t>(sizes));
  objective_of(data)->describe(experiment.data, kept);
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

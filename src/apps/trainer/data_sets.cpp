#include "apps/trainer/data_sets.h"

#include <iostream>
#include <memory>

#include <fmt/format.h>

#include "apps/cli/listing.h"
#include "apps/trainer/weather_files.h"
#include "base/error.h"
#include "base/text.h"
#include "metering/meter/machine.h"
#include "runs/experiment/wishes.h"
#include "runs/launch/exit_status.h"
#include "training/data/appearance.h"
#include "training/data/catalog.h"
#include "training/data/check.h"
#include "training/data/prepare.h"
#include "training/data/text.h"
#include "training/weather/new_folder.h"

namespace parajoule::trainer {
namespace {

struct Part {
  std::string_view name;
  data::Split split;
};
constexpr Part parts[] = {{"training", data::Split::training},
                          {"validation", data::Split::validation}};

/// One part of a data set: its line, and the lines of what is bad. Gives the number of those.
std::size_t check_part(const data::Pictures& dataset, std::string_view name) {
  const data::Shape shape = dataset.shape();
  const data::Checked checked = data::check(dataset, meter::usable_cores());
  for (const auto& finding : checked.bad)
    std::cout << fmt::format("bad: {}\n", base::one_line(finding.what));
  constexpr std::int64_t most_examined = 2000;
  for (const std::string& line : data::appearance_warnings(dataset, most_examined))
    std::cout << fmt::format("warning: {}\n", base::one_line(line));
  std::cout << fmt::format(
      "{}: {} samples of {}x{}x{} in {} classes, {} bad, {} damaged but "
      "readable\n",
      name, checked.samples, shape.channels, shape.height, shape.width, dataset.classes(),
      checked.bad.size(), checked.damaged.size());
  return checked.bad.size();
}

int check_text(const data::Kind& kind, const base::Settings& settings) {
  for (const Part& part : parts) {
    const auto set = kind.open(settings, part.split);
    auto& text = dynamic_cast<data::Text&>(*set);
    text.cut(1, INT64_MAX);
    std::cout << fmt::format("{}: {} tokens, the largest is {}\n", part.name, text.tokens(),
                             text.scan(text.tokens()));
  }
  return launch::done;
}

}  // namespace

bool is_text(const std::string& name) { return name == "text" || name == "tokens"; }

std::string shown_data_sets(const std::string& name) {
  if (!name.empty()) {
    const data::Kind& kind = data::kind(name);
    return cli::explained({kind.name, kind.summary, "", kind.options}, "data");
  }
  std::vector<experiment::Alternative> entries;
  for (const auto& kind : data::kinds()) {
    entries.push_back({kind.name, kind.summary, "", kind.options});
  }
  return cli::list_of(entries);
}

int check_data(const DataWords& words) {
  if (is_weather(words.name)) return check_weather_files(words);
  const data::Kind& kind = data::kind(words.name);
  const base::Settings settings = experiment::settings_of(kind.name, kind.options, words.set);
  if (is_text(words.name)) return check_text(kind, settings);
  std::size_t bad = 0;
  std::vector<std::unique_ptr<data::Pictures>> sets;
  for (const Part& part : parts) {
    sets.push_back(kind.pictures(settings, part.split));
    bad += check_part(*sets.back(), part.name);
  }
  data::need_alike(*sets[0], *sets[1]);
  return bad == 0 ? launch::done : launch::wrong_usage;
}

int prepare_data(const DataWords& words) {
  if (is_weather(words.name)) return prepare_weather_files(words);
  const data::Kind& kind = data::kind(words.name);
  const base::Settings settings = experiment::settings_of(kind.name, kind.options, words.set);
  weather::NewFolder made(words.folder);
  for (const Part& part : parts) {
    const auto dataset = kind.pictures(settings, part.split);
    const char* const name = part.split == data::Split::training ? "train" : "val";
    const auto count =
        data::write_image_folder(*dataset, made.path() / name,
                                 {.quality = words.quality.value_or(95), .samples = words.samples});
    const bool some = count < dataset->classes();
    std::cout << fmt::format("{}/{}: {} pictures{}\n", words.folder, name, count,
                             some ? fmt::format(", one of each of the first {} classes; --samples "
                                                "{} takes some of all",
                                                count, dataset->classes())
                                  : "");
  }
  made.keep("train");
  std::cout << fmt::format("to train on them: data = \"images\" and [images] folder = \"{}\"\n",
                           words.folder);
  return launch::done;
}

}  // namespace parajoule::trainer

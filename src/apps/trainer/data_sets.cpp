#include <algorithm>
#include <iostream>
#include <memory>

#include <fmt/format.h>
#include <unistd.h>

#include "apps/cli/listing.h"
#include "apps/trainer/commands.h"
#include "apps/trainer/tokenizer.h"
#include "base/error.h"
#include "base/isolated.h"
#include "base/text.h"
#include "metering/meter/machine.h"
#include "runs/experiment/wishes.h"
#include "runs/launch/exit_status.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"
#include "training/data/appearance.h"
#include "training/data/catalog.h"
#include "training/data/check.h"
#include "training/data/fingerprint.h"
#include "training/data/prepare.h"
#include "training/data/text.h"
#include "training/weather/new_folder.h"
#include "training/weather/packaged_weather.h"
#include "training/weather/series_index.h"
#include "training/weather/time_text.h"
#include "training/weather/weather.h"

namespace parajoule::trainer {
namespace {

std::string written(const weather::Timeline& timeline, std::int64_t step) {
  return weather::written(weather::after(timeline.begin, timeline.interval, step));
}

/// The first few, and how many more there are.
std::string steps_left_out(const weather::Weather& weather) {
  constexpr std::size_t most = 4;
  const auto& steps = weather.left_out;
  if (steps.empty()) return "no step is left out\n";
  std::string text =
      fmt::format("left out because values are missing: {} of {} steps: ", steps.size(),
                  weather.timeline.steps);
  for (std::size_t i = 0; i < std::min(steps.size(), most); ++i)
    text += (i == 0 ? "" : ", ") + written(weather.timeline, steps[i]);
  if (steps.size() > most) text += fmt::format(" and {} more", steps.size() - most);
  return text + "\n";
}

std::string variables_table(const weather::Weather& weather) {
  using enum terminal::Table::Align;
  terminal::Table table({{"variable", left},
                         {"unit", left},
                         {"mean", right},
                         {"deviation", right},
                         {"min", right},
                         {"max", right},
                         {"missing steps", right},
                         {"fill values", right},
                         {"NaN", right},
                         {"masked cells", right}});
  for (const weather::Weather::Found& found : weather.found) {
    const weather::Surveyed& values = found.surveyed;
    const auto number = [&](double value) {
      return values.values == 0 ? "" : terminal::rounded(value);
    };
    table.add({found.variable.name, found.variable.unit, number(values.mean),
               number(values.deviation), number(values.least), number(values.most),
               std::to_string(values.absent), std::to_string(values.marked),
               std::to_string(values.not_a_number), std::to_string(found.masked)});
  }
  return table.text(terminal::look_of(STDOUT_FILENO));
}

std::string text_of(const weather::Weather& weather) {
  const weather::Timeline& times = weather.timeline;
  std::string text = fmt::format(
      "{} steps of {}, {} to {}\n{} latitudes, {} to {} degrees north; {} longitudes, {} to {} "
      "degrees east\n\n{}mean, deviation, min and max are those of the training "
      "period\n\n",
      times.steps, times.interval.text(), written(times, 0), written(times, times.steps - 1),
      weather.latitudes.size(), weather.latitudes.front(), weather.latitudes.back(),
      weather.longitudes.size(), weather.longitudes.front(), weather.longitudes.back(),
      variables_table(weather));
  text += steps_left_out(weather);
  constexpr std::string_view names[] = {"training", "validation", "test"};
  for (const weather::Weather::Part& part : weather.parts)
    if (part.states > 0)
      text += fmt::format("{}: {} states, {} pairs of consecutive states\n",
                          names[std::size_t(part.period)], part.states, part.pairs);
  for (const std::string& remark : weather.remarks) text += remark + "\n";
  return text;
}

struct Packaged {
  std::string_view name;
  std::string_view folder;
  base::Settings (*settings)(const std::filesystem::path& folder);
};
constexpr Packaged all_packaged[] = {
    {"storm", weather::storm_folder, weather::storm_settings},
    {"navy_winds", weather::navy_winds_folder, weather::navy_winds_settings}};

base::Settings settings_in(const DataWords& words) {
  for (const Packaged& set : all_packaged) {
    if (set.name != words.name) continue;
    const base::Option folder{.name = "folder",
                              .kind = base::Option::Kind::word,
                              .fallback = set.folder,
                              .help = "of its files"};
    return set.settings(
        experiment::settings_of(set.name, std::span(&folder, 1), words.set).word("folder"));
  }
  return experiment::settings_of("weather", weather::weather_options(), words.set);
}

/// Whether the data set of that name is one of weather.
bool is_weather(std::string_view name) {
  return name == "weather" ||
         std::ranges::find(all_packaged, name, &Packaged::name) != std::end(all_packaged);
}

/// Looks at every value of files of weather. Prints what is there and what is missing; gives the
/// exit status: 2 if training on them could only fail.
int check_weather_files(const DataWords& words) {
  const base::Settings settings = settings_in(words);
  const std::string text = base::isolated([&](const base::NowReading& reading) {
    const weather::Weather weather = weather::check_weather(settings, reading);
    std::string bad;
    for (const std::string& obstacle : weather.obstacles()) bad += "bad: " + obstacle + "\n";
    return bad + text_of(weather);
  });
  std::cout << text;
  return text.starts_with("bad: ") ? launch::wrong_usage : launch::done;
}

/// The same, and writes the folder that training reads.
int prepare_weather_files(const DataWords& words) {
  const base::Settings settings = settings_in(words);
  weather::NewFolder folder(words.folder);
  std::cout << base::isolated([&](const base::NowReading& reading) {
    return text_of(weather::prepare_weather(settings, folder.path(), reading));
  });
  folder.keep(weather::series_index_name);
  std::cout << fmt::format("to train on them: data = \"weather\" and [weather] folder = \"{}\"\n",
                           words.folder);
  return launch::done;
}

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

/// Prints the warnings of these sets.
std::vector<data::Text> open_texts(const data::Kind& kind, const base::Settings& settings,
                                   std::span<const Part> sets = parts) {
  std::vector<data::Text> texts;
  for (const Part& part : sets) {
    texts.push_back(dynamic_cast<data::Text&&>(*kind.open(settings, part.split)));
    for (const std::string& line : texts.back().warnings(INT64_MAX))
      std::cout << fmt::format("warning: {}\n", base::one_line(line));
  }
  if (texts.size() > 1) data::need_distinct(texts[0], texts[1]);
  return texts;
}

int check_text(const data::Kind& kind, const base::Settings& settings) {
  for (const Part* part = parts; data::Text& text : open_texts(kind, settings)) {
    text.cut(1, INT64_MAX);
    std::cout << fmt::format("{}: {} tokens, the largest is {}\n", part++->name, text.tokens(),
                             text.scan(text.tokens()));
  }
  return launch::done;
}

int prepare_text(const DataWords& words) {
  if (words.tokenizer.empty() || !is_text(words.name))
    throw base::Error(base::Fault::usage,
                      "--tokenizer is needed for text, and only for text: parajoule data prepare "
                      "text DIR --set path=book.txt --tokenizer tokenizer.json");
  const data::Kind& kind = data::kind("text");
  const base::Settings settings = experiment::settings_of(kind.name, kind.options, words.set);
  const TokenizerFiles tokenizer(named_tokenizer(words.tokenizer));
  const std::filesystem::path folder = words.folder;
  const bool validates = !settings.word("validation").empty();
  const std::vector<data::Text> texts =
      open_texts(kind, settings, std::span(parts).first(validates ? 2 : 1));
  if (const std::string warning = tokenizer.warning(); !warning.empty())
    std::cout << fmt::format("warning: {}\n", base::one_line(warning));
  std::vector<Corpus> corpora;
  for (const data::Text& text : texts)
    if (const Corpus& added = corpora.emplace_back(corpus_of(text.part().files));
        !added.warning.empty())
      std::cout << fmt::format("warning: {}\n", base::one_line(added.warning));
  weather::NewFolder made(folder);
  const auto write = [&](const Corpus& corpus, const char* name) {
    std::cout << std::flush;
    const std::string said = write_tokens(tokenizer, corpus, made.path() / name);
    std::cout << fmt::format("{}: {}\n", (folder / name).string(), said);
    return (folder / name).string();
  };
  std::string keys = fmt::format("path = \"{}\"", write(corpora[0], "train.npy"));
  if (validates) keys += fmt::format(", validation = \"{}\"", write(corpora[1], "val.npy"));
  tokenizer.copy_to(made.path());
  made.keep("train.npy");
  std::cout << fmt::format("to train on them: data = \"tokens\" and [tokens] {}\n", keys);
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
  data::need_trainable(*sets[0], *sets[1]);
  return bad == 0 ? launch::done : launch::wrong_usage;
}

int prepare_data(const DataWords& words) {
  if ((words.samples || words.quality) && (is_weather(words.name) || is_text(words.name)))
    throw base::Error(base::Fault::usage, fmt::format("{}: only pictures have this option",
                                                      words.samples ? "--samples" : "--quality"));
  if (is_text(words.name) || !words.tokenizer.empty()) return prepare_text(words);
  if (is_weather(words.name)) return prepare_weather_files(words);
  const data::Kind& kind = data::kind(words.name);
  const base::Settings settings = experiment::settings_of(kind.name, kind.options, words.set);
  weather::NewFolder made(words.folder);
  for (const Part& part : parts) {
    const auto dataset = kind.pictures(settings, part.split);
    data::need_visible(*dataset);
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

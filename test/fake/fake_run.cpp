#include "fake_run.h"

#include <chrono>
#include <sstream>
#include <string_view>
#include <thread>

#include "metering/store/record.h"
#include "runs/experiment/wishes.h"
#include "runs/study/settings.h"

namespace parajoule::cli {
namespace {

using namespace std::chrono_literals;

void add_assignment(const std::string& text, std::map<std::string, std::string>& settings) {
  const experiment::Assignment said = experiment::assignment_in(text);
  settings[(said.table.empty() ? "" : said.table + ".") + said.key] = said.value;
}

void add_rows(const std::map<std::string, std::string>& settings, store::Record& record) {
  for (const auto& [key, value] : settings)
    record.add(store::Setting{.key = key, .value = value, .origin = "command line"});
  record.add(
      store::Node{.node = 0, .boot_id = "b00t", .host = "n01", .cpus = 2, .memory_bytes = 1});
  record.add(store::Source{{.device = "package-0",
                            .device_kind = "cpu",
                            .quantity = store::Quantity::energy,
                            .unit = "joules",
                            .label = store::Label::measured,
                            .covers = "cpu package 0"},
                           0,
                           0});
  record.add(store::Step{.rank = 0,
                         .step = 0,
                         .seconds = base::Seconds(60),
                         .samples = 64,
                         .loss = 0.5,
                         .sent_bytes = 0,
                         .waited = base::Seconds(0)});
  const store::Reading readings[] = {{.source = 0, .seconds = base::Seconds(0), .value = 0},
                                     {.source = 0, .seconds = base::Seconds(60), .value = 3600}};
  record.add(readings);
}

}  // namespace

std::map<std::string, std::string> fake_settings(int count, char** words) {
  constexpr std::string_view set = "--set=";
  std::map<std::string, std::string> settings;
  for (int i = 1; i < count; ++i)
    if (const std::string word = words[i]; word.starts_with(set))
      add_assignment(word.substr(set.size()), settings);
  return settings;
}

std::string fake_examination(int count, char** words) {
  constexpr std::string_view point = "--point=";
  std::vector<study::Examined> all;
  for (int i = 1; i < count; ++i) {
    const std::string word = words[i];
    if (!word.starts_with(point)) continue;
    auto settings = fake_settings(count, words);
    std::istringstream lines(word.substr(point.size()));
    for (std::string line; std::getline(lines, line);)
      if (!line.empty()) add_assignment(line, settings);
    study::Examined examined;
    if (settings["ranks"] == "3") examined.refused = "--set: ranks = 3: too many";
    for (const auto& [key, value] : settings) examined.settings[key] = {value, false};
    all.push_back(examined);
  }
  return study::written(all);
}

bool fake_run(const std::map<std::string, std::string>& settings, int milliseconds,
              const std::function<bool()>& stopped) {
  store::Record record({.folder = settings.at("records"),
                        .name = settings.at("name"),
                        .version = "1",
                        .command = "parajoule train"});
  add_rows(settings, record);
  for (int waited = 0; waited < milliseconds; ++waited) {
    if (stopped()) {
      record.finish(store::State::stopped);
      return false;
    }
    std::this_thread::sleep_for(1ms);
  }
  record.finish(store::State::done);
  return true;
}

}  // namespace parajoule::cli

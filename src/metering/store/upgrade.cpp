#include "metering/store/upgrade.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <set>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/json.h"
#include "base/secrets.h"
#include "base/upgrade_settings.h"
#include "metering/store/schema.h"
#include "metering/store/settings.h"
#include "metering/store/source_settings.h"

namespace parajoule::store {
namespace {

using nlohmann::json;

void mask_secrets(std::vector<Setting>& settings) {
  for (Setting& setting : settings)
    // The settings of processes and rounds are many, and hold no text of the user's.
    if (!setting.key.starts_with("process.") && !setting.key.starts_with("saving.round."))
      setting.value = base::without_secrets(setting.value);
}

void add_missing_members(json& object, const json& members) {
  for (const auto& [name, value] : members.items()) object.emplace(name, value);
}

void complete_saving_round(json& windows) {
  static const json of_window = {{"depth", 0}, {"rests", false}};
  static const json of_node = {{"node", ""}, {"cut_off", 0},      {"interrupted", 0},
                               {"work", 0},  {"settled_work", 0}, {"waits", json::array()},
                               {"cycle", 1}, {"burst", 0},        {"data_wait", 0},
                               {"noise", 0}, {"filled", 1}};
  for (json& window : windows) {
    add_missing_members(window, of_window);
    for (json& node : window.at("nodes")) add_missing_members(node, of_node);
  }
}

void complete_saving_sums(json& sums) {
  add_missing_members(sums, {{"resting_seconds", 0}, {"rests", false}});
  for (const char* ledger : {"time", "measured", "gpus", "modelled"})
    sums.at(ledger).at("terms").emplace("loader_error", 0);
}

void complete_saving(Setting& setting) try {
  const bool is_round = setting.key.starts_with("saving.round.");
  if (!is_round && setting.key != "saving.later.sums") return;
  json value = base::parse_json_or_throw(setting.value);
  is_round ? complete_saving_round(value) : complete_saving_sums(value);
  setting.value = base::json_text(value);
} catch (const json::exception&) {
  return;  // Its reader counts it as damaged.
}

void add_implied_settings(const Run& run, const std::vector<Source>& stored_sources,
                          std::vector<Setting>& settings) {
  std::set<std::string> keys;
  for (const Setting& setting : settings) keys.insert(setting.key);
  const auto imply = [&](const std::string& key, const std::string& value) {
    if (!keys.contains(key)) settings.push_back({key, value, std::string(implied_origin)});
  };
  if (run.kind == Kind::run || find(settings, "rehearsal.trained") == "true") {
    base::SettingTexts texts;
    for (const Setting& setting : settings) texts[setting.key] = setting.value;
    for (const auto& [key, value] : base::implied_settings(texts, base::WantedKeys::all))
      imply(key, value);
  }
  // The releases up to 0.3.0 all called themselves 0.1.0.
  if (run.version == "0.1.0" && keys.contains("rehearsal.device_memory_bytes"))
    imply("rehearsal.memory_is_lower_bound", "true");
  std::vector<Source> sources = with_source_settings(stored_sources, settings);
  const auto describes_gpus = [&] {
    return std::ranges::any_of(sources,
                               [](const Source& source) { return source.gpu.has_value(); });
  };
  const bool had_gpu_facts = describes_gpus();
  add_facts_in_covers(sources);
  // The releases without those facts also named only one GPU of each rank.
  if (!had_gpu_facts && describes_gpus()) imply(std::string(unnamed_gpus_key), "true");
  for (const Setting& setting : source_settings(sources)) imply(setting.key, setting.value);
}

/// A stack between the steps showed only by its names that it logs, and so gets advice.
void add_evidence_of_logging(std::vector<Setting>& settings) {
  constexpr std::string_view stack = ".seen.stack.";
  constexpr std::string_view signs[] = {":log_",   "_log ",    ":plot",
                                        ":print",  ":report",  "tensorboard",
                                        " wandb/", " mlflow/", " matplotlib/"};
  std::vector<Setting> sites;
  for (const Setting& setting : settings) {
    const std::size_t place = setting.key.find(stack);
    const std::size_t phase = setting.value.find(" other ");
    if (place == std::string::npos || phase == std::string::npos) continue;
    const std::string frames = setting.value.substr(phase + std::strlen(" other ")) + ' ';
    const std::size_t callee = frames.find(' ');
    const auto has_sign = [&](auto sign) { return frames.find(sign, callee) != std::string::npos; };
    if (std::ranges::any_of(signs, has_sign) && !has_sign(":log_prob") && !has_sign(":log_softmax"))
      sites.push_back({std::string(setting.key).replace(place, stack.size(), ".seen.site."),
                       fmt::format("other {} 0 monitors", frames.substr(0, callee)),
                       std::string(implied_origin)});
  }
  settings.insert(settings.end(), sites.begin(), sites.end());
}

class RecordOfVersion1 : public RecordContents {
 public:
  explicit RecordOfVersion1(std::unique_ptr<FileContents> file)
      : file_(std::move(file)), run_(file_->run()) {
    run_.command = base::without_secrets(run_.command);
    run_.name = base::without_secrets(run_.name);
  }

  const Run& run() const override { return run_; }

  const SmallTables& small_tables() const override {
    if (tables_) return *tables_;
    auto& [settings, nodes, sources] = tables_.emplace(file_->small_tables());
    mask_secrets(settings);
    std::ranges::for_each(settings, complete_saving);
    add_implied_settings(run_, sources, settings);
    add_evidence_of_logging(settings);
    return *tables_;
  }

  std::vector<Setting> stored_settings() const override {
    std::vector<Setting> settings = file_->stored_settings();
    mask_secrets(settings);
    return settings;
  }

  /// Before the setting `processes`, only the rows told the processes and when they took steps.
  std::vector<Setting> settings_for_merging() const override {
    if (find(std::get<std::vector<Setting>>(small_tables()), "processes")) return {};
    std::set<int> processes;
    std::map<int, std::pair<double, double>> stepped;
    constexpr std::int64_t at_once = 8192;
    for (const Chunk<Phase>& chunk : chunks<Phase>(at_once))
      for (const Phase& row : chunk.rows()) processes.insert(row.rank);
    for (const Chunk<Step>& chunk : chunks<Step>(at_once))
      for (const Step& row : chunk.rows()) {
        const double end = row.seconds.count();
        auto& [first, last] = stepped.try_emplace(row.rank, end, end).first->second;
        first = std::min(first, end);
        last = std::max(last, end);
      }
    const std::string origin(implied_origin);
    std::vector<Setting> settings;
    for (const auto& [process, ends] : stepped) {
      processes.insert(process);
      settings.push_back({fmt::format("process.{}.stepped", process),
                          fmt::format("{} {}", ends.first, ends.second), origin});
    }
    std::string ranges;
    for (const int process : processes) ranges += fmt::format("{0}-{0} ", process);
    settings.push_back({"processes", ranges, origin});
    return settings;
  }

  void add_chunks(std::int64_t size, Chunks<Note>& chunks) const override {
    for (Chunk<Note>& chunk : file_->chunks<Note>(size))
      chunks.push_back({[read = std::move(chunk.rows)] {
                          std::vector<Note> notes = read();
                          for (Note& note : notes) {
                            if (!note.fact) note.fact = fact_in_text(note);
                            note.text = base::without_secrets(note.text);
                          }
                          return notes;
                        },
                        chunk.begins_file});
  }

  void add_chunks(std::int64_t size, Chunks<Reading>& chunks) const override {
    file_->add_chunks(size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Phase>& chunks) const override {
    file_->add_chunks(size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Step>& chunks) const override {
    file_->add_chunks(size, chunks);
  }
  void add_chunks(std::int64_t size, Chunks<Epoch>& chunks) const override {
    file_->add_chunks(size, chunks);
  }
  void release() const override { file_->release(); }
  Standing standing() const override { return file_->standing(); }
  std::vector<std::filesystem::path> files() const override { return file_->files(); }
  std::int64_t row_count() const override { return file_->row_count(); }
  RowExtent extent() const override { return file_->extent(); }
  Overview overview() const override { return file_->overview_for(*this); }

 private:
  std::unique_ptr<FileContents> file_;
  Run run_;
  mutable std::optional<SmallTables> tables_;
};

}  // namespace

std::unique_ptr<RecordContents> upgraded(std::unique_ptr<FileContents> file) {
  static_assert(version == 2, "each version needs an upgrade to the next");
  if (file->format_version() == 1) return std::make_unique<RecordOfVersion1>(std::move(file));
  return file;
}

}  // namespace parajoule::store

#include "analysis/importers/keep.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/shell.h"
#include "metering/store/file_name.h"
#include "metering/store/process.h"
#include "metering/store/tables.h"
#include "metering/store/utf8.h"

namespace parajoule::importers {
namespace {

namespace fs = std::filesystem;

/// The place of the run in its file is a part of it: rows may be alike.
std::string identity(const Imported& imported, const OldRun& run) {
  const auto& runs = imported.file.runs;
  return fmt::format("{} {}", imported.fingerprint, &run - runs.data());
}

using Settings = std::vector<store::Setting>;

void add_theirs(const OldRun& run, const Definition& definition, Settings& settings) {
  const auto add = [&](const std::string& key, const std::string& value) {
    settings.push_back({"theirs." + key, value, definition.tool});
  };
  add("counts", definition.counts);
  add("differs", definition.differs);
  for (const Theirs& theirs : run.theirs) {
    const std::string of = theirs.source ? fmt::format("{}.", *theirs.source) : "";
    if (theirs.energy) add(of + "joules", fmt::format("{}", theirs.energy->value));
    if (theirs.told) add(of + "told_joules", fmt::format("{}", theirs.told->value));
  }
}

/// What could not be read is told in the first record of a file alone: there may be thousands.
std::vector<store::Note> notes_of(const Imported& imported, const OldRun& run) {
  std::vector<store::Note> notes = run.notes;
  const auto add = [&](base::Seconds at, store::Severity severity, const std::string& text) {
    notes.push_back({.seconds = at, .severity = severity, .text = store::valid_utf8(text)});
  };
  if (&run == imported.file.runs.data())
    for (const BadLine& line : imported.file.bad)
      add(base::Seconds(0), store::Severity::warning,
          line.line == 0 ? line.what : fmt::format("line {}: {}", line.line, line.what));
  const base::Seconds end = run.readings.empty() ? base::Seconds(0) : run.readings.back().seconds;
  const std::string state(store::text_of(run.state));
  add(end, run.state == store::State::failed ? store::Severity::error : store::Severity::note,
      run.why.empty() ? state : fmt::format("{}: {}", state, run.why));
  return notes;
}

}  // namespace

fs::path Keeper::write(const Imported& imported, const OldRun& run, const std::string& file,
                       const KnownRun& own) {
  static const std::string process = store::this_process();
  Settings settings = {{"process", process, "record"}};
  settings.insert(settings.end(), run.settings.begin(), run.settings.end());
  const auto add = [&](const std::string& key, const std::string& value) {
    settings.push_back({"import." + key, value, "import"});
  };
  add("tool", imported.file.definition.tool);
  add("format", std::string(imported.format->name));
  add("file", store::valid_utf8(file));
  add("identity", own.identity);
  add("content", own.content);
  if (!own.profile.empty()) settings.push_back({"meter_profile", own.profile, "command line"});
  add_theirs(run, imported.file.definition, settings);
  const std::vector<store::Note> notes = notes_of(imported, run);
  if (!batch_) batch_ = std::make_unique<store::Batch>(keeping_.folder);
  return batch_->add({.run = {.id = own.id,
                              .name = run.name,
                              .kind = store::Kind::import,
                              .state = run.state,
                              .started_utc = own.started_utc,
                              .version = keeping_.version,
                              .command = base::shell_command({"parajoule", "import", file})},
                      .settings = settings,
                      .nodes = run.nodes,
                      .sources = run.sources,
                      .readings = run.readings,
                      .phases = run.phases,
                      .epochs = run.epochs,
                      .notes = notes});
}

void Keeper::keep_run(const Imported& imported, const OldRun& run, const std::string& file,
                      Kept& kept) {
  const auto key = std::ranges::find(run.settings, run.id_key, &store::Setting::key);
  KnownRun own{.file = {},
               .id = {},
               .started_utc = start_of(run),
               .identity = identity(imported, run),
               .own = key == run.settings.end() ? "" : key->value,
               .content = content_of(run),
               .profile = keeping_.profile};
  const KnownRun* known = known_->find(run, imported.format->name, own.identity);
  if (known && own.profile.empty()) own.profile = known->profile;
  const bool is_same = known && known->content == own.content && known->profile == own.profile;
  if (known && (is_same || has_more(*known))) {
    ++kept.there;
    return;
  }
  own.id = known ? known->id : store::random_id();
  own.file = write(imported, run, file, own);
  kept.records.push_back(own.file);
  kept.replaced += known ? 1 : 0;
  written_.push_back({std::move(own), known ? known->file : fs::path()});
}

Kept Keeper::keep(const Imported& imported, const std::string& file,
                  const std::function<void(std::size_t)>& progress) {
  if (!known_) known_.emplace(keeping_.folder);
  known_->read(fs::path(file).stem());  // as earlier versions called the runs of some logs
  written_.clear();
  Kept kept;
  std::size_t done = 0;
  try {
    for (const OldRun& run : imported.file.runs) {
      keep_run(imported, run, file, kept);
      if (progress) progress(++done);
    }
    if (batch_) batch_->commit();
  } catch (...) {
    batch_.reset();  // takes with it what it has of this file
    throw;
  }
  for (Written& each : written_) {
    std::error_code nothing;
    if (!each.former.empty() && each.former.filename() != each.run.file.filename()) {
      fs::remove(each.former, nothing);
      known_->forget(each.former);
    }
    known_->add(imported.format->name, std::move(each.run));
  }
  return kept;
}

}  // namespace parajoule::importers

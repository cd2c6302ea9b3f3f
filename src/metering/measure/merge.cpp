#include "metering/measure/merge.h"

#include <cerrno>
#include <cstring>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "base/error.h"
#include "metering/measure/joined_record.h"
#include "metering/store/contents.h"
#include "metering/store/database.h"
#include "metering/store/file_name.h"
#include "metering/store/folder.h"
#include "metering/store/found_run.h"
#include "metering/store/insert.h"
#include "metering/store/open_record.h"
#include "metering/store/schema.h"

namespace parajoule::measure {

namespace {

using std::filesystem::path;

/// Returns the number of rows.
template <class Row>
std::int64_t copy_table(const store::Reader& from, const store::Database& to) {
  std::int64_t count = 0;
  for (const store::Chunk<Row>& chunk : from.contents().chunks<Row>(8192)) {
    const std::vector<Row> rows = chunk.rows();
    store::insert<Row>(to, rows);
    count += std::ssize(rows);
  }
  return count;
}

/// The merged records stay, so a total must know not to count them again.
void add_merged_ids(const store::Reader& whole, const store::Database& database) {
  std::set<std::string> ids;
  for (const path& file : whole.contents().files())
    if (const auto run = store::peek_run(file)) ids.insert(run->id);
  ids.erase(whole.run().id);
  if (ids.empty()) return;
  const store::Setting setting{std::string(merged_from_key), fmt::to_string(fmt::join(ids, " ")),
                               "found"};
  store::insert<store::Setting>(database, std::span(&setting, 1));
}

void write_merged(const store::Reader& whole, const path& file) {
  const store::Database database(
      file, {.access = store::Database::Access::create, .called = whole.path()});
  database.run(fmt::format("BEGIN; {}", store::schema));
  store::Run run = whole.run();
  if (run.state == store::State::running) run.state = store::State::failed;
  store::insert<store::Run>(database, std::span(&run, 1));
  std::apply([&](const auto&... rows) { (store::insert(database, std::span(rows)), ...); },
             whole.contents().small_tables());
  add_merged_ids(whole, database);
  const store::SummedRows summed{
      copy_table<store::Reading>(whole, database), copy_table<store::Phase>(whole, database),
      copy_table<store::Step>(whole, database), whole.contents().extent()};
  copy_table<store::Epoch>(whole, database);
  copy_table<store::Note>(whole, database);
  if (whole.is_long())
    store::write_overview(database, store::encode_overview(whole.contents().overview(), summed));
  database.run("COMMIT");
}

/// Gives a finished file its name, if no other has it.
bool name_it(const path& file, const path& name) {
  if (link(file.c_str(), name.c_str()) == 0) {
    unlink(file.c_str());
    return true;
  }
  const int code = errno;
  std::error_code failed;
  const bool taken = std::filesystem::exists(name, failed);
  if (!taken) std::filesystem::rename(file, name, failed);
  if (!taken && !failed) return true;
  unlink(file.c_str());
  if (taken) return false;
  throw base::Error(base::Fault::environment, fmt::format("cannot make the record '{}': {}",
                                                          name.string(), std::strerror(code)));
}

/// Returns whether the folder has a merge of all nodes. One of fewer nodes may have settings or
/// readings that were added later, so it is kept under a name that is no record's.
bool keep_only_complete_merge(const store::Reader& whole, const path& folder) {
  bool has_complete_merge = false;
  for (const path& file : store::records_in(folder)) {
    if (store::id_of(file) != whole.run().id) continue;
    const auto merged = merged_parts_of(store::Reader(file));
    if (!merged) continue;
    if (*merged >= whole.contents().files().size())
      has_complete_merge = true;
    else if (rename(file.c_str(), (file.string() + ".incomplete").c_str()) != 0)
      throw base::Error(base::Fault::environment, fmt::format("cannot replace the record '{}': {}",
                                                              file.string(), std::strerror(errno)));
  }
  return has_complete_merge;
}

}  // namespace

std::optional<path> merge(std::span<const path> files, const path& folder) {
  if (files.size() < 2)
    throw base::Error(base::Fault::usage, "runs merge needs the records of at least two nodes");
  const store::Reader whole = join_records(files, folder);
  // Readers prefer the merged record, so it would hide the rest of the job.
  const bool is_written = whole.standing() == store::Standing::running ||
                          (whole.standing() == store::Standing::unknown &&
                           whole.contents().age() < store::longest_write_pause);
  if (is_written && !store::parts_in(folder, whole.run().id).empty())
    throw base::Error(base::Fault::usage,
                      "the job is still running; until its end, `parajoule runs show` reads the "
                      "nodes' files as one");
  const path name = store::folder_of_records(folder) / whole.path().filename();
  path draft = name;
  draft += fmt::format(".{}.{}", store::random_id(), getpid());
  try {
    write_merged(whole, draft);
    if (!keep_only_complete_merge(whole, folder))
      return name_it(draft, name) ? std::optional(name) : std::nullopt;
  } catch (...) {
    unlink(draft.c_str());
    throw;
  }
  unlink(draft.c_str());
  return {};
}

}  // namespace parajoule::measure

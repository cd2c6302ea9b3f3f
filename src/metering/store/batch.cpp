#include "metering/store/batch.h"

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <string_view>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "metering/store/database.h"
#include "metering/store/file_name.h"
#include "metering/store/file_system.h"
#include "metering/store/insert.h"
#include "metering/store/schema.h"

namespace parajoule::store {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view unfinished = ".part";  // so that nobody who looks for records finds one

/// The record as the bytes of its file. The tables of `database` are empty before and after.
std::string image_of(const Database& database, const WholeRun& run) {
  database.run("BEGIN");
  try {
    insert<Run>(database, std::span(&run.run, 1));
    insert(database, run.settings);
    insert(database, run.nodes);
    insert(database, run.sources);
    insert(database, run.readings);
    insert(database, run.phases);
    insert(database, run.steps);
    insert(database, run.epochs);
    insert(database, run.notes);
    std::string image = database.image();
    database.roll_back();
    return image;
  } catch (...) {
    database.roll_back();
    throw;
  }
}

base::Error cannot_write(const fs::path& record, int code) {
  return {base::Fault::environment,
          fmt::format("cannot write the record '{}': {}; make room there, or name another folder "
                      "with --records or PARAJOULE_RECORDS",
                      record.string(), std::strerror(code))};
}

void write_file(const fs::path& file, std::string_view bytes, const fs::path& called) {
  const int out = open(file.c_str(), O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, 0666);
  if (out < 0) throw cannot_write(called, errno);
  while (!bytes.empty()) {
    const ssize_t written = ::write(out, bytes.data(), bytes.size());
    if (written < 0 && errno == EINTR) continue;
    if (written <= 0) {
      const int code = errno;
      close(out);
      throw cannot_write(called, code);
    }
    bytes.remove_prefix(std::size_t(written));
  }
  if (close(out) != 0) throw cannot_write(called, errno);
}

}  // namespace

Batch::Batch(const fs::path& folder) {
  std::error_code nothing;
  made_folder_ = !fs::exists(folder, nothing);
  folder_ = folder_of_records(folder);
  remove_unlocked_folders(folder_, hidden_name);
  std::string name = folder_ / (std::string(hidden_name) + "XXXXXX");
  if (!mkdtemp(name.data()))
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot write to the folder of records '{}': {}",
                                  folder_.string(), std::strerror(errno)));
  hidden_ = name;
  lock_ = lock_folder(hidden_);  // without locks, nobody removes what others left
  tables_ =
      std::make_unique<Database>(hidden_, Database::Options{.access = Database::Access::memory});
  tables_->run(schema);
}

Batch::~Batch() {
  std::error_code nothing;
  fs::remove_all(hidden_, nothing);
  if (made_folder_) fs::remove(folder_, nothing);  // unless something is in it
}

fs::path Batch::add(const WholeRun& run) {
  const std::string name = file_name(run.run.started_utc, run.run.name, run.run.id);
  write_file(hidden_ / (name + std::string(unfinished)), image_of(*tables_, run), folder_ / name);
  waiting_.push_back(name);
  return folder_ / name;
}

void Batch::commit() {
  const std::vector<std::string> names = std::exchange(waiting_, {});
  std::vector<fs::path> files, made;
  for (const std::string& name : names) files.push_back(hidden_ / (name + std::string(unfinished)));
  try {
    synchronise(files);
    for (const fs::path& file : files) {
      const fs::path record = folder_ / file.stem();
      const bool is_new = !fs::exists(record);
      fs::rename(file, record);
      if (is_new) made.push_back(record);
    }
    synchronise(std::span(&folder_, 1));
  } catch (const fs::filesystem_error& error) {
    std::error_code nothing;
    for (const fs::path& record : made) fs::remove(record, nothing);
    throw cannot_write(folder_ / (names.empty() ? "" : names.front()), error.code().value());
  }
}

}  // namespace parajoule::store

#include "metering/store/open_record.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <thread>

#include <fmt/format.h>
#include <sqlite3.h>
#include <unistd.h>

#include "base/no_signals.h"
#include "metering/store/file_name.h"

namespace parajoule::store {

namespace {

using std::filesystem::path;

path beside(const path& file, const char* suffix) {
  path name = file;
  return name += suffix;
}

bool holds_something(const path& file) {
  std::error_code absent;
  return std::filesystem::file_size(file, absent) > 0 && !absent;
}

// Bytes 18 and 19 of an SQLite file are 2 while it is used with a write-ahead log
// (sqlite.org/fileformat2.html, 1.3).
bool uses_log(const path& file) {
  char header[20] = {};
  std::ifstream(file, std::ios::binary).read(header, sizeof header);
  return header[18] == 2 || header[19] == 2;
}

bool left_open(const path& file) {
  return uses_log(file) || holds_something(beside(file, "-wal")) ||
         holds_something(beside(file, "-journal"));
}

/// The result changes when the writer moves its log into the file, or begins the log anew. Opening
/// a file makes NFS ask its server.
std::string stamp_of(const path& file) {
  std::string log_header(32, '\0');
  std::ifstream(beside(file, "-wal"), std::ios::binary).read(log_header.data(), 32);
  const bool has_log = uses_log(file);
  std::error_code gone;
  return fmt::format("{} {} {}", has_log, log_header,
                     std::filesystem::last_write_time(file, gone).time_since_epoch().count());
}

bool may_change(const path& file) {
  return access(file.c_str(), W_OK) == 0 && access(file.parent_path().c_str(), W_OK) == 0;
}

// What a folder or disk that takes nothing more answers; a copy elsewhere may still be read.
bool stands_in_the_way(int code) {
  return code == SQLITE_CANTOPEN || code == SQLITE_READONLY || code == SQLITE_PERM ||
         code == SQLITE_FULL || code == SQLITE_IOERR;
}

constexpr int most_tries = 20;

void pause_after(int tries) { std::this_thread::sleep_for(std::chrono::milliseconds(5 * tries)); }

/// Where locks hold only within a node, another node's commit looks like a crash: SQLite finds a
/// journal that nobody has locked, and a reader may not roll it back. A real crash is older.
bool is_being_committed(const path& file) {
  const auto written = last_written(file);
  return !uses_log(file) && written &&
         std::chrono::file_clock::now() - *written < std::chrono::minutes(1);
}

[[noreturn]] void give_up_on(const path& file) {
  throw base::Error(base::Fault::environment,
                    fmt::format("the record '{}' changes faster than this machine can read it; "
                                "read it on the machine that writes it",
                                file.string()));
}

void require_file(const path& file, const path& called) {
  std::error_code failed;
  const auto status = std::filesystem::status(file, failed);
  if (status.type() == std::filesystem::file_type::not_found)
    throw base::Error(base::Fault::input, fmt::format("there is no record '{}'", called.string()));
  if (status.type() != std::filesystem::file_type::regular)
    throw base::Error(
        base::Fault::input,
        fmt::format("'{}' is not a record of a run: it is not a regular file", called.string()));
}

}  // namespace

OpenRecord::OpenRecord(const path& given, const std::function<FileSystem(const path&)>& on)
    : called_(given) {
  const path file = std::filesystem::absolute(given);
  require_file(file, given);
  const bool left = left_open(file);
  // On other file systems a writer that lives may look like one that died, and recovering the file
  // under it would destroy it.
  const bool is_local = !left || on(file.parent_path()).shared_memory;
  const bool here = left && may_change(file) && is_local;
  if (!is_local && uses_log(file) && access(beside(file, "-wal").c_str(), F_OK) == 0) {
    unlocked_ = file;
    return;
  }
  try {
    here ? open(file, Database::Access::write) : open_beside_writer(file);
    recovering_ = here;
  } catch (const DatabaseError& error) {
    if (!stands_in_the_way(error.code)) throw;
    if (left)
      open_copy(file);
    else
      open(file, Database::Access::still);
  }
}

OpenRecord::Folder::~Folder() {
  std::error_code nothing;
  if (!path.empty()) std::filesystem::remove_all(path, nothing);
}

void OpenRecord::open(const path& file, Database::Access access) {
  database_.reset();
  opened_ = file;
  access_ = access;
  auto database =
      std::make_unique<Database>(file, Database::Options{.access = access, .called = called_});
  database->set(Database::AtClose::keep_log);
  database->whole("SELECT count(*) FROM sqlite_master");  // SQLite looks at the file only now
  database_ = std::move(database);
}

void OpenRecord::open_beside_writer(const path& file) {
  for (int tries = 1;; ++tries) try {
      return open(file, Database::Access::read);
    } catch (const DatabaseError& error) {
      if (error.code != SQLITE_READONLY || tries == most_tries || !is_being_committed(file)) throw;
      pause_after(tries);
    }
}

void OpenRecord::release() {
  database_.reset();
  stamp_.clear();
}

void OpenRecord::allow_checkpoint() {
  if (database_ && unlocked_.empty()) database_->set(Database::AtClose::checkpoint);
}

void OpenRecord::clear_up() {
  try {
    database_->text("PRAGMA journal_mode = DELETE");
  } catch (const DatabaseError&) {
    // Another reader is at it, or the disk is full: the record can be read all the same.
  }
}

void OpenRecord::open_copy(const path& file) {
  database_.reset();
  std::string folder = temporary_folder() / "parajoule-record-XXXXXX";
  if (!mkdtemp(folder.data()))
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot make a folder '{}' to recover the record in: {}", folder,
                                  strerror(errno)));
  copy_.path = folder;
  const path copy = copy_.path / "record.db";
  try {
    std::filesystem::copy_file(file, copy);
    for (const char* suffix : {"-wal", "-journal"})
      if (holds_something(beside(file, suffix)))
        std::filesystem::copy_file(beside(file, suffix), beside(copy, suffix));
  } catch (const std::filesystem::filesystem_error& error) {
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot copy the record '{}' to recover it in '{}': {}",
                                  file.string(), folder, error.code().message()));
  }
  std::filesystem::permissions(copy, std::filesystem::perms::owner_write,
                               std::filesystem::perm_options::add);
  open(copy, Database::Access::write);
}

void OpenRecord::read(const std::function<void(const Database&)>& query) {
  if (!unlocked_.empty()) return read_unlocked(query);
  for (int tries = 1; tries <= most_tries; ++tries) {
    try {
      if (read_once(query)) return;
    } catch (const DatabaseError& error) {
      if (error.code != SQLITE_READONLY || tries == most_tries) throw;
    }
    pause_after(tries);
  }
  give_up_on(called_);
}

/// Returns false if a writer that sees none of our locks may have changed the pages meanwhile.
bool OpenRecord::read_once(const std::function<void(const Database&)>& query) {
  if (!database_) open(opened_, access_);
  const base::NoSignals held;  // A reader that Ctrl-Z stops here would keep its lock.
  const auto counter = [&] {
    return access_ == Database::Access::read ? database_->change_counter() : 0;
  };
  const std::uint32_t before = counter();
  std::exception_ptr failure;
  database_->run("BEGIN");
  try {
    query(*database_);
  } catch (...) {
    failure = std::current_exception();
  }
  const bool is_unchanged = counter() == before;
  database_->roll_back();
  if (failure && is_unchanged) std::rethrow_exception(failure);
  return is_unchanged;
}

void OpenRecord::read_unlocked(const std::function<void(const Database&)>& query) {
  for (int tries = 1; tries <= most_tries; ++tries) {
    try {
      if (stamp_.empty()) {
        stamp_ = stamp_of(unlocked_);
        open(unlocked_, Database::Access::unlocked);
      }
      query(*database_);
      if (stamp_of(unlocked_) == stamp_) return;
    } catch (const base::Error&) {
      if (tries == most_tries) throw;
    }
    stamp_.clear();
    pause_after(tries);
  }
  give_up_on(called_);
}

}  // namespace parajoule::store

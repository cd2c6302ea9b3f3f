#include "metering/store/record.h"

#include <cmath>
#include <iterator>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/no_signals.h"
#include "base/parse.h"
#include "base/thread_time.h"
#include "metering/store/database.h"
#include "metering/store/file_name.h"
#include "metering/store/insert.h"
#include "metering/store/live_tables.h"
#include "metering/store/node_sum_table.h"
#include "metering/store/notes.h"
#include "metering/store/process.h"
#include "metering/store/schema.h"

namespace parajoule::store {
namespace {

constexpr int log_pages = 250;       // 1 MiB: what a copy of the file without its log lacks at most
constexpr int tries_at_the_end = 6;  // each waits as long as SQLite's patience with other users

[[noreturn]] void refuse(const std::string& what) { throw base::Error(base::Fault::bug, what); }

/// Keeps the last value of each key, so that settings which change do not pile up.
void drop_replaced(std::vector<Setting>& settings) {
  std::set<std::string> keys;
  std::ranges::reverse(settings);
  std::erase_if(settings, [&](const Setting& setting) { return !keys.insert(setting.key).second; });
  std::ranges::reverse(settings);
}

Note loss_note(const std::exception_ptr& loss, base::Seconds now) {
  std::string why = "out of memory";
  try {
    std::rethrow_exception(loss);
  } catch (const std::exception& error) {
    if (!dynamic_cast<const std::bad_alloc*>(&error)) why = error.what();
  }
  return {.seconds = now,
          .severity = Severity::warning,
          .text = "regions, steps or readings may be missing: " + why};
}

}  // namespace

base::Seconds usual_full_detail() {
  const std::string text = base::environment("PARAJOULE_DETAIL_HOURS").value_or("");
  const auto hours = text.empty() ? 2 : base::parse_number<double>(text);
  if (!(hours >= 0))
    throw base::Error(
        base::Fault::usage,
        fmt::format("PARAJOULE_DETAIL_HOURS is '{}', but must be a number of hours, such as 48",
                    text));
  return base::Seconds(3600 * *hours);
}

Record::Record(const Options& options)
    : run_{.id = options.part ? options.part->id : random_id(),
           .name = options.name,
           .kind = options.kind,
           .state = State::running,
           .started_utc = options.started_utc.empty()
                              ? written_utc(std::chrono::system_clock::now())
                              : options.started_utc,
           .version = options.version,
           .command = options.command} {
  path_ = folder_of_records(options.folder) /
          (options.part ? fmt::format("{}.{}.db", run_.id, options.part->node)
                        : file_name(run_.started_utc, run_.name, run_.id));
  const FileSystem on = options.file_system(path_.parent_path());
  written_to_ = path_;
  if (!on.locks)
    written_to_ = folder_of_records(options.local.empty() ? temporary_folder() : options.local) /
                  path_.filename();
  if (options.full_detail) {
    live_ = std::make_unique<LiveTables>(run_.kind, *options.full_detail, options.most_rows);
    most_queued_ = options.most_rows;
    if (options.summarise) node_sum_ = std::make_unique<NodeSumTable>(path_, options.summarise);
  }
  open(on);
  const base::NoSignals held;
  writer_ = std::thread([this, period = options.write_every] { write_regularly(period); });
}

// Thousands of nodes may start at once, so the file is made in memory and written in one go.
void Record::open(const FileSystem& on) {
  add_remarks(on);
  std::string image = first_image();
  if (on.shared_memory || !on.locks) use_log_in(image);
  database_ = std::make_unique<Database>(
      written_to_,
      Database::Options{.access = Database::Access::create, .called = path_, .image = image});
  try {
    database_->run(fmt::format(
        "PRAGMA synchronous = NORMAL; PRAGMA foreign_keys = ON; PRAGMA wal_autocheckpoint = {}",
        log_pages));
  } catch (...) {
    database_.reset();
    remove_database(written_to_);
    throw;
  }
}

std::string Record::first_image() const {
  const Database draft(path_, {.access = Database::Access::memory});
  draft.run(schema);
  insert<Run>(draft, std::span(&run_, 1));
  const Setting process{.key = "process", .value = this_process(), .origin = "record"};
  insert<Setting>(draft, std::span(&process, 1));
  for (const std::string& remark : remarks_) {
    const Note note{.seconds = now(), .severity = Severity::note, .text = remark};
    insert<Note>(draft, std::span(&note, 1));
  }
  return draft.image();
}

void Record::add_remarks(const FileSystem& on) {
  if (!on.locks)
    remarks_.push_back(
        fmt::format("file locks do not work in '{}' ({}): the record is written to '{}' and moved "
                    "when the run ends; if the run is killed, it stays there",
                    path_.parent_path().string(), on.name, written_to_.string()));
  else if (!on.shared_memory)
    remarks_.push_back(
        fmt::format("'{}' ({}) has no shared memory for a write-ahead log: the "
                    "record is written with a rollback journal",
                    path_.parent_path().string(), on.name));
}

Record::~Record() {
  try {
    if (!finished_) finish(State::failed, "the run ended with an error");
  } catch (const std::exception&) {
    // What was written is readable, and there is nobody left to tell.
  }
}

base::Seconds Record::now() const { return std::chrono::steady_clock::now() - start_; }

void Record::add(Setting row) { queue(std::span<const Setting>(&row, 1)); }
void Record::add(Node row) { queue(std::span<const Node>(&row, 1)); }
void Record::add(Source row) { queue(std::span<const Source>(&row, 1)); }
void Record::add(Phase row) { queue(std::span<const Phase>(&row, 1)); }
void Record::add(Step row) { queue(std::span<const Step>(&row, 1)); }
void Record::add(Epoch row) { queue(std::span<const Epoch>(&row, 1)); }
void Record::add(Note row) { queue(std::span<const Note>(&row, 1)); }
void Record::add(std::span<const Reading> rows) { queue(rows); }
void Record::add(std::span<const Phase> rows) { queue(rows); }
void Record::add(std::span<const Step> rows) { queue(rows); }

void Record::collect_from(std::function<Collected(bool)> collect) {
  base::ensure(live_ != nullptr, "only the record of a run that goes on collects rows");
  const std::lock_guard database(database_mutex_);
  collect_ = std::move(collect);
}

template <class Row>
void Record::queue(std::span<const Row> rows) {
  const std::lock_guard lock(mutex_);
  base::ensure(!finished_, "nothing is added to a finished record");
  for (const Row& row : rows) admit(row);
  auto& queue = std::get<std::vector<Row>>(queued_);
  if (queue.size() < most_queued_)
    queue.insert(queue.end(), rows.begin(), rows.end());
  else
    refused_rows_ += std::ssize(rows);
  if (failure_) std::rethrow_exception(std::exchange(failure_, nullptr));
}

// What the tables would refuse is refused here, where the stack still shows whose row it is.
void Record::admit(const Node& row) { nodes_.insert(row.node); }

void Record::admit(const Source& row) {
  if (!nodes_.contains(row.node))
    refuse(fmt::format("source {} is of node {}, which was not added", row.source, row.node));
  if (text_of(row.label).empty() || text_of(row.quantity).empty() || row.covers.empty() ||
      row.unit.empty() || row.device.empty() || row.device_kind.empty())
    refuse(fmt::format("source {} ({}) lacks its label, quantity, unit, device or what it covers",
                       row.source, row.device));
  if (row.label != Label::measured && row.formula.value_or("").empty())
    refuse(fmt::format("source {} ({}) is {} without a formula", row.source, row.device,
                       text_of(row.label)));
  if (!sources_.insert(row.source).second)
    refuse(fmt::format("source {} ({}) was added twice", row.source, row.device));
}

void Record::admit(const Reading& row) {
  if (!sources_.contains(row.source))
    refuse(fmt::format("a reading is of source {}, which was not added", row.source));
  const bool caused = !row.gap.value_or("").empty();
  if (row.value.has_value() == caused || (row.gap && !caused) ||
      !std::isfinite(row.value.value_or(0)))
    refuse(fmt::format("a reading of source {} has not either a value or a cause of its absence",
                       row.source));
}

void Record::admit(const Phase& row) {
  if (!(row.end >= row.begin))
    refuse(fmt::format("phase '{}' of rank {} ends before it begins", row.name, row.rank));
}

void Record::admit(const Note& row) {
  if (text_of(row.severity).empty()) refuse(fmt::format("a note without severity: {}", row.text));
}

void Record::write_regularly(base::Seconds period) {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait_for(lock, period,
                   [this] { return finished_ || requested_writes_ > answered_writes_; });
    if (finished_) return;
    const std::int64_t requested = requested_writes_;
    lock.unlock();
    const std::exception_ptr failure = write_when_due(false);
    lock.lock();
    if (failure) failure_ = failure;
    if (std::exchange(answered_writes_, requested) < requested) wake_.notify_all();
  }
}

/// Writes until nothing more is to be collected, and returns what failed. On a full disk, the
/// attempts take at most a fiftieth of a core.
std::exception_ptr Record::write_when_due(bool is_last) {
  const std::lock_guard database(database_mutex_);
  std::exception_ptr failure;
  for (bool has_more = true; std::exchange(has_more, false);) {
    base::Seconds used = base::thread_cpu_time();
    try {
      has_more = gather(is_last);
      used = base::thread_cpu_time();
      if (now() >= retry_at_ && (has_more || !is_last)) commit();
    } catch (const DatabaseError& error) {
      retry_at_ = now() + 50 * (base::thread_cpu_time() - used);
      if (!error.busy()) failure = std::current_exception();
    } catch (...) {
      failure = std::current_exception();
    }
    const std::lock_guard lock(mutex_);
    if (finished_ && !is_last) break;
  }
  return failure;
}

/// Moves the queued and collected rows to those that wait for the disk. Returns `has_more`. Rows
/// that are under way when this fails are lost, and the next call adds a warning about them.
bool Record::gather(bool is_last) try {
  Collected collected = collect_ ? collect_(is_last) : Collected();
  if (loss_ && !has_told_loss_) collected.notes.push_back(loss_note(loss_, now()));
  EachTable<Queues> batch;
  std::int64_t lost = 0;
  {
    const std::lock_guard lock(mutex_);
    std::swap(batch, queued_);
    std::swap(lost, refused_rows_);
  }
  const auto append = []<class Row>(EachTable<Queues>& queues, std::vector<Row>& rows) {
    std::ranges::move(rows, std::back_inserter(std::get<std::vector<Row>>(queues)));
  };
  append(batch, collected.notes);
  append(batch, collected.scores);
  if (live_) {
    append(batch, collected.settings);
    append(batch, collected.phases);
    append(batch, collected.steps);
    auto& [settings, nodes, sources, readings, phases, steps, epochs, notes] = batch;
    if (std::get<std::vector<Note>>(unwritten_).size() >= most_queued_)
      lost += std::ssize(std::exchange(notes, {}));
    live_->add_lost_rows(lost);
    live_->describe(sources, settings);
    if (node_sum_) node_sum_->describe({settings, nodes, sources}, notes);
    live_->set_open_regions(std::move(collected.open_regions));
    for (const auto& [process, since] : collected.replaced_phases)
      live_->take_back_phases(process, since);
    live_->add({std::exchange(readings, {}), std::exchange(phases, {}), std::exchange(steps, {})},
               now());
    for (const int process : collected.without_samples) live_->clear_samples(process);
  }
  std::apply([&](auto&... rows) { (append(unwritten_, rows), ...); }, batch);
  has_told_loss_ = loss_ != nullptr;
  return collected.has_more;
} catch (...) {
  loss_ = std::current_exception();
  throw;
}

void Record::commit() {
  if (node_sum_) node_sum_->update(run_, *live_);
  const int changes = database_->changes();
  try {
    database_->run("BEGIN IMMEDIATE");
    const auto& [settings, nodes, sources, readings, phases, steps, epochs, notes] = unwritten_;
    const auto insert_all = [this](const auto&... rows) {
      (insert(*database_, std::span(rows)), ...);
    };
    insert_all(settings, nodes, sources, readings, phases, steps, epochs);
    if (live_) live_->write(*database_);
    if (node_sum_) node_sum_->write(*database_);
    insert_all(notes);
    database_->run("COMMIT");
  } catch (...) {
    database_->roll_back();
    drop_replaced(std::get<std::vector<Setting>>(unwritten_));
    throw;
  }
  unwritten_ = {};
  if (live_) live_->committed();
  if (node_sum_) node_sum_->committed();
  // Other machines know only from the file's time that this writer is alive.
  if (live_ && database_->changes() == changes)
    utimensat(AT_FDCWD, written_to_.c_str(), nullptr, 0);
}

void Record::write_queued() {
  const std::lock_guard database(database_mutex_);
  for (bool has_more = true; has_more; commit()) has_more = gather(false);
}

void Record::write_within(base::Seconds patience) {
  std::unique_lock lock(mutex_);
  const std::int64_t request = ++requested_writes_;
  wake_.notify_all();
  wake_.wait_for(lock, patience, [&] { return answered_writes_ >= request; });
  if (failure_) std::rethrow_exception(std::exchange(failure_, nullptr));
}

void Record::write() {
  {
    const std::lock_guard lock(mutex_);
    if (failure_) std::rethrow_exception(std::exchange(failure_, nullptr));
  }
  try {
    write_queued();
  } catch (const DatabaseError& error) {
    if (!error.busy()) throw;
  }
}

void Record::finish(State state, std::string_view why) {
  base::ensure(state != State::running, "a run ends done, stopped or failed");
  {
    const std::lock_guard lock(mutex_);
    base::ensure(!finished_, "a record is finished once");
    finished_ = true;
  }
  wake_.notify_all();
  writer_.join();
  write_when_due(true);  // A write that fails here fails again below.
  collect_ = nullptr;
  if (live_) live_->finish();
  std::get<std::vector<Note>>(unwritten_)
      .push_back(stamped(ending_note(state, why), end_.value_or(now())));
  run_.state = state;
  require_file();
  write_last();
  stand_alone();
  database_.reset();
  if (written_to_ != path_) move_file(written_to_, path_);
}

// SQLite goes on in a file without a name, which is gone when it is closed.
void Record::require_file() const {
  std::error_code failed;
  if (!std::filesystem::exists(written_to_, failed))
    throw base::Error(base::Fault::environment,
                      fmt::format("the record '{}' was removed during the run", path_.string()));
}

/// A copy for which there is no room is taken away again.
void Record::copy_into(const std::filesystem::path& spare) {
  // SQLite fills an empty file, which keeps its mode. A new one would be readable by all.
  const Database empty(spare, {.access = Database::Access::create, .called = spare});
  try {
    Statement copy(*database_, "VACUUM INTO ?");
    copy.bind(0, spare.string());
    copy.run();
  } catch (const DatabaseError& error) {
    std::error_code nothing;
    std::filesystem::remove(spare, nothing);
    throw base::Error(error.fault,
                      fmt::format("nor in '{}': {}", spare.parent_path().string(), error.what()));
  }
}

void Record::rescue(const std::filesystem::path& folder) {
  base::ensure(finished_ && database_, "a record is rescued after a finish that failed");
  const std::filesystem::path spare = folder_of_records(folder) / path_.filename();
  copy_into(spare);
  auto database = std::make_unique<Database>(
      spare, Database::Options{.access = Database::Access::write, .called = spare});
  database_ = std::move(database);
  const std::filesystem::path former = std::exchange(written_to_, spare);
  path_ = spare;
  write_last();
  database_.reset();
  remove_database(former);
}

void Record::write_last() {
  for (int left = tries_at_the_end;; --left) {
    try {
      write_queued();
      Statement update(*database_, "UPDATE run SET state = ?");
      update.bind(0, run_.state);
      update.run();
      return;
    } catch (const DatabaseError& error) {
      if (!error.busy() || left == 0) throw;
    }
  }
}

// Clears the write-ahead log away. Somebody who reads at this moment keeps it there; then the next
// one to open the record clears it.
void Record::stand_alone() {
  for (int left = 20; left > 0; --left) {
    try {
      if (database_->text("PRAGMA journal_mode = DELETE") == "delete") return;
    } catch (const DatabaseError& error) {
      if (!error.busy()) throw;
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

}  // namespace parajoule::store

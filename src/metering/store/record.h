#pragma once

// Writes the record of one run, as the run goes: one SQLite file (docs/record.md).

#include <chrono>
#include <condition_variable>
#include <exception>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <tuple>
#include <vector>

#include "base/quantity.h"
#include "metering/store/file_system.h"
#include "metering/store/rows.h"
#include "metering/store/tables.h"

namespace parajoule::store {

class Database;
class LiveTables;
class NodeSumTable;
class Reader;

/// Returns the hours of PARAJOULE_DETAIL_HOURS, or else two. Throws Error{usage} for other text.
base::Seconds usual_full_detail();

/// The record of one run while it goes on. Rows are queued by `add`, which never waits for the
/// disk, and written by a thread of the record's own, three times a second: a run killed with
/// SIGKILL keeps what was added until a third of a second before. Any thread may call any member;
/// one thread calls `finish`.
///
/// On a local file system SQLite's write-ahead log is used, and cleared away at the end. On others
/// it would break, so there the record has a rollback journal or, where file locks do not work,
/// lies on a local disk until it is finished; either is told in `remarks()` and in a note row.
class Record {
 public:
  struct Options {
    std::filesystem::path folder = "records";  ///< made if it is not there
    std::string name;                          ///< of the experiment; any text
    Kind kind = Kind::run;
    std::string version;           ///< of this program
    std::string command;           ///< as typed, quoted for a shell
    std::string started_utc = {};  ///< of a run that was; empty: now

    /// Of a record that holds the rows of one node, to be merged: the id of the run and the node.
    struct Part {
      std::string id;
      int node;
    };
    std::optional<Part> part = {};

    std::function<FileSystem(const std::filesystem::path&)> file_system = store::file_system;
    std::filesystem::path local = {};  ///< folder on a local disk; empty: TMPDIR
    base::Seconds write_every{0.3};
    /// A run whose rows come in the order of time keeps them all for so long. It gets an overview,
    /// and bounds on its memory (live_tables.h).
    std::optional<base::Seconds> full_detail = {};
    std::size_t most_rows = 200'000;
    /// With `full_detail`, this gives the data of the table `node_sum` (node_sum_table.h).
    std::function<std::string(const Reader&)> summarise = {};
  };

  /// Creates the file with its tables and its `run` row; others can read them when this returns.
  /// Throws Error{environment} that names the folder if it cannot be made or written to.
  explicit Record(const Options& options);

  /// A record that was not finished is one of a run that threw: it is closed as failed.
  ~Record();

  const std::string& id() const { return run_.id; }
  const std::string& started_utc() const { return run_.started_utc; }

  /// Where the record lies once it is finished: an absolute path without links.
  const std::filesystem::path& path() const { return path_; }

  /// What the user should be told about how the record is kept; usually nothing.
  const std::vector<std::string>& remarks() const { return remarks_; }

  /// Seconds since the record was opened, by the clock of its rows.
  base::Seconds now() const;
  std::chrono::steady_clock::time_point start() const { return start_; }

  /// Rows to be written. A source must have been added before its readings, a node before its
  /// sources. Throws, once each time, what kept earlier rows from being written, for instance
  /// Error{environment} on a full disk; they are kept and tried again, so a caller may go on.
  void add(Setting row);
  void add(Node row);
  void add(Source row);
  void add(Phase row);
  void add(Step row);
  void add(Epoch row);
  void add(Note row);
  void add(std::span<const Reading> rows);
  void add(std::span<const Phase> rows);
  void add(std::span<const Step> rows);

  /// Rows from a source that is asked before each write.
  struct Collected {
    std::vector<Setting> settings = {};
    std::vector<Phase> phases = {};
    std::vector<Step> steps = {};
    std::vector<Note> notes = {};
    std::vector<Epoch> scores = {};
    std::vector<Phase> open_regions = {};   ///< They replace those of the last time.
    std::vector<int> without_samples = {};  ///< Their steps get 0 samples, the earlier ones too.
    /// `phases` replace those of these processes that begin at these moments or later.
    std::vector<std::pair<int, base::Seconds>> replaced_phases = {};
    bool has_more = false;  ///< It wants to be asked again at once.
  };

  /// `collect` is called by one thread at a time. `finish` asks it with `is_last`, until it has no
  /// more. This needs `full_detail`.
  void collect_from(std::function<Collected(bool is_last)> collect);

  /// Returns when everything added so far is in the file: at the end of phases and epochs.
  /// Throws like `add`. While another process holds the file, rows stay queued without an error.
  void write();
  /// The same for a thread that must not wait for a slow disk or a reader.
  void write_within(base::Seconds patience);

  /// A simulated run says when it ended, because its rows have a clock of their own.
  void set_end(base::Seconds end) { end_ = end; }

  /// The last call: writes what is left, the state the run ended in and a note that says why, and
  /// closes the file, which then stands alone. Throws like `add`; everything written is readable.
  /// Also throws Error{environment} if somebody removed the file meanwhile.
  void finish(State state, std::string_view why = {});

  /// After a `finish` that threw: the whole record, the rows that could not be written included, in
  /// another folder, where `path()` then is. What is left of the former file goes. Throws like the
  /// constructor.
  void rescue(const std::filesystem::path& folder);

 private:
  template <class... Rows>
  using Queues = std::tuple<std::vector<Rows>...>;

  void open(const FileSystem& on);
  void add_remarks(const FileSystem& on);
  std::string first_image() const;
  template <class Row>
  void queue(std::span<const Row> rows);
  void admit(const Setting&) {}
  void admit(const Node& row);
  void admit(const Source& row);
  void admit(const Reading& row);
  void admit(const Phase& row);
  void admit(const Step&) {}
  void admit(const Epoch&) {}
  void admit(const Note& row);
  void write_regularly(base::Seconds period);
  bool gather(bool is_last);
  void commit();
  std::exception_ptr write_when_due(bool is_last);
  void write_queued();
  void write_last();
  void require_file() const;
  void copy_into(const std::filesystem::path& spare);
  void stand_alone();

  Run run_;
  std::optional<base::Seconds> end_;
  std::filesystem::path path_;
  std::filesystem::path written_to_;  ///< another one while the record lies on a local disk
  std::vector<std::string> remarks_;
  std::chrono::steady_clock::time_point start_ = std::chrono::steady_clock::now();

  std::mutex database_mutex_;  ///< taken before mutex_, never while holding it
  std::unique_ptr<Database> database_;
  std::unique_ptr<LiveTables> live_;
  std::unique_ptr<NodeSumTable> node_sum_;
  std::function<Collected(bool)> collect_;
  EachTable<Queues> unwritten_;  ///< apart from the rows that `live_` has
  base::Seconds retry_at_{0};
  std::exception_ptr loss_;  ///< what has last made `gather` fail
  bool has_told_loss_ = false;
  std::size_t most_queued_ = SIZE_MAX;  ///< rows of each table

  std::mutex mutex_;  ///< guards what follows
  std::condition_variable wake_;
  EachTable<Queues> queued_;
  std::set<int> nodes_;
  std::set<int> sources_;
  std::exception_ptr failure_;
  std::int64_t refused_rows_ = 0;
  std::int64_t requested_writes_ = 0, answered_writes_ = 0;
  bool finished_ = false;

  std::thread writer_;
};

}  // namespace parajoule::store

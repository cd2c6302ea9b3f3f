#pragma once

// The readings, phases and steps of a run while it goes on. The rows of the last two minutes are
// *open*: the file has them in full detail, after all others. Closing them adds them to the
// overview, and may replace them by fewer rows.

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "metering/store/overview_table.h"
#include "metering/store/thinning.h"

namespace parajoule::store {

/// The setting with the number of rows that no table has, because the file could not be written.
inline constexpr std::string_view lost_rows_key = "lost_rows";

class LiveTables {
 public:
  /// At most `most_rows` rows are open for every four nodes, and about as many of each table wait
  /// for the disk.
  LiveTables(Kind kind, base::Seconds full_detail, std::size_t most_rows)
      : fold_(kind), thinning_(full_detail), most_rows_(most_rows) {}

  void describe(std::span<const Source> sources, std::span<const Setting> settings) {
    fold_.describe(sources, settings);
    for (const Source& source : sources) nodes_ = std::max(nodes_, std::size_t(source.node) + 1);
  }
  /// Closes rows when it is time, by the latest reading, or without any source by `now`.
  void add(TimedRows rows, base::Seconds now);
  /// These rows replace those of the call before.
  void set_open_regions(std::vector<Phase> regions) { open_regions_ = std::move(regions); }
  /// Removes the open phases of a process that begin at `since` or later. Closed ones stay, so from
  /// now on, its phases count only where these end.
  void take_back_phases(int process, base::Seconds since);
  /// Sets the samples of a process to 0 in the last million steps.
  void clear_samples(int process);
  /// Counts rows that never got here.
  void add_lost_rows(std::int64_t count) { unseen_rows_ += count; }
  /// Closes all rows, unless the run is too short for an overview.
  void finish();

  base::Seconds now() const { return now_; }
  /// The overview and the extent are those of the closed rows.
  const Overview& overview() const { return fold_.overview(); }
  const RowExtent& extent() const { return extent_; }
  const TimedRows& open_rows() const { return open_; }

  /// Writes what has changed. It may be called again until `committed` is.
  void write(const Database& database);
  void committed();

 private:
  /// The end of a table.
  template <class Row>
  struct Tail {
    std::int64_t settled = 0;      ///< rows before these, which no longer change
    std::vector<Row> closed = {};  ///< since the last commit
    std::size_t written = 0;       ///< of the closed and then the open rows, as they are now
    bool has_stale_rows = false;   ///< The file may have others after those.

    std::int64_t close(const std::vector<Row>& before, std::vector<Row> rows, std::size_t most);
    void write(const Database& database, const std::vector<Row>& open) const;
    void committed(const std::vector<Row>& open);
  };

  void close(base::Seconds cut, bool waits_for_steps);
  void write_sums(const Database& database);

  OverviewFold fold_;
  Thinning thinning_;
  std::size_t most_rows_, nodes_ = 1;
  TimedRows open_;
  std::vector<Phase> open_regions_;
  Tail<Reading> readings_;
  Tail<Phase> phases_;
  Tail<Step> steps_;
  std::set<int> cleared_processes_, revising_processes_;
  std::map<int, base::Seconds> closed_phases_end_;  ///< by process
  RowExtent extent_;                                ///< of the closed rows
  base::Seconds now_{0};
  std::optional<base::Seconds> closed_until_;
  bool has_new_sums_ = false, has_thinned_ = false;
  std::int64_t dropped_rows_ = 0, unseen_rows_ = 0;
  bool has_told_dropped_ = false, has_told_unseen_ = false;
  std::map<OverviewRows::key_type, std::size_t> stored_hashes_, new_hashes_;
};

}  // namespace parajoule::store

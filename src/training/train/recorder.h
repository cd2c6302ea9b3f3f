#pragma once

// Keeps the record of a run: rows of all ranks, and the meter of every node.

#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/quantity.h"
#include "metering/meter/open.h"
#include "metering/meter/sampler.h"
#include "metering/store/record.h"
#include "parallel/comm/communicator.h"
#include "runs/experiment/experiment.h"
#include "training/data/loader.h"
#include "training/train/bad_samples.h"
#include "training/train/hardware.h"
#include "training/train/merged_phases.h"
#include "training/train/phases.h"
#include "training/train/place.h"
#include "training/train/reporter.h"
#include "training/train/rows.h"
#include "training/train/stage_passes.h"

namespace parajoule::train {

/// One on each rank. Rank 0 writes the record; the first rank of each node (by boot id) reads the
/// node's meters, whatever the number of ranks. All members are called by the training thread.
class Recorder {
 public:
  /// Collective. Opens the record on rank 0 and starts the meters.
  Recorder(const experiment::Experiment& experiment, comm::Communicator& group, Reporter& reporter,
           const Hardware& hardware = {});
  ~Recorder();

  /// What was not set but found, and by rank 0: a row of the record's settings.
  void found(std::string_view key, std::string_view value);

  /// The same of any rank. Rows replace earlier ones.
  void found_here(const std::map<std::string, std::string>& settings);
  /// One step of this rank and the phases that ended since the last call. Does not wait.
  void step(store::Step row, const std::vector<Phases::Interval>& phases);

  /// Phases outside of steps. Does not wait.
  void phases(const std::vector<Phases::Interval>& phases);

  /// Moves on what waits to be written. Does not wait: call it wherever much time passes.
  void move();

  /// One evaluation, on rank 0.
  void evaluated(const std::vector<store::Epoch>& rows);

  /// Samples of a batch that could not be read, or had to be mended.
  void damage(const data::Loader::Batch& batch);

  void note(store::Severity severity, std::string_view text);

  /// Why a checkpoint could not be written, which costs no run.
  void unwritten_checkpoint(std::string_view why);

  /// Collective. Returns when everything so far is in the file.
  void write();

  /// Collective, the last call of a run that ends well or is stopped.
  void finish(store::State state, std::string_view why);

  /// The last call of a run that went wrong. Not collective: the others may be gone.
  void fail(std::string_view why, store::State state = store::State::failed) noexcept;

  /// Seconds on the record's clock, on every rank.
  base::Seconds now() const { return time_of(monotonic_now()); }
  base::Seconds time_of(base::Seconds monotonic) const { return monotonic - origin_; }

  /// Of all nodes so far, for the live line: on rank 0. Of other nodes as they last told.
  LiveEnergy energy() const;

  const std::string& path() const { return path_; }

 private:
  /// Opens the record on rank 0; its origin on this rank's clock.
  base::Seconds begin(const experiment::Experiment& experiment);
  void open_record(const experiment::Experiment& experiment);
  /// Says in the record where its checkpoints lie, and which record it goes on from.
  void place_in_training(const std::filesystem::path& run_folder);
  base::Seconds agree_on_origin();
  /// Collective. Gives numbers to so many sources of this rank.
  int number_sources(std::size_t own);
  void tell_hardware(const Machine& machine, const meter::Opened& opened);
  void tell_rank(const Hardware& hardware);
  void join_wall_meters();
  void start_meter(const experiment::Experiment& experiment, const Hardware& hardware);
  void start_sampler(std::vector<std::unique_ptr<meter::Source>> sources, double hertz);
  void take_readings(std::span<const energy::Row> sampled);
  void gather_readings();
  void add_note(store::Severity severity, std::string text);
  void write_rows(Rows rows);
  /// Into the record. What keeps it from the disk costs no run: the record keeps the rows and tries
  /// again. Of any thread.
  template <class Row>
  void put(Row&& row);
  void keep_cause(const base::Error& error);  ///< of the exception that is being handled
  /// Once: more of the same would be no news.
  void tell_unwritten();
  void finish_record(store::State state, std::string_view why);
  void say_cost();
  LiveEnergy own_energy() const;

  comm::Communicator& group_;
  Reporter& reporter_;
  Place place_;
  std::optional<store::Record> record_;  ///< on rank 0
  std::string path_;
  base::Seconds origin_;  ///< of the record, on this rank's monotonic clock
  RowStream stream_;
  MergedPhases merged_;
  StagePasses passes_;
  BadSamples bad_samples_;               ///< of all ranks, on rank 0
  std::map<int, LiveEnergy> elsewhere_;  ///< by node, on rank 0
  std::mutex mutex_;
  std::vector<store::Reading> readings_;  ///< of this node, not yet on their way; under mutex_
  std::string unwritten_;                 ///< why rows are not on the disk; under mutex_
  bool told_unwritten_ = false;
  bool finished_ = false;                    ///< or tried to: once
  std::vector<std::filesystem::path> wall_;  ///< files of this node's wall meters, on its owner
  int first_source_ = 0;
  int numbered_ = 0;                               ///< sources of all nodes so far
  std::vector<energy::Description> descriptions_;  ///< of this node's sources
  std::unique_ptr<meter::Sampler> sampler_;        ///< on owners of a node; last, so it stops first
};

}  // namespace parajoule::train

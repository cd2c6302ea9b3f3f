#include "training/train/weights.h"

#include <algorithm>
#include <bit>
#include <limits>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "runs/launch/run_folder.h"
#include "training/train/broadcast.h"
#include "training/train/checkpoint_file.h"
#include "training/train/upgrade.h"

namespace parajoule::train {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view best_name = "best.ckpt";

void put_best(base::Archive& archive, const Weights& weights, double loss, std::int64_t epoch) {
  put_version(archive);
  archive.nest("model", weights.values);
  archive.nest("learnt", weights.learnt);
  archive.nest("convolutions", weights.convolutions);
  archive.put("loss", loss);
  archive.put("epoch", epoch);
}

/// The shards of better weights get other names, so the old ones stay until `best.ckpt` is
/// replaced.
std::string stem_for(double loss) {
  return fmt::format("best.{:016x}", std::bit_cast<std::uint64_t>(loss));
}

}  // namespace

std::optional<fs::path> weights_in(const fs::path& run_folder, Wanted wanted) {
  std::error_code unread;
  if (wanted == Wanted::best && fs::exists(run_folder / best_name, unread))
    return run_folder / best_name;
  return launch::newest_checkpoint(run_folder);
}

Weights read_weights(const fs::path& file) {
  base::Archive all = open_archive(file).content;
  upgrade(all, file);
  const char* const epoch = all.holds("epoch") ? "epoch" : "position.evaluated_epoch";
  // Where ranks differ, the weights that are evaluated are none of theirs.
  Weights weights{.values = all.part("evaluated"),
                  .learnt = all.part("learnt").owning(),
                  .epoch = all.holds(epoch) ? all.whole(epoch) : 0,
                  .split = is_split(all),
                  .convolutions = all.part("convolutions").owning()};
  if (weights.values.entries().empty()) weights.values = all.part("model");
  if (weights.split)
    weights.values.entries().merge(whole_parameters(all, open_rank_files(file, all)).entries());
  if (!weights.values.entries().empty()) return weights;
  if (all.holds("shard.weights"))
    throw base::Error(base::Fault::input,
                      fmt::format("{}: has only one rank's shard of the weights; name the run's "
                                  "folder, or the checkpoint without `rank` in its name",
                                  file.string()));
  throw base::Error(base::Fault::input, fmt::format("{}: contains no weights", file.string()));
}

std::string collect_best(const fs::path& run_folder, comm::Communicator& group) {
  const fs::path file = run_folder / best_name;
  base::Archive best;
  std::string damage;
  try {
    if (std::error_code unread; fs::exists(file, unread)) best = open_archive(file).content;
  } catch (const base::Error& error) {
    if (error.fault != base::Fault::input) throw;
    damage = error.what();
  }
  const double loss =
      best.holds("loss") ? best.number("loss") : std::numeric_limits<double>::infinity();
  const int holder = int(group.minimum(loss > group.minimum(loss) ? group.size() : group.rank()));
  std::string lost;
  if (group.maximum(double(group.rank() == holder && is_split(best))) > 0)
    lost = lost_rank_file(file, archive_of(holder, group, best), group);
  if (!lost.empty() && group.rank() == holder)
    damage = lost + " is damaged or on none of this run's hosts";
  std::error_code untouched;  // another rank may be quicker
  if (!damage.empty()) fs::rename(file, file.string() + ".broken", untouched);
  group.barrier();
  if (holder != 0 && lost.empty()) {
    best =
        send_archive(holder, group, best, group.rank() == 0 ? std::optional(file) : std::nullopt);
    if (group.rank() == 0) write_archive(file, best);
  }
  if (damage.empty() || untouched) return {};
  return damage +
         "; best.ckpt is renamed to best.ckpt.broken, and the best weights are chosen anew";
}

Best::Best(fs::path run_folder) : file_(std::move(run_folder) / best_name) {
  if (std::error_code unread; fs::exists(file_, unread))
    loss_ = open_archive(file_).content.number("loss");
}

void Best::agree(comm::Communicator& group) {
  group.broadcast(base::Vector(std::span(&loss_, 1)), 0);
}

void Best::keep(const Weights& weights, double loss, std::int64_t epoch) {
  base::Archive archive;
  put_best(archive, weights, loss, epoch);
  write_archive(file_, archive);
  replaced_by(loss);
}

void Best::keep_split(const Weights& rest, double loss, Checkpoint shards,
                      Checkpoints& checkpoints) {
  put_best(shards.shared, rest, loss, rest.epoch);
  if (checkpoints.save_as({std::string(best_name), stem_for(loss)}, std::move(shards)))
    replaced_by(loss);
}

void Best::replaced_by(double loss) {
  loss_ = loss;
  std::error_code ignored;  // another rank may be quicker
  for (const auto& entry : fs::directory_iterator(file_.parent_path(), ignored)) {
    const std::string name = entry.path().filename(), kept = stem_for(loss);
    if (name.starts_with("best.") && name.find(".rank") == kept.size() && !name.starts_with(kept))
      fs::remove(entry.path(), ignored);
  }
}

}  // namespace parajoule::train

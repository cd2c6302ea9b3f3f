#pragma once

// The folder of a run: its checkpoints, the notes of its ranks, and what it is a run of. Starting
// the same experiment again goes on with a run that did not end; two at once get a folder each.

#include <filesystem>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/descriptor.h"
#include "base/setting_texts.h"
#include "runs/launch/difference.h"

namespace parajoule::launch {

/// What makes two starts the same run: written into the folder.
struct RunIdentity {
  std::string name;                   ///< of the experiment
  std::string settings;               ///< all that decides what is computed, a line each
  base::SettingTexts defaults = {};   ///< With these the run resumes, whatever they become.
  base::SettingTexts overrides = {};  ///< what its first start set against the experiment's file
  /// Whether a run goes on although these settings differ; `here` are the stored ones.
  std::function<bool(const std::vector<Difference>&)> tolerates = {};
};

enum class Begin { resume_if_possible, afresh };

struct RunFolder {
  std::filesystem::path path;
  bool begun_before = false;  ///< by a start that did not come to its end
  std::string remark = {};    ///< for a person: why an unfinished run does not go on
};

/// Finds or makes a folder below `checkpoints`. Throws Error{environment} that names it if it
/// cannot be written.
RunFolder choose_run_folder(const std::filesystem::path& checkpoints, const RunIdentity& identity,
                            Begin begin);

/// The latest run of this identity that has neither finished nor is under way.
std::optional<std::filesystem::path> unfinished_run(const std::filesystem::path& checkpoints,
                                                    const RunIdentity& identity);

/// Makes the folder of a run on this host, unless it is there. Throws as `choose_run_folder`.
void make_run_folder(const std::filesystem::path& folder, const RunIdentity& identity);

/// Whether the folder is that of such a run, or differs only in what it tolerates.
bool same_run(const std::filesystem::path& run_folder, const RunIdentity& identity);

/// Whether the run has come to its end; none if this is not the folder of a run.
std::optional<bool> has_finished(const std::filesystem::path& run_folder);

/// The defaults with which the run in this folder began; none if this is not the folder of a run.
base::SettingTexts defaults_of(const std::filesystem::path& run_folder);

/// The identity of the run in this folder, without a name; empty if it cannot be read.
RunIdentity stored_identity(const std::filesystem::path& run_folder);

/// A setting of the run in this folder; empty if it has none.
std::string setting_of(const std::filesystem::path& run_folder, std::string_view key);

/// Removes the folder of a start that failed, if it holds no checkpoint: nothing could go on there,
/// and the next start would take it for an unfinished run. Whatever is not ours stays.
void remove_if_nothing_began(const std::filesystem::path& run_folder);

/// Leaves only the final and the best weights below `checkpoints`, which has the attempts of one
/// run that has finished. A host keeps its shards of them. Files that no run wrote stay.
void keep_only_final_weights(const std::filesystem::path& checkpoints);

/// The folders of all runs of an experiment below `checkpoints`, the latest first.
std::vector<std::filesystem::path> runs_of(std::string_view name,
                                           const std::filesystem::path& checkpoints);

/// What a run can go on from; none if it left nothing.
std::optional<std::filesystem::path> newest_checkpoint(const std::filesystem::path& run_folder);

/// Of a run that was killed: the checkpoint that it left, or that there is none.
std::string killed_text(const std::filesystem::path& run_folder);

/// Where the ranks leave their notes.
std::filesystem::path notes_in(const std::filesystem::path& run_folder);

/// Where a run keeps the configuration and the tokenizer of the pretrained model that it began
/// with.
std::filesystem::path pretrained_files_in(const std::filesystem::path& run_folder);

/// Where a run keeps the tokenizer that lay beside its tokens.
std::filesystem::path tokenizer_files_in(const std::filesystem::path& run_folder);

/// Says for as long as it lives that a run is under way in the folder.
class RunLock {
 public:
  /// None if another process holds it. Where the file system has no locks this always succeeds, and
  /// `remark` says so.
  static std::optional<RunLock> take(const std::filesystem::path& run_folder);

  const std::string& remark() const { return remark_; }

 private:
  explicit RunLock(int file) : file_(file) {}

  base::Descriptor file_;
  std::string remark_;
};

}  // namespace parajoule::launch

#include "metering/measure/provenance_search.h"

#include <filesystem>
#include <system_error>
#include <utility>

#include <pwd.h>
#include <unistd.h>

#include "metering/measure/git.h"
#include "metering/store/provenance.h"

namespace parajoule::measure {
namespace {

store::Setting provenance_setting(std::string_view key, std::string value) {
  return {std::string(key), std::move(value), std::string(store::provenance_origin)};
}

/// A container's user may have only a number.
std::string name_of_own_user() {
  constexpr std::size_t longest_entry = 16'384;
  std::vector<char> texts(longest_entry);
  passwd entry{};
  passwd* found = nullptr;
  getpwuid_r(getuid(), &entry, texts.data(), texts.size(), &found);
  return found ? found->pw_name : std::to_string(getuid());
}

}  // namespace

ProvenanceSearch::ProvenanceSearch(const base::Environment& environment, Node node) {
  const auto add = [&](std::string_view key, const std::optional<std::string>& value) {
    const bool is_known = value && !value->empty();
    if (is_known) found_.push_back(provenance_setting(key, *value));
    return is_known;
  };
  std::error_code deleted;
  const std::filesystem::path folder = std::filesystem::current_path(deleted);
  const bool has_folder = add(store::folder_key, folder.string());
  const bool has_user =
      add(store::user_key, environment("USER")) || add(store::user_key, environment("LOGNAME"));
  add(store::slurm_account_key, environment("SLURM_JOB_ACCOUNT"));
  if (node != Node::first) return;
  if (!has_user) ask([] { return provenance_setting(store::user_key, name_of_own_user()); });
  if (!has_folder) return;
  git_ = std::make_shared<Git>(folder);
  ask([git = git_] {
    const auto commit = git->commit();
    return commit ? Answer(provenance_setting(store::git_commit_key, *commit)) : Answer();
  });
}

ProvenanceSearch::~ProvenanceSearch() {
  if (git_) git_->cancel();
}

/// Without room for a thread or its memory, the setting stays unknown.
void ProvenanceSearch::ask(std::function<Answer()> question) try {
  questions_.emplace_back([question = std::move(question)] {
    try {
      return question();
    } catch (const std::bad_alloc&) {
      return Answer();
    }
  });
} catch (const std::system_error&) {
  return;
}

std::vector<store::Setting> ProvenanceSearch::collect(bool is_last) {
  questions_.remove_if([&](meter::TimedCall<Answer>& question) {
    const base::Seconds left = start_ + least_time - std::chrono::steady_clock::now();
    if (!question.returns_within(is_last ? left : base::Seconds(0))) return false;
    if (Answer answer = question.take()) found_.push_back(*std::move(answer));
    return true;
  });
  if (is_last && git_) git_->cancel();
  return std::exchange(found_, {});
}

}  // namespace parajoule::measure

#include "runs/terminal/output_file.h"

#include <cerrno>
#include <climits>
#include <cstring>
#include <iostream>
#include <optional>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "base/error.h"
#include "base/file_kind.h"
#include "base/parse.h"
#include "metering/store/file_name.h"

namespace parajoule::terminal {
namespace {

using std::filesystem::path;

constexpr std::size_t buffer_bytes = 1 << 16;

base::Error not_written(const path& file, int code) {
  if (file == standard_output_name)
    return {base::Fault::environment,
            fmt::format("cannot write to standard output: {}", std::strerror(code))};
  const char* const why = code == ENXIO ? "no program reads from it" : std::strerror(code);
  return {base::Fault::environment,
          fmt::format("cannot write the file '{}': {}", file.string(), why)};
}

constexpr int most_links = 40;  // as of Linux

/// Where a chain of links leads to, whether something is there or not.
path target_of(const path& file) {
  path target = file;
  for (int link = 0; link < most_links; ++link) {
    std::error_code failed;
    if (!std::filesystem::is_symlink(target, failed)) return target;
    target = target.parent_path() / std::filesystem::read_symlink(target);
  }
  throw not_written(file, ELOOP);
}

void refuse_record_or_checkpoint(const path& file) {
  const base::FileKind kind = base::file_kind(file);
  if (kind != base::FileKind::sqlite && kind != base::FileKind::checkpoint) return;
  throw base::Error(
      base::Fault::usage,
      fmt::format("'{}' is {} of a run and is not overwritten; name another file to write",
                  file.string(), kind == base::FileKind::sqlite ? "the record" : "a checkpoint"));
}

/// The open one of our streams that a file is, as /dev/stdout may be: it goes on where that stands.
std::optional<int> stream_of(const struct stat& about) {
  for (const int stream : {STDOUT_FILENO, STDERR_FILENO}) {
    struct stat own{};
    if (S_ISREG(about.st_mode) && fstat(stream, &own) == 0 && own.st_dev == about.st_dev &&
        own.st_ino == about.st_ino)
      return stream;
  }
  return {};
}

/// A file that is mounted by itself, as containers have them, cannot be replaced.
bool is_mounted(const path& file, const struct stat& about) {
  struct stat folder{};
  const path around = file.has_parent_path() ? file.parent_path() : path(".");
  return stat(around.c_str(), &folder) == 0 && folder.st_dev != about.st_dev;
}

}  // namespace

OutputFile::OutputFile(const path& file, Way way)
    : name_(file), buffer_(buffer_bytes), text_(this) {
  text_.exceptions(std::ios::badbit);  // what the buffer throws reaches the writer
  setp(buffer_.data(), buffer_.data() + buffer_.size());
  if (const auto given = given_open(name_))
    open_stream(*given);
  else if (way == Way::appended)
    open_in_place(O_APPEND);
  else
    open_anew();
}

OutputFile::~OutputFile() {
  if (file_ >= 0) close(file_);
  if (!draft_.empty() && !nameless_) unlink(draft_.c_str());
}

void OutputFile::open_stream(int stream) {
  std::cout << std::flush;
  file_ = fcntl(stream, F_DUPFD_CLOEXEC, 0);
  if (file_ < 0) throw not_written(name_, errno);
}

void OutputFile::open_in_place(int flags) {
  file_ = open(name_.c_str(), flags | O_WRONLY | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0666);
  if (file_ < 0) throw not_written(name_, errno);
  fcntl(file_, F_SETFL, fcntl(file_, F_GETFL) & ~O_NONBLOCK);  // who reads may be slow
}

void OutputFile::open_anew() {
  struct stat about{};
  const bool there = stat(name_.c_str(), &about) == 0;
  if (!there && errno != ENOENT) throw not_written(name_, errno);
  if (there && !S_ISREG(about.st_mode)) return open_in_place(0);
  if (there)
    if (const auto stream = stream_of(about)) return open_stream(*stream);
  if (there) refuse_record_or_checkpoint(name_);
  if (there && access(name_.c_str(), W_OK) != 0) throw not_written(name_, errno);
  target_ = target_of(name_);
  if (there && is_mounted(target_, about)) return open_in_place(O_TRUNC);
  draft_ = target_.string() + "." + store::random_id();
  // One without a name is gone with us, whoever kills us; not all file systems know such.
  const path folder = target_.has_parent_path() ? target_.parent_path() : path(".");
  if (path(draft_).filename().native().size() <= NAME_MAX)
    file_ = open(folder.c_str(), O_WRONLY | O_TMPFILE | O_CLOEXEC, 0666);
  nameless_ = file_ >= 0;
  if (!nameless_) file_ = open(draft_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
  if (file_ < 0) {
    draft_.clear();
    if (errno == ENOSPC || errno == EDQUOT) throw not_written(name_, errno);
    return open_in_place(O_TRUNC);  // a folder that takes no new file, or a very long name
  }
  if (!there) return;
  [[maybe_unused]] const int owned = fchown(file_, about.st_uid, about.st_gid);  // root alone may
  fchmod(file_, about.st_mode & 07777);
}

OutputFile::int_type OutputFile::overflow(int_type sign) {
  sync();
  if (traits_type::eq_int_type(sign, traits_type::eof())) return traits_type::not_eof(sign);
  return sputc(traits_type::to_char_type(sign));
}

int OutputFile::sync() {
  const std::string_view waiting(pbase(), std::size_t(pptr() - pbase()));
  setp(buffer_.data(), buffer_.data() + buffer_.size());
  if (!base::write_all(file_, waiting)) throw not_written(name_, errno);
  return 0;
}

void OutputFile::end() {
  text_.flush();
  if (nameless_) {
    const std::string own = fmt::format("/proc/self/fd/{}", file_);
    if (linkat(AT_FDCWD, own.c_str(), AT_FDCWD, draft_.c_str(), AT_SYMLINK_FOLLOW) != 0)
      throw not_written(name_, errno);
    nameless_ = false;
  }
  if (close(std::exchange(file_, -1)) != 0) throw not_written(name_, errno);
  if (draft_.empty()) return;
  if (rename(draft_.c_str(), target_.c_str()) != 0) throw not_written(name_, errno);
  draft_.clear();
}

void write_file(const path& file, std::string_view text) {
  OutputFile output(file);
  output.text() << text;
  output.end();
}

void write_for_all(const path& file, std::string_view text) {
  OutputFile output(file);
  output.text() << text;
  struct stat about{};
  if (!given_open(file) && fstat(output.file(), &about) == 0 && S_ISREG(about.st_mode))
    fchmod(output.file(), 0644);
  output.end();
}

std::optional<int> given_open(path file) {
  if (file == standard_output_name) return STDOUT_FILENO;
  const path own = fmt::format("/proc/{}/fd", getpid());
  std::error_code failed;
  for (int link = 0; link < most_links; ++link) {
    const path folder = std::filesystem::weakly_canonical(file.parent_path(), failed);
    const auto number = base::leading_number<int>(file.filename().string());
    if (folder == own && number) return number;
    const path next = std::filesystem::read_symlink(file, failed);
    if (failed) return {};
    file = folder / next;
  }
  return {};
}

std::string wrong_name(const std::string& file) {
  return file.empty() ? "a file needs a name" : "";
}

std::string wrong_folder(const std::string& folder) {
  return folder.empty() || folder == standard_output_name ? "the page needs the name of a folder"
                                                          : "";
}

bool same_output(const path& one, const path& other) {
  if (one == standard_output_name || other == standard_output_name) return one == other;
  std::error_code failed;
  const auto place = [&](const path& file) {
    return std::filesystem::weakly_canonical(std::filesystem::absolute(file), failed);
  };
  const path first = place(one);
  if (failed || first != place(other) || failed) return false;
  return !std::filesystem::exists(first, failed) || std::filesystem::is_regular_file(first, failed);
}

void refuse_input_as_output(std::string_view option, const path& output,
                            const std::vector<path>& inputs) {
  std::error_code missing;
  if (given_open(output) || !std::filesystem::is_regular_file(output, missing)) return;
  for (const path& input : inputs)
    if (std::filesystem::equivalent(output, input, missing))
      throw base::Error(base::Fault::usage,
                        fmt::format("{} would overwrite '{}', which this command also uses; name "
                                    "another file to write",
                                    option, input.string()));
}

}  // namespace parajoule::terminal

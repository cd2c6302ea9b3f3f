#include "apps/trainer/tokenizer.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <functional>
#include <utility>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/find_files.h"
#include "base/hub.h"
#include "base/process.h"
#include "base/text.h"
#include "base/utf8.h"
#include "runs/experiment/pretrained.h"
#include "runs/launch/run_folder.h"
#include "runs/terminal/progress.h"
#include "training/data/json_lines.h"

namespace parajoule::trainer {
namespace {

namespace fs = std::filesystem;

// Files in the working directory must not take the place of Python's modules.
constexpr const char* tokenizer_script = "import sys; sys.path = [p for p in sys.path if p]\n"
#include "tokenizer.inc"
    ;

/// Runs tokenizer.py, whose input `feed` writes, and returns its output.
std::string run_tokenizer(const fs::path& tokenizer, const std::string& action,
                          const std::function<void(int)>& feed) {
  data::OpenFile(tokenizer).format();
  int ends[2] = {-1, -1};
  const base::Descriptor output(memfd_create("tokenizer", MFD_CLOEXEC));
  const bool ready = output >= 0 && pipe2(ends, O_CLOEXEC) == 0;
  base::Descriptor theirs(ends[0]), ours(ends[1]);
  const auto connect = [&] {
    dup2(theirs, STDIN_FILENO);
    dup2(output, STDOUT_FILENO);
  };
  const std::vector<std::string> words = {"python3", "-c", tokenizer_script, tokenizer, action};
  // Many users switch the library's threads off, to be rid of its warning in programs that fork.
  const base::Variables variables = {{"PYTHONIOENCODING", "utf-8:replace"},
                                     {"TOKENIZERS_PARALLELISM", "true"}};
  const pid_t child = ready ? base::start_program(words, variables, connect) : -1;
  if (child < 0)
    throw base::Error(base::Fault::environment,
                      fmt::format("cannot start python3: {}; a tokenizer needs Python and `python3 "
                                  "-m pip install tokenizers`",
                                  std::strerror(errno)));
  theirs.close();
  const auto handler = std::signal(SIGPIPE, SIG_IGN);  // A child that fails stops reading.
  feed(ours);
  static_cast<void>(std::signal(SIGPIPE, handler));
  ours.close();
  const int status = base::wait_for(child);
  lseek(output, 0, SEEK_SET);
  std::string said = base::read_all(output);
  if (status == 0) return said;
  throw base::Error(WEXITSTATUS(status) == 2 ? base::Fault::input : base::Fault::environment,
                    said.empty() ? "python3 failed or was killed while it ran the tokenizer"
                                 : base::one_line(said));
}

constexpr std::size_t bytes_at_once = 1 << 16;

bool is_utf8(const data::OpenFile& file) {
  constexpr std::size_t longest_character = 4;
  for (std::uint64_t begin = 0; begin < file.size();) {
    // The last character of a block may reach into the next one.
    const std::string block = file.text(begin, bytes_at_once + longest_character - 1);
    if (block.empty()) break;  // The file has become shorter.
    std::size_t at = 0;
    while (at < std::min(block.size(), bytes_at_once)) {
      if (std::uint8_t(block[at]) < 0x80) {
        ++at;
        continue;
      }
      const base::Sign sign = base::first_sign(std::string_view(block).substr(at));
      if (!sign.code) return false;
      at += sign.bytes.size();
    }
    begin += at;
  }
  return true;
}

/// The input of the child. It reads only a little ahead, so what is sent counts as progress.
class DocumentStream {
 public:
  DocumentStream(int child, std::int64_t total_bytes)
      : child_(child), progress_(terminal::standard_error(), "tokenizing", total_bytes) {}

  void send(std::string_view kind, std::string_view bytes) {
    (held_ += fmt::format("{} {}\n", kind, bytes.size())) += bytes;
    if (held_.size() >= bytes_at_once) flush();
  }

  void send(const data::TokenFile& file) {
    if (file.field.empty()) {
      const data::OpenFile text(file.path);
      for (std::uint64_t at = file.begin; open_ && at < text.size(); at += bytes_at_once) {
        const std::string part = text.text(at, bytes_at_once);
        unshown_ += std::ssize(part);
        send("part", part);
      }
      return send("end", "");
    }
    data::JsonLines lines(file.path, file.begin, file.field);
    while (const auto text = open_ ? lines.next() : std::nullopt) {
      unshown_ += std::ssize(*text) + 1;
      send("end", *text);
    }
  }

  void flush() {
    open_ = open_ && base::write_all(child_, held_);
    held_.clear();
    progress_.add(std::exchange(unshown_, 0));
  }

 private:
  int child_;
  bool open_ = true;  ///< until the child has ended
  std::string held_;
  std::int64_t unshown_ = 0;
  terminal::Progress progress_;
};

}  // namespace

fs::path named_tokenizer(const std::string& name) {
  std::error_code none;
  if (fs::is_regular_file(name, none)) return name;
  const std::optional<fs::path> folder =
      fs::exists(name, none) ? fs::path(name) : base::hub_snapshot(name, {"tokenizer.json"});
  if (const auto found = folder ? experiment::tokenizer_at({*folder}) : std::nullopt) return *found;
  throw base::Error(
      base::Fault::input,
      fmt::format(
          "--tokenizer {}: is neither a tokenizer.json, nor a folder or a model in Hugging Face's "
          "cache with one; get a model's with `hf download MODEL --include '*.json'`",
          name));
}

std::optional<fs::path> tokenizer_of(const experiment::Experiment& experiment,
                                     const fs::path& weights) {
  if (experiment.data.name != "tokens") return {};
  std::vector<fs::path> places = base::paths_matching(experiment.data.settings.word("path"));
  const fs::path run = weights.parent_path(), kept = launch::tokenizer_files_in(run);
  if (std::error_code none; launch::newest_checkpoint(run) && fs::exists(kept, none))
    places.insert(places.begin(), kept);
  if (auto model = experiment::pretrained_origin(weights, experiment.checkpoints))
    places.push_back(*model);
  if (auto model = experiment::pretrained_origin(experiment.start_from, experiment.checkpoints,
                                                 experiment.name))
    places.push_back(*model);
  return experiment::tokenizer_at(places);
}

Corpus corpus_of(const data::TokenFiles& texts) {
  Corpus corpus;
  std::string first_bad;
  std::int64_t bad_bytes = 0;
  for (const data::TokenFile& file : texts.all()) {
    if (!file.field.empty() || is_utf8(data::OpenFile(file.path))) {
      corpus.files.push_back(&file);
      continue;
    }
    if (first_bad.empty()) first_bad = file.path;
    bad_bytes += file.count;
  }
  const std::size_t bad = texts.all().size() - corpus.files.size();
  if (bad == 0) return corpus;
  const std::string fault =
      first_bad + ": is not UTF-8; convert it, such as with `iconv -f CP1252 -t UTF-8`";
  if (bad_bytes > texts.count() / 100)
    throw base::Error(
        base::Fault::input,
        bad == 1 ? fault : fmt::format("{} (further such files: {})", fault, bad - 1));
  corpus.warning = fmt::format("skipped {} bad file{} of {}; the first is {}", bad,
                               bad == 1 ? "" : "s", texts.all().size(), fault);
  return corpus;
}

std::string write_tokens(const TokenizerFiles& tokenizer, const Corpus& corpus,
                         const fs::path& to) {
  const std::optional<Token> end = tokenizer.end_of_text();
  std::int64_t bytes = 0;
  for (const data::TokenFile* file : corpus.files) bytes += file->count;
  return run_tokenizer(tokenizer.file(), to, [&](int child) {
    DocumentStream stream(child, bytes);
    stream.send("separator", end ? end->name : "");
    for (const data::TokenFile* file : corpus.files) stream.send(*file);
    stream.flush();
  });
}

std::string encode(const fs::path& tokenizer, const std::string& text) {
  return run_tokenizer(tokenizer, "encode", [&](int child) { base::write_all(child, text); });
}

std::string decode(const fs::path& tokenizer, std::span<const std::int64_t> tokens) {
  const std::string numbers = fmt::to_string(fmt::join(tokens, " "));
  return run_tokenizer(tokenizer, "decode", [&](int child) { base::write_all(child, numbers); });
}

}  // namespace parajoule::trainer

#include "apps/trainer/tokenizer.h"

#include <cerrno>
#include <csignal>
#include <cstring>
#include <functional>

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/error.h"
#include "base/find_files.h"
#include "base/hub.h"
#include "base/plain_file.h"
#include "base/process.h"
#include "base/text.h"
#include "runs/experiment/pretrained.h"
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
  const pid_t child =
      ready ? base::start_program(words, {{"PYTHONIOENCODING", "utf-8:replace"}}, connect) : -1;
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

/// Returns false if the child has ended.
bool send_documents(int child, const data::TokenFile& file) {
  const auto send = [&](std::string_view kind, std::string_view bytes) {
    return base::write_all(child, fmt::format("{} {}\n{}", kind, bytes.size(), bytes));
  };
  bool open = send("file", file.path.native());
  if (file.field.empty()) {
    constexpr std::size_t at_once = 1 << 16;
    const data::OpenFile text(file.path);
    for (std::uint64_t at = file.begin; open && at < text.size(); at += at_once)
      open = send("part", text.text(at, at_once));
    return send("end", "");
  }
  data::JsonLines lines(file.path, file.begin, file.field);
  while (const auto text = open ? lines.next() : std::nullopt) open = send("end", *text);
  return open;
}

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

std::optional<fs::path> tokenizer_of(const experiment::Experiment& experiment) {
  if (experiment.data.name != "tokens") return {};
  std::vector<fs::path> places = base::paths_matching(experiment.data.settings.word("path"));
  if (auto model = experiment::pretrained_origin(experiment.start_from, experiment.checkpoints,
                                                 experiment.name))
    places.push_back(*model);
  return experiment::tokenizer_at(places);
}

void copy_tokenizer(const fs::path& tokenizer, const fs::path& folder) {
  base::write_text(folder / "tokenizer.json", base::piped_text(tokenizer));
  for (const char* name : {"tokenizer_config.json", "special_tokens_map.json", "added_tokens.json",
                           "vocab.json", "merges.txt", "chat_template.jinja"})
    if (std::error_code none; fs::exists(tokenizer.parent_path() / name, none))
      base::write_text(folder / name, base::piped_text(tokenizer.parent_path() / name));
}

std::string write_tokens(const fs::path& tokenizer, const data::TokenFiles& texts,
                         const fs::path& to) {
  return run_tokenizer(tokenizer, to, [&](int child) {
    for (const data::TokenFile& file : texts.all())
      if (!send_documents(child, file)) return;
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

#include "analysis/show/report/command_arguments.h"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <map>
#include <set>

#include <fmt/format.h>

#include "base/shell.h"
#include "base/text.h"

namespace parajoule::report {
namespace {

constexpr std::size_t longest = 40;  // of a word that is shown

/// `--trainer.output-dir` as `output_dir`. Of one letter, `-O` is not `-o`.
std::string plain(std::string_view option) {
  option.remove_prefix(std::min(option.find_last_of('.') + 1, option.size()));
  std::string name(option);
  std::erase_if(name, [&, first = true](char sign) mutable {
    first = first && sign == '-';
    return first;
  });
  if (name.size() == 1) return name;
  for (char& sign : name)
    sign = sign == '-' ? '_' : char(std::tolower(static_cast<unsigned char>(sign)));
  return name;
}

/// Whether repeats of a command may differ in this option. `--log` is also a flag, with the input
/// behind it.
bool differs_in_repeats(std::string_view option, std::string_view text) {
  constexpr std::string_view names[] = {
      "seed",        "random_seed", "manual_seed", "rng_seed", "o",        "out",      "output",
      "outdir",      "out_dir",     "output_dir",  "log",      "logdir",   "log_dir",  "logfile",
      "output_file", "output_path", "log_file",    "save_dir", "run_name", "exp_name", "log_path"};
  const std::string name = plain(option);
  if (std::ranges::find(names, name) == std::end(names)) return false;
  return name != "log" || text.find("log", option.size()) != text.npos;
}

bool is_option(std::string_view word) {
  return word.size() > 1 && word[0] == '-' && !std::isdigit(static_cast<unsigned char>(word[1]));
}

/// The end of a long path, the beginning of anything else.
std::string brief(const std::string& word) {
  if (word.size() <= longest) return base::shown(word);
  const bool path = word.contains('/') && !word.contains(' ');
  if (!path) return base::shown(word, longest);
  std::string_view end = std::string_view(word).substr(word.size() - longest);
  while (!end.empty() && (static_cast<unsigned char>(end[0]) & 0xc0) == 0x80)
    end.remove_prefix(1);  // the rest of a letter in UTF-8
  return "..." + base::shown(end);
}

/// Whether a word is `name=value`, and no script as behind `sh -c`.
bool is_named(const std::string& word) {
  const std::size_t equals = word.find('=');
  return equals != word.npos && equals > 0 &&
         (is_option(word) || word.find_first_of(" \t\n;") == word.npos);
}

}  // namespace

std::filesystem::path script_of(const std::string& command) {
  static const std::set<std::string> scripts = {".py", ".sh", ".R", ".jl", ".js", ".pl"};
  for (const std::string& word : base::shell_words(command))
    if (const std::filesystem::path file(word);
        !word.contains(' ') && scripts.contains(file.extension()))
      return file.lexically_normal();
  return {};
}

std::string program_of(const std::string& command) {
  static const std::set<std::string> launchers = {
      "accelerate", "bash", "deepspeed", "env",  "mpiexec", "mpirun",   "nice", "numactl",
      "sh",         "srun", "taskset",   "time", "timeout", "torchrun", "uv"};
  if (const auto script = script_of(command); !script.empty()) return script.filename();
  const std::vector<std::string> words = base::shell_words(command);
  // Behind a launcher, any word may be the program or the value of an option, so all of them count
  // up to the first path.
  std::string program;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    std::string name = std::filesystem::path(word).filename();
    if (launchers.contains(name) || name.starts_with("python") || is_option(word) ||
        is_named(word) || std::isdigit(static_cast<unsigned char>(word[0])))
      continue;
    if (i == 0 || words[i - 1] == "-m") return name;
    if (words[i - 1] == "-c") return words[0].ends_with("sh") ? program_of(word) : word;
    if (name != word) return program + name;
    program += name + ' ';
  }
  return program.empty() ? command : program;
}

Arguments arguments_in(const std::string& command) {
  const std::vector<std::string> words = base::shell_words(command);
  Arguments arguments;
  std::map<std::string, int> known;  // how often: options come again, as `-v -v`
  int place = 0;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    const bool named = is_named(word);
    const bool has_value = !named && is_option(word) && i + 1 < words.size() &&
                           !is_option(words[i + 1]) && words[i + 1].find('=') == word.npos;
    const std::string key = named             ? word.substr(0, word.find('='))
                            : is_option(word) ? word
                                              : fmt::format("#{}", place++);
    const std::string text = has_value ? word + ' ' + words[++i] : word;
    if (differs_in_repeats(key, text)) continue;
    const int times = ++known[key];
    arguments.emplace_back(times == 1 ? key : fmt::format("{} {}", key, times), text);
  }
  return arguments;
}

Arguments arguments_of(const run::Run& run) {
  Arguments arguments = arguments_in(run.header.command);
  if (const auto nodes = run.nodes.size(); nodes > 1)
    arguments.emplace_back("nodes", fmt::format("{} nodes", nodes));
  if (run.configuration.tasks > 1)
    arguments.emplace_back("tasks", fmt::format("{} processes", run.configuration.tasks));
  if (const auto percent = run.configuration.allowed_slowdown_percent)
    arguments.emplace_back("save energy", fmt::format("--save-energy {}%", *percent));
  return arguments;
}

std::vector<std::string> differences(const std::vector<Arguments>& commands) {
  std::map<std::string, std::map<std::string, std::size_t>> counts;  // of each text, by key
  for (const Arguments& arguments : commands)
    for (const auto& [key, text] : arguments) ++counts[key][text];
  std::map<std::string, Arguments> known;  // whose is a text
  std::vector<std::string> all;
  for (const Arguments& arguments : commands) {
    std::string difference;
    for (const auto& [key, text] : arguments)
      if (counts[key][text] < commands.size()) difference += ", " + brief(text);
    std::string own = difference;
    for (int number = 2; known.try_emplace(own, arguments).first->second != arguments; ++number)
      own = fmt::format("{} ({})", difference, number);
    all.push_back(std::move(own));
  }
  return all;
}

}  // namespace parajoule::report

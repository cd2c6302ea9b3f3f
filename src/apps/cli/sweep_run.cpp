#include "apps/cli/sweep_run.h"

#include <fstream>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "apps/cli/sweep_ask.h"
#include "base/descriptor.h"
#include "base/text.h"
#include "runs/launch/exit_status.h"
#include "runs/launch/launch.h"
#include "runs/terminal/live.h"
#include "runs/terminal/table.h"

namespace parajoule::cli {

RunOutput::RunOutput(const study::Run& run)
    : file_(run.folder / "output", std::ios::binary | std::ios::app),
      columns_(terminal::standard_output().columns()) {}

RunOutput::~RunOutput() {
  if (drawn_) base::write_all(STDOUT_FILENO, "\r\x1b[K");
}

terminal::Screen RunOutput::screen() {
  return {.write = [this](std::string_view text) { return show(text); },
          .warn =
              [this](std::string_view text) {
                last_warning_ = base::trimmed(text);
                show(text);
              },
          .columns = [] { return std::nullopt; },
          .now = terminal::standard_output().now};
}

bool RunOutput::show(std::string_view text) {
  file_ << text << std::flush;
  const std::string line =
      terminal::cut(terminal::shown(base::trimmed(text)), columns_.value_or(1) - 1);
  if (columns_ && !line.empty()) {
    base::write_all(STDOUT_FILENO, "\r\x1b[K" + line);
    drawn_ = true;
  }
  return true;
}

std::int64_t ranks_of(const study::Run& run) {
  const auto ranks = run.settings.find("ranks");
  return ranks == run.settings.end() ? 1 : std::stoll(ranks->second.value);
}

bool is_elastic(const study::Run& run) {
  const auto elastic = run.settings.find("elastic");
  return elastic != run.settings.end() && elastic->second.value == "true";
}

std::filesystem::path checkpoints_of(const study::Run& run) { return run.folder / "checkpoints"; }

launch::Command train_command(const study::Study& study, const study::Run& run) {
  launch::Command command{.words = {main_program(), "train"}};
  if (!study.resume) command.words.push_back("--fresh");
  std::vector<study::Assignment> set = run.set;
  set.push_back({"name", run.study});
  set.push_back({"records", run.folder.string()});
  set.push_back({"checkpoints", checkpoints_of(run).string()});
  for (const study::Assignment& said : set) command.words.push_back("--set=" + assignment(said));
  command.words.push_back((run.folder / "experiment.toml").string());
  return command;
}

Ran run_for(const study::Run& run, const launch::Command& command, launch::Signals& signals) {
  RunOutput output(run);
  terminal::Live live(output.screen());
  const base::Seconds begin = output.screen().now();
  const launch::Ended ended = launch::run_ranks(
      command, {.signals = signals, .live = live, .listening = [] { return true; }});
  Ran ran{.status = ended.exit.signal ? int(launch::rank_died) : ended.exit.code,
          .asked = ended.asked,
          .why = output.last_warning(),
          .took = output.screen().now() - begin};
  if (ended.exit.signal && !ended.asked)
    ran.why = fmt::format("{} was killed by signal {}", command.words[1], *ended.exit.signal);
  return ran;
}

}  // namespace parajoule::cli

#include "apps/cli/sweep_ask.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <string>

#include <fmt/format.h>

#include "base/error.h"
#include "base/plain_file.h"
#include "runs/launch/process.h"
#include "runs/study/questions.h"

namespace parajoule::cli {
namespace {

/// Never empty: an option without a value would take the next word for it.
std::string point_text(const study::Point& point) {
  std::string lines = "\n";
  for (const study::Assignment& said : point.set) lines += assignment(said) + '\n';
  return lines;
}

std::vector<study::Examined> ask(const std::vector<std::string>& question,
                                 std::span<const study::Point* const> points,
                                 const study::Study& study) {
  launch::Command command{.words = question};
  for (const study::Point* point : points) command.words.push_back("--point=" + point_text(*point));
  command.words.insert(command.words.end(), {"--", study.experiment.string()});
  const launch::Result result = launch::run(command);
  if (result.exit.signal || result.exit.code != 0)
    throw base::Error(base::Fault::environment,
                      "parajoule-train could not say which runs are possible" +
                          (study.experiment_text.empty()
                               ? "; without a study: parajoule train " + study.experiment.string()
                               : ""));
  auto answers = study::examined_in(result.output);
  base::ensure(answers.size() == points.size(), "each point has an answer");
  return answers;
}

}  // namespace

std::string main_program() {
  const std::filesystem::path own = launch::own_program();
  if (own.filename() != "parajoule-hosts") return own;
  return own.parent_path().parent_path().parent_path() / "bin" / "parajoule";
}

std::string libexec_program(const std::string& name) {
  return std::filesystem::path(main_program()).parent_path().parent_path() / "libexec" /
         "parajoule" / name;
}

std::string assignment(const study::Assignment& said) {
  return fmt::format("{}={}", said.key, said.value);
}

std::vector<study::Examined> examined(const study::Study& study,
                                      const std::vector<study::Point>& points) {
  constexpr std::size_t at_once = 500;  // a command line has an end
  std::vector<std::string> question = {libexec_program("parajoule-train")};
  if (!study.experiment_text.empty()) question.emplace_back("--table=experiment");
  for (const study::Assignment& said : study.set) question.push_back("--set=" + assignment(said));
  const study::Questions questions(points);
  std::vector<study::Examined> answers;
  for (std::size_t begin = 0; begin < questions.open().size(); begin += at_once) {
    const std::span part(questions.open().begin() + std::ptrdiff_t(begin),
                         std::min(at_once, questions.open().size() - begin));
    std::ranges::move(ask(question, part, study), std::back_inserter(answers));
  }
  return questions.all(answers);
}

std::string experiment_of(const study::Study& study) {
  if (!study.experiment_text.empty()) return study.experiment_text;
  return base::plain_text(study.experiment, most_of_experiment);
}

}  // namespace parajoule::cli

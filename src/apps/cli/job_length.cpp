#include "apps/cli/job_length.h"

#include <fmt/format.h>

#include "analysis/predict/llm/request.h"
#include "base/error.h"
#include "base/text.h"
#include "runs/terminal/parse.h"

namespace parajoule::cli {
namespace {

run::JobLength job_length_in(const std::string& text) {
  const std::string_view words = base::trimmed(text);
  for (const run::WorkUnit unit :
       {run::WorkUnit::token, run::WorkUnit::sample, run::WorkUnit::step})
    if (const std::string noun = fmt::format("{}s", run::noun_of(unit)); words.ends_with(noun))
      return {
          llm::count_in(std::string(words.substr(0, words.size() - noun.size())), "--job-length"),
          unit};
  constexpr base::Seconds longest{1e10};
  // 5M may be a count as well as five minutes.
  if (const auto time = terminal::parse_duration(words);
      time && *time <= longest && !words.ends_with('M'))
    return {time->count(), {}};
  throw base::Error(base::Fault::usage,
                    fmt::format("--job-length {}: give a count with its unit, such as '2B tokens', "
                                "'5M samples' or '100k steps', or a time, such as 36h",
                                base::shown(text)));
}

}  // namespace

void add_job_length(CLI::App& command, std::optional<run::JobLength>& length) {
  command
      .add_option_function<std::string>(
          "--job-length", [&length](const std::string& text) { length = job_length_in(text); },
          "scale energy, cost and CO2 to a whole job of this length, such as '2B tokens', '5M "
          "samples', '100k steps' or 36h")
      ->type_name("LENGTH");
}

}  // namespace parajoule::cli

#include "metering/saver/options.h"

#include <fmt/format.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/parse.h"
#include "base/shell.h"
#include "metering/saving/step_log.h"

namespace parajoule::saver {
namespace {

constexpr double least_percent = 0.5, most_percent = 50;
constexpr double shortest_window = 0.1, longest_window = 600;  // seconds

}  // namespace

std::optional<double> SavingOptions::percent() const {
  if (!slowdown) return {};
  window_seconds();  // A wrong one is refused before anything starts, too.
  std::string_view rest = *slowdown;
  const double number = base::take_number<double>(rest).value_or(0);
  if ((rest == "%" || rest == " %") && number >= least_percent && number <= most_percent)
    return number;
  throw base::Error(base::Fault::usage,
                    fmt::format("--save-energy {}: must be the slowdown that you allow, from 0.5% "
                                "to 50%, with the percent sign",
                                *slowdown));
}

meter::LimitCommand SavingOptions::command() const {
  meter::LimitCommand words = base::shell_words(set_with.value_or(""));
  if (set_with && words.empty())
    throw base::Error(base::Fault::usage,
                      "--set-limit-with needs a command; `parajoule doctor --admin` prints one");
  return words;
}

double window_seconds() {
  const auto text = base::environment("PARAJOULE_SAVING_WINDOW");
  const double seconds =
      text ? base::parse_number<double>(*text).value_or(0) : saving::usual_window;
  if (seconds >= shortest_window && seconds <= longest_window) return seconds;
  throw base::Error(base::Fault::usage, "PARAJOULE_SAVING_WINDOW must be seconds from 0.1 to 600");
}

}  // namespace parajoule::saver

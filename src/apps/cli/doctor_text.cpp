#include <algorithm>

#include <fmt/format.h>

#include "apps/cli/doctor.h"
#include "runs/terminal/json_output.h"

namespace parajoule::cli {

using nlohmann::ordered_json;
using State = Finding::State;

namespace {

constexpr std::size_t doctor_indent = 15;  ///< past the longest state

std::string text_of(const Finding& finding, std::size_t columns) {
  std::string text = fmt::format("{:<{}}", name_of(finding.state), doctor_indent);
  text +=
      terminal::set_in(fmt::format("{}: {}", finding.about, finding.what), doctor_indent, columns)
          .substr(doctor_indent);
  if (!finding.remedy.empty())
    text += terminal::set_in(finding.remedy, doctor_indent, columns, "→ ");
  return text;
}

std::ptrdiff_t count(const Findings& findings, State state) {
  return std::ranges::count(findings, state, &Finding::state);
}

}  // namespace

std::string_view name_of(State state) {
  switch (state) {
    case State::ok:
      return "ok";
    case State::worth_knowing:
      return "worth knowing";
    case State::wrong:
      break;
  }
  return "wrong";
}

std::string doctor_text(const Findings& findings, std::size_t columns, terminal::Look look) {
  std::string text;
  for (const Finding& finding : findings) text += text_of(finding, columns);
  text += terminal::rule_text("", columns, look);
  text += fmt::format("{} ok, {} worth knowing, {} wrong\n", count(findings, State::ok),
                      count(findings, State::worth_knowing), count(findings, State::wrong));
  return text;
}

std::string doctor_json(const Findings& findings) {
  ordered_json all = ordered_json::array();
  for (const Finding& finding : findings)
    all.push_back({{"state", name_of(finding.state)},
                   {"about", finding.about},
                   {"what", finding.what},
                   {"remedy", finding.remedy}});
  return terminal::json_text(ordered_json{{"format", "parajoule doctor"},
                                          {"version", 1},
                                          {"ok", count(findings, State::ok)},
                                          {"worth_knowing", count(findings, State::worth_knowing)},
                                          {"wrong", count(findings, State::wrong)},
                                          {"findings", std::move(all)}},
                             1);
}

std::string admin_text(const std::vector<AdminLine>& lines) {
  constexpr std::size_t columns = 98;
  std::string text =
      "# Commands for an administrator, to run once: they open this machine's energy meters to "
      "users.\n# Nothing has been changed yet. Commands that are not needed here now are commented "
      "out.\n";
  for (const AdminLine& each : lines) {
    text += "\n";
    for (const std::string& line :
         terminal::wrapped(terminal::shown("Opens " + each.opens) + ".", columns))
      text += "# " + line + "\n";
    text += fmt::format("{}{}\n", each.needed ? "" : "#   ", each.line);
  }
  return text;
}

std::string admin_json(const std::vector<AdminLine>& lines) {
  ordered_json all = ordered_json::array();
  for (const AdminLine& each : lines)
    all.push_back({{"opens", each.opens}, {"line", each.line}, {"needed", each.needed}});
  return terminal::json_text(
      ordered_json{
          {"format", "parajoule doctor --admin"}, {"version", 1}, {"lines", std::move(all)}},
      1);
}

}  // namespace parajoule::cli

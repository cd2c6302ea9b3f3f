#include <algorithm>
#include <span>
#include <stdexcept>
#include <tuple>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "analysis/llm/answer.h"
#include "analysis/llm/program.h"
#include "base/text.h"
#include "runs/terminal/units.h"

namespace parajoule::llm {
namespace {

using namespace terminal::units;
using enum terminal::Table::Align;

std::string with_interval(Scale units, const Estimate& estimate) {
  return in(units, estimate.value, estimate.low(), estimate.high());
}

std::string table_of(const std::string& title, const std::vector<Named>& parts, Scale units,
                     terminal::Look look) {
  terminal::Table table({{title}, {"", right}, {"", right}});
  double all = 0;
  for (const Named& part : parts) all += part.value;
  for (const Named& part : parts)
    if (part.value > 1e-4 * all)
      table.add({std::string(part.words), in(units, part.value),
                 fmt::format("{:.0f} %", 100 * part.value / all)});
  return '\n' + table.text(look);
}

/// The keys that select a row, without those that are the same anyway.
std::string flags_of(const Question& question, const Layout& layout) {
  Given needed = settings_of(layout);
  const auto same = [&](const Given& keys) {
    try {
      return layout_of(question.model, question.training, keys) == layout;
    } catch (const std::runtime_error&) {
      return false;
    }
  };
  for (const auto& [key, value] : settings_of(layout)) {
    needed.erase(key);
    if (!same(needed)) needed[key] = value;
  }
  std::string flags;
  for (const auto& [key, value] : needed)
    flags += fmt::format(" --set={}={}", key, base::written(value));
  return flags;
}

std::string figures(const Question& question, const Prediction& row, terminal::Look look) {
  terminal::Table table({{}, {}});
  const simulate::Machine& machine = question.cluster.machine();
  const std::string hosts = machine.host ? "" : ", without the hosts";
  if (const auto steps = question.steps()) {
    table.add({"time", fmt::format("{} for {}", with_interval(times, *steps * row.seconds),
                                   several(std::int64_t(*steps), "step"))});
    table.add({"GPU hours",
               with_interval(hours, *steps * double(question.training.ranks) * row.seconds)});
    table.add({"energy", with_interval(watt_hours, *steps * row.joules) + hosts});
  }
  table.add({"step", fmt::format("{} and {}", with_interval(times, row.seconds),
                                 with_interval(joules, row.joules))});
  table.add(
      {"speed", with_interval(plain, tokens_per_gpu_second(question, row)) + " tokens/s per GPU"});
  if (row.utilisation)
    table.add({"utilisation",
               with_interval(percent, *row.utilisation) + " of the peak FLOP/s (MFU)" +
                   (row.utilisation->high() > 1 ? ", with attention's skipped half" : "")});
  table.add({"power", with_interval(watts, row.node_watts) + " per node" + hosts});
  table.add({"memory", fmt::format("{} of {} per GPU: {}", in(gibibytes, row.memory.total()),
                                   in(gibibytes, machine.memory_bytes), word_for(row.fit))});
  return '\n' + table.text(look);
}

std::string rows_table(const Answer& answer, terminal::Look look, std::size_t columns) {
  const std::optional<double> steps = answer.question.steps();
  terminal::Table table({{"row", right},
                         {"layout"},
                         {steps ? "time" : "step", right},
                         {"energy", right},
                         {"memory", right},
                         {}});
  for (int number = 0; const Prediction& row : answer.ranking.rows) {
    const bool written =
        why_no_program({answer.question.model, answer.question.training, row.layout}).empty();
    const auto lines =
        terminal::wrapped(description(row.layout), std::max<std::size_t>(columns, 70) - 46);
    table.add({fmt::format("{}{}", written ? "" : "*", ++number), lines.front(),
               in(times, steps.value_or(1) * row.seconds.value),
               steps ? in(watt_hours, *steps * row.joules.value) : in(joules, row.joules.value),
               in(gibibytes, row.memory.total()), row.fit == Fit::tight ? "tight" : ""});
    for (const std::string& line : std::span(lines).subspan(1)) table.add({"", "  " + line});
  }
  return '\n' + table.text(look);
}

/// The legend explains the short words that the rows use.
std::string legend(const std::vector<Prediction>& rows) {
  std::vector<std::string_view> terms;
  const auto explain = [&](std::string_view words, auto used) {
    if (std::ranges::any_of(rows, used, &Prediction::layout)) terms.push_back(words);
  };
  explain("TP, PP: tensor and pipeline parallelism", [](const Layout& layout) {
    return layout.tensor_parallel * layout.pipeline_parallel > 1;
  });
  explain("SP: sequence parallelism", &Layout::sequence_parallel);
  explain("groups: each shards its own copy of the state",
          [](const Layout& layout) { return layout.zero > 0 && layout.replicas() > 1; });
  if (std::ranges::count(rows, Fit::tight, &Prediction::fit) > 0)
    terms.emplace_back("tight: may run out of memory");
  return terms.empty() ? "" : fmt::format("{}. ", fmt::join(terms, "; "));
}

/// Differences of a few percent are far below the errors, so a simpler or roomier row is as good.
std::string simpler_row(const Answer& answer) {
  const std::vector<Prediction>& rows = answer.ranking.rows;
  const auto cost = [&](const Prediction& row) {
    return (answer.goal == Goal::energy ? row.joules : row.seconds).value;
  };
  const auto trouble = [&](const Prediction& row) {
    const Layout& layout = row.layout;
    return std::tuple(cost(row) > 1.02 * cost(rows.front()), row.fit, layout.pipeline_parallel > 1,
                      layout.tensor_parallel > 1, layout.zero > 0 && layout.replicas() > 1);
  };
  const auto row = std::ranges::min_element(rows, {}, trouble);
  if (row == rows.begin()) return "";
  return fmt::format("Row {} is within 2 % of row 1, and {}. ", row - rows.begin() + 1,
                     row->fit == rows.front().fit ? "simpler" : "has memory to spare");
}

std::string next_steps(const Answer& answer) {
  const Question& question = answer.question;
  const std::vector<Prediction>& rows = answer.ranking.rows;
  const auto why = [&](const Prediction& row) {
    return why_no_program({question.model, question.training, row.layout});
  };
  std::string text;
  if (!answer.goal) {
    text = "--best finds the fastest layout.";
    if (why(rows.front()).empty()) text += " --write 1 prints this one as a PyTorch program.";
  } else {
    const std::string flags = flags_of(question, rows.front().layout);
    text =
        simpler_row(answer) +
        fmt::format("Row 1 is {}.", flags.empty() ? "the layout without --best" : flags.substr(1));
    text += " --write N prints row N as a PyTorch program";
    const auto starred =
        std::ranges::find_if(rows, [&](const Prediction& row) { return !why(row).empty(); });
    text += starred == rows.end()
                ? "."
                : fmt::format(", except for rows with *: the program lacks {1} (row {0}).",
                              starred - rows.begin() + 1, why(*starred));
  }
  if (!question.tokens) text += " --tokens N gives the whole run.";
  if (!question.measured) text += " --measured SECONDS narrows the intervals.";
  return text;
}

}  // namespace

std::string Answer::text(terminal::Look look, std::size_t columns, bool why) const {
  const auto paragraph = [&](const std::string& words) {
    return terminal::set_in(terminal::shown(words), 0, columns);
  };
  const Prediction& first = ranking.rows.empty() ? *ranking.smallest : ranking.rows.front();
  std::string text = paragraph(sentence());
  if (!ranking.rows.empty()) text += figures(question, first, look);
  if (goal && !ranking.rows.empty()) text += rows_table(*this, look, columns);
  if (why && !ranking.rows.empty())
    text += table_of(goal ? "a step of row 1" : "a step", parts_of(first.step), times, look);
  if (why) text += table_of("the fullest GPU at its peak", parts_of(first.memory), gibibytes, look);
  text += '\n';
  for (const std::string& remark : remarks(question)) text += paragraph(remark);
  if (!ranking.rows.empty()) text += paragraph(next_steps(*this));
  return text + terminal::dim(paragraph(legend(ranking.rows) + basis(question)), look);
}

}  // namespace parajoule::llm

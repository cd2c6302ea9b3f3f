#include "analysis/show/summary/live_view.h"

#include <algorithm>
#include <cmath>
#include <sstream>

#include <fmt/format.h>

#include "analysis/run/diagnose.h"
#include "analysis/run/wording.h"
#include "analysis/show/summary/attempts.h"
#include "analysis/show/summary/many_nodes.h"
#include "analysis/show/summary/training.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/units.h"

namespace parajoule::summary {

namespace {

using base::Seconds;
using run::Attempt;
using run::GpuNow;
using terminal::Look;
using Lines = std::vector<std::string>;

constexpr std::size_t live_name_columns = 10;
constexpr double bytes_per_gibibyte = 1 << 30;
enum class Colour : std::uint8_t {
  bold = 1,
  dim = 2,
  red = 31,
  green = 32,
  yellow = 33,
  cyan = 36
};

std::string coloured(const std::string& text, Colour colour, Look look) {
  return look == Look::plain ? text : fmt::format("\x1b[{}m{}\x1b[0m", int(colour), text);
}

std::string with_separator(Lines texts, std::string_view separator) {
  std::erase(texts, "");
  return fmt::to_string(fmt::join(texts, separator));
}

std::string in_columns(std::string_view text, std::size_t columns) {
  const std::string fitting = terminal::cut(terminal::shown(text), columns);
  return fitting + std::string(columns - terminal::columns_of(fitting), ' ');
}

std::string duration_text(Seconds time) {
  constexpr Seconds day{86400};
  if (time < day) return terminal::spoken(time);
  const double days = std::floor(time / day);
  return fmt::format("{} d {}", days, terminal::spoken(time - days * day));
}

// The figures.

bool is_stale(const LiveView& view) {
  return store::may_be_running(view.run.standing) && view.age > store::longest_write_pause;
}

std::string live_state(const LiveView& view) {
  const run::Job& job = view.run.job;
  const bool runs = store::may_be_running(view.run.standing);
  return fmt::format(
      "{} {} {}{}",
      runs ? (is_stale(view) ? "silent" : "running") : store::word_for(view.run.standing),
      runs && !is_stale(view) ? "for" : "after",
      run::labelled_time(view.run, duration_text(job.usage().wall)),
      job.attempts.size() > 1 ? fmt::format(", attempt {}", job.attempts.size()) : "");
}

std::string live_step(const LiveView& view) {
  const run::Run& run = view.run;
  if (!run.stepped)
    return run.is_command() && !run.command.expects_training ? "none is recorded without --torch"
                                                             : "none yet in this attempt";
  std::string steps = fmt::to_string(run.job.sum(&Attempt::steps));
  if (!store::may_be_running(run.standing) || run.simulation) return steps;
  const Seconds ago = std::max(Seconds(0), view.recent.now - run.stepped->end) +
                      (is_stale(view) ? view.age : Seconds(0));
  return fmt::format("{}, {} ago{}", steps, ago < Seconds(1) ? "under 1 s" : duration_text(ago),
                     run.job.attempts.back().hang.time > Seconds(0) ? ": STALLED" : "");
}

/// That of an earlier attempt is over.
Lines live_standstill(const run::Run& run) {
  const bool lasts = run.job.attempts.back().hang.time > Seconds(0);
  return lasts && run.training && run.training->standstill
             ? run::standstill_sentences(*run.training->standstill)
             : Lines();
}

std::string live_speed(const LiveView& view) {
  if (!view.run.training) return {};
  const run::Training& training = *view.run.training;
  const double steps = view.recent.steps_per_second, samples = view.recent.samples_per_second;
  const double tokens = samples > 0 ? samples * double(training.tokens) / double(training.samples)
                                    : steps * double(training.tokens) / double(training.steps);
  return with_separator({terminal::three_digits(steps) + " steps/s",
                         samples > 0 ? terminal::three_digits(samples) + " samples/s" : "",
                         tokens > 0 ? terminal::three_digits(tokens) + " tokens/s" : ""},
                        ", ");
}

/// Energies of different labels are never added.
std::string by_label(const run::Cost& cost, const auto& text_of) {
  Lines texts;
  for (const energy::Label label : run::labels)
    if (cost.energy(label).value > 0)
      texts.push_back(fmt::format("{} {}", text_of(cost.energy(label)), energy::name_of(label)));
  return with_separator(texts, ", ");
}

std::string live_power(const LiveView& view) {
  return by_label(view.recent.last_second, [](base::Joules joules) {
    return terminal::units::in(terminal::units::watts, joules.value);
  });
}

std::string live_energy(const run::Run& run) {
  const std::string text = by_label(
      run.job.usage().cost(), [&](base::Joules joules) { return run::unit_of(run).text(joules); });
  const auto& records = run.job.records;
  const auto lacking = std::ranges::find_if(
      records, [](const run::JobRecord& record) { return !record.missing_nodes.empty(); });
  return text.empty() || lacking == records.end() ? text
                                                  : text + ", without " + lacking->missing_nodes;
}

std::string live_phases(const run::Recent& recent, std::size_t columns) {
  std::vector<std::pair<double, run::Activity>> shares;
  for (const auto& [activity, share] : recent.shares) shares.emplace_back(share, activity);
  std::ranges::sort(shares, std::greater());
  Lines texts;
  for (const auto& [share, activity] : shares) {
    std::string_view title = run::names_of(activity).title;
    if (activity == run::Activity::wait_unknown) title = "communication";
    if (activity == run::Activity::end) title = "no phase ended";
    if (share >= 0.005) texts.push_back(fmt::format("{} {:.0f} %", title, 100 * share));
  }
  while (texts.size() > 1 && with_separator(texts, ", ").size() > columns) texts.pop_back();
  return with_separator(texts, ", ");
}

std::string live_sample(const run::Run& run) {
  if (!run.sample) return {};
  return fmt::format("speed, phases, history and findings are from {} of {} nodes",
                     run.sample->nodes, run.nodes.size());
}

/// The power of the whole run so far, from 0 to its highest.
std::string power_history(const run::Run& run, std::size_t columns) {
  constexpr std::array levels = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
  if (!run.label()) return {};
  std::vector<double> joules;
  const Seconds each = run.wall() / double(columns);
  for (Seconds at = run.whole.span.begin; joules.size() < columns; at += each)
    joules.push_back(run.cost_of({at, at + each}).energy(*run.label()).value);
  const double most = std::ranges::max(joules);
  std::string text;
  for (const double part : joules)
    text += levels.at(part > 0 ? std::size_t(std::lround(7 * part / most)) : 0);
  return text;
}

std::vector<NamedLine> live_findings(const run::Run& run) {
  std::vector<NamedLine> lines;
  for (const run::Finding& finding : run::diagnose(run)) {
    const bool is_first = lines.empty();
    const std::string share = finding.share ? fmt::format(" ({:.0f} %)", 100 * *finding.share) : "";
    lines.push_back(
        {"waste", with_separator({finding.title + share, run::saving_text(run, finding)}, ": ")});
    if (is_first) lines.push_back({"  advice", finding.remedy});
  }
  if (lines.empty() && run.training) lines.push_back({"waste", "none found so far"});
  for (const std::string& warning : run::warnings_about(run)) lines.push_back({"warning", warning});
  std::ranges::move(note_lines(run), std::back_inserter(lines));
  return lines;
}

// The GPUs.

std::string whole_number(std::optional<double> number, double unit, int columns) {
  const bool fits = number && *number >= 0 && *number / unit < std::pow(10, columns) - 0.5;
  return fmt::format("{:>{}}", fits ? fmt::format("{:.0f}", *number / unit) : "-", columns);
}

std::optional<double> limit_of(const GpuNow& now) {
  return now.gpu->limit ? std::optional(now.gpu->limit->value) : std::nullopt;
}

struct GpuPainter {
  const std::vector<GpuNow>& gpus;
  Look look;
  std::size_t columns;
  std::size_t host_columns;  ///< 0 for a single node

  std::string bar(std::optional<double> value, std::optional<double> most, std::size_t width,
                  Colour colour) const {
    const double share = value && most > 0.0 ? std::clamp(*value / *most, 0.0, 1.0) : 0;
    std::string full, rest;
    for (std::size_t i = 0; i < width; ++i)
      double(i) + 0.5 <= share* double(width) ? full += "█" : rest += "░";
    return coloured(full, colour, look) + coloured(rest, Colour::dim, look);
  }

  /// The end of a host's name tells it from the others.
  std::string host_of(const GpuNow& now) const {
    if (host_columns == 0) return {};
    std::string host = now.node->machine.host.substr(0, now.node->machine.host.find('.'));
    if (host.size() >= host_columns) host = "…" + host.substr(host.size() + 2 - host_columns);
    return in_columns(host, host_columns);
  }

  std::string wide_cell(const GpuNow& now, std::size_t width) const {
    constexpr std::size_t words = 53;
    const std::size_t bars = (width - words - host_columns) / 2;
    const char* user = now.gpu->user == run::GpuUser::others ? "others" : "unused";
    return fmt::format("{}{} {} {}/{} W  {} {}/{} GiB {} {} °C", host_of(now),
                       in_columns(now.gpu->device, 6),
                       bar(now.watts, limit_of(now), bars, Colour::green),
                       whole_number(now.watts, 1, 4), whole_number(limit_of(now), 1, 4),
                       bar(now.memory_bytes, now.gpu->memory_bytes, bars, Colour::cyan),
                       whole_number(now.memory_bytes, bytes_per_gibibyte, 3),
                       whole_number(now.gpu->memory_bytes, bytes_per_gibibyte, 3),
                       now.gpu->counts() ? whole_number(now.utilisation, 0.01, 3) + " % busy"
                                         : fmt::format("{:>10}", user),
                       whole_number(now.celsius, 1, 3));
  }

  Lines wide_lines(std::size_t across) const {
    Lines lines((gpus.size() + across - 1) / across);
    for (std::size_t i = 0; i < gpus.size(); ++i)
      lines[i % lines.size()] +=
          (i < lines.size() ? "" : "  ") + wide_cell(gpus[i], columns / across);
    return lines;
  }

  /// Each node begins a line.
  Lines narrow_lines() const {
    constexpr std::size_t usual_gpus = 8, numbers = 8;
    const std::size_t width = std::max(numbers, (columns - host_columns) / usual_gpus);
    const std::size_t bars = width > numbers + 3 ? width - numbers - 2 : 0;
    Lines lines = {coloured(terminal::cut("watts/GiB of each GPU", columns), Colour::dim, look)};
    std::size_t used = columns;
    for (const GpuNow& now : gpus) {
      if (used + width > columns || now.node != (&now - 1)->node) {
        lines.push_back(host_of(now));
        used = host_columns;
      }
      std::string memory = whole_number(now.memory_bytes, bytes_per_gibibyte, 3);
      std::erase(memory, ' ');
      const std::string text =
          in_columns(whole_number(now.watts, 1, 4) + "/" + memory, width - bars);
      lines.back() += bar(now.watts, limit_of(now), bars, Colour::green) +
                      (now.gpu->counts() ? text : coloured(text, Colour::dim, look));
      used += width;
    }
    return lines;
  }

  Lines lines(std::size_t room) const {
    constexpr std::size_t least_width = 70;
    if (gpus.empty()) return {};
    for (std::size_t across = 1; across * least_width <= columns; ++across)
      if (gpus.size() <= across * room) return wide_lines(across);
    Lines all = narrow_lines();
    if (all.size() <= room) return all;
    all[room - 1] = terminal::cut(
        fmt::format("{} more lines need a taller terminal", all.size() - room + 1), columns);
    all.resize(room);
    return all;
  }
};

/// These lines replace the GPUs of a run that has too many to show.
Lines live_spread(const LiveView& view, Look look, std::size_t columns) {
  std::istringstream table(
      spread_table(view.run, run::spreads_of(view.run, view.recent), look, columns));
  Lines lines;
  for (std::string line; std::getline(table, line);) lines.push_back(line);
  for (const auto& [name, text] : run::outliers_of(view.run, view.recent))
    lines.push_back(in_columns(name, live_name_columns) +
                    terminal::cut(terminal::shown(text), columns - live_name_columns));
  return lines;
}

}  // namespace

std::string LiveView::screen(Look look, std::size_t columns, std::size_t lines) const {
  columns = std::max(columns, 2 * live_name_columns);
  const std::size_t width = columns - live_name_columns;
  const auto row = [&](const NamedLine& line) {
    return in_columns(line.name, live_name_columns) +
           terminal::cut(terminal::shown(line.text), width);
  };
  const std::string title = fmt::format("{} ({}): {}", terminal::cut(run.header.name, columns / 4),
                                        run.header.id, live_state(*this));
  Lines all = {coloured(terminal::cut(terminal::shown(title), columns), Colour::bold, look),
               row({"step", live_step(*this)})};
  if (run.job.attempts.back().hang.time > Seconds(0))
    all.back() = coloured(all.back(), Colour::red, look);
  for (const std::string& sentence : live_standstill(run)) all.push_back(row({"", sentence}));
  if (is_stale(*this))
    all.push_back(coloured(
        row({"record", "not written for " + duration_text(age) + "; the figures are as old"}),
        Colour::yellow, look));
  for (const NamedLine& line : basis_lines(run)) all.push_back(row(line));
  const std::string cost = job_amount_text(run.job, &run::Conversions::price, "");
  const std::string power = live_power(*this);
  const std::string lately =
      ", in the last " + run::labelled_time(run, terminal::approximate_time(recent.span.length()));
  for (const NamedLine& line :
       std::vector<NamedLine>{{"speed", run.training ? live_speed(*this) + lately : ""},
                              {"phases", live_phases(recent, width)},
                              {"  sample", live_sample(run)},
                              {"energy", live_energy(run)},
                              {"cost", cost.empty() ? "give --price to see it" : cost},
                              {"CO2", job_amount_text(run.job, &run::Conversions::carbon, " g")},
                              {"power", power.empty() ? "no recent reading" : power},
                              {"  history", power_history(run, width)}})
    if (!line.text.empty()) all.push_back(row(line));
  const std::vector<NamedLine> findings = live_findings(run);
  const std::size_t taken = all.size() + 2 + std::min<std::size_t>(findings.size(), 3);
  const GpuPainter painter{recent.gpus, look, columns,
                           run.nodes.size() > 1 ? live_name_columns : 0};
  all.emplace_back();
  const std::size_t room = std::max(lines, taken + 1) - taken;
  const bool fits = !run.sample && (!run::has_many_nodes(run) || run.nodes.size() < room);
  std::ranges::move(fits ? painter.lines(room) : live_spread(*this, look, columns),
                    std::back_inserter(all));
  if (!all.back().empty()) all.emplace_back();
  for (const NamedLine& line : findings) all.push_back(row(line));
  all.resize(std::min(all.size(), lines));
  return fmt::to_string(fmt::join(all, "\n"));
}

std::string LiveView::line() const {
  const auto named = [](const char* name, const std::string& text) {
    return text.empty() ? text : name + text;
  };
  Lines findings;
  for (const run::Finding& finding : run::diagnose(run)) findings.push_back(finding.title);
  return with_separator(
      {live_state(*this), named("step ", run.stepped ? live_step(*this) : ""),
       with_separator(live_standstill(run), "; "), live_speed(*this),
       named("power ", live_power(*this)), named("energy ", live_energy(run)),
       named("cost ", job_amount_text(run.job, &run::Conversions::price, "")),
       named("waste: ", with_separator(findings, ", ")),
       named("record not written for ", is_stale(*this) ? duration_text(age) : ""),
       run.simulation ? run.simulation->text() : ""},
      "; ");
}

}  // namespace parajoule::summary

#include "analysis/report/html.h"

#include <algorithm>
#include <ostream>

#include <fmt/ostream.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "metering/store/csv.h"

namespace parajoule::report {
namespace {

// Works from 320 pixels up: figures and tables stand side by side where there is room, wide tables
// scroll inside themselves with a shadow where there is more, and paper gets neither scrolling nor
// the list of contents.
constexpr std::string_view style = R"(
:root{--ink:#1b1f24;--soft:#57606a;--rule:#d8dee4;--wash:#f6f8fa;--mark:#0b62a8}
*{box-sizing:border-box}
body{margin:0 auto;max-width:78rem;padding:1rem;color:var(--ink);background:#fff;
 font:16px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif}
h1{font-size:1.6rem;line-height:1.25;margin:.5rem 0 1rem}
.answer{font-size:1.2rem;line-height:1.45;max-width:48rem;margin:.6rem 0 1.2rem}
h2{font-size:1.25rem;line-height:1.3;margin:2.2rem 0 .6rem;padding-top:.6rem;
 border-top:1px solid var(--rule)}
h3{font-size:1rem;margin:1.4rem 0 .4rem}
a{color:var(--mark)}
nav{font-size:.92rem;columns:2;column-gap:2rem;margin:1rem 0}
nav a{display:block;text-decoration:none;padding:.1rem 0;break-inside:avoid}
.verdict{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,24rem),1fr));gap:1rem}
.verdict>div{background:var(--wash);border-left:4px solid #1a7f37;padding:.6rem 1rem}
.verdict>div.not{border-color:#bf8700}
.verdict h3{margin:.1rem 0 .3rem}
.verdict ul{margin:.3rem 0;padding-left:1.1rem}
.wide{overflow-x:auto;margin:.4rem 0;background:
 linear-gradient(to left,#fff 50%,#fff0) right/2rem 100% no-repeat local,
 linear-gradient(to left,#0004,#0000) right/.8rem 100% no-repeat}
table{border-collapse:collapse;font-size:.86rem;font-variant-numeric:tabular-nums}
th,td{padding:.28rem .45rem;text-align:right;white-space:nowrap;
 border-bottom:1px solid var(--rule)}
th{vertical-align:bottom;white-space:normal;font-weight:600;border-bottom:2px solid var(--soft)}
th:first-child,td:first-child,.word{text-align:left}
td.long{white-space:normal;min-width:16rem}
td i{font-style:normal;color:var(--soft)}
.note,figcaption{color:var(--soft);font-size:.86rem;margin:.2rem 0 .6rem}
.figures{display:grid;grid-template-columns:repeat(auto-fill,minmax(min(100%,26rem),1fr));
 gap:1rem;margin:.6rem 0}
figure{margin:0;border:1px solid var(--rule);padding:.6rem;break-inside:avoid}
figure h3{margin:.1rem 0 .4rem}
figure svg{display:block;width:100%;height:auto}
.maps{grid-column:1/-1}
.maps image{image-rendering:pixelated}
:target{background:#fff8c5}
wbr{display:none}
@media (max-width:40rem){wbr{display:inline}nav{columns:1}body{padding:.7rem}
 td:first-child{white-space:normal;overflow-wrap:anywhere;min-width:7rem;max-width:9rem}
 td:only-child{max-width:none}}
@media print{nav{display:none}body{max-width:none;font-size:10pt}.wide{overflow:visible}
 table{font-size:7pt}th,td{padding:.15rem .3rem}h2,h3{break-after:avoid}tr{break-inside:avoid}}
)";

/// Whether a column holds words in any row, which are aligned to the left.
bool has_words(const Table& table, std::size_t column) {
  return std::ranges::any_of(table.rows, [&](const auto& row) {
    return row[column].text.find_first_not_of("0123456789+-.<†∞ %") != std::string::npos;
  });
}

/// With places to break a long name at.
std::string breakable(const std::string& name) {
  std::string text;
  for (const char letter : escaped(name)) {
    text += letter;
    if (letter == '_') text += "<wbr>";
  }
  return text;
}

void write(const Cell& cell, bool word, std::ostream& out) {
  std::string text = word ? breakable(cell.text) : escaped(cell.text);
  if (!cell.link.empty()) text = fmt::format("<a href=\"#{}\">{}</a>", escaped(cell.link), text);
  if (!cell.spread.empty()) text += fmt::format(" <i>± {}</i>", escaped(cell.spread));
  fmt::print(out, "<td{}{}>{}</td>",
             cell.anchor.empty() ? "" : fmt::format(" id=\"{}\"", escaped(cell.anchor)),
             !word                   ? ""
             : cell.text.size() > 40 ? " class=\"word long\""
                                     : " class=\"word\"",
             text);
}

void write(const Table& table, std::ostream& out) {
  if (table.aside) return;
  fmt::print(out, "<h3 id=\"{}\">{}</h3>\n<div class=\"wide\" tabindex=\"0\"><table>\n<tr>",
             escaped(table.id), escaped(table.title));
  std::vector<bool> words;
  for (const Column& column : table.columns) {
    words.push_back(has_words(table, words.size()));
    fmt::print(out, "<th{}>{}</th>", words.back() ? " class=\"word\"" : "",
               escaped(column.heading));
  }
  out << "</tr>\n";
  for (const auto& row : table.rows) {
    out << "<tr>";
    for (std::size_t i = 0; i < row.size(); ++i) write(row[i], words[i], out);
    out << "</tr>\n";
  }
  out << "</table></div>\n";
  for (const std::string& note : table.notes)
    fmt::print(out, "<p class=\"note\">{}</p>\n", escaped(note));
}

void write(const Figure& figure, std::ostream& out) {
  if (figure.aside || figure.svg.empty()) return;
  fmt::print(out, "<figure id=\"{}\"{}><h3>{}</h3>\n{}\n<figcaption>{}</figcaption></figure>\n",
             escaped(figure.id), figure.maps ? " class=\"maps\"" : "", escaped(figure.title),
             figure.svg, escaped(figure.note));
}

void write(const Paragraph& paragraph, std::ostream& out) {
  fmt::print(out, "<p>{}</p>\n", escaped(paragraph.text));
}

void write(const Section& section, std::ostream& out) {
  // Tables may be called as their section is.
  fmt::print(out, "<section>\n<h2 id=\"section-{}\">{}</h2>\n", escaped(section.id),
             escaped(section.title));
  bool among_figures = false;
  for (const auto& part : section.parts) {
    const bool figure = std::holds_alternative<Figure>(part);
    if (figure != among_figures) out << (figure ? "<div class=\"figures\">\n" : "</div>\n");
    among_figures = figure;
    std::visit([&](const auto& one) { write(one, out); }, part);
  }
  if (among_figures) out << "</div>\n";
  out << "</section>\n";
}

void write_list(std::string_view title, const std::vector<std::string>& lines, std::ostream& out,
                std::string_view css) {
  if (lines.empty()) return;
  fmt::print(out, "<div{}><h3>{}</h3><ul>\n", css, title);
  for (const std::string& line : lines) fmt::print(out, "<li>{}</li>\n", escaped(line));
  out << "</ul></div>\n";
}

std::string in_markdown(std::string_view text) {
  std::string safe;
  for (const char letter : base::without_controls(text)) {
    if (std::string_view("\\|<>&[]*_`#~$").find(letter) != std::string_view::npos) safe += '\\';
    safe += letter;
  }
  return safe;
}

/// At the start of a line, where "- a" and "1. a" would begin a list, and blanks a block of code.
std::string as_line(std::string_view text) {
  std::string safe = in_markdown(text);
  safe.erase(0, safe.find_first_not_of(' '));
  const std::size_t at = safe.find_first_not_of("0123456789");
  if (at == std::string::npos) return safe;
  const std::string_view mark = std::string_view(safe).substr(at, 2);
  if (at == 0 ? mark == "- " || mark == "+ " : mark == ". " || mark == ") ")
    safe.insert(at, 1, '\\');
  return safe;
}

void write_markdown(const Table& table, std::ostream& out) {
  fmt::print(out, "**{}**\n\n|", in_markdown(table.title));
  for (const Column& column : table.columns) fmt::print(out, " {} |", in_markdown(column.heading));
  out << "\n|";
  for (std::size_t column = 0; column < table.columns.size(); ++column) out << "---|";
  out << '\n';
  for (const auto& row : table.rows) {
    out << '|';
    for (const Cell& cell : row)
      fmt::print(out, " {}{}{} |", in_markdown(cell.text), cell.spread.empty() ? "" : " ± ",
                 cell.spread);
    out << '\n';
  }
  out << '\n';
  for (const std::string& note : table.notes) fmt::print(out, "{}\n\n", as_line(note));
}

std::string in_csv(std::string text) {
  if (text == "-") return "";
  const std::size_t digits = text.find_first_not_of("0123456789");
  if (digits != std::string::npos && digits > 0 && text.substr(digits) == " †") text.erase(digits);
  return store::csv_text(text);
}

}  // namespace

std::string escaped(std::string_view text) {
  std::string safe;
  for (const char letter : base::without_controls(text)) {
    if (letter == '&')
      safe += "&amp;";
    else if (letter == '<')
      safe += "&lt;";
    else if (letter == '>')
      safe += "&gt;";
    else if (letter == '"')
      safe += "&quot;";
    else
      safe += letter;
  }
  return safe;
}

void write_html(const Page& page, std::ostream& out) {
  fmt::print(
      out,
      "<!doctype html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">\n"
      "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\">\n"
      "{2}<title>{0}</title>\n<style>{1}</style></head>\n<body>\n<h1>{0}</h1>\n",
      escaped(page.title), style,
      page.refresh_seconds > 0
          ? fmt::format("<meta http-equiv=\"refresh\" content=\"{}\">\n", page.refresh_seconds)
          : "");
  for (const std::string& sentence : page.answer)
    fmt::print(out, "{}{}", &sentence == page.answer.data() ? "<p class=\"answer\">" : " ",
               escaped(sentence));
  if (!page.answer.empty()) out << "</p>\n";
  out << "<div class=\"verdict\">\n";
  write_list("What these runs show", page.supported, out, "");
  write_list("What to keep in mind", page.not_supported, out, " class=\"not\"");
  out << "</div>\n<nav>\n";
  for (const Section& section : page.sections)
    if (section.says_something())
      fmt::print(out, "<a href=\"#section-{}\">{}</a>\n", escaped(section.id),
                 escaped(section.title));
  out << "</nav>\n";
  for (const Section& section : page.sections)
    if (section.says_something()) write(section, out);
  out << "</body></html>\n";
}

void write_markdown(const Page& page, std::ostream& out) {
  fmt::print(out, "# {}\n", in_markdown(page.title));
  if (!page.answer.empty())
    fmt::print(out, "\n{}\n", as_line(fmt::format("{}", fmt::join(page.answer, " "))));
  const auto list = [&](std::string_view title, const std::vector<std::string>& lines) {
    if (!lines.empty()) fmt::print(out, "\n{}:\n\n", title);
    for (const std::string& line : lines) fmt::print(out, "- {}\n", as_line(line));
  };
  list("What these runs show", page.supported);
  list("What to keep in mind", page.not_supported);
  for (const Section& section : page.sections) {
    if (!section.says_something()) continue;
    fmt::print(out, "\n## {}\n\n", in_markdown(section.title));
    for (const auto& part : section.parts) {
      if (const auto* said = std::get_if<Paragraph>(&part))
        fmt::print(out, "{}\n\n", as_line(said->text));
      else if (const auto* table = std::get_if<Table>(&part); table && !table->aside)
        write_markdown(*table, out);
      else if (const auto* figure = std::get_if<Figure>(&part);
               figure && !figure->aside && !figure->svg.empty())
        fmt::print(out, "![{}](figures/{}.svg)\n\n", in_markdown(figure->title), figure->id);
    }
  }
}

void write_csv(const Table& table, std::ostream& out) {
  std::string line;
  const auto end_line = [&] {
    line.back() = '\n';
    out << line;
    line.clear();
  };
  for (const Column& column : table.columns) {
    if (column.csv.empty()) continue;
    line += in_csv(column.csv) + ',';
    if (column.spread) line += column.csv + "_half_width_95,";
  }
  end_line();
  for (const auto& row : table.rows) {
    for (std::size_t i = 0; i < table.columns.size(); ++i) {
      if (table.columns[i].csv.empty()) continue;
      const Cell cell = i < row.size() ? row[i] : Cell{};
      line += in_csv(cell.text) + ',';
      if (table.columns[i].spread) line += in_csv(cell.spread) + ',';
    }
    end_line();
  }
}

}  // namespace parajoule::report

#include "analysis/show/report/html.h"

#include <algorithm>
#include <ostream>

#include <fmt/ostream.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "base/utf8.h"
#include "metering/store/csv.h"

namespace parajoule::report {
namespace {

// Works from 320 pixels up: figures and tables stand side by side where there is room, wide tables
// scroll inside themselves with a shadow where there is more, and paper gets neither scrolling nor
// the list of contents.
constexpr std::string_view style = R"(
:root{--ink:#1b1f24;--soft:#57606a;--rule:#d8dee4;--wash:#f6f8fa;--mark:#0b62a8;--paper:#fff;
 --gain:#17703a;--target:#fff8c5;color-scheme:light dark}
*{box-sizing:border-box}
body{margin:0 auto;max-width:78rem;padding:1rem;color:var(--ink);background:var(--paper);
 font:16px/1.5 system-ui,-apple-system,"Segoe UI",Roboto,sans-serif}
h1{font-size:1.6rem;line-height:1.25;margin:.5rem 0 1rem}
.answer{font-size:1.2rem;line-height:1.45;max-width:48rem;margin:.6rem 0 1.2rem}
h2{font-size:1.25rem;line-height:1.3;margin:2.2rem 0 .6rem;padding-top:.6rem;
 border-top:1px solid var(--rule)}
h3{font-size:1rem;margin:1.4rem 0 .4rem}
a{color:var(--mark)}
nav{font-size:.92rem;columns:2;column-gap:2rem;margin:1rem 0}
nav a{display:block;text-decoration:none;padding:.1rem 0;break-inside:avoid}
.reasons{margin:-.7rem 0 1rem;padding-left:1.1rem}
.verdict{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,24rem),1fr));gap:1rem}
.verdict>div{background:var(--wash);border-left:4px solid #1a7f37;padding:.6rem 1rem}
.verdict>div.not{border-color:#bf8700}
.verdict h3{margin:.1rem 0 .3rem}
.verdict ul{margin:.3rem 0;padding-left:1.1rem}
.wide{overflow-x:auto;margin:.4rem 0;background:
 linear-gradient(to left,var(--paper) 50%,#fff0) right/2rem 100% no-repeat local,
 linear-gradient(to left,#8888,#8880) right/.8rem 100% no-repeat}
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
figure>svg{display:block;width:100%}
figure:not(.drawing)>svg{height:auto}
.maps{grid-column:1/-1}
.maps image{image-rendering:pixelated}
:target{background:var(--target)}
h1,h3,p,li,dd{overflow-wrap:anywhere}
.jobs{display:grid;grid-auto-flow:column;grid-auto-columns:minmax(0,1fr);gap:1.5rem}
.jobs h2,.overview h2{font-size:1.05rem;border:0;margin:0 0 .4rem;padding:0;overflow-wrap:anywhere}
h1+.jobs{margin-top:-.7rem}
.facts{display:flex;flex-wrap:wrap;gap:.5rem;margin:0}
.facts>div{flex:1 1 11rem;background:var(--wash);border-radius:.5rem;padding:.6rem .7rem}
dt,dd{margin:0;font-size:.8rem;line-height:1.35;color:var(--soft);max-width:24rem}
dt+dd{font-size:1.2rem;font-weight:650;color:var(--ink)}
.overview{display:grid;grid-template-columns:repeat(auto-fit,minmax(min(100%,26rem),1fr));
 gap:1rem 2.5rem;margin:1.4rem 0}
.pair .overview{column-gap:1.5rem}
.pair .bars{grid-column:1/-1}
.bars table{width:100%}
.bars td,.bars th{border:0;padding:.14rem .3rem;text-align:right}
.bars th{font-weight:400;color:var(--soft);overflow-wrap:anywhere}
.bars td:first-child{text-align:left;padding-left:0}
.bars td:first-child,.bars td:last-child{width:1%}
.bars td:last-child{min-width:3.6em}
.bars tr:last-child td{font-weight:600;border-top:1px solid var(--rule)}
.pair .bars td:not(:first-child):not(:last-child){width:40%}
.pair .bars td:last-child{min-width:5em}
.bar{display:grid;grid-template-columns:1fr 4.4em;align-items:center}
section .bar{grid-template-columns:min(14vw,10rem) 4em auto;gap:.3em}
section .bar i{text-align:left}
.bar b{height:1.1em;border-radius:0 3px 3px 0}
.bar b,.key b{print-color-adjust:exact;-webkit-print-color-adjust:exact}
.findings{margin:0;padding:0;list-style:none;counter-reset:n}
.findings li{border:1px solid var(--rule);border-radius:.5rem;padding:.6rem .9rem;
 margin-bottom:.5rem}
.findings h3{margin:0}
.findings h3:before{counter-increment:n;content:counter(n) ". ";color:var(--soft)}
.findings p{margin:.1rem 0;font-size:.9rem}
.saving{color:var(--gain);font-weight:600}
.pair dt+dd{font-size:1rem}
.pair .facts>div{flex-basis:9rem}
@media (min-width:40.01rem){.pair .bar{grid-template-columns:4em 1fr}.pair .bar b{order:1}
 .pair .bars :is(td,th):not(:first-child):not(:last-child){text-align:left;padding-left:1.5rem}}
.drawing{grid-column:1/-1}
.pair .drawing{grid-column:auto}
.drawing>svg{width:calc(100% - 72px);margin-left:58px;overflow:visible}
.key{display:flex;flex-wrap:wrap;gap:0 1rem;font-size:.8rem;margin:.3rem 0}
.key b{display:inline-block;width:.8em;height:.8em;border-radius:2px;margin-right:.35em}
@media screen and (prefers-color-scheme:dark){
 :root{--ink:#e6e8eb;--soft:#a0a8b2;--rule:#383c42;--wash:#232529;--mark:#6cb6ff;--paper:#171717;
 --gain:#63d08a;--target:#4a4012}
 figure:not([class])>svg{filter:invert(.91) hue-rotate(180deg)}}
wbr{display:none}
@media (max-width:40rem){wbr{display:inline}nav{columns:1}body{padding:.7rem}
 td:first-child{white-space:normal;overflow-wrap:anywhere;min-width:7rem;max-width:9rem}
 td:only-child{max-width:none}
 h1{font-size:1.25rem}.answer{font-size:1rem}.jobs,.facts{gap:.35rem}.jobs .note{font-size:.75rem}
 .facts>div{flex-basis:9rem;padding:.35rem .55rem}dt,dd{font-size:.72rem}dt+dd{font-size:1rem}
 .overview{margin:.8rem 0;gap:.5rem}.bars table{font-size:.76rem;line-height:1.25}
 .bars td:first-child{white-space:nowrap;max-width:none}
 .pair .bars td:first-child{white-space:normal}
 .pair .bar{grid-template-columns:1fr}.pair .bar b{height:.4em;order:1;justify-self:end}}
@media print{nav{display:none}body{max-width:none;font-size:10pt}.wide{overflow:visible}
 table{font-size:7pt}th,td{padding:.15rem .3rem}h2,h3{break-after:avoid}tr{break-inside:avoid}}
)";

/// Whether a column holds words in any row, which are aligned to the left.
bool has_words(const Table& table, std::size_t column) {
  return std::ranges::any_of(table.rows, [&](const auto& row) {
    return row[column].text.find_first_not_of("0123456789+-.<†∞≈ %") != std::string::npos;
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
  if (cell.bar)
    text = fmt::format("<span class=\"bar\"><b style=\"width:{:.1f}%;background:{}\"></b>{}</span>",
                       100 * cell.bar->length, cell.bar->colour, text);
  fmt::print(out, "<td{}{}>{}</td>",
             cell.anchor.empty() ? "" : fmt::format(" id=\"{}\"", escaped(cell.anchor)),
             !word                   ? ""
             : cell.text.size() > 40 ? " class=\"word long\""
                                     : " class=\"word\"",
             text);
}

void write_untitled(const Table& table, std::ostream& out) {
  out << "<div class=\"wide\" tabindex=\"0\"><table>\n<tr>";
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

void write(const Table& table, std::ostream& out) {
  if (table.aside) return;
  fmt::print(out, "<h3 id=\"{}\">{}</h3>\n", escaped(table.id), escaped(table.title));
  write_untitled(table, out);
}

void write(const Figure& figure, std::ostream& out) {
  if (figure.aside || figure.svg.empty()) return;
  const char* const kind = figure.maps      ? " class=\"maps\""
                           : figure.drawing ? " class=\"drawing\""
                                            : "";
  fmt::print(out, "<figure id=\"{}\"{}><h3>{}</h3>\n", escaped(figure.id), kind,
             escaped(figure.title));
  out << figure.svg;
  if (figure.drawing) {
    out << "<div class=\"key\">";
    for (const auto& [name, colour] : figure.drawing->key)
      fmt::print(out, "<span><b style=\"background:{}\"></b>{}</span>", colour, escaped(name));
    out << "</div>";
  }
  fmt::print(out, "\n<figcaption>{}</figcaption></figure>\n", escaped(figure.note));
}

void write_paragraph(std::string_view kind, const std::string& text, std::ostream& out) {
  if (!text.empty()) fmt::print(out, "<p class=\"{}\">{}</p>\n", kind, escaped(text));
}

/// The first sentence is the verdict, and the others qualify it.
void write_verdict(const std::vector<std::string>& sentences, std::ostream& out) {
  write_paragraph("answer", sentences.front(), out);
  out << "<ul class=\"reasons\">\n";
  for (std::size_t i = 1; i < sentences.size(); ++i)
    fmt::print(out, "<li>{}</li>\n", escaped(sentences[i]));
  out << "</ul>\n";
}

void write_facts(const Overview::Job& job, std::ostream& out) {
  write_paragraph("note", job.remark, out);
  out << "<dl class=\"facts\">\n";
  for (const Overview::Fact& fact : job.facts) {
    fmt::print(out, "<div><dt>{}</dt><dd>{}</dd>", escaped(fact.name), escaped(fact.value));
    for (const std::string& note : fact.notes) fmt::print(out, "<dd>{}</dd>", escaped(note));
    out << "</div>\n";
  }
  out << "</dl>\n";
}

void write_findings(const Overview::Job& job, std::ostream& out) {
  if (job.findings.empty()) return write_paragraph("note", job.without_findings, out);
  out << "<ol class=\"findings\">\n";
  for (const Overview::Finding& finding : job.findings) {
    fmt::print(out, "<li><h3>{}</h3>\n", escaped(finding.title));
    write_paragraph("saving", finding.saving, out);
    write_paragraph("note", finding.evidence, out);
    write_paragraph("remedy", finding.remedy, out);
    out << "</li>\n";
  }
  out << "</ol>\n";
}

void write(const Overview& overview, std::ostream& out) {
  const bool is_pair = overview.jobs.size() > 1;
  out << "<div class=\"jobs\">\n";
  for (const Overview::Job& job : overview.jobs) {
    out << (is_pair ? "<div><h2>" + escaped(job.name) + "</h2>\n" : "<div>");
    write_facts(job, out);
    out << "</div>\n";
  }
  out << "</div>\n<div class=\"overview\">\n";
  if (!overview.energy.rows.empty()) {
    fmt::print(out, "<div class=\"bars\"><h2>{}</h2>\n", escaped(overview.energy.title));
    write_untitled(overview.energy, out);
    out << "</div>\n";
  }
  for (const Overview::Job& job : overview.jobs) {
    fmt::print(out, "<div><h2>Findings{}</h2>\n", is_pair ? ": " + escaped(job.name) : "");
    write_findings(job, out);
    out << "</div>\n";
  }
  out << "</div>\n";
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
  for (const char letter : printable(text)) {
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

void write_markdown(const Overview& overview, std::ostream& out) {
  for (const Overview::Job& job : overview.jobs) {
    fmt::print(out, "\n## {}\n\n{}\n\n", in_markdown(job.name), as_line(job.remark));
    for (const Overview::Fact& fact : job.facts)
      fmt::print(
          out, "- {}: {}{}\n", fact.name, in_markdown(fact.value),
          fact.notes.empty() ? "" : in_markdown(fmt::format(" ({})", fmt::join(fact.notes, "; "))));
    out << '\n';
    if (job.findings.empty()) out << as_line(job.without_findings) << '\n';
    for (int number = 0; const Overview::Finding& finding : job.findings)
      fmt::print(out, "{}. {}\n", ++number, as_line(finding.text()));
  }
  if (!overview.energy.rows.empty()) write_markdown(overview.energy, out << '\n');
}

std::string in_csv(std::string text) {
  if (text == "-") return "";
  const std::size_t digits = text.find_first_not_of("0123456789");
  if (digits != std::string::npos && digits > 0 && text.substr(digits) == " †") text.erase(digits);
  return store::csv_text(printable(text));
}

}  // namespace

std::string printable(std::string_view text) {
  std::string valid = base::valid_utf8(base::without_controls(text));
  for (const std::string_view forbidden : {"\uFFFE", "\uFFFF"})  // by XML
    for (auto at = valid.find(forbidden); at != valid.npos; at = valid.find(forbidden, at))
      valid.replace(at, forbidden.size(), "\uFFFD");
  return valid;
}

std::string escaped(std::string_view text) {
  std::string safe;
  for (const char letter : printable(text)) {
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
      "{2}<title>{0}</title>\n<style>{1}</style></head>\n<body{3}>\n<h1>{0}</h1>\n",
      escaped(page.title), style,
      page.refresh_seconds > 0
          ? fmt::format("<meta http-equiv=\"refresh\" content=\"{}\">\n", page.refresh_seconds)
          : "",
      page.overview && page.overview->jobs.size() > 1 ? " class=\"pair\"" : "");
  const std::string answer = fmt::to_string(fmt::join(page.answer, " "));
  const bool begins_with_answer = !page.overview || page.overview->follows_answer;
  if (page.verdict)
    write_verdict(page.answer, out);
  else if (begins_with_answer)
    write_paragraph("answer", answer, out);
  if (page.overview) write(*page.overview, out);
  if (!begins_with_answer) write_paragraph("note", answer, out);
  out << "<div class=\"verdict\">\n";
  write_list("What these runs show", page.supported, out, "");
  write_list("What to keep in mind", page.not_supported, out, " class=\"not\"");
  out << "</div>\n<nav>\n";
  for (const Section& section : page.sections)
    if (section.says_something() && !page.overview)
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
  if (page.overview) write_markdown(*page.overview, out);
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

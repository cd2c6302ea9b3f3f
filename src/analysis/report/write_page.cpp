#include "analysis/report/write_page.h"

#include <cerrno>
#include <cstdio>
#include <cstring>
#include <fstream>

#include <fmt/format.h>
#include <unistd.h>

#include "analysis/report/gnuplot.h"
#include "analysis/report/html.h"
#include "analysis/report/json.h"
#include "base/error.h"

namespace parajoule::report {
namespace {

/// Whole or not at all: a browser or a program may read the former one meanwhile.
template <class Write>
void write_file(const std::filesystem::path& file, Write write) {
  const std::filesystem::path unfinished = file.string() + ".new";
  std::ofstream out(unfinished, std::ios::binary | std::ios::trunc);
  if (out) write(out);
  out.close();
  if (out && std::rename(unfinished.c_str(), file.c_str()) == 0) return;
  const int code = errno;
  std::remove(unfinished.c_str());
  throw base::Error(base::Fault::environment,
                    fmt::format("cannot write '{}': {}; name another folder with -o", file.string(),
                                std::strerror(code)));
}

}  // namespace

void make_page_folder(const std::filesystem::path& folder) {
  std::error_code failed;
  std::filesystem::create_directories(folder / "tables", failed);
  if (!failed && access(folder.c_str(), W_OK | X_OK) == 0) return;
  throw base::Error(base::Fault::environment,
                    fmt::format("cannot make the folder '{}': {}; name another one with -o",
                                folder.string(), failed ? failed.message() : std::strerror(errno)));
}

std::string write_page(Pages pages, const std::filesystem::path& folder) {
  make_page_folder(folder);
  auto& [shown, kept] = pages;
  std::vector<Figure*> figures;
  for (Section& section : shown.sections)
    for (auto& part : section.parts)
      if (auto* figure = std::get_if<Figure>(&part)) figures.push_back(figure);
  const std::string left_out = draw(figures, folder / "figures");
  if (!left_out.empty())
    for (Page* copy : {&shown, &kept})
      copy->not_supported.push_back("In this copy of the page, " + left_out + ".");
  for (const Section& section : kept.sections)
    for (const auto& part : section.parts)
      if (const auto* table = std::get_if<Table>(&part))
        write_file(folder / "tables" / (table->id + ".csv"),
                   [&](std::ostream& out) { write_csv(*table, out); });
  write_file(folder / "summary.md", [&](std::ostream& out) { write_markdown(shown, out); });
  write_file(folder / "report.json", [&](std::ostream& out) { write_json(kept, out); });
  write_file(folder / "index.html", [&](std::ostream& out) { write_html(shown, out); });
  return left_out;
}

}  // namespace parajoule::report

#pragma once

// The files of figures: SVG, and PNG for slides.

#include <filesystem>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "analysis/show/report/page.h"

namespace parajoule::report {

/// Writes `folder`/ID.svg and ID.png of every figure that has marks and fills in `svg`. The page
/// gets those of svg.h, except for maps. One gnuplot draws the files; without it, svg.h draws all
/// but maps and PNG files. Gives what is left out and why, in one line; empty if all went well.
/// Throws Error{environment} if the folder cannot be written to.
std::string draw(std::span<Figure* const> figures, const std::filesystem::path& folder);

/// The names of all files that `draw` may write or remove.
std::vector<std::string> files_drawn_for(std::span<Figure* const> figures);

/// A string constant that gnuplot reads as `text`, with blanks for its control characters.
std::string in_quotes(std::string_view text);

/// What gnuplot is told, for one figure in one format. Names cannot leave their quotes.
std::string script_of(const Figure& figure, const std::string& terminal, const std::string& file);

}  // namespace parajoule::report

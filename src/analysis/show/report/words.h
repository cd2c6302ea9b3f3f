#pragma once

// Numbers as a sentence tells them.

#include <string>
#include <vector>

#include "runs/terminal/numbers.h"

namespace parajoule::report {

using terminal::to_digits;

/// "21 %", "1 %", "0.4 %", "less than 0.1 %".
std::string percent_text(double percent);
/// "53 ± 11 %", "12.3 ± 0.4 %".
std::string percent_text(double percent, double half_width);

/// "between 3 % less and 5 % more", of an interval around zero; its ends are rounded outwards.
std::string either_way_text(double low_percent, double high_percent);

/// A p-value behind "p": "= 0.031", "< 0.0001".
std::string p_text(double p);
/// The same below a heading: "0.0310", "< 0.0001".
std::string p_cell(double p);

/// "0.26 to 0.48": two digits of the smaller; one number where both are the same.
std::string range_text(double least, double most);

std::string capitalised(std::string text);
/// The same with a full stop; an empty text stays empty.
std::string sentence(const std::string& text);

/// "a, b and c"; a long list ends with "and 4 more".
std::string list_text(std::vector<std::string> items);

}  // namespace parajoule::report

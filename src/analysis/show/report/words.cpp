#include "analysis/show/report/words.h"

#include <algorithm>
#include <cctype>
#include <cmath>

#include <fmt/format.h>

namespace parajoule::report {

std::string percent_text(double percent) {
  if (percent < 0.1) return "less than 0.1 %";
  return fmt::format("{} %", percent >= 1 ? fmt::format("{:.0f}", percent) : to_digits(percent, 1));
}

std::string percent_text(double percent, double half_width) {
  constexpr int most_decimals = 3;
  for (int decimals = half_width >= 2 ? 0 : half_width >= 0.2 ? 1 : 2;; ++decimals) {
    const double unit = std::pow(10.0, -decimals);
    // An interval is never told smaller than it is, nor rounded until it reaches zero.
    const double units = std::max(1.0, std::ceil(half_width / unit - 1e-9));
    const bool reaches_zero = percent > half_width && std::nearbyint(percent / unit) <= units;
    if (!reaches_zero || decimals == most_decimals)
      return fmt::format("{:.{}f} ± {:.{}f} %", percent, decimals, units * unit, decimals);
  }
}

std::string either_way_text(double low_percent, double high_percent) {
  const int decimals = high_percent - low_percent < 2 ? 1 : 0;
  const double scale = std::pow(10.0, decimals);
  const auto end = [&](double percent) {
    return fmt::format("{:.{}f} %", std::ceil(std::abs(percent) * scale) / scale, decimals);
  };
  return fmt::format("between {} less and {} more", end(low_percent), end(high_percent));
}

std::string p_text(double p) { return p < 1e-4 ? "< 0.0001" : fmt::format("= {:.2g}", p); }

std::string p_cell(double p) { return p < 1e-4 ? "< 0.0001" : fmt::format("{:.4f}", p); }

std::string range_text(double least, double most) {
  const std::string low = to_digits(least, 2);
  const auto point = low.find('.');
  const std::string high =
      fmt::format("{:.{}f}", most, point == std::string::npos ? 0 : low.size() - point - 1);
  return low == high ? low : low + " to " + high;
}

std::string capitalised(std::string text) {
  if (!text.empty()) text[0] = char(std::toupper(static_cast<unsigned char>(text[0])));
  return text;
}

std::string sentence(const std::string& text) {
  return text.empty() ? "" : capitalised(text) + '.';
}

std::string list_text(std::vector<std::string> items) {
  constexpr std::size_t most = 6;
  if (items.size() > most) {
    items[most - 1] = fmt::format("{} more", items.size() - most + 1);
    items.resize(most);
  }
  std::string text;
  for (std::size_t i = 0; i < items.size(); ++i)
    text += (i == 0 ? "" : i + 1 == items.size() ? " and " : ", ") + items[i];
  return text;
}

}  // namespace parajoule::report

#pragma once

// The energies of a run as text, every number with its label and what it covers.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "analysis/run/run.h"
#include "runs/terminal/numbers.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// No line of a summary is wider.
inline constexpr std::size_t most_columns = 100;

/// A title, a rule and `body`; nothing at all if `body` is empty.
std::string section(std::string_view title, const std::string& body, terminal::Look look);

/// `text` in lines that fit; all but the first are set in.
std::string indented(std::string_view text, std::size_t by = 2);

/// A command as a summary shows it: of a very long one the beginning, for the record has all of it.
std::string command_text(std::string_view command);

/// "12.34 ± 0.12 Wh", the half width of the 95 % interval behind the sign.
std::string energy_text(base::Joules energy, const energy::Uncertainty& uncertainty);

/// The same of a sum; "none" if no source has a number, "partial" behind it if a device was metered
/// for a part of the time only.
template <energy::Label label>
std::string total_text(const std::optional<energy::Total<label>>& total) {
  if (!total) return "none";
  return energy_text(total->energy(), total->uncertainty()) +
         (total->partial().empty() ? "" : " (partial)");
}

/// Returns an amount of money with its uncertainty, or "under 0.01". 0 stands for an unknown one.
std::string cost_text(double amount, double uncertainty = 0);

/// The source that speaks for a device in a table.
struct ListedSource {
  const energy::SourceAccount* source;
  std::string why_not_added;         ///< empty if it is in a total, or has no number
  std::vector<std::string> remarks;  ///< with those of the device's other sources
};

/// Returns one source of energy or power for each device and label.
std::vector<ListedSource> listed_sources(const run::Node& node);

/// Every device: label, energy, mean power, and below what it covers.
std::string sources_text(const std::vector<run::Node>& nodes, terminal::Look look);

/// The first meter of each whole node, added up.
struct WholeNodes {
  energy::Totals totals;
  std::size_t metered = 0;  ///< the nodes that have such a meter
};
WholeNodes whole_nodes_of(const std::vector<energy::NodeAccount>& nodes);

/// The meters of whole nodes: each a total beside the others, and what it has over the measured
/// parts. Empty without such a meter.
std::string wholes_text(const std::vector<energy::NodeAccount>& nodes, terminal::Look look);

/// Each in lines of its own that fit.
std::string lines_text(const std::vector<std::string>& lines);

/// Empty if the run did not ask for that profile.
std::string study_text(const std::optional<energy::StudyAccount>& study, terminal::Look look);

}  // namespace parajoule::summary

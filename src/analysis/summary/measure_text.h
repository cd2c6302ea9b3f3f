#pragma once

// All that `parajoule runs show` says about a measured command.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "metering/measure/account.h"
#include "runs/terminal/energy_unit.h"
#include "runs/terminal/table.h"

namespace parajoule::summary {

/// What is made of energies only when somebody gives the number for it. None of it is in any other
/// number.
struct Conversions {
  std::optional<double> pue = {};     ///< power of the whole centre over that of its computers
  std::optional<double> carbon = {};  ///< grams of CO2 a kWh
  std::optional<double> price = {};   ///< a kWh
};

/// What the sign ± means, in full sentences: said once in every output.
extern const std::string_view uncertainty_defined;

struct TextOptions {
  Conversions conversions = {};
  std::string show_again;  ///< the command that prints it once more
  terminal::Look look;
  std::size_t columns;  ///< the width of the terminal
};

struct NamedLine {
  std::string name;
  std::string text;
};

terminal::EnergyUnit unit_of(const measure::Account& account);  ///< that suits its totals
std::string status_text(const measure::Account& account);       ///< how the command ended
std::string times_text(const measure::Account& account);        ///< wall and CPU time
/// The nodes, the power cap and Slurm's energy, as far as the job has them.
std::vector<NamedLine> job_lines(const measure::Account& account);

std::string measure_text(const measure::Account& account, const TextOptions& options);

}  // namespace parajoule::summary

#pragma once

// Sums of energies, one a label: there is no way to add a measured and a modelled number.

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/quantity.h"
#include "metering/energy/reading.h"

namespace parajoule::energy {

/// Half width of a 95 % interval, in two parts. `resolution` comes from counter steps, update
/// periods, noise and gaps, is independent from source to source and shrinks with repeats; `bias`
/// is the sensor's, common to all of its type, and does neither. A model's bias is only assumed.
struct Uncertainty {
  base::Joules resolution = {};
  base::Joules bias = {};
  base::Joules whole() const;  ///< both together: the root of the sum of squares
};

/// Half the width of the 95 % interval of what all sensors of a type have in common, relative to
/// the energy: as stated, else what is usual for the kind of device. 0 of simulated numbers.
double bias_of(const Description& description);

/// A device that was metered for only a part of the time.
struct PartialDevice {
  std::string name;
  base::Seconds covered, whole;
};

/// Sensors of one type share their bias.
std::string sensor_type(const Description& description);

/// A sum of energies of one label.
template <Label label>
class Total {
 public:
  /// Adds one source. Biases of sensors of one `type` add up; of different types, and resolutions
  /// of all, they add as squares.
  void add(base::Joules energy, Uncertainty uncertainty, const std::string& type);
  Total& operator+=(const Total& other);  ///< other sources: of another node

  void mark_partial(PartialDevice device) { partial_.push_back(std::move(device)); }

  base::Joules energy() const { return energy_; }
  Uncertainty uncertainty() const;

  /// If there is any, the energy is a part of what was drawn, and the uncertainty
  /// is that of this part.
  const std::vector<PartialDevice>& partial_devices() const { return partial_; }
  /// The same for people: `GPU 1: 3.00 s of 6.00 s`.
  std::vector<std::string> partial() const;

 private:
  base::Joules energy_;
  double resolution_squared_ = 0;
  std::map<std::string, base::Joules> bias_;
  std::vector<PartialDevice> partial_;
};

extern template class Total<Label::measured>;
extern template class Total<Label::modelled>;
extern template class Total<Label::simulated>;

/// None where no source has a number: that is not zero joules.
struct Totals {
  std::optional<Total<Label::measured>> measured = {};
  std::optional<Total<Label::modelled>> modelled = {};
  std::optional<Total<Label::simulated>> simulated = {};

  void add(Label label, base::Joules energy, Uncertainty uncertainty, const std::string& type);
  void mark_partial(Label label, PartialDevice device);
  Totals& operator+=(const Totals& other);  ///< of another node
};

}  // namespace parajoule::energy

#pragma once

// Finds the depth beyond which a longer run costs the host more energy than the GPUs save.

#include <cstddef>
#include <deque>
#include <map>

namespace parajoule::saving {

class EnergySearch {
 public:
  /// A round with lowered windows.
  struct Trial {
    double depth = 0;          ///< the least of any GPU
    double change = 0;         ///< of the energy, as a share
    double noise = 0;          ///< its standard deviation
    bool is_balanced = true;   ///< No deeper GPU has made that one wait.
    bool is_furthest = false;  ///< The lowest limit or the allowed slowdown was reached.
  };
  void add(const Trial& trial);

  /// A bound for the least depth.
  double useful_depth() const;

  /// Whether all depths were tried, and the latest rounds show that nothing worthwhile is saved.
  bool saves_nothing() const;

 private:
  struct Mean {
    double sum = 0, weight = 0;  ///< A change weighs as much as its inverse variance.

    void add(const Mean& other);
    double value() const { return sum / weight; }
    double variance() const { return 1 / weight; }
    double doubt() const;  ///< how far the true value may be from it
  };
  void add_to_bin(double depth, const Mean& round);
  void retreat(double depth);
  Mean mean_of_last(std::size_t rounds) const;

  std::map<int, Mean> bins_;  ///< by depth
  std::deque<Mean> recent_;
  double retreat_ = 1;  ///< A greater depth has cost energy.
  bool was_furthest_ = false;
  std::size_t rounds_ = 0, rounds_since_retreat_ = 0;
};

}  // namespace parajoule::saving

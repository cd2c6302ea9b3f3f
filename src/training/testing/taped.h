#pragma once

// Numbers that remember how they were computed, for tests: gradients of plain loops, without a line
// of libtorch.

#include <algorithm>
#include <cmath>
#include <cstddef>
#include <numbers>
#include <vector>

namespace parajoule::nn {

/// What was computed, in order: each entry from at most two earlier ones, with the partial
/// derivatives.
class Tape {
 public:
  struct Entry {
    std::size_t a, b;
    double by_a, by_b;
  };

  std::size_t add(const Entry& entry) {
    entries_.push_back(entry);
    return entries_.size() - 1;
  }

  /// Derivatives of the number `last` by all numbers.
  std::vector<double> derivatives(std::size_t last) const {
    std::vector<double> by(entries_.size(), 0.0);
    by[last] = 1;
    for (std::size_t i = last + 1; i-- > 0;) {
      by[entries_[i].a] += entries_[i].by_a * by[i];
      by[entries_[i].b] += entries_[i].by_b * by[i];
    }
    return by;
  }

 private:
  // The first stands for all constants and for the operand that is not there.
  std::vector<Entry> entries_ = {{0, 0, 0, 0}};
};

struct Taped {
  double value = 0;
  std::size_t place = 0;  ///< on the tape; 0: a constant
  Tape* tape = nullptr;

  Taped() = default;
  Taped(double constant) : value(constant) {}  // NOLINT: numbers are mixed with constants
  Taped(double variable, Tape& on) : value(variable), place(on.add({0, 0, 0, 0})), tape(&on) {}
  Taped(double result, const Taped& a, double by_a) : Taped(result, a, by_a, Taped(0.0), 0) {}
  Taped(double result, const Taped& a, double by_a, const Taped& b, double by_b)
      : value(result), tape(a.tape != nullptr ? a.tape : b.tape) {
    if (tape != nullptr) place = tape->add({a.place, b.place, by_a, by_b});
  }
};

inline Taped operator+(const Taped& a, const Taped& b) { return {a.value + b.value, a, 1, b, 1}; }
inline Taped operator-(const Taped& a, const Taped& b) { return {a.value - b.value, a, 1, b, -1}; }
inline Taped operator*(const Taped& a, const Taped& b) {
  return {a.value * b.value, a, b.value, b, a.value};
}
inline Taped operator/(const Taped& a, const Taped& b) {
  return {a.value / b.value, a, 1 / b.value, b, -a.value / (b.value * b.value)};
}
inline Taped root(const Taped& a) { return {std::sqrt(a.value), a, 0.5 / std::sqrt(a.value)}; }
inline Taped relu(const Taped& a) { return {std::max(a.value, 0.0), a, a.value > 0 ? 1.0 : 0.0}; }

/// sign(a) max(|a| - most, 0)
inline Taped shrunk(const Taped& a, double most) {
  const double size = std::max(std::abs(a.value) - most, 0.0);
  return {std::copysign(size, a.value), a, size > 0 ? 1.0 : 0.0};
}

/// a Phi(a), with the normal distribution function Phi (Hendrycks and Gimpel 2016)
inline Taped gelu(const Taped& a) {
  const double below = 0.5 * (1 + std::erf(a.value / std::numbers::sqrt2));
  const double density = std::exp(-a.value * a.value / 2) / std::sqrt(2 * std::numbers::pi);
  return {a.value * below, a, below + a.value * density};
}

}  // namespace parajoule::nn

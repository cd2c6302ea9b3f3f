#pragma once

// How long two things happen at once on a rank.

#include <vector>

namespace parajoule::virtual_time {

/// Stretches of computing are told in their order, transfers when they are known, before or after
/// the computing that they overlap.
class Overlap {
 public:
  /// Both give the seconds that the new stretch shares with what was told of the other kind.
  double computes(double begin, double end);
  double transfers(double begin, double end);

  /// No transfer that begins earlier will be told, and no computing.
  void forget_until(double transfers, double computing);

 private:
  struct Stretch {
    double begin;
    double end;
  };
  static double shared(const std::vector<Stretch>& others, Stretch with);

  std::vector<Stretch> computing_;  ///< those that follow each other are one
  std::vector<Stretch> transfers_;
};

}  // namespace parajoule::virtual_time

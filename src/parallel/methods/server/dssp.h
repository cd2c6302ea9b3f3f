#pragma once

#include <cstdint>
#include <map>

#include "parallel/methods/server/ssp.h"

namespace parajoule::methods {

class Dssp final : public Ssp {
 public:
  enum class Mode : std::uint8_t { clamped, literal };
  struct Options {
    std::int64_t lower = 3;   ///< s_L
    std::int64_t range = 12;  ///< r_max = s_U - s_L
    Mode mode = Mode::clamped;
  };
  Dssp(comm::Communicator& world, Options options)
      : Ssp(world, {.servers = 1, .bound = options.lower}), options_(options) {}

  /// When a rank pushed last, and before that.
  struct Times {
    double latest = 0, earlier = 0;  ///< seconds
  };
  /// Algorithm 2 of the paper: how many more steps of `quick` end nearest to a push of `slow`, at
  /// most `most`.
  static std::int64_t extra_steps(const Times& quick, const Times& slow, std::int64_t most);

 private:
  bool granted(Worker& worker, int rank) override;
  bool quickest(int rank) const;
  std::int64_t controller(int rank) const;

  Options options_;
  std::map<int, Times> times_;
  std::map<int, std::int64_t> extra_;  ///< r_p
};

}  // namespace parajoule::methods

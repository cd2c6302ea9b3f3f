#include "analysis/predict/simulate/rounds.h"

#include <cmath>

namespace parajoule::simulate {

base::Seconds timed(comm::Communicator& world, const Clock& clock,
                    const std::function<void()>& act) {
  world.barrier();
  const base::Seconds begin = clock();
  act();
  return base::Seconds(world.maximum((clock() - begin).count()));
}

std::vector<double> per_second(comm::Communicator& world, const Rounds& rounds,
                               const std::function<void()>& act) {
  constexpr double most = 1e6;
  act();  // the first time takes longer
  const base::Seconds once = timed(world, rounds.clock, act);
  const double times = std::round(std::clamp(rounds.length / once, 1.0, most));
  std::vector<double> rates;
  for (int round = 0; round < rounds.count; ++round)
    rounds.run([&] {
      const base::Seconds took = timed(world, rounds.clock, [&] {
        for (double done = 0; done < times; ++done) act();
      });
      rates.push_back(times / took.count());
    });
  return rates;
}

}  // namespace parajoule::simulate

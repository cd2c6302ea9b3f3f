#include "metering/meter/turns.h"

#include <chrono>
#include <utility>

#include "metering/meter/poll.h"

namespace parajoule::meter {

using base::Seconds;

void read_counters_apart(std::vector<std::unique_ptr<Source>>& sources, Seconds every) {
  const auto counters = std::make_shared<std::vector<std::unique_ptr<Source>>>();
  const auto ask = [counters](const Stopped& stopped) {
    std::vector<Poll::Timed> readings;
    for (const auto& counter : *counters) {
      if (stopped()) break;
      const Poll::Moment before = std::chrono::steady_clock::now();
      energy::Reading reading = counter->read(before.time_since_epoch());
      const Poll::Moment after = std::chrono::steady_clock::now();
      const auto half = (after - before) / 2;
      readings.push_back({std::move(reading), before + half, half});
    }
    return readings;
  };
  const auto poll = std::make_shared<Poll>(Poll::AskInTurn(ask), every);
  for (auto& source : sources) {
    energy::Description description = source->description();
    if (description.quantity != energy::Quantity::energy) continue;
    counters->push_back(std::move(source));
    source = polled(std::move(description), poll, counters->size() - 1, Ends::asked);
  }
}

}  // namespace parajoule::meter

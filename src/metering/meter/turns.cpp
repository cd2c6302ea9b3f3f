#include "metering/meter/turns.h"

#include <chrono>
#include <utility>

#include "metering/meter/poll.h"

namespace parajoule::meter {

void read_counters_apart(std::vector<std::unique_ptr<Source>>& sources, base::Seconds every) {
  for (auto& source : sources) {
    energy::Description description = source->description();
    if (description.quantity != energy::Quantity::energy) continue;
    const auto ask = [counter = std::shared_ptr<Source>(std::move(source))](const Stopped&) {
      return std::vector{counter->read(std::chrono::steady_clock::now().time_since_epoch())};
    };
    source = polled(std::move(description), std::make_shared<Poll>(ask, every), 0, Ends::asked);
  }
}

}  // namespace parajoule::meter

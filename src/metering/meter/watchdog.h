#pragma once

// Finds the source in which the sampling thread hangs. No call into a driver can be interrupted, so
// that thread is given up, and another one reads the other devices.

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/quantity.h"
#include "metering/meter/source.h"

namespace parajoule::meter {

class Watchdog {
 public:
  /// A source throws this when a call returns that was abandoned. The thread must then end without
  /// touching anything that it does not own.
  struct Abandoned {};

  /// Returns sources that do the same, for one thread at a time. From an abandoned call until its
  /// return, all sources of that device give gaps.
  std::vector<std::unique_ptr<Source>> watch(std::vector<std::unique_ptr<Source>> sources);

  /// How long the present call has lasted; zero if there is none. Any thread may ask.
  base::Seconds call_length() const;

  /// Abandons the present call if it has lasted for `timeout`, and returns whether it did.
  bool abandon_after(base::Seconds timeout);

  /// Runs `work`, which reads watched sources, in a thread of its own. Whenever a call lasts for
  /// `timeout`, that thread is abandoned, and another one begins `work` again. Throws what `work`
  /// throws, and std::system_error if there is no room for a thread.
  void run(const std::function<void()>& work, base::Seconds timeout = usual_timeout);

  static constexpr base::Seconds usual_timeout{1};

  /// The devices whose abandoned calls have not returned.
  std::vector<std::string> hung_devices() const;

  /// The calls of one device, or of one source.
  struct Calls {
    std::string device;  ///< is empty for a source's
    /// Seconds of the monotonic clock at which the present call began: negative once it is
    /// abandoned, and zero without a call.
    std::atomic<double> began = 0;
  };

 private:
  std::shared_ptr<Calls> calls_of(const std::string& device);

  std::vector<std::shared_ptr<Calls>> calls_;
};

}  // namespace parajoule::meter

#include "metering/meter/watchdog.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "metering/meter/timed_call.h"

namespace parajoule::meter {
namespace {

double watchdog_now() {
  return base::Seconds(std::chrono::steady_clock::now().time_since_epoch()).count();
}

class WatchedSource final : public Source {
 public:
  /// A call that outlives the source keeps these alive.
  struct Parts {
    std::unique_ptr<Source> source;
    std::shared_ptr<Watchdog::Calls> of_device, of_source;
  };

  /// The count of a GPU's processes asks all GPUs, so its hang says nothing about its own.
  explicit WatchedSource(Parts parts)
      : parts_(std::make_shared<Parts>(std::move(parts))),
        reads_(
            *(description().unit.ends_with("processes") ? parts_->of_source : parts_->of_device)) {}

  const energy::Description& description() const override { return parts_->source->description(); }

  energy::Reading read(base::Seconds now) override {
    const double since = hung_since();
    has_answered_ = since == 0;
    if (!has_answered_)
      return energy::Gap{energy::Gap::Cause::failed,
                         fmt::format("no answer for {:.1f} s", watchdog_now() - since)};
    energy::Reading reading;
    call(reads_, [&](Source& source) { reading = source.read(now); });
    return reading;
  }

  /// A refresh may ask other devices too.
  void refresh(std::chrono::steady_clock::time_point since) override {
    if (hung_since() == 0) call(*parts_->of_source, [&](Source& source) { source.refresh(since); });
  }

  bool ready() override { return hung_since() > 0 || parts_->source->ready(); }
  bool refreshes() const override { return parts_->source->refreshes(); }
  base::Seconds age() const override {
    return has_answered_ ? parts_->source->age() : base::Seconds(0);
  }
  base::Seconds age_within() const override { return parts_->source->age_within(); }
  base::Seconds cpu_elsewhere() const override { return parts_->source->cpu_elsewhere(); }

 private:
  /// The result is zero if nothing hangs.
  double hung_since() const {
    return std::max({0.0, -parts_->of_device->began, -parts_->of_source->began});
  }

  template <class Function>
  void call(Watchdog::Calls& calls, const Function& function) const {
    const std::shared_ptr<Parts> parts = parts_;
    const auto end_call = [&calls] {
      if (calls.began.exchange(0) < 0) throw Watchdog::Abandoned();
    };
    calls.began.store(watchdog_now(), std::memory_order_release);
    try {
      function(*parts->source);
    } catch (...) {
      end_call();
      throw;
    }
    end_call();
  }

  std::shared_ptr<Parts> parts_;
  Watchdog::Calls& reads_;
  bool has_answered_ = false;
};

}  // namespace

std::shared_ptr<Watchdog::Calls> Watchdog::calls_of(const std::string& device) {
  const auto known = std::ranges::find(calls_, device, &Calls::device);
  if (!device.empty() && known != calls_.end()) return *known;
  calls_.push_back(std::make_shared<Calls>());
  calls_.back()->device = device;
  return calls_.back();
}

std::vector<std::unique_ptr<Source>> Watchdog::watch(std::vector<std::unique_ptr<Source>> sources) {
  for (std::unique_ptr<Source>& source : sources) {
    const std::shared_ptr<Calls> of_device = calls_of(source->description().device);
    source = std::make_unique<WatchedSource>(
        WatchedSource::Parts{std::move(source), of_device, calls_of("")});
  }
  return sources;
}

base::Seconds Watchdog::call_length() const {
  for (const auto& calls : calls_)
    if (const double began = calls->began; began > 0) return base::Seconds(watchdog_now() - began);
  return base::Seconds(0);
}

bool Watchdog::abandon_after(base::Seconds timeout) {
  return std::ranges::any_of(calls_, [&](const auto& calls) {
    double began = calls->began;
    return began > 0 && watchdog_now() - began >= timeout.count() &&
           calls->began.compare_exchange_strong(began, -began);
  });
}

void Watchdog::run(const std::function<void()>& work, base::Seconds timeout) {
  while (true) {
    TimedCall<void> call(work);
    do {
      if (call.returns_within(timeout - call_length())) return call.take();
    } while (!abandon_after(timeout));
  }
}

std::vector<std::string> Watchdog::hung_devices() const {
  std::vector<std::string> devices;
  for (const auto& calls : calls_)
    if (calls->began < 0 && !calls->device.empty()) devices.push_back(calls->device);
  return devices;
}

}  // namespace parajoule::meter

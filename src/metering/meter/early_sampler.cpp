#include "metering/meter/early_sampler.h"

#include <mutex>
#include <utility>

namespace parajoule::meter {
namespace {

/// One source for two samplers in turn. The first may leave a thread behind that hangs in it.
class SharedSource final : public Source {
 public:
  struct State {
    std::unique_ptr<Source> source;
    std::mutex reading = {};
  };

  explicit SharedSource(std::shared_ptr<State> state) : state_(std::move(state)) {}

  /// The samplers' clocks have different origins, so neither is passed on.
  energy::Reading read(base::Seconds) override {
    const std::unique_lock lock(state_->reading, std::try_to_lock);
    if (!lock) return energy::Gap{energy::Gap::Cause::failed, "no answer"};
    return source().read(std::chrono::steady_clock::now().time_since_epoch());
  }

  const energy::Description& description() const override { return source().description(); }
  bool ready() override { return source().ready(); }
  void refresh(std::chrono::steady_clock::time_point since) override { source().refresh(since); }
  bool refreshes() const override { return source().refreshes(); }
  base::Seconds age() const override { return source().age(); }
  base::Seconds age_within() const override { return source().age_within(); }
  base::Seconds cpu_elsewhere() const override { return source().cpu_elsewhere(); }

 private:
  Source& source() const { return *state_->source; }

  std::shared_ptr<State> state_;
};

}  // namespace

EarlySampler::EarlySampler(std::span<OpenedFamily> families, double hertz)
    : sampler_(share(families),
               {.hertz = hertz,
                .sink = [this](auto rows) { rows_.insert(rows_.end(), rows.begin(), rows.end()); },
                .sink_is = Sampler::Pace::quick,
                .start = std::chrono::steady_clock::time_point()}) {}

std::vector<std::unique_ptr<Source>> EarlySampler::share(std::span<OpenedFamily> families) {
  std::vector<std::unique_ptr<Source>> own;
  for (std::size_t family = 0; family < families.size(); ++family)
    for (std::size_t place = 0; auto& source : families[family].opened.sources) {
      const auto state = std::make_shared<SharedSource::State>();
      state->source = std::exchange(source, std::make_unique<SharedSource>(state));
      own.push_back(std::make_unique<SharedSource>(state));
      places_.push_back({family, place++});
    }
  return own;
}

void EarlySampler::hand_over(std::span<OpenedFamily> families) {
  sampler_.stop();
  for (energy::Row& row : std::exchange(rows_, {})) {
    const auto [family, source] = places_[row.source];
    row.source = source;
    families[family].opened.early_rows.push_back(std::move(row));
  }
}

}  // namespace parajoule::meter

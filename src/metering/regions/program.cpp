#include "metering/regions/program.h"

#include <atomic>
#include <cstdlib>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <pthread.h>
#include <unistd.h>

#include "base/error.h"

namespace parajoule::regions {

using base::Error;
using base::Fault;
using base::Seconds;

namespace {

constexpr std::size_t longest_name = 1000;

void check(std::string_view name, std::string_view of) {
  if (name.empty()) throw Error(Fault::usage, fmt::format("a {} needs a name", of));
  if (name.size() > longest_name)
    throw Error(Fault::usage, fmt::format("the name of a {} has {} bytes; at most {}", of,
                                          name.size(), longest_name));
}

std::optional<std::string> wrapper_folder() {
  const char* folder = std::getenv("PARAJOULE_REGIONS");
  return folder && *folder ? std::optional<std::string>(folder) : std::nullopt;
}

struct Here {
  pid_t process;
  Program program;
};

}  // namespace

Program::Program(std::optional<std::string> regions) : folder_(std::move(regions)) {}

Program& Program::here() {
  static std::atomic<Here*> current{nullptr};
  const pid_t process = ::getpid();
  Here* found = current.load(std::memory_order_acquire);
  while (!found || found->process != process) {
    // What was there is another process's: its threads are not here to let go of its locks.
    auto fresh = std::unique_ptr<Here>(new Here{process, Program(wrapper_folder())});
    if (current.compare_exchange_strong(found, fresh.get(), std::memory_order_acq_rel)) {
      // The file's lock shows that this process lives, so a child must not keep it.
      if (!found)
        ::pthread_atfork(nullptr, nullptr, [] {
          if (auto& file = current.load()->program.file_) file->close();
        });
      found = fresh.release();
    }
  }
  return found->program;
}

void Program::start(const meter::Options& sources, double hertz) {
  const std::lock_guard starting(starting_);
  {
    const std::lock_guard lock(mutex_);
    if (running_ && may_tell()) return;
    if (running_) throw Error(Fault::usage, "the meter is already running: stop it first");
  }
  // The drivers are loaded by the time of an exact region, so one that is late then hangs.
  meter::Options again = sources;
  again.open_timeout = std::min(sources.open_timeout, 2 * sources.gpu_timeout);
  auto metering = std::make_shared<Metering>(
      meter::open_sources(sources).sources, [again] { return meter::open_sources(again).sources; },
      Metering::Options{.hertz = hertz});
  const std::lock_guard lock(mutex_);
  let_go_of_old_ones();
  meterings_[next_id_] = std::move(metering);
  running_ = true;
}

/// Those without regions, and of the others those older than as many regions as one metering keeps.
void Program::let_go_of_old_ones() {
  std::size_t known = 0;
  for (auto each = meterings_.end(); each != meterings_.begin();) {
    --each;
    const std::size_t own = each->second->known();
    if (own == 0 || known >= Metering::most_kept) each = meterings_.erase(each);
    known += own;
  }
}

void Program::stop() {
  const std::lock_guard starting(starting_);
  std::shared_ptr<Metering> metering;
  {
    const std::lock_guard lock(mutex_);
    if (!std::exchange(running_, false)) return;
    metering = meterings_.rbegin()->second;
  }
  metering->stop();
}

Program::Active Program::active() {
  const std::lock_guard lock(mutex_);
  if (may_tell()) return Active::by_wrapper;
  return running_ ? Active::here : Active::no;
}

bool Program::running() const {
  const std::lock_guard lock(mutex_);
  return running_;
}

std::uint64_t Program::begin(std::string_view name, bool exact) {
  check(name, "region");
  if (const auto wait = this->wait()) wait();
  std::unique_lock lock(mutex_);
  const bool tells = may_tell();
  if (!tells && !running_) return 0;
  const std::uint64_t id = next_id_++;
  if (tells) told_.emplace(id, file_->begin(id, now(), name));
  if (!running_) return id;
  const std::shared_ptr<Metering> metering = meterings_.rbegin()->second;
  lock.unlock();
  metering->begin(id, now(), exact);
  return id;
}

void Program::end(std::uint64_t id) {
  if (id == 0) return;
  if (const auto wait = this->wait()) wait();
  const Seconds at = now();
  const auto metering = metering_of(id);
  const bool metered = metering && metering->end(id, at);
  if (!tell_end(id, at) && !metered)
    throw Error(Fault::usage,
                "this region is not open: it has already ended, or was never started");
}

RegionEnergy Program::energy_of(std::uint64_t id) {
  const auto metering = metering_of(id);
  std::optional<RegionEnergy> energy;
  if (metering) energy = metering->energy_of(id);
  if (!energy)
    throw Error(Fault::usage,
                "this region has no energy: it was forgotten, or began before the program started "
                "its meter, which it needs also under `parajoule measure` (parajoule_start; in "
                "Python, `with parajoule.metering():`)");
  return *std::move(energy);
}

void Program::forget(std::uint64_t id) {
  if (const auto metering = metering_of(id)) metering->forget(id);
}

void Program::score(std::string_view name, double value, int rank) {
  check(name, "score");
  if (rank < 0) throw Error(Fault::usage, fmt::format("the rank {} is negative", rank));
  const std::lock_guard lock(mutex_);
  if (may_tell()) file_->score(now(), name, value, rank);
}

void Program::synchronise_with(std::function<void()> wait) {
  const std::lock_guard lock(mutex_);
  wait_ = std::move(wait);
}

std::function<void()> Program::wait() const {
  const std::lock_guard lock(mutex_);
  return wait_;
}

/// Whether a wrapper is there to be told. One that is gone is none.
bool Program::may_tell() {
  if (file_) return true;
  if (!folder_) return false;
  file_ = RegionFile::make(*folder_, now());
  if (!file_) folder_.reset();
  return file_ != nullptr;
}

/// Returns false if no such region was begun under the wrapper.
bool Program::tell_end(std::uint64_t id, Seconds at) {
  const std::lock_guard lock(mutex_);
  const auto region = told_.extract(id);
  if (!region) return false;
  if (region.mapped()) file_->end(id, at);
  return true;
}

std::shared_ptr<Metering> Program::metering_of(std::uint64_t id) const {
  const std::lock_guard lock(mutex_);
  const auto next = meterings_.upper_bound(id);
  return next != meterings_.begin() && id < next_id_ ? std::prev(next)->second : nullptr;
}

}  // namespace parajoule::regions

#include "metering/saver/node.h"

#include <algorithm>
#include <cmath>
#include <stdexcept>
#include <utility>

#include <fmt/format.h>

#include "base/json.h"
#include "base/parse.h"
#include "base/tables/lines.h"
#include "metering/lines/region_files.h"
#include "metering/saver/options.h"
#include "metering/saver/record.h"

namespace parajoule::saver {

Node::Node(Saver::Job of, Saver::Meter by)
    : job(std::move(of)), meter(std::move(by)), log_(window_seconds()) {
  for (const energy::Description& source : meter.sources) series_.push_back({source, {}});
  for (const meter::LimitRange& gpu : job.gpus) limits_.push_back(gpu.found);
}

double Node::now() const {
  return base::Seconds(std::chrono::steady_clock::now().time_since_epoch() - meter.origin).count();
}

void Node::add(std::span<const energy::Row> rows) {
  if (ended_) return;
  const std::lock_guard lock(mutex_);
  for (const energy::Row& row : rows) series_.at(row.source).rows.push_back(row);
}

void Node::take_lines(std::string_view lines, std::optional<int>& rank) {
  lines::ToldRegions told = lines::regions_in(lines, 0, {});
  if (told.trains) {
    // A restart with the same ranks on the same GPUs is a pause like any other.
    if (!rank && !ranks_of_gpu_.empty() && told.ranks != all_ranks)
      throw std::runtime_error("the job has restarted with another number of ranks");
    rank = told.trains;
    all_ranks = told.ranks;
    if (gpu_of_rank_.emplace(*told.trains, told.gpu).second && !ranks_of_gpu_.empty())
      throw std::runtime_error(fmt::format("rank {} began later than the others", *told.trains));
    // A GPU that a rank adds later, as for an evaluation, keeps its limit.
    const std::string before = std::exchange(gpu_of_rank_[*told.trains], told.gpu);
    if (!(told.gpu + ',').starts_with(before + ',') && !ranks_of_gpu_.empty())
      throw std::runtime_error(fmt::format("rank {} has moved to another GPU", *told.trains));
  }
  pipeline_ = pipeline_ || told.stage || told.facts.contains("follows");
  if (job.name.empty()) job.name = told.facts["job"];
  if (const auto period = base::parse_number<unsigned>(told.facts["period"]); period > 0U)
    log_.set_period(*period);
  for (const store::Step& step : told.steps)
    if (rank && !log_.add(*rank, (step.seconds - meter.origin).count(), step.waited.count()))
      throw std::runtime_error(fmt::format("two processes train as rank {}", *rank));
}

void Node::set_limits() {
  job.guard.set(paused_ ? std::vector<double>() : limits_);
  set_at_ = now();
}

void Node::tick() {
  std::this_thread::sleep_for(std::chrono::milliseconds(50));
  if (ended_) throw Over();
  if (lines::was_emptied(job.steps))
    throw std::runtime_error(fmt::format("the steps in '{}' were deleted", job.steps.string()));
  files.read(std::bind_front(&Node::take_lines, this));
  if (job.owns_steps) files.free_read();
  const bool was_paused = std::exchange(paused_, measures_ && log_.pauses(now()));
  // Setting the same limits again shows whether somebody else has changed one.
  if (paused_ != was_paused || now() > set_at_ + 1) set_limits();
  if (paused_ && !was_paused) log_.lifted(now());
  if (was_paused && !paused_) log_.switched(now());
  const base::Seconds needed(needed_from_.value_or(measures_ ? log_.begin() : now()));
  const std::lock_guard lock(mutex_);
  for (auto& [description, rows, condensed] : series_)
    rows.erase(rows.begin(),
               std::ranges::lower_bound(rows, needed - readings_before, {}, &energy::Row::at));
}

bool Node::await(const std::function<bool()>& arrived) {
  const double patience = 12 + 12 * window_seconds() + 3 * longest_window_;
  for (double since = now(); !arrived(); tick()) {
    if (paused_ || (!measures_ && log_.is_overdue(now()))) since = now();
    if (now() > since + patience) return false;
  }
  return true;
}

nlohmann::json Node::introduction() {
  while (!log_.has_begun(gpu_of_rank_.size())) tick();
  std::size_t place = 0;
  for (const auto& [rank, list] : gpu_of_rank_) {
    std::vector<std::string_view> uuids;
    tables::split(list, ',', uuids);
    for (const std::string_view uuid : uuids) {
      // A rank may not know the UUID, and PyTorch leaves out "GPU-".
      bool found = false;
      for (std::size_t gpu = 0; gpu < job.gpus.size(); ++gpu)
        if (uuid == "-" || job.gpus[gpu].uuid.ends_with(uuid)) {
          ranks_of_gpu_[gpu].push_back(place);
          found = true;
        }
      if (!found)
        throw std::runtime_error(
            fmt::format("rank {} trains on {}, which is not among the metered GPUs", rank, uuid));
    }
    ++place;
  }
  std::vector<double> deepest;
  for (const auto& [gpu, ranks] : ranks_of_gpu_)
    deepest.push_back(1 - job.gpus[gpu].lowest / job.gpus[gpu].found);
  return {{"ranks", gpu_of_rank_.size()}, {"deepest", deepest}, {"pipeline", pipeline_}};
}

nlohmann::json Node::answer(const nlohmann::json& order) {
  if (!order.contains("depths")) {
    if (order.at("switched").get<bool>()) log_.switched(now());
    measures_ = true;
    return window_json(window());
  }
  std::size_t place = 0;
  for (const auto& [gpu, ranks] : ranks_of_gpu_) {
    const meter::LimitRange& range = job.gpus[gpu];
    const double watts = std::ceil((1 - order["depths"].at(place++).get<double>()) * range.found);
    limits_[gpu] = std::clamp(watts, range.lowest, range.found);
  }
  set_limits();
  return nlohmann::json::object();
}

bool Node::has_readings(base::Seconds until) {
  const std::lock_guard lock(mutex_);
  return std::ranges::all_of(series_, [&](const energy::Series& series) {
    return !is_read_for_windows(series.description) ||
           (!series.rows.empty() && series.rows.back().at >= until);
  });
}

saving::NodeWindow Node::window() {
  constexpr int attempts = 3;
  for (int attempt = 0; attempt < attempts; ++attempt) {
    std::optional<saving::NodeWindow> window;
    while (!(window = log_.cut())) tick();
    needed_from_ = window->begin;
    while (!has_readings(base::Seconds(window->end)) && now() < window->end + latest_reading)
      tick();
    needed_from_.reset();
    longest_window_ = std::max(longest_window_, window->end - window->begin);
    window->node = meter.boot_id;
    const std::vector<double> waits = std::exchange(window->waits, {});
    for (const auto& [gpu, ranks] : ranks_of_gpu_) {
      const auto busiest = std::ranges::min(ranks, {}, [&](auto rank) { return waits.at(rank); });
      window->waits.push_back(waits.at(busiest));
      window->limits.push_back(limits_[gpu]);
    }
    const std::lock_guard lock(mutex_);
    if (add_energy(series_, *window)) return *window;
    log_.discard(*window);
  }
  throw std::runtime_error("a meter gives no readings");
}

}  // namespace parajoule::saver

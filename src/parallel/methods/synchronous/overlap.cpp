#include "parallel/methods/synchronous/overlap.h"

#include <algorithm>
#include <limits>
#include <string>

#include "base/error.h"
#include "parallel/methods/options.h"
#include "parallel/methods/synchronous/merge.h"

namespace parajoule::methods {
namespace {

using base::Option;

std::vector<Overlap> made_overlaps() {
  return {
      {.name = "none",
       .summary = "one sum of all gradients after the backward pass",
       .paper = "",
       .options = {}},
      {.name = "layer",
       .summary = "one sum for each parameter, started as soon as its gradient is ready (wait-free "
                  "backpropagation)",
       .paper = "arXiv:1706.03292, arXiv:1805.03812",
       .options = {}},
      {.name = "merged",
       .summary = "gradients are merged, by size or by measured times, and summed during the "
                  "backward pass",
       .paper = "arXiv:2006.15704, arXiv:1811.11141",
       .options = {{.name = "merge_by",
                    .kind = Option::Kind::word,
                    .fallback = "bytes",
                    .help =
                        "bytes: merge until bucket_bytes is reached; times: merge where measured "
                        "backward and all-reduce times show a gain (MG-WFBP)",
                    .choices = {"bytes", "times"}},
                   {.name = "bucket_bytes",
                    .kind = Option::Kind::whole,
                    .fallback = "4194304",
                    .help =
                        "size at which a bucket is summed; the first bucket needs only an eighth",
                    .least = 1},
                   {.name = "measured_steps",
                    .kind = Option::Kind::whole,
                    .fallback = "5",
                    .help = "for merge_by = times: the times are measured in this many first "
                            "steps, which have no overlap",
                    .least = 1}}},
      {.name = "lazy",
       .summary =
           "gradients are summed whenever the waiting ones exceed a size in bytes (GradientFlow)",
       .paper = "arXiv:1902.06855",
       .options = {{.name = "threshold_bytes",
                    .kind = Option::Kind::whole,
                    .fallback = "4194304",
                    .help = "finished gradients are summed once they exceed this many bytes "
                            "(theta); 0: one sum for each parameter",
                    .least = 0}}},
  };
}

std::vector<base::Range> by_layer(const layout::Layout& layout) {
  std::vector<layout::Parameter> parameters = layout.parameters;
  std::ranges::stable_sort(parameters, {}, &layout::Parameter::backward);
  std::vector<base::Range> ranges;
  for (const layout::Parameter& parameter : parameters)
    if (parameter.range.size() > 0) ranges.push_back(parameter.range);
  return ranges;
}

/// Keeps the smaller of each pair.
void keep_least(std::vector<double>& least, const std::vector<double>& now) {
  least.resize(now.size(), std::numeric_limits<double>::infinity());
  for (std::size_t i = 0; i < now.size(); ++i) least[i] = std::min(least[i], now[i]);
}

/// The host runs ahead of a GPU, and waits for it when it reads a value.
void await_device(Worker& worker) {
  if (const base::Vector x = worker.gradients(); x.place() == base::Place::device && !x.empty())
    x[{0, 1}].sum();
}

/// When each parameter's gradient becomes final in one pass.
class ReadyTimes final : public PassHooks {
 public:
  explicit ReadyTimes(Worker& worker) : worker_(worker) {
    for (const auto& parameter : worker.layout().parameters)
      missing_.push_back(parameter.range.size());
    times_.resize(missing_.size());
  }

  void ready(base::Range range) override {
    const auto& parameters = worker_.layout().parameters;
    await_device(worker_);
    const base::Seconds now = worker_.now();
    auto parameter = std::ranges::upper_bound(parameters, range.begin, {},
                                              [](const auto& each) { return each.range.end; });
    for (; parameter != parameters.end() && parameter->range.begin < range.end; ++parameter) {
      const auto i = std::size_t(parameter - parameters.begin());
      missing_[i] -=
          std::min(range.end, parameter->range.end) - std::max(range.begin, parameter->range.begin);
      if (missing_[i] == 0) times_[i] = now;
    }
  }

  /// Seconds since the first of them, from the last parameter to the first; a parameter before
  /// another is not ready before it.
  std::vector<double> since_the_first() const {
    std::vector<double> seconds;
    base::Seconds latest{0};
    for (auto time = times_.rbegin(); time != times_.rend(); ++time) {
      latest = std::max(latest, *time);
      seconds.push_back((latest - times_.back()).count());
    }
    return seconds;
  }

 private:
  Worker& worker_;
  std::vector<std::size_t> missing_;
  std::vector<base::Seconds> times_;
};

}  // namespace

/// Made when first asked for: the table of methods, made before `main`, asks for it.
std::span<const Overlap> overlaps() {
  static const std::vector<Overlap> entries = made_overlaps();
  return entries;
}

Addon overlap_addon() {
  return addon_of(word("overlap", usual_overlap, "how sums overlap the backward pass"), overlaps());
}

Cut::Cut(const base::Settings& settings) {
  const std::string& name = settings.word("overlap");
  if (name == "layer") kind = Kind::layer;
  if (name == "merged") {
    kind = settings.word("merge_by") == "bytes" ? Kind::by_bytes : Kind::by_times;
    bytes = std::size_t(settings.whole("bucket_bytes"));
  }
  if (name == "lazy") {
    kind = Kind::lazy;
    bytes = std::size_t(settings.whole("threshold_bytes"));
  }
}

std::optional<std::vector<base::Range>> Cut::ranges(const layout::Layout& layout,
                                                    base::Element element) const {
  switch (kind) {
    case Kind::none:
      break;
    case Kind::layer:
      return by_layer(layout);
    case Kind::by_bytes:
      return merged_ranges(layout, element, bytes);
    case Kind::lazy:
      return lazy_ranges(layout, element, bytes);
    case Kind::by_times:
      return {};
  }
  return std::vector<base::Range>{{0, layout.parameter_count()}};
}

OverlappedSum::OverlappedSum(comm::Communicator& group, const base::Settings& settings)
    : group_(group),
      cut_(settings),
      compressor_(compression_in(settings).make(group, settings)),
      measured_steps_(settings.whole("measured_steps")) {}

void OverlappedSum::compute_gradients(Worker& worker, double factor) {
  if (cut_.kind == Cut::Kind::none) {
    worker.compute_gradients();
    return compressor_->all_reduce(worker, worker.gradients(), factor);
  }
  if (!ranges_) decide(worker);
  if (!ranges_) return compute_measured(worker, factor);
  MergedSum sum(*ranges_, [&](std::size_t bucket) {
    return compressor_->start(worker, worker.gradients(), (*ranges_)[bucket], factor);
  });
  worker.compute_gradients(sum);
  sum.finish();
  compressor_->finish(worker, worker.gradients(), factor);
}

void OverlappedSum::decide(Worker& worker) {
  const layout::Layout& layout = worker.layout();
  const base::Element element = worker.gradients().element();
  ranges_ = cut_.ranges(layout, element);
  if (!ranges_ && steps_ == measured_steps_) agree(layout, base::bytes_of(element));
}

void OverlappedSum::compute_measured(Worker& worker, double factor) {
  time_sums(worker);
  ReadyTimes times(worker);
  worker.compute_gradients(times);
  // Without samples all gradients are zero, and there, at once.
  if (worker.progress().samples > 0) keep_least(ready_, times.since_the_first());
  group_.all_reduce(worker.gradients(), factor);
  ++steps_;
}

/// Of all gradients and of ever smaller parts; what the last step has left there is of no use.
void OverlappedSum::time_sums(Worker& worker) {
  const base::Vector gradients = worker.gradients();
  std::vector<double> seconds;
  sizes_.clear();
  for (std::size_t count = gradients.count(); count > 0; count /= 4) {
    const base::Vector part = gradients[{0, count}];
    await_device(worker);
    group_.barrier();
    const base::Seconds begin = worker.now();
    group_.all_reduce(part, 0);
    await_device(worker);
    seconds.push_back((worker.now() - begin).count());
    sizes_.push_back(double(part.bytes()));
  }
  keep_least(times_, seconds);
}

void OverlappedSum::agree(const layout::Layout& layout, std::size_t bytes_of_element) {
  std::vector<base::Seconds> times;
  for (double seconds : times_) times.emplace_back(seconds);
  const layout::SumCost own = sizes_.empty() ? layout::SumCost() : layout::fitted(sizes_, times);
  std::vector<double> agreed = ready_;
  agreed.resize(layout.parameters.size());
  agreed.push_back(own.start.count());
  agreed.push_back(own.per_byte.count());
  group_.broadcast(base::Vector(std::span(agreed)), 0);
  std::vector<layout::Gradient> gradients;
  const auto& parameters = layout.parameters;
  for (std::size_t i = 0; i < parameters.size(); ++i) {
    const std::size_t size = parameters[parameters.size() - 1 - i].range.size();
    gradients.push_back({base::Seconds(agreed[i]), double(size * bytes_of_element)});
  }
  const layout::SumCost cost{.start = base::Seconds(agreed[parameters.size()]),
                             .per_byte = base::Seconds(agreed[parameters.size() + 1])};
  ranges_.emplace();
  std::size_t end = layout.parameter_count();
  std::size_t before = parameters.size();
  for (std::size_t merged : layout::merged_sums(gradients, cost)) {
    before -= merged;
    const std::size_t begin = parameters[before].range.begin;
    if (end > begin) ranges_->push_back({begin, end});
    end = begin;
  }
}

void OverlappedSum::save(base::Archive& archive) const {
  compressor_->save(archive);
  if (cut_.kind != Cut::Kind::by_times || !ranges_) return;
  std::vector<std::int64_t> ends;
  for (const base::Range& range : *ranges_) ends.push_back(std::int64_t(range.end));
  archive.put("merged_count", std::int64_t(ends.size()));
  archive.put("merged_ends", base::Vector(std::span(ends)));
}

void OverlappedSum::load(const base::Archive& archive) {
  compressor_->load(archive);
  if (cut_.kind != Cut::Kind::by_times || !archive.holds("merged_count")) return;
  const std::int64_t count = archive.whole("merged_count");
  std::vector<std::int64_t> ends(std::size_t(std::max<std::int64_t>(count, 0)));
  archive.get("merged_ends", base::Vector(std::span(ends)));
  ends.push_back(0);
  ranges_.emplace();
  for (std::size_t i = 0; i + 1 < ends.size(); ++i) {
    if (ends[i + 1] < 0 || ends[i] <= ends[i + 1]) {
      throw base::Error(base::Fault::input,
                        "checkpoint: 'merged_ends' does not cut the gradients into ranges; it is "
                        "damaged, resume from an older one");
    }
    ranges_->push_back({std::size_t(ends[i + 1]), std::size_t(ends[i])});
  }
}

}  // namespace parajoule::methods

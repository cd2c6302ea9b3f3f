#include "parallel/optimize/learning_rate.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/error.h"
#include "base/nearest.h"

namespace parajoule::optimize {

const NamedSchedule& schedule(std::string_view name) {
  std::vector<std::string_view> names;
  for (const NamedSchedule& row : schedules()) {
    if (row.name == name) return row;
    names.push_back(row.name);
  }
  throw base::Error(base::Fault::usage,
                    fmt::format("unknown schedule '{}'{}", name, base::hint(name, names)));
}

namespace {

double full_rate(const LearningRate::Options& options) {
  std::int64_t batch = options.global_batch_size, reference = options.reference_batch_size;
  if (batch != reference) {
    batch = std::min(batch, options.samples);
    reference = std::min(reference, options.samples);
  }
  return options.learning_rate * double(batch) / double(reference);
}

double first_rate(const base::Settings& settings, const LearningRate::Options& options) {
  const std::string from = settings.word("warmup_from");
  const double full = full_rate(options);
  const bool is_scaled_up = options.global_batch_size > options.reference_batch_size &&
                            options.samples > options.reference_batch_size;
  if (from == "learning_rate" || (from == "auto" && is_scaled_up)) return options.learning_rate;
  return settings.word("warmup") == "epoch" ? full / double(settings.whole("warmup_epochs") + 1)
                                            : 0;
}

}  // namespace

LearningRate::LearningRate(std::string_view name, const base::Settings& settings,
                           const Options& options)
    : name_(name),
      options_(options),
      full_rate_(full_rate(options)),
      first_rate_(first_rate(settings, options)),
      warmup_epochs_(settings.whole("warmup_epochs")),
      warmup_(settings.word("warmup") == "epoch" ? WarmUp::epoch : WarmUp::iteration),
      schedule_(schedule(name).make(settings, options.epochs)) {}

double LearningRate::at(const Taken& taken) const {
  const double position = warmup_ == WarmUp::epoch ? double(taken.epochs) : taken.position();
  if (position >= double(warmup_epochs_)) return full_rate_ * schedule_->factor(taken);
  return first_rate_ + position / double(warmup_epochs_) * (full_rate_ - first_rate_);
}

std::int64_t LearningRate::global_batch_size(std::int64_t epoch) const {
  return options_.global_batch_size * schedule_->batch_factor(epoch);
}

void LearningRate::epoch_ended(std::int64_t epoch, double loss) {
  if (epoch >= warmup_epochs_) schedule_->epoch_ended(loss);
}

void LearningRate::save(base::Archive& archive) const {
  archive.put("schedule", std::string_view(name_));
  schedule_->save(archive);
}

void LearningRate::load(const base::Archive& archive) {
  const std::string saved = archive.text("schedule");
  if (saved != name_) {
    throw base::Error(
        base::Fault::input,
        fmt::format(
            "the checkpoint was written with schedule '{}', but the experiment has '{}': set "
            "schedule = \"{}\", or start from scratch with another folder for checkpoints",
            saved, name_, saved));
  }
  schedule_->load(archive);
}

}  // namespace parajoule::optimize

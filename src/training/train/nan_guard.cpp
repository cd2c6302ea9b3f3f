#include "training/train/nan_guard.h"

#include <cmath>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "training/train/agreement.h"

namespace parajoule::train {
namespace {

constexpr double none = std::numeric_limits<double>::infinity();

}  // namespace

void NanGuard::see(std::int64_t step, bool finite) {
  if (!since_ && !finite) since_ = step;
}

void NanGuard::judge(double lost_ranks) {
  judged_ = lost();
  if (lost_ranks >= (fences_ ? trainers_->size() : 1)) end_if_lost("");
  if (lost_ranks > 0 && !std::exchange(warned_, true) && all_.rank() == 0)
    recorder_.note(store::Severity::warning,
                   "the loss of a rank is not a number; the others go on without its weights");
}

void NanGuard::check_evaluation(std::int64_t step, std::string_view set, double loss) {
  if (!std::isfinite(loss))
    end(all_, 0, fmt::format("the loss on the {} set is not a number after step {}", set, step));
}

void NanGuard::check_weights(std::int64_t step) {
  const bool finite = worker_.weights().finite() && worker_.buffers().finite();
  const double rank = all_.minimum(finite ? none : double(all_.rank()));
  if (rank == none || (fences_ && all_.maximum(double(finite)) > 0)) return;
  end(all_, rank, fmt::format("the weights are NaN or infinite after step {}", step));
}

void NanGuard::see_last_weights(std::int64_t step) {
  if (fences_) see(step, worker_.weights().finite());
}

void NanGuard::fail_if_any_was_fenced() {
  if (fences_) end_if_lost("; the other ranks have finished without this one");
}

/// The rank that was lost first reports it: the others may have caught it from there.
void NanGuard::end_if_lost(std::string_view outcome) {
  const double own = since_ ? double(*since_) : none;
  const double step = trainers_->minimum(own);
  if (step == none) return;
  end(*trainers_, trainers_->minimum(own == step ? all_.rank() : none),
      fmt::format("the loss is not a number in step {}", std::int64_t(step)), outcome);
}

void NanGuard::end(comm::Communicator& knowing, double rank, const std::string& what,
                   std::string_view outcome) {
  end_together(knowing, all_.rank() == int(rank), base::Fault::not_a_number,
               fmt::format("{} (learning rate {:.3g}): lower the learning rate, lengthen its "
                           "warm-up, or check the data{}",
                           what, worker_.progress().learning_rate, outcome));
}

}  // namespace parajoule::train

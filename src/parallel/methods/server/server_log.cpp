#include "parallel/methods/server/server_log.h"

#include <algorithm>

namespace parajoule::methods {

void ServerLog::begin(int workers) {
  with_count_ = {{0, workers}};
  sent_at_.resize(std::size_t(workers));
  while (int(staleness_.size()) < workers) staleness_.push_back({.rank = int(staleness_.size())});
}

void ServerLog::pushed(int rank, std::int64_t count) {
  left(count - 1);
  ++with_count_[count];
  Staleness& of_rank = staleness_[std::size_t(rank)];
  of_rank.add(updates_ - sent_at_[std::size_t(rank)]);
  of_rank.lead = std::max(of_rank.lead.value_or(0), count - with_count_.begin()->first);
}

void ServerLog::left(std::int64_t count) {
  if (--with_count_[count] == 0) with_count_.erase(count);
}

}  // namespace parajoule::methods

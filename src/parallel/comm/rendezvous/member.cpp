#include "parallel/comm/rendezvous/member.h"

#include <algorithm>
#include <chrono>
#include <thread>

#include <fmt/format.h>

namespace parajoule::comm {
namespace {

constexpr base::Seconds between_attempts{0.1};
constexpr base::Seconds longest_attempt{5};
/// Ranks that are about to meet do so even if they were told to stop, and then stop together.
constexpr base::Seconds about_to_meet{2};

base::Seconds time_since(std::chrono::steady_clock::time_point start) {
  return std::chrono::steady_clock::now() - start;
}

}  // namespace

std::string fate_of(const Channel& channel, const Contact& contact) {
  if (!channel.stream().timed_out()) return "died: its process has ended";
  return fmt::format(
      "cannot be reached: its machine or the network has been down for {:g} s (outage_seconds)",
      contact.outage.count());
}

Member::Member(Contact contact) : contact_(std::move(contact)) {
  const auto start = std::chrono::steady_clock::now();
  std::string why;
  while (!greet(std::max(contact_.connect - time_since(start), between_attempts), why)) {
    if (time_since(start) >= contact_.connect)
      throw base::Error(
          base::Fault::peer,
          fmt::format("rank 0 did not answer at {} within {:g} s: {}; check that it runs there and "
                      "listens at that address, or raise PARAJOULE_CONNECT_SECONDS",
                      endpoint_text(contact_.host, contact_.port), contact_.connect.count(), why));
    throw_if_stopped(time_since(start));
    std::this_thread::sleep_for(between_attempts);
  }
}

bool Member::greet(base::Seconds at_most, std::string& why) {
  const auto start = std::chrono::steady_clock::now();
  auto socket = connect_to(contact_.host, contact_.port, std::min(at_most, longest_attempt), why);
  if (!socket) return false;
  socket->keep_alive(base::Seconds(1), contact_.outage);
  channel_ = std::make_unique<Channel>(std::move(*socket), contact_.secret.text);
  channel_->send({says::hello, contact_.version, contact_.job,
                  contact_.rank ? std::to_string(*contact_.rank) : "",
                  std::to_string(contact_.ranks), contact_.own_host});
  const std::string where = endpoint_text(contact_.host, contact_.port);
  while (channel_->alive() && time_since(start) < at_most) {
    if (const auto message = channel_->receive()) take(*message);
    throw_if_refused();
    if (over_) throw base::Error(base::Fault::peer, fmt::format("the run at {} has ended", where));
    if (welcomed_) return true;
    throw_if_stopped(time_since(start));
    channel_->wait(between_attempts);
  }
  if (channel_->state() == Channel::State::other_secret)
    throw base::Error(base::Fault::environment,
                      fmt::format("rank 0 at {} has another secret than the one in {}; give all "
                                  "ranks the same file, or the same PARAJOULE_SECRET",
                                  where, contact_.secret.origin));
  if (channel_->state() == Channel::State::other_protocol)
    throw base::Error(
        base::Fault::environment,
        fmt::format("another program listens at {}; give all ranks another PARAJOULE_PORT", where));
  why = channel_->alive() ? "what listens there is silent" : "the connection was closed";
  return false;
}

void Member::take(const Channel::Message& message) {
  const std::string kind = text_at(message, 0);
  const bool current = number_at(message, 1) == generation_.number;
  if (kind == says::welcome) {
    welcome_ = {number_at(message, 1), number_at(message, 2),      number_at(message, 3) == 1,
                text_at(message, 4),   number_at(message, 5) == 1, text_at(message, 6)};
    welcomed_ = true;
  } else if (kind == says::world) {
    generation_ = {number_at(message, 1), number_at(message, 2), number_at(message, 3),
                   channel_->stream().socket().local_address(), text_at(message, 5)};
    for (int rank = 0; rank < generation_.ranks; ++rank)
      generation_.hosts.of_ranks.push_back(text_at(message, 6 + std::size_t(rank)));
    // On rank 0's machine the connection may be one that other machines cannot use.
    if (is_loopback(generation_.address) && !text_at(message, 4).empty())
      generation_.address = text_at(message, 4);
    failure_.reset();
    parts_.clear();
    meeting_ = false;
  } else if (kind == says::parts && current) {
    parts_.assign(message.begin() + 2, message.end());
  } else if (kind == says::failed && current && !failure_) {
    failure_ = {number_at(message, 2), text_at(message, 3)};
  } else if (kind == says::refused && !refusal_) {
    refusal_.emplace(text_at(message, 1) == "usage" ? base::Fault::usage : base::Fault::peer,
                     text_at(message, 2));
    if (!failure_) failure_ = {0, "ended the run: " + text_at(message, 2)};
  } else if (kind == says::over) {
    over_ = true;
  }
}

void Member::listen() {
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access): the condition checks it
  while (const auto message = channel_->receive()) take(*message);
  if (!channel_->alive()) lose_coordinator(fate_of(*channel_, contact_));
}

void Member::lose_coordinator(const std::string& what) {
  if (!failure_) failure_ = {0, what};
  if (!refusal_ && !over_) refusal_.emplace(base::Fault::peer, generation_.hosts.line({0, what}));
}

void Member::fail(const Failure& failure) {
  if (!failure_) failure_ = failure;
  channel_->send({says::failed, std::to_string(generation_.number), std::to_string(failure.rank),
                  failure.what});
}

void Member::throw_if_failed() const {
  if (failure_) throw base::Error(base::Fault::peer, generation_.hosts.line(*failure_));
}

void Member::throw_if_refused() const {
  if (refusal_) throw base::Error(*refusal_);
}

void Member::throw_if_stopped(base::Seconds waited) const {
  if (generation_.number == 0 && waited > about_to_meet && contact_.stopped && contact_.stopped())
    throw base::Error(base::Fault::peer, "stopped before the ranks had met");
}

/// The coordinator gives up on the others first; this limit is for the coordinator itself.
void Member::wait_until(const std::function<bool()>& done, const std::function<void()>& meanwhile) {
  const base::Seconds limit = contact_.connect + 2 * contact_.give_up;
  const auto start = std::chrono::steady_clock::now();
  for (listen(); !done() && !refusal_ && !over_; listen()) {
    if (time_since(start) > limit)
      lose_coordinator(fmt::format("did not answer within {:g} s", limit.count()));
    throw_if_stopped(time_since(start));
    if (meanwhile) meanwhile();
    channel_->wait(meanwhile ? base::Seconds(1e-3) : between_attempts);
  }
}

bool Member::meet() {
  meeting_ = true;
  channel_->send({says::ready});
  wait_until([this] { return !meeting_; }, {});
  throw_if_refused();
  return !over_;
}

std::vector<std::string> Member::all_gather(const std::string& own,
                                            const std::function<void()>& meanwhile) {
  channel_->send({says::part, std::to_string(generation_.number), own});
  wait_until([this] { return !parts_.empty() || failure_; }, meanwhile);
  if (!parts_.empty()) return std::exchange(parts_, {});
  throw_if_failed();
  throw base::Error(base::Fault::peer, generation_.hosts.line({0, "has ended"}));
}

}  // namespace parajoule::comm

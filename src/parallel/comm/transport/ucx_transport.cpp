#include "parallel/comm/transport/ucx_transport.h"

#include <algorithm>
#include <cstdlib>

#include <fmt/format.h>

#include "base/error.h"

namespace parajoule::comm {
namespace {

constexpr ucp_tag_t notes_tag = 0;
/// Of values: the sender's rank plus one, then the low bits of the message's number.
constexpr int number_bits = 40;
constexpr int most_turns = 256;
constexpr base::Seconds between_news{0.01};
/// A connection also breaks when its rank gives up because of a third one. The coordinator knows
/// the first cause, and has this long to say it.
constexpr base::Seconds time_for_news{2};

ucp_tag_t values_tag(int from, std::uint64_t number) {
  return ucp_tag_t(from + 1) << number_bits | (number & ((ucp_tag_t(1) << number_bits) - 1));
}

void need_ok(ucs_status_t status, std::string_view what) {
  if (status == UCS_OK) return;
  throw base::Error(base::Fault::environment,
                    fmt::format("UCX cannot {}: {}; UCX_LOG_LEVEL=info shows more", what,
                                ucx().status_string(status)));
}

ucp_context_h new_context(const std::string& address) {
  const char* named = std::getenv("UCX_NET_DEVICES");
  const std::string device = named ? named : interface_of(address);
  ucp_config_t* read = nullptr;
  need_ok(ucx().config_read(nullptr, nullptr, &read), "read its settings");
  const std::unique_ptr<ucp_config_t, void (*)(ucp_config_t*)> config(read, ucx().config_release);
  need_ok(ucx().config_modify(read, "NET_DEVICES", device.c_str()), "select " + device);
  ucp_params_t wanted = {};
  wanted.field_mask = UCP_PARAM_FIELD_FEATURES;
  wanted.features = UCP_FEATURE_TAG;
  ucp_context_h context = nullptr;
  need_ok(ucx().init_version(UCP_API_MAJOR, UCP_API_MINOR, &wanted, read, &context),
          "use the network interface " + device);
  return context;
}

ucp_worker_h new_worker(ucp_context_h context) {
  ucp_worker_params_t wanted = {};
  wanted.field_mask = UCP_WORKER_PARAM_FIELD_THREAD_MODE;
  wanted.thread_mode = UCS_THREAD_MODE_SERIALIZED;
  ucp_worker_h worker = nullptr;
  need_ok(ucx().worker_create(context, &wanted, &worker), "create a worker");
  return worker;
}

std::string address_of(ucp_worker_h worker) {
  ucp_address_t* address = nullptr;
  std::size_t length = 0;
  need_ok(ucx().worker_get_address(worker, &address, &length), "find its address");
  std::string bytes(reinterpret_cast<const char*>(address), length);
  ucx().worker_release_address(worker, address);
  return bytes;
}

}  // namespace

/// A send or a receive. One that has failed is never done: the wire's failure ends the waiting.
class UcxTransport::Operation {
 public:
  Operation(UcxTransport& wire, int other, ucs_status_ptr_t started)
      : wire_(wire),
        other_(other),
        handle_(UCS_PTR_IS_PTR(started) ? started : nullptr),
        status_(handle_ ? UCS_INPROGRESS : UCS_PTR_STATUS(started)) {}
  Operation(const Operation&) = delete;
  ~Operation() {
    if (!handle_) return;
    if (status_ == UCS_INPROGRESS) ucx().request_cancel(wire_.worker_.get(), handle_);
    ucx().request_free(handle_);
  }

  bool done() {
    if (status_ == UCS_INPROGRESS) status_ = ucx().request_check_status(handle_);
    if (UCS_STATUS_IS_ERR(status_)) wire_.lost(other_, status_);
    return status_ == UCS_OK;
  }

 private:
  UcxTransport& wire_;
  int other_;
  void* handle_;
  ucs_status_t status_;
};

class UcxTransport::Values final : public Transport::Load {
 public:
  Values(UcxTransport& wire, int other, ucs_status_ptr_t started)
      : wire_(wire), request_(wire, other, started) {
    ++wire_.loads_;
  }
  ~Values() override { --wire_.loads_; }
  bool done() override { return request_.done(); }  // `collect` has pushed it on

 private:
  UcxTransport& wire_;
  Operation request_;
};

struct UcxTransport::Outgoing {
  Outgoing(UcxTransport& wire, int to, const Note& posted)
      : note(posted),
        request(wire, to, wire.start_send(to, notes_tag, std::as_bytes(std::span(&note, 1)))) {}
  Note note;
  Operation request;
};

UcxTransport::UcxTransport(Member& member)
    : member_(member),
      rank_(member.generation().rank),
      context_(new_context(member.generation().address), ucx().cleanup),
      worker_(new_worker(context_.get()), ucx().worker_destroy) {
  for (std::string& address : member.all_gather(address_of(worker_.get())))
    remotes_.push_back({this, int(remotes_.size()), std::move(address)});
  await_note();
}

UcxTransport::~UcxTransport() = default;

ucp_ep_h UcxTransport::endpoint(int rank) {
  Remote& remote = remotes_[std::size_t(rank)];
  if (remote.endpoint) return remote.endpoint;
  ucp_ep_params_t wanted = {};
  wanted.field_mask = UCP_EP_PARAM_FIELD_REMOTE_ADDRESS | UCP_EP_PARAM_FIELD_ERR_HANDLING_MODE |
                      UCP_EP_PARAM_FIELD_ERR_HANDLER;
  wanted.address = reinterpret_cast<const ucp_address_t*>(remote.address.data());
  wanted.err_mode = UCP_ERR_HANDLING_MODE_PEER;
  wanted.err_handler.arg = &remote;
  wanted.err_handler.cb = [](void* given, ucp_ep_h, ucs_status_t status) {
    const auto* broken = static_cast<const Remote*>(given);
    broken->wire->lost(broken->rank, status);
  };
  ucp_ep_h made = nullptr;
  const ucs_status_t status = ucx().ep_create(worker_.get(), &wanted, &made);
  if (status != UCS_OK) lost(rank, status);
  return remote.endpoint = status == UCS_OK ? made : nullptr;
}

ucs_status_ptr_t UcxTransport::start_send(int to, ucp_tag_t tag, std::span<const std::byte> bytes) {
  ucp_ep_h way = endpoint(to);
  // NOLINTNEXTLINE(performance-no-int-to-ptr): this is how UCX returns errors
  if (!way) return UCS_STATUS_PTR(UCS_ERR_UNREACHABLE);
  const ucp_request_param_t plain = {};
  return ucx().tag_send_nbx(way, bytes.data(), bytes.size(), tag, &plain);
}

ucs_status_ptr_t UcxTransport::start_receive(ucp_tag_t tag, std::span<std::byte> bytes) {
  const ucp_request_param_t plain = {};
  return ucx().tag_recv_nbx(worker_.get(), bytes.data(), bytes.size(), tag, ~ucp_tag_t(0), &plain);
}

void UcxTransport::await_note() {
  receiving_ = std::make_unique<Operation>(
      *this, rank_, start_receive(notes_tag, std::as_writable_bytes(std::span(&incoming_, 1))));
}

void UcxTransport::post(int to, const Note& note) {
  outgoing_.push_back(std::make_unique<Outgoing>(*this, to, note));
}

void UcxTransport::progress() {
  for (int turn = 0; turn < most_turns; ++turn)
    if (ucx().worker_progress(worker_.get()) == 0) break;
  while (!outgoing_.empty() && outgoing_.front()->request.done()) outgoing_.pop_front();
}

void UcxTransport::collect(std::vector<Note>& into) {
  progress();
  for (; receiving_->done(); await_note()) into.push_back(incoming_);
  listen();
}

std::unique_ptr<Transport::Load> UcxTransport::send(int to, std::uint64_t number,
                                                    std::span<const std::byte> values) {
  return std::make_unique<Values>(*this, to, start_send(to, values_tag(rank_, number), values));
}

std::unique_ptr<Transport::Load> UcxTransport::receive(int from, std::uint64_t number,
                                                       std::span<std::byte> values) {
  return std::make_unique<Values>(*this, from, start_receive(values_tag(from, number), values));
}

/// Of two ranks that live but cannot reach each other, the one that came later has to go.
void UcxTransport::lost(int rank, ucs_status_t status) {
  if (lost_) return;
  lost_ = {std::max(rank, rank_),
           fmt::format("has no connection to rank {}: {}; check the firewall and UCX_NET_DEVICES",
                       std::min(rank, rank_), ucx().status_string(status))};
  lost_at_ = Clock::now();
}

void UcxTransport::listen() {
  const auto now = Clock::now();
  if (now - listened_ < between_news) return;
  listened_ = now;
  member_.listen();
  if (lost_ && !member_.failure() && now - lost_at_ > time_for_news) member_.fail(*lost_);
}

void UcxTransport::fail(const Failure& failure) noexcept { member_.fail(failure); }

}  // namespace parajoule::comm

// Notes and values between nodes as tagged messages of UCX, neither encrypted nor authenticated.

#include <cstdlib>
#include <deque>
#include <list>
#include <memory>
#include <mutex>
#include <set>
#include <sstream>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <ucp/api/ucp.h>

#include "base/environment.h"
#include "base/error.h"
#include "base/shared_library.h"
#include "parallel/comm/transport/cluster_transport.h"

namespace parajoule::comm {
namespace {

// The functions of UCX that its transport calls. The library is opened only when that is used,
// because loading it replaces signal handlers and hooks into the allocator.

struct Ucx {
  decltype(&ucp_config_read) config_read;
  decltype(&ucp_config_modify) config_modify;
  decltype(&ucp_config_release) config_release;
  decltype(&ucp_init_version) init_version;
  decltype(&ucp_cleanup) cleanup;
  decltype(&ucp_worker_create) worker_create;
  decltype(&ucp_worker_query) worker_query;
  decltype(&ucp_worker_destroy) worker_destroy;
  decltype(&ucp_worker_get_address) worker_get_address;
  decltype(&ucp_worker_release_address) worker_release_address;
  decltype(&ucp_worker_progress) worker_progress;
  decltype(&ucp_ep_create) ep_create;
  decltype(&ucp_ep_close_nbx) ep_close_nbx;
  decltype(&ucp_tag_send_nbx) tag_send_nbx;
  decltype(&ucp_tag_recv_nbx) tag_recv_nbx;
  decltype(&ucp_request_check_status) request_check_status;
  decltype(&ucp_request_cancel) request_cancel;
  decltype(&ucp_request_free) request_free;
  decltype(&ucs_status_string) status_string;
};

/// Whether UCX_TLS and UCX_NET_DEVICES leave TCP as the only way between nodes.
bool ucx_uses_tcp_only() {
  const auto transports = base::environment("UCX_TLS");
  // RDMA devices are named with a port: mlx5_0:1.
  const std::string devices = base::environment("UCX_NET_DEVICES").value_or("");
  if (!transports) return devices != "all" && !devices.contains(':');
  const std::set<std::string> no_rdma = {"tcp", "self", "sm", "shm", "mm", "posix", "sysv", "cma"};
  std::istringstream names(*transports);
  for (std::string name; std::getline(names, name, ',');)
    if (!no_rdma.contains(name)) return false;
  return true;
}

/// UCX reads these while it is loaded. What the user has set stays.
constexpr std::pair<const char*, const char*> ucx_defaults[] = {
    {"UCX_TCP_BRIDGE_ENABLE", "y"},  // since 1.16 it leaves out bridges otherwise
    {"UCX_TCP_TX_SEG_SIZE", "256k"},
    {"UCX_TCP_RX_SEG_SIZE", "256k"},
    {"UCX_TCP_CONN_NB", "y"},  // connecting to a machine that is gone must not block
    // Signals and error messages are the program's.
    {"UCX_ERROR_SIGNALS", ""},
    {"UCX_DEBUG_SIGNO", "0"},
    {"UCX_LOG_LEVEL", "fatal"},
    {"UCX_MEM_EVENTS", "n"},
};

[[noreturn]] void without_ucx(const std::string& why) {
  throw base::Error(
      base::Fault::environment,
      fmt::format("UCX cannot be loaded: {}; apt-get install libucx0, or set transport = \"tls\"",
                  why));
}

/// Converts to whatever pointer to a function is wanted.
struct Symbol {
  void* address;
  template <class Function>
  operator Function*() const {
    return reinterpret_cast<Function*>(address);
  }
};

Ucx open_ucx() {
  const bool tcp = ucx_uses_tcp_only();
  setenv("UCX_TLS", tcp ? "tcp" : "^sm,self", 0);
  // A rendezvous would wait behind the data that go the other way, and halve the bandwidth.
  if (tcp) setenv("UCX_RNDV_THRESH", "inf", 0);
  for (const auto& [name, value] : ucx_defaults) setenv(name, value, 0);
  const auto loaded = base::SharedLibrary::open("libucp.so.0");
  if (const auto* why = std::get_if<std::string>(&loaded)) without_ucx(*why);
  const auto find = [&](const char* name) {
    void* address = std::get<base::SharedLibrary>(loaded).symbol<void>(name);
    if (!address) without_ucx(fmt::format("libucp.so.0: undefined symbol: {}", name));
    return Symbol{address};
  };
  return {.config_read = find("ucp_config_read"),
          .config_modify = find("ucp_config_modify"),
          .config_release = find("ucp_config_release"),
          .init_version = find("ucp_init_version"),
          .cleanup = find("ucp_cleanup"),
          .worker_create = find("ucp_worker_create"),
          .worker_query = find("ucp_worker_query"),
          .worker_destroy = find("ucp_worker_destroy"),
          .worker_get_address = find("ucp_worker_get_address"),
          .worker_release_address = find("ucp_worker_release_address"),
          .worker_progress = find("ucp_worker_progress"),
          .ep_create = find("ucp_ep_create"),
          .ep_close_nbx = find("ucp_ep_close_nbx"),
          .tag_send_nbx = find("ucp_tag_send_nbx"),
          .tag_recv_nbx = find("ucp_tag_recv_nbx"),
          .request_check_status = find("ucp_request_check_status"),
          .request_cancel = find("ucp_request_cancel"),
          .request_free = find("ucp_request_free"),
          .status_string = find("ucs_status_string")};
}

/// Opens the library at the first call. Throws Error{environment} if it is not installed.
const Ucx& ucx() {
  static const Ucx functions = open_ucx();
  return functions;
}

class UcxTransport final : public ClusterTransport {
 public:
  UcxTransport(Member& member, const std::vector<int>& others);
  /// Abandons what is under way.
  ~UcxTransport() override;

  void post(int to, const Note& note) override;
  void collect(std::vector<Note>& into) override;
  std::unique_ptr<Load> send(int to, std::uint64_t number,
                             std::span<const std::byte> values) override;
  std::unique_ptr<Load> receive(int from, std::uint64_t number,
                                std::span<std::byte> values) override;
  bool carrying() const override { return loads_ > 0; }
  void progress() override;

 private:
  class Operation;
  class Values;
  struct Outgoing;
  struct Remote {
    UcxTransport* wire;
    int rank;
    std::string address;
    ucp_ep_h endpoint = nullptr;  ///< from the first message on
  };

  void connect(const std::vector<int>& others);
  ucp_ep_h endpoint(int rank);
  ucs_status_ptr_t start_send(int to, ucp_tag_t tag, std::span<const std::byte> bytes);
  ucs_status_ptr_t start_receive(ucp_tag_t tag, std::span<std::byte> bytes);
  void await_note();
  void broke(int rank, ucs_status_t status);
  void abandon(int rank);

  int rank_;
  std::unique_ptr<ucp_context, void (*)(ucp_context_h)> context_;
  // What UCX may point to outlives the worker.
  std::vector<Remote> remotes_;
  Note incoming_;
  bool abandoned_ = false;
  std::unique_ptr<ucp_worker, void (*)(ucp_worker_h)> worker_;
  std::unique_ptr<Operation> receiving_;
  std::deque<std::unique_ptr<Outgoing>> outgoing_;
  int loads_ = 0;
};

constexpr ucp_tag_t notes_tag = 0;
/// Of values: the sender's rank plus one, then the low bits of the message's number.
constexpr int number_bits = 40;
constexpr int most_turns = 256;
constexpr std::chrono::microseconds between_polls{200};

ucp_tag_t greeting_tag(int from) { return ucp_tag_t(from) + 1; }

ucp_tag_t values_tag(int from, std::uint64_t number) {
  return ucp_tag_t(from + 1) << number_bits | (number & ((ucp_tag_t(1) << number_bits) - 1));
}

void need_ok(ucs_status_t status, std::string_view what) {
  if (status == UCS_OK) return;
  throw base::Error(base::Fault::environment,
                    fmt::format("UCX cannot {}: {}; UCX_LOG_LEVEL=info shows more", what,
                                ucx().status_string(status)));
}

/// UCX selects interfaces, not addresses, and takes the first address of each.
std::string devices_for(const std::string& address) {
  if (const auto named = base::environment("UCX_NET_DEVICES")) return *named;
  if (!ucx_uses_tcp_only()) return "all";
  const auto interface = interface_of(address);
  if (!interface)
    throw base::Error(
        base::Fault::environment,
        fmt::format("no network interface has the address {}; name one in UCX_NET_DEVICES",
                    address));
  if (interface->first_address == address) return interface->name;
  throw base::Error(base::Fault::environment,
                    fmt::format("UCX would use {0}, the first address of {1}, instead of {2}; set "
                                "UCX_NET_DEVICES={1} to allow that, or transport = \"tls\"",
                                interface->first_address, interface->name, address));
}

/// Returns the ports at which UCX will listen.
std::string prepare_ucx(const Member& member) {
  static std::once_flag once;  // other threads may read the environment later
  std::call_once(once, [&] {
    const PortRange ports = member.contact().peer_ports;
    setenv("UCX_TCP_PORT_RANGE", fmt::format("{}-{}", ports.first, ports.last).c_str(), 0);
    if (member.generation().address.contains(':')) setenv("UCX_TCP_AF_PRIO", "inet6", 0);
    ucx();
  });
  return base::environment("UCX_TCP_PORT_RANGE").value_or("");
}

ucp_context_h new_context(const Member& member) {
  const std::string ports = prepare_ucx(member);
  const std::string device = devices_for(member.generation().address);
  if (member.generation().rank == 0)
    member.contact().tell(
        fmt::format("UCX connects the nodes, and the secret does not guard its ports (TCP {}); "
                    "keep them behind a firewall, or set transport = \"tls\"",
                    ports));
  ucp_config_t* read = nullptr;
  need_ok(ucx().config_read(nullptr, nullptr, &read), "read its settings");
  const std::unique_ptr<ucp_config_t, void (*)(ucp_config_t*)> config(read, ucx().config_release);
  need_ok(ucx().config_modify(read, "NET_DEVICES", device.c_str()), "select " + device);
  ucp_params_t wanted = {};
  wanted.field_mask = UCP_PARAM_FIELD_FEATURES;
  wanted.features = UCP_FEATURE_TAG;
  ucp_context_h context = nullptr;
  need_ok(ucx().init_version(UCP_API_MAJOR, UCP_API_MINOR, &wanted, read, &context),
          fmt::format("start with UCX_NET_DEVICES={} and UCX_TLS={}", device,
                      base::environment("UCX_TLS").value_or("")));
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

void need_thread_mode(ucp_worker_h worker) {
  ucp_worker_attr_t granted = {};
  granted.field_mask = UCP_WORKER_ATTR_FIELD_THREAD_MODE;
  need_ok(ucx().worker_query(worker, &granted), "tell its thread mode");
  if (granted.thread_mode == UCS_THREAD_MODE_SINGLE)
    throw base::Error(base::Fault::environment,
                      "this UCX allows calls from only one thread; install a newer one, or set "
                      "transport = \"tls\"");
}

std::string address_of(ucp_worker_h worker) {
  ucp_address_t* address = nullptr;
  std::size_t length = 0;
  need_ok(ucx().worker_get_address(worker, &address, &length), "find its address");
  std::string bytes(reinterpret_cast<const char*>(address), length);
  ucx().worker_release_address(worker, address);
  return bytes;
}

/// A send or a receive. One that has failed is never done: the wire's failure ends the waiting.
class UcxTransport::Operation {
 public:
  Operation(UcxTransport& wire, int other, ucs_status_ptr_t started)
      : wire_(wire),
        other_(other),
        handle_(UCS_PTR_IS_PTR(started) ? started : nullptr),
        status_(handle_ ? UCS_INPROGRESS : UCS_PTR_STATUS(started)) {}
  Operation(const Operation&) = delete;
  // NOLINTNEXTLINE(bugprone-exception-escape): only loading UCX throws, and it is loaded.
  ~Operation() {
    if (!handle_) return;
    const auto under_way = [this] { return ucx().request_check_status(handle_) == UCS_INPROGRESS; };
    if (under_way()) ucx().request_cancel(wire_.worker_.get(), handle_);
    if (under_way()) wire_.abandon(other_);
    ucx().request_free(handle_);
  }

  bool done() {
    if (status_ == UCS_INPROGRESS) status_ = ucx().request_check_status(handle_);
    if (UCS_STATUS_IS_ERR(status_)) wire_.broke(other_, status_);
    return status_ == UCS_OK;
  }
  int other() const { return other_; }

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

UcxTransport::UcxTransport(Member& member, const std::vector<int>& others)
    : ClusterTransport(member),
      rank_(member.generation().rank),
      context_(new_context(member), ucx().cleanup),
      worker_(new_worker(context_.get()), ucx().worker_destroy) {
  need_thread_mode(worker_.get());
  for (std::string& address : member.all_gather(address_of(worker_.get())))
    remotes_.push_back({this, int(remotes_.size()), std::move(address)});
  connect(others);
  await_note();
}

UcxTransport::~UcxTransport() = default;

/// UCX connects at the first message, and its TCP transport aborts the process if the other rank
/// dies just then. So an empty message travels each way before the ranks begin to work.
void UcxTransport::connect(const std::vector<int>& others) {
  std::list<Operation> greetings;
  for (const int other : others) {
    greetings.emplace_back(*this, other, start_receive(greeting_tag(other), {}));
    greetings.emplace_back(*this, other, start_send(other, greeting_tag(rank_), {}));
  }
  const auto deadline = Clock::now() + member().contact().outage;
  while (!greetings.empty()) {
    std::this_thread::sleep_for(between_polls);
    progress();
    greetings.remove_if([](Operation& greeting) { return greeting.done(); });
    if (!greetings.empty() && Clock::now() > deadline)
      broke(greetings.front().other(), UCS_ERR_TIMED_OUT);
    hear_coordinator();
    member().throw_if_failed();
  }
}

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
    broken->wire->broke(broken->rank, status);
  };
  ucp_ep_h made = nullptr;
  const ucs_status_t status = ucx().ep_create(worker_.get(), &wanted, &made);
  if (status != UCS_OK) broke(rank, status);
  return remote.endpoint = status == UCS_OK ? made : nullptr;
}

ucs_status_ptr_t UcxTransport::start_send(int to, ucp_tag_t tag, std::span<const std::byte> bytes) {
  ucp_ep_h way = abandoned_ ? nullptr : endpoint(to);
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
  for (int turn = 0; turn < most_turns && !abandoned_; ++turn)
    if (ucx().worker_progress(worker_.get()) == 0) break;
  while (!outgoing_.empty() && outgoing_.front()->request.done()) outgoing_.pop_front();
}

void UcxTransport::collect(std::vector<Note>& into) {
  progress();
  for (; receiving_->done(); await_note()) into.push_back(incoming_);
  hear_coordinator();
}

std::unique_ptr<Transport::Load> UcxTransport::send(int to, std::uint64_t number,
                                                    std::span<const std::byte> values) {
  return std::make_unique<Values>(*this, to, start_send(to, values_tag(rank_, number), values));
}

std::unique_ptr<Transport::Load> UcxTransport::receive(int from, std::uint64_t number,
                                                       std::span<std::byte> values) {
  return std::make_unique<Values>(*this, from, start_receive(values_tag(from, number), values));
}

void UcxTransport::broke(int rank, ucs_status_t status) {
  lost(rank, fmt::format("{}; check the firewall, UCX_NET_DEVICES and UCX_TLS",
                         ucx().status_string(status)));
}

/// UCX cancels only receives that have not begun. Any other request would go on using memory that
/// its owner is about to free, so its endpoint is closed and the worker makes no more progress.
void UcxTransport::abandon(int rank) {
  abandoned_ = true;
  lost(rank, "a transfer was abandoned");
  ucp_ep_h way = std::exchange(remotes_[std::size_t(rank)].endpoint, nullptr);
  if (!way) return;
  ucp_request_param_t at_once = {};
  at_once.op_attr_mask = UCP_OP_ATTR_FIELD_FLAGS;
  at_once.flags = UCP_EP_CLOSE_FLAG_FORCE;
  ucs_status_ptr_t closing = ucx().ep_close_nbx(way, &at_once);
  if (UCS_PTR_IS_PTR(closing)) ucx().request_free(closing);
}

}  // namespace

std::unique_ptr<ClusterTransport> ucx_transport(Member& member, const std::vector<int>& others) {
  return std::make_unique<UcxTransport>(member, others);
}

}  // namespace parajoule::comm

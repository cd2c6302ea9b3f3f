#include "parallel/comm/transport/ucx.h"

#include <cstdlib>
#include <utility>

#include <fmt/format.h>

#include "base/error.h"
#include "base/shared_library.h"

namespace parajoule::comm {
namespace {

/// UCX reads these while it is loaded. What the user has set stays.
constexpr std::pair<const char*, const char*> ucx_defaults[] = {
    {"UCX_TLS", "tcp"},
    // A rendezvous would wait behind the data that go the other way, and halve the bandwidth.
    {"UCX_RNDV_THRESH", "inf"},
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
  throw base::Error(base::Fault::environment,
                    fmt::format("ranks on several nodes need UCX if they do not use MPI: {}; "
                                "apt-get install libucx0",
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
          .worker_destroy = find("ucp_worker_destroy"),
          .worker_get_address = find("ucp_worker_get_address"),
          .worker_release_address = find("ucp_worker_release_address"),
          .worker_progress = find("ucp_worker_progress"),
          .ep_create = find("ucp_ep_create"),
          .tag_send_nbx = find("ucp_tag_send_nbx"),
          .tag_recv_nbx = find("ucp_tag_recv_nbx"),
          .request_check_status = find("ucp_request_check_status"),
          .request_cancel = find("ucp_request_cancel"),
          .request_free = find("ucp_request_free"),
          .status_string = find("ucs_status_string")};
}

}  // namespace

const Ucx& ucx() {
  static const Ucx functions = open_ucx();
  return functions;
}

}  // namespace parajoule::comm

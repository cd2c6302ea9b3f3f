#pragma once

// The functions of NCCL that we call, with the types and numbers of its nccl.h.

#include <array>
#include <climits>
#include <cstddef>

#include "parallel/comm/gpu/cuda.h"

namespace parajoule::comm::nccl {

inline constexpr int success = 0, cuda_error = 1, system_error = 2, remote_error = 6,
                     in_progress = 7;
inline constexpr int sum = 0, maximum = 2, minimum = 3;
inline constexpr int uint8 = 1, int64 = 4, float16 = 6, float32 = 7, float64 = 8, bfloat16 = 9;

inline bool is_error(int status) { return status != success && status != in_progress; }

using Comm = void*;

struct Id {
  std::array<std::byte, 128> bytes;
};

/// ncclConfig_t as of NCCL 2.14. Later versions take their defaults for the members after it.
struct Config {
  std::size_t size = sizeof(Config);
  unsigned magic = 0xcafebeef;
  unsigned version = 21400;
  int blocking = 0;
  int padding = INT_MIN;  ///< NCCL's mark for a member that is not set
};

template <class Signature>
struct Function {
  explicit Function(const char* name)
      : address(reinterpret_cast<Signature*>(cuda::function(name))) {}
  auto operator()(auto... arguments) const { return address(arguments...); }

  Signature* address;
};

struct Library {
  Function<int(int*)> version{"ncclGetVersion"};
  Function<const char*(int)> error_string{"ncclGetErrorString"};
  Function<const char*(Comm)> last_error{"ncclGetLastError"};
  Function<int(Id*)> unique_id{"ncclGetUniqueId"};
  Function<int(Comm*, int ranks, Id, int rank, Config*)> init{"ncclCommInitRankConfig"};
  Function<int(Comm, int*)> async_error{"ncclCommGetAsyncError"};
  Function<int(Comm)> abort{"ncclCommAbort"};
  Function<int()> group_start{"ncclGroupStart"}, group_end{"ncclGroupEnd"};

  template <class... Options>
  using Collective = Function<int(const void* from, void* to, std::size_t count, int type,
                                  Options..., Comm, void* stream)>;
  Collective<int> all_reduce{"ncclAllReduce"}, reduce_scatter{"ncclReduceScatter"};  ///< operation
  Collective<int, int> reduce{"ncclReduce"};   ///< operation, root
  Collective<int> broadcast{"ncclBroadcast"};  ///< root
  Collective<> all_gather{"ncclAllGather"};

  template <class Memory>
  using Message = Function<int(Memory*, std::size_t count, int type, int peer, Comm, void* stream)>;
  Message<const void> send{"ncclSend"};
  Message<void> receive{"ncclRecv"};
};

/// Throws Error{environment} if NCCL is not loaded.
inline const Library& library() {
  static const Library found;
  return found;
}

}  // namespace parajoule::comm::nccl

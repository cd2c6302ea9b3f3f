#pragma once

// What the names in a trace stand for. All knowledge of PyTorch's and the libraries' names is here.

#include <cstdint>
#include <string>
#include <string_view>

namespace parajoule::importers::kineto {

/// `foreign` is a call for an accelerator that is no GPU.
enum class Category : std::uint8_t {
  other,
  foreign,
  operation,
  annotation,
  python,
  call,
  kernel,
  copy
};

/// A PyTorch without Kineto, such as Debian's, writes a bare array of events with this `pid`.
inline constexpr std::string_view process_without_kineto = "CPU functions";

/// Takes an event's `cat`, in today's spelling or in that before PyTorch 1.12.
Category category_of(std::string_view text);

enum class Role : std::uint8_t {
  unused,
  // These are on the host.
  step,
  loader,
  optimizer,
  zero_grad,
  backward,         ///< a node of autograd's graph
  end_of_backward,  ///< what DDP and FSDP do after the last node
  operation,        ///< an operator, such as aten::mm
  scope,            ///< any other named span
  send,
  receive,
  collective_call,
  // These are calls of CUDA or HIP.
  launch,
  graph_launch,
  copy_call,  ///< It launches a copy, and may wait for the GPU.
  synchronisation,
  allocation,
  // These are a GPU's activities. gloo's transfers are communication too.
  computing,
  copying,
  communication,
};

Role role_of(Category category, std::string_view name);

/// Returns a kind such as "matrix products" for a kernel or an operator.
std::string_view kind_of(std::string_view name);

/// Returns "all-reduce" or the like for a kernel of NCCL, a transfer of gloo or a `Collective
/// name`.
std::string_view collective_name(std::string_view name);

/// Returns the wrapper that writes a scope, as `run::Setup::framework` names it, or nothing.
std::string_view library_of(std::string_view scope);

/// Returns a name for a record: as UTF-8, without a prefix that says nothing, and not too long.
std::string stored_name(std::string_view name);

}  // namespace parajoule::importers::kineto

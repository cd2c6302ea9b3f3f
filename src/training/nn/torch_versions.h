#pragma once

// Where versions of libtorch differ, from 1.13 on. Each difference is detected in the headers; the
// functions are templates so that the branch for other versions is not compiled. Only sources of
// nn/ that know torch include this.

#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include <ATen/autocast_mode.h>
#include <c10/core/Allocator.h>
#include <c10/core/AutogradState.h>
#include <torch/version.h>

#include "training/nn/libtorch.h"
#if __has_include(<c10/core/CachingDeviceAllocator.h>)
#include <c10/core/CachingDeviceAllocator.h>
#endif

#include "base/error.h"

namespace parajoule::nn::torch_versions {

using namespace at::autocast;  // Only an unqualified name may be missing in a template.

template <class Type>
concept AutocastByDevice = requires(Type type) { set_autocast_dtype(at::kCPU, type); };

/// Whether operations on the processor can be lowered to half precision.
constexpr bool lowers_to_half = AutocastByDevice<at::ScalarType>;

/// Autocast is switched for processors and GPUs together.
inline bool lowered() {
  return !c10::impl::tls_is_dispatch_key_excluded(c10::DispatchKey::AutocastCPU);
}
inline void lower(bool on) {
  c10::impl::tls_set_dispatch_key_excluded(c10::DispatchKey::AutocastCPU, !on);
  c10::impl::tls_set_dispatch_key_excluded(c10::DispatchKey::AutocastCUDA, !on);
}
template <class Type>
void lower_to(Type type) {
  if constexpr (AutocastByDevice<Type>) {
    set_autocast_dtype(at::kCPU, type);
    set_autocast_dtype(at::kCUDA, type);
  } else {
    set_autocast_cpu_dtype(type);
    set_autocast_gpu_dtype(type);
  }
}

template <class Device>
at::ScalarType lowered_type([[maybe_unused]] Device device) {
  if constexpr (requires { get_autocast_dtype(device); })
    return get_autocast_dtype(device);
  else
    throw base::Error(base::Fault::bug, "an old libtorch is refused for GPUs");
}

template <class Tensors>
void copy_each(const Tensors& to, const Tensors& from) {
  if constexpr (requires { _foreach_copy_(to, from); })
    _foreach_copy_(to, from);
  else
    for (std::size_t i = 0; i < to.size(); ++i) to[i].copy_(from[i]);
}

/// Where the memory of tensors comes from: a class of one's own has `memory`.
class Allocator : public c10::Allocator {
 public:
  // NOLINTBEGIN(modernize-use-override): the version decides which of these override
  c10::DataPtr allocate(std::size_t bytes) { return memory(bytes); }
  c10::DataPtr allocate(std::size_t bytes) const { return memory(bytes); }
  void copy_data(void* to, const void* from, std::size_t bytes) const {
    std::memcpy(to, from, bytes);
  }
  // NOLINTEND(modernize-use-override)
  virtual c10::DataPtr memory(std::size_t bytes) const = 0;
};

/// A node of autograd is held by c10::intrusive_ptr in later versions, else by std::shared_ptr.
template <class Node>
concept Intrusive = std::is_base_of_v<c10::intrusive_ptr_target, Node>;

template <class Node, class... Arguments>
auto make_node(Arguments&&... arguments) {
  if constexpr (Intrusive<Node>)
    return c10::make_intrusive<Node>(std::forward<Arguments>(arguments)...);
  else
    return std::shared_ptr<Node>(new Node(std::forward<Arguments>(arguments)...),
                                 [](Node* node) { deleteNode(node); });
}

template <class Node>
auto pointer_to(Node& node) {
  if constexpr (Intrusive<Node>)
    return node.getptr();
  else
    return node.shared_from_this();
}

/// The parameter does not keep the node alive.
template <class Node>
void set_accumulator(const at::Tensor& parameter, Node& node) {
  using Weak = decltype(torch::autograd::AutogradMeta::grad_accumulator_);
  torch::autograd::impl::set_grad_accumulator(parameter, Weak(pointer_to(node)));
}

template <class Context, class State>
concept GpuControls = requires(Context& context, State& state) {
  context.lazyInitDevice(at::kCUDA);
  context.setSDPUseCuDNN(true);
  state.set_multithreading_enabled(false);
};

/// Whether this version is new enough for GPUs, and so for the next two functions.
constexpr bool supports_gpus = GpuControls<at::Context, c10::AutogradState>;

/// Initialises CUDA, and keeps this thread's backward passes on this thread.
template <class Context, class State = c10::AutogradState>
void start_cuda(Context& context) {
  base::ensure(supports_gpus, "an old libtorch is refused for GPUs");
  if constexpr (GpuControls<Context, State>) {
    context.lazyInitDevice(at::kCUDA);
    context.setSDPUseCuDNN(context.userEnabledCuDNN());  // Attention has a switch of its own.
    State::get_tls_state().set_multithreading_enabled(false);
  }
}

/// All are (B, heads, T, depth).
template <class Tensor>
Tensor fused_causal_attention(const Tensor& queries, const Tensor& keys, const Tensor& values,
                              double dropout) {
  if constexpr (requires { scaled_dot_product_attention(queries, keys, values); })
    return scaled_dot_product_attention(queries, keys, values, {}, dropout, /*is_causal=*/true);
  else
    throw base::Error(base::Fault::bug, "this libtorch has no fused attention");
}

/// None in versions that tell it only through CUDA's headers, such as 2.7.
template <class Device>
std::optional<std::int64_t> peak_allocated_bytes(const Device& device) {
  if constexpr (requires { getDeviceAllocator(device.type()); }) {
    constexpr std::size_t all_pools = 0;  // StatType::AGGREGATE
    const auto statistics = getDeviceAllocator(device.type())->getDeviceStats(device.index());
    return statistics.allocated_bytes[all_pools].peak;
  } else {
    return {};
  }
}

}  // namespace parajoule::nn::torch_versions

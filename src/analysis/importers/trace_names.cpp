#include "analysis/importers/trace_names.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/parse.h"
#include "base/text.h"
#include "base/utf8.h"
#include "metering/store/trace_facts.h"

namespace parajoule::importers::kineto {
namespace {

constexpr std::string_view node_prefix = "autograd::engine::evaluate_function: ";

/// The first rule with a word in the name holds. Blanks separate the words.
template <class Meaning>
struct NameRule {
  Meaning meaning;
  std::string_view words;
};

bool has_any(std::string_view name, std::string_view words) {
  while (!words.empty()) {
    const std::string_view word = words.substr(0, words.find(' '));
    if (name.contains(word)) return true;
    words.remove_prefix(std::min(words.size(), word.size() + 1));
  }
  return false;
}

template <class Meaning>
Meaning meaning_of(std::string_view name, std::span<const NameRule<Meaning>> rules,
                   Meaning otherwise) {
  for (const auto& [meaning, words] : rules)
    if (has_any(name, words)) return meaning;
  return otherwise;
}

constexpr std::pair<std::string_view, Role> host_prefixes[] = {
    {"ProfilerStep#", Role::step},
    {"enumerate(DataLoader)", Role::loader},
    {"enumerate(DataPipe)", Role::loader},
    {"Optimizer.step#", Role::optimizer},
    {"Optimizer.zero_grad#", Role::zero_grad},
    {node_prefix, Role::backward},
    {"torch::autograd::", Role::backward},
    {"torch.distributed.ddp.reducer::", Role::end_of_backward},
    {"FSDP::root_post_backward", Role::end_of_backward},
    {"gloo:", Role::communication},
    {"mpi:", Role::communication},
    {"c10d::send", Role::send},
    {"c10d::recv", Role::receive},
    {"c10d::", Role::collective_call},
    {"_c10d_functional::", Role::collective_call},
    {"c10d_functional::", Role::collective_call},
    {"record_param_comms", Role::unused},
    {"FSDP::", Role::scope}};

/// Before PyTorch 1.10, a node has only its own name, such as `AddBackward0`.
bool is_old_node(std::string_view name) {
  return name.substr(0, name.find_last_not_of("0123456789") + 1).ends_with("Backward");
}

Role host_role(Category category, std::string_view name) {
  for (const auto& [prefix, role] : host_prefixes)
    if (name.starts_with(prefix)) return role;
  if (category == Category::annotation) return Role::scope;
  if (name.contains("::")) return Role::operation;
  return is_old_node(name) ? Role::backward : Role::scope;
}

constexpr NameRule<Role> call_rules[] = {{Role::graph_launch, "GraphLaunch"},
                                         {Role::launch, "Launch Memset"},
                                         {Role::copy_call, "Memcpy"},
                                         {Role::synchronisation, "Synchronize"},
                                         {Role::unused, "Async"},
                                         {Role::allocation, "Malloc Free HostAlloc cuMem"}};

/// Besides NCCL and RCCL: MSCCL, NVSHMEM, DeepEP, vLLM's all-reduce and PyTorch's symmetric memory.
constexpr std::string_view communication_words =
    "nccl rccl msccl nvshmem deep_ep:: ::internode ::intranode cross_device_reduce "
    "all_reduce_kernel "
    "all_gather_kernel";

constexpr NameRule<std::string_view> kind_rules[] = {
    {"attention", "flash fmha attention attn sdpa"},
    {"convolutions",
     "convolution conv1d conv2d conv3d convolve conv_ fprop dgrad wgrad winograd scudnn "
     "implicit_gemm "
     "igemm_ nchwtonhwc nhwctonchw"},
    {"matrix products",
     "gemm gemv cijk_ nvjet matmul splitk cublas ::linear ::mm ::addmm ::bmm ::baddbmm _scaled_mm "
     "::einsum triton_tem"},
    {"optimizer", "multi_tensor _foreach_ adam _sgd"},
    {"normalisation",
     "layer_norm layernorm batch_norm batchnorm group_norm groupnorm rms_norm rmsnorm "
     "bn_fw bn_bw"},
    {"embeddings and indexing", "embedding index gather scatter sort topk"},
    {"reductions", "reduce softmax pool triton_red triton_per _loss ::sum ::mean norm"},
    {"copies", "memcpy memset copy transpose ::cat ::to ::clone ::contiguous"},
    {"elementwise",
     "elementwise triton_poi dropout elu threshold sigmoid tanh ::add ::mul ::div ::sub "
     "::fill ::zero"}};

constexpr NameRule<std::string_view> collective_rules[] = {
    {"reduce-scatter", "reducescatter"},
    {"all-reduce", "allreduce"},
    {"all-gather", "allgather"},
    {"all-to-all", "alltoall dispatch combine"},
    {store::send_and_receive, "send recv"},
    {"broadcast", "broadcast"},
    {"barrier", "barrier"}};

constexpr NameRule<std::string_view> library_rules[] = {{"fsdp2", "FSDP::"},
                                                        {"fsdp", "FullyShardedDataParallel."},
                                                        {"ddp", "DistributedDataParallel."}};

}  // namespace

Category category_of(std::string_view text) {
  using enum Category;
  constexpr std::pair<std::string_view, Category> categories[] = {
      {"cpu_op", operation},   {"cuda_runtime", call},
      {"kernel", kernel},      {"python_function", python},
      {"cuda_driver", call},   {"user_annotation", annotation},
      {"gpu_memcpy", copy},    {"gpu_memset", copy},
      {"xpu_runtime", call},   {"mtia_runtime", foreign},
      {"hpu_op", foreign},     {"privateuse1_runtime", foreign},
      {"Operator", operation}, {"Runtime", call},
      {"Kernel", kernel},      {"Memcpy", copy},
      {"Memset", copy}};
  for (const auto& [name, category] : categories)
    if (name == text) return category;
  return other;
}

Role role_of(Category category, std::string_view name) {
  if (category == Category::copy) return Role::copying;
  if (category == Category::call) return meaning_of<Role>(name, call_rules, Role::unused);
  if (category != Category::kernel) return host_role(category, name);
  return has_any(base::lower_case(name), communication_words) ? Role::communication
                                                              : Role::computing;
}

std::string_view kind_of(std::string_view name) {
  constexpr std::string_view library = "fbgemm";  // Most of its kernels are no matrix products.
  std::string letters = base::lower_case(name);
  for (std::size_t at = letters.find(library); at != std::string::npos;
       at = letters.find(library, at))
    letters.erase(at, library.size());
  return meaning_of<std::string_view>(letters, kind_rules, "other");
}

std::string_view collective_name(std::string_view name) {
  std::string letters = base::lower_case(name);
  std::erase(letters, '_');
  return meaning_of<std::string_view>(letters, collective_rules, "other");
}

std::string_view library_of(std::string_view scope) {
  return meaning_of<std::string_view>(scope, library_rules, "");
}

std::string stored_name(std::string_view name) {
  constexpr std::size_t most_bytes = 400;
  for (const std::string_view prefix : {node_prefix, std::string_view("void ")})
    if (name.starts_with(prefix)) name.remove_prefix(prefix.size());
  return base::valid_utf8(base::without_controls(name.substr(0, most_bytes))) +
         (name.size() > most_bytes ? "…" : "");
}

}  // namespace parajoule::importers::kineto

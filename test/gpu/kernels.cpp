// Kernels that compute. This library wraps each CUDA operator of libtorch. The real operator checks
// the arguments and allocates the results; then the CPU's operator is put into the stream. Like a
// kernel, it has only addresses and keeps no tensor alive, so memory that is reused too early gives
// wrong numbers. 16-bit floats are computed in float32. This needs the newest PyTorch's headers.
//
// Without queues, launches are only counted (counts.cpp), and nothing is computed.
#ifdef STANDIN_HAS_HEADERS

#include <set>
#include <utility>

#include <ATen/ops/from_blob.h>
#include <c10/core/impl/VirtualGuardImpl.h>

#include "queues.h"
#include "state.h"
#include "substitutes.h"

namespace standin {
namespace {

using c10::IValue;
using Names = std::set<std::string>;

const Names without_kernels{"aten::empty",
                            "aten::empty_strided",
                            "aten::resize_",
                            "aten::set_",
                            "aten::record_stream",
                            "aten::is_set_to",
                            "aten::is_pinned",
                            "aten::_local_scalar_dense",
                            "aten::_fused_sdp_choice",
                            "aten::_efficientzerotensor"};
/// These launch kernels, although they are registered for all devices at once.
const Names composites{"aten::copy_", "aten::convolution", "aten::convolution_backward"};
/// The host waits for these, since it needs their result or its size.
const Names blocking{"aten::nonzero", "aten::masked_select", "aten::equal", "aten::bincount",
                     "aten::_unique2"};

using Change = std::function<Tensor(const Tensor&)>;

IValue with_tensors(const IValue& value, const Change& change) {
  if (value.isTensor()) return value.toTensor().defined() ? change(value.toTensor()) : Tensor();
  if (!value.isTensorList() && !value.isOptionalTensorList()) return value;
  c10::impl::GenericList list(value.toList().elementType());
  for (const IValue& each : value.toListRef()) list.push_back(with_tensors(each, change));
  return list;
}

Values with_tensors(Values values, const Change& change) {
  for (IValue& value : values) value = with_tensors(value, change);
  return values;
}

/// A tensor of the host is passed by value.
Tensor raw_view(const Tensor& x) {
  const auto options = at::dtype(x.scalar_type());
  Tensor view = x.numel() == 0
                    ? at::empty(x.sizes(), options)
                    : at::from_blob(bytes_at(x.const_data_ptr()), x.sizes(), x.strides(), options);
  if (!x.is_cuda()) view = view.clone();
  if (x.unsafeGetTensorImpl()->is_wrapped_number())
    view.unsafeGetTensorImpl()->set_wrapped_number(true);
  view._set_conj(x.is_conj());
  view._set_neg(x.is_neg());
  return view;
}

bool is_short(at::ScalarType type) { return type == at::kHalf || type == at::kBFloat16; }
Tensor widened(const Tensor& x) { return is_short(x.scalar_type()) ? x.to(at::kFloat) : x; }

void store(const IValue& to, const IValue& from) {
  if (to.isTensorList())
    for (std::size_t i = 0; i < to.toListRef().size(); ++i)
      store(to.toListRef()[i], from.toListRef()[i]);
  if (!to.isTensor() || !from.isTensor()) return;
  const Tensor &target = to.toTensor(), &source = from.toTensor();
  if (!target.defined() || !source.defined() || target.is_same(source)) return;
  if (target.numel() > 0 && source.numel() > 0) target.copy_(source);
}

/// Autograd and autocast of the thread do not apply within its scope.
struct PlainDispatch {
  c10::impl::ForceDispatchKeyGuard guard{
      c10::DispatchKeySet(c10::DispatchKey::BackendSelect),
      c10::default_excluded_set | c10::autograd_dispatch_keyset_with_ADInplaceOrView};
};

struct InOperator {
  explicit InOperator(const char* name) : outer(std::exchange(current_operator(), name)) {}
  ~InOperator() { current_operator() = outer; }
  const char* outer;
};

struct Kernel {
  c10::OperatorHandle op;
  Values arguments, results;
  std::int64_t seed;
  Values (*substitute)(const Arguments&);

  Values for_cpu() const {
    if (op.schema().name() == "aten::copy_") return arguments;
    Values values = with_tensors(arguments, widened);
    for (std::size_t i = 0; i < values.size(); ++i) {
      const std::string& name = op.schema().arguments()[i].name();
      IValue& value = values[i];
      if (value.isDevice()) value = c10::Device(at::kCPU);
      if (name == "half_to_float") value = false;
      if (name == "generator") value = at::detail::createCPUGenerator(seed);
      if (name.ends_with("dtype") && value.isInt() && is_short(value.toScalarType()))
        value = at::kFloat;
    }
    return values;
  }

  void compute() const {
    const PlainDispatch plain;
    const c10::FunctionSchema& schema = op.schema();
    const Values given = for_cpu();
    Values found = substitute ? substitute({schema, given, seed}) : given;
    if (!substitute) op.callBoxed(found);
    for (std::size_t i = 0; i < given.size(); ++i)
      if (schema.arguments()[i].alias_info()) store(arguments[i], given[i]);
    for (std::size_t i = 0; i < found.size(); ++i)
      if (!schema.returns()[i].alias_info()) store(results[i], found[i]);
  }

  void run() const {
    trace("ran", 0, op.schema().name());
    try {
      compute();
    } catch (const std::exception& error) {
      fatal(op.schema().name() + ": " + error.what());
    }
  }
};

c10::Device device_of(const Values& values) {
  for (const IValue& value : values) {
    if (value.isTensor() && value.toTensor().is_cuda()) return value.toTensor().device();
    if (value.isTensorList()) return device_of(value.toListRef().vec());
  }
  return {at::kCUDA, c10::DeviceIndex(thread_gpu())};
}

/// Random numbers follow the state of the GPU's generator, but are not those of a real GPU.
std::int64_t seed_of(const Arguments& a, c10::Device device) {
  const at::Generator generator = a["generator"].isGenerator()
                                      ? a["generator"].toGenerator()
                                      : at::globalContext().defaultGenerator(device);
  return std::int64_t((generator.current_seed() * 1000003 + generator.get_offset()) % 16777213);
}

class Wrapper final : public c10::OperatorKernel {
 public:
  explicit Wrapper(const c10::OperatorHandle& op)
      : real_(op.getComputedKernelForDispatchKey(c10::DispatchKey::CUDA)),
        name_(op.schema().name()),
        blocks_(blocking.contains(name_) && !op.schema().is_mutable()),
        allocate_(allocations.contains(name_) ? allocations.at(name_) : nullptr),
        compute_(computations.contains(name_) ? computations.at(name_) : nullptr) {}

  void operator()(const c10::OperatorHandle& op, c10::DispatchKeySet keys, Values* stack) {
    if (current_operator() && !blocks_) return real_.callBoxed(op, keys, stack);
    Values values = torch::jit::pop(*stack, op.schema().arguments().size());
    if (blocks_)
      values = on_host(op, values);
    else if (name_ == "aten::copy_" &&
             values[0].toTensor().is_cuda() != values[1].toTensor().is_cuda())
      real_.callBoxed(op, keys, &values);
    else
      values = launch(op, keys, values);
    for (IValue& value : values) stack->push_back(std::move(value));
  }

 private:
  static Values on_host(const c10::OperatorHandle& op, const Values& arguments) {
    const InOperator none(nullptr);
    Values values = with_tensors(arguments, [](const Tensor& x) { return x.cpu(); });
    op.callBoxed(values);
    return with_tensors(values, [&](const Tensor& x) { return x.to(device_of(arguments)); });
  }

  Values launch(const c10::OperatorHandle& op, c10::DispatchKeySet keys,
                const Values& given) const {
    const c10::Device device = device_of(given);
    const c10::DeviceGuard on_device(device);
    const Arguments arguments{op.schema(), given};
    const auto seed = op.hasTag(at::Tag::nondeterministic_seeded) ? seed_of(arguments, device) : 0;
    Values results = given;
    if (const InOperator inside(name_.c_str()); allocate_ && at::globalContext().userEnabledCuDNN())
      results = allocate_(arguments);
    else
      real_.callBoxed(op, keys, &results);
    const PlainDispatch plain;
    void* const stream = c10::impl::VirtualGuardImpl(at::kCUDA).getStream(device).native_handle();
    trace("kernel", queue_of(stream).number, name_ + " " + type_of(results));
    if (!queued()) return with_tensors(results, [&](const Tensor& x) { return made_up(x); });
    const auto kernel = std::make_shared<Kernel>(op, with_tensors(given, raw_view),
                                                 with_tensors(results, raw_view), seed, compute_);
    in_order(stream, [kernel] { kernel->run(); });
    return results;
  }

  /// A loss or a norm is 1, so that the training takes its usual path. Each result of a convolution
  /// counts as one kernel.
  Tensor made_up(const Tensor& result) const {
    if (allocate_) trace("launch", 0, name_);
    if (result.numel() <= 4 && (result.is_floating_point() || result.dtype() == at::kBool))
      raw_view(result).fill_(1);
    return result;
  }

  static const char* type_of(const Values& results) {
    const bool typed = !results.empty() && results[0].isTensor();
    return typed ? c10::toString(results[0].toTensor().scalar_type()) : "";
  }

  c10::SafeKernelFunction real_;
  std::string name_;
  bool blocks_;
  Substitutes::mapped_type allocate_, compute_;
};

bool launches_kernels(const c10::OperatorHandle& op) {
  const std::string& name = op.schema().name();
  if (composites.contains(name)) return op.schema().overload_name().empty();
  for (const c10::Argument& result : op.schema().returns())
    if (result.alias_info() && !result.alias_info()->isWrite()) return false;  // a view
  return name.starts_with("aten::") && !without_kernels.contains(name) &&
         op.hasKernelForDispatchKey(c10::DispatchKey::CUDA);
}

/// libtorch warns of each operator that is overridden.
struct Silence : c10::WarningHandler {
  void process(const c10::Warning&) override {}
};

/// The registrations are never undone.
auto* wrap_operators() {
  Silence silence;
  const c10::WarningUtils::WarningHandlerGuard quiet(&silence);
  auto* const registrations = new std::vector<c10::RegistrationHandleRAII>;
  c10::Dispatcher& dispatcher = c10::Dispatcher::singleton();
  for (const c10::OperatorName& name : dispatcher.getAllOpNames())
    if (const auto op = dispatcher.findSchema(name); op && launches_kernels(*op))
      registrations->push_back(dispatcher.registerImpl(
          name, c10::DispatchKey::CUDA,
          c10::KernelFunction::makeFromBoxedFunctor(std::make_unique<Wrapper>(*op)), {}, nullptr,
          "stand-in"));
  return registrations;
}

[[maybe_unused]] const auto* const wrapped = wrap_operators();

}  // namespace
}  // namespace standin

#endif

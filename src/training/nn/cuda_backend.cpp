#include "training/nn/cuda_backend.h"

#include <filesystem>
#include <mutex>
#include <system_error>
#include <typeinfo>
#include <utility>

#include <dlfcn.h>
#include <fmt/format.h>

#include "base/error.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {
namespace {

/// Only the library beside the loaded libtorch_cpu.so is sure to be of the same build.
std::filesystem::path cuda_library() {
  Dl_info found{};
  base::ensure(dladdr(&at::globalContext(), &found) != 0, "libtorch is a shared library");
  return std::filesystem::path(found.dli_fname).replace_filename("libtorch_cuda.so");
}

base::Error unusable_libtorch(const std::string& why) {
  return {base::Fault::environment,
          fmt::format("libtorch {} {}; install PyTorch 2.7 or later with CUDA (`pip install "
                      "torch`) and run `./quickstart --torch python3`, or set device = \"cpu\"",
                      TORCH_VERSION, why)};
}

void* load_library(const std::filesystem::path& file, int scope) {
  if (void* const library = dlopen(file.c_str(), RTLD_NOW | scope)) return library;
  throw unusable_libtorch(fmt::format("cannot load CUDA: {}", dlerror()));
}

/// NVIDIA's libraries ask for these by name, and would find none, or those of another CUDA in
/// LD_LIBRARY_PATH. `import torch` preloads them too. They lie beside the runtime, but the wheels
/// of CUDA 12 have a folder for each package.
void preload_cuda_libraries() {
  void* const c10 = load_library(cuda_library().replace_filename("libc10_cuda.so"), RTLD_LOCAL);
  Dl_info found{};
  if (dladdr(dlsym(c10, "cudaRuntimeGetVersion"), &found) == 0) return;  // it is linked statically
  const std::filesystem::path runtime = found.dli_fname, beside = runtime.parent_path();
  for (const auto& [package, name] : {std::pair{"nvjitlink", "nvJitLink"},
                                      {"cublas", "cublasLt"},
                                      {"cuda_nvrtc", "nvrtc-builtins"},
                                      {"cuda_nvrtc", "nvrtc"}}) {
    const std::string same_major = fmt::format("lib{}.so{}", name, runtime.extension().string());
    std::error_code missing;
    for (const auto& folder : {beside, beside / "../.." / package / "lib"})
      for (const auto& file : std::filesystem::directory_iterator(folder, missing))
        if (file.path().filename().string().starts_with(same_major)) load_library(file, RTLD_LOCAL);
  }
}

/// A GPU that is lost makes each destructor warn, with a stack trace. The next call throws the same
/// error, which the user gets in one line.
void drop_warnings_of_a_lost_gpu() {
#if TORCH_VERSION_MAJOR >= 2
  struct Filter final : c10::WarningHandler {
    void process(const c10::Warning& warning) override {
      const std::string& text = warning.msg();
      if (!text.contains("CUDA error: ") && !text.starts_with("CUDA warning: "))
        WarningHandler::process(warning);
    }
  };
  static auto* const filter = new Filter;  // libtorch may warn while the process exits
  c10::WarningUtils::set_warning_handler(filter);
#endif
}

}  // namespace

bool has_cuda() {
  std::error_code ignored;
  return torch_versions::supports_gpus && std::filesystem::exists(cuda_library(), ignored);
}

void load_cuda() {
  if (!torch_versions::supports_gpus) throw unusable_libtorch("is too old for GPUs");
  if (!has_cuda()) throw unusable_libtorch("was built without CUDA");
  preload_cuda_libraries();
  load_library(cuda_library(), RTLD_GLOBAL);
  const at::CUDAHooksInterface& hooks = at::detail::getCUDAHooks();
  base::ensure(typeid(hooks) != typeid(at::CUDAHooksInterface),
               "CUDA is loaded before libtorch first looks for it");
}

void use_cuda(bool cudnn, bool tf32) {
  static std::mutex switches;  // Ranks may be threads.
  const std::scoped_lock lock(switches);
  at::Context& context = at::globalContext();
  context.setUserEnabledCuDNN(cudnn);
  context.setBenchmarkCuDNN(true);
  context.setAllowTF32CuDNN(tf32);
  context.setAllowTF32CuBLAS(tf32);
  torch_versions::start_cuda(context);
  drop_warnings_of_a_lost_gpu();
}

std::string cudnn_version() {
  auto* const property =
      reinterpret_cast<int (*)(int, int*)>(dlsym(RTLD_DEFAULT, "cudnnGetProperty"));
  int major = 0, minor = 0, patch = 0;  // libraryPropertyType has them in this order
  if (property == nullptr || property(0, &major) != 0 || property(1, &minor) != 0 ||
      property(2, &patch) != 0)
    return "none";
  return fmt::format("{}.{}.{}", major, minor, patch);
}

std::optional<std::int64_t> peak_gpu_bytes(int gpu) {
  return torch_versions::peak_allocated_bytes(c10::Device(at::kCUDA, c10::DeviceIndex(gpu)));
}

}  // namespace parajoule::nn

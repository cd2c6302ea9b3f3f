#include "training/nn/backend.h"

#include <atomic>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <new>

#include <dlfcn.h>
#include <malloc.h>
#include <sys/mman.h>

#include <c10/core/CPUAllocator.h>
#include <torch/version.h>

#include "training/nn/libtorch.h"
#include "training/nn/parts.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {

namespace {

/// A function of the BLAS that libtorch was linked with; none if it is not OpenBLAS.
template <class Function>
Function* of_openblas(const char* name) {
  return reinterpret_cast<Function*>(dlsym(RTLD_DEFAULT, name));
}

/// The word after `before` in what libtorch says of its parts.
std::string word_after(const std::string& text, const std::string& before) {
  const std::size_t at = text.find(before);
  if (at == std::string::npos) return "none";
  const std::size_t begin = at + before.size();
  return text.substr(begin, text.find_first_of(" \n", begin) - begin);
}

/// Aligned memory within that of malloc, whose own address stands in front of it. libtorch asks for
/// aligned memory instead, which glibc before 2.38 takes only from a free place that is a little
/// larger: what a tensor leaves would never serve the next one of its size.
class Reused final : public torch_versions::Allocator {
 public:
  c10::DataPtr memory(std::size_t bytes) const override {
    constexpr std::size_t alignment = 64;  // as libtorch has it
    const c10::Device processor(c10::DeviceType::CPU);
    if (bytes == 0) return {nullptr, processor};
    std::size_t room = bytes + alignment;
    void* const block = room < bytes ? nullptr : std::malloc(sizeof(void*) + room);
    if (block == nullptr) throw std::bad_alloc();
    void* aligned = static_cast<void**>(block) + 1;
    std::align(alignment, bytes, aligned, room);
    static_cast<void**>(aligned)[-1] = block;
    return {aligned, aligned, &release, processor};
  }
  c10::DeleterFnPtr raw_deleter() const override { return &release; }

 private:
  static void release(void* memory) {
    if (memory != nullptr) std::free(static_cast<void**>(memory)[-1]);
  }
};

/// The stack is never freed, because a signal may come while the thread ends.
void give_thread_a_signal_stack() {
  stack_t stack{};
  if (sigaltstack(nullptr, &stack) != 0 || (stack.ss_flags & SS_DISABLE) == 0) return;
  constexpr std::size_t bytes = 1 << 16;
  stack = {.ss_sp = new char[bytes], .ss_flags = 0, .ss_size = bytes};
  sigaltstack(&stack, nullptr);
}

/// OpenBLAS maps a buffer in its first large product, and if `ulimit -v` or `-d` forbids that,
/// tries again for ever. So it gets the buffer before the tensors take the room.
void give_openblas_its_buffer() {
  static std::atomic<bool> given = false;
  if (of_openblas<char*()>("openblas_get_config") == nullptr || given.exchange(true)) return;
  const at::Tensor square = at::zeros({128, 128});
  constexpr std::size_t bytes = 130 << 20;  // The buffer has 128 MiB on x86-64.
  void* const room = mmap(nullptr, bytes, PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (room == MAP_FAILED) throw std::bad_alloc();
  munmap(room, bytes);
  at::mm(square, square);
}

}  // namespace

Backend backend() {
  Backend found = {.torch = TORCH_VERSION,
                   .blas = "unknown",
                   .kernel = "unknown",
                   .onednn = word_after(at::get_mkldnn_version(), "v"),
                   .threads = at::get_num_threads()};
  if (auto* const kernel = of_openblas<char*()>("openblas_get_corename")) found.kernel = kernel();
  if (auto* const config = of_openblas<char*()>("openblas_get_config")) {
    const std::string words = config();
    found.blas = words.substr(0, words.find(' ', words.find(' ') + 1));
  }
  return found;
}

void use_threads(int threads) {
  at::set_num_threads(threads);
  if (auto* const set = of_openblas<void(int)>("openblas_set_num_threads")) set(threads);
  // oneDNN's sgemm moves the stack pointer into the heap (seen in 2.6, reported for 3.11), where a
  // signal handler would overwrite other allocations.
  in_parts(std::size_t(threads), [](std::size_t) { give_thread_a_signal_stack(); });
  give_openblas_its_buffer();
}

void keep_memory() {
  c10::SetCPUAllocator(new Reused);  // which is never gone, as tensors may be there to the end
  mallopt(M_MMAP_MAX, 0);
  mallopt(M_TRIM_THRESHOLD, -1);  // never
}

}  // namespace parajoule::nn

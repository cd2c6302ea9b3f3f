#pragma once

// Traces of PyTorch's profiler, as Kineto writes them. Times are microseconds.

#include <algorithm>
#include <filesystem>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <zlib.h>

namespace parajoule::importers {

/// A host that launches kernels on a GPU. Each call takes its time, and the GPU follows.
class MadeUpTrace {
 public:
  static constexpr double launch_time = 10;
  static constexpr int loop_thread = 100, backward_thread = 101;

  /// The host's clock shows `now` at the start. It counts from 2025-11-30 10:00 UTC.
  explicit MadeUpTrace(int rank = 0, int ranks = 1, double now = 1e6)
      : rank_(rank), ranks_(ranks), now_(now) {}

  double now() const { return now_; }
  double gpu_done() const { return std::max(now_, gpu_done_); }
  void pass(double time) { now_ += time; }

  /// Adds a named span of the host around what `body` does.
  void span(std::string_view category, std::string_view name, const auto& body) {
    const double begin = now_;
    const std::size_t place = host_.size();
    body();
    host_.insert(place, event(category, name, fmt::format(R"("pid": 9, "tid": {})", thread_),
                              {begin, now_ - begin}));
  }
  void annotate(std::string_view name, const auto& body) { span("user_annotation", name, body); }
  void step(const auto& body) { annotate(fmt::format("ProfilerStep#{}", ++steps_), body); }
  void load(double time) {
    annotate("enumerate(DataLoader)#_SingleProcessDataLoaderIter.__next__", [&] { pass(time); });
  }
  void backward(const auto& body) {
    thread_ = backward_thread;
    span("cpu_op", "autograd::engine::evaluate_function: MmBackward0", body);
    thread_ = loop_thread;
  }
  void update(double time) {
    annotate("Optimizer.step#SGD.step",
             [&] { compute("aten::_foreach_add_", "multi_tensor_apply_kernel", time); });
  }

  void compute(std::string_view operation, std::string_view kernel, double time) {
    span("cpu_op", operation, [&] { launch("cudaLaunchKernel", kernel, time); });
  }
  void launch(std::string_view call_name, std::string_view kernel, double time) {
    call(call_name, launch_time);
    add_kernel(kernel, 7, {gpu_done(), time});
    gpu_done_ = gpu_done() + time;
  }
  /// NCCL's kernel runs from the end of the work so far until `end`.
  void start_all_reduce(double end) {
    span("cpu_op", "c10d::allreduce_", [&] { call("cudaLaunchKernel", launch_time); });
    add_kernel("ncclDevKernel_AllReduce_Sum_f32_RING_LL(ncclDevKernelArgsStorage<4096ul>)", 20,
               {gpu_done(), end - gpu_done()});
  }
  void all_reduce(double end) {
    start_all_reduce(end);
    gpu_done_ = end;
  }
  void synchronise() {
    span("cpu_op", "aten::item", [&] { call("cudaStreamSynchronize", gpu_done() - now_); });
  }
  void call(std::string_view name, double time) {
    gpu_ += event("cuda_runtime", name,
                  fmt::format(R"("pid": 9, "tid": {}, "args": {{"correlation": {}}})", thread_,
                              ++correlation_),
                  {now_, time});
    pass(time);
  }
  /// The host waits while gloo transfers until `end`.
  void transfer(std::string_view operation, std::string_view name, double end) {
    span("cpu_op", operation, [&] { pass(launch_time); });
    host_ += event("user_annotation", name, R"("pid": 9, "tid": 102)", {now_, end - now_});
    now_ = end;
  }

  std::string text() const {
    return fmt::format(
        R"({{"schemaVersion": 1, "deviceProperties": [{}],
  "distributedInfo": {{"backend": "nccl", "rank": {}, "world_size": {}}},
  "baseTimeNanoseconds": 1764496800000000000, "traceEvents": [{}{}
  {{"name": "Record Window End", "ph": "i", "s": "g", "pid": "", "tid": "", "ts": 1}}
  ], "traceName": "made up"}})",
        gpu_.empty() ? "" : R"({"id": 0, "name": "NVIDIA H100"})", rank_, ranks_, host_, gpu_);
  }

 private:
  struct Times {
    double begin, length;
  };

  static std::string event(std::string_view category, std::string_view name,
                           const std::string& more, Times times) {
    return fmt::format(R"(
  {{
    "ph": "X", "cat": "{}", "name": "{}", "ts": {:.3f}, "dur": {:.3f},
    {}
  }},)",
                       category, name, times.begin, times.length, more);
  }

  void add_kernel(std::string_view name, int stream, Times times) {
    gpu_ += event(
        "kernel", name,
        fmt::format(R"("pid": 0, "tid": {}, "args": {{"correlation": {}, "grid": [1, 1, 1]}})",
                    stream, correlation_),
        times);
  }

  int rank_, ranks_;
  double now_, gpu_done_ = 0;
  int thread_ = loop_thread, steps_ = 4, correlation_ = 0;
  std::string host_, gpu_;
};

/// A name that ends in `.gz` gives a packed file.
inline std::filesystem::path write_trace(const std::filesystem::path& file, std::string_view text) {
  std::filesystem::create_directories(file.parent_path());
  gzFile packed = gzopen(file.c_str(), file.extension() == ".gz" ? "wb" : "wbT");
  gzwrite(packed, text.data(), unsigned(text.size()));
  gzclose(packed);
  return file;
}

}  // namespace parajoule::importers

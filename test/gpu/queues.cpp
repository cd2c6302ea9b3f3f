#include "queues.h"

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <thread>
#include <utility>
#include <vector>

#include <unistd.h>

#include "state.h"

namespace standin {
namespace {

constexpr int polls_until_needed = 10;

struct Device {
  std::string mode = variable("STANDIN_STREAMS", "");
  std::map<std::pair<Stream, int>, Queue> queues;
  std::vector<Queue*> busy;
  std::map<int, std::map<std::pair<Queue*, long>, int>> polls;  ///< since each GPU last got work
  bool progress = false, exiting = false;
};

Device& device() {
  static auto* const one = new Device;
  return *one;
}

bool is_early(const Queue& queue) {
  const std::string& mode = device().mode;
  if (mode == "late" || mode == "early") return mode == "early";
  if (mode == "compute_late") return queue.number != 0;
  if (mode == "compute_early") return queue.number == 0;
  fatal("STANDIN_STREAMS is " + mode + "; use late, early, compute_late or compute_early");
}

void advance(Queue& queue) {
  while (!queue.work.empty()) {
    const Need need = queue.done < queue.needed ? Need::awaited : Need::none;
    if (need == Need::none && !is_early(queue)) return;
    if (!queue.work.front().advance(need)) return;
    queue.work.pop_front();
    ++queue.done;
    note_progress();
  }
}

bool run_ready_work() {
  for (bool any = false;; any = true) {
    for (Queue* queue : device().busy) advance(*queue);
    std::erase_if(device().busy, [](const Queue* queue) { return queue->work.empty(); });
    if (!std::exchange(device().progress, false)) return any;
  }
}

void hear_peers() {
  for (Queue* queue : device().busy)
    for (Mark mark{queue, queue->done}; const Work& work : queue->work) {
      ++mark.count;
      if (work.awaited_by_peer && work.awaited_by_peer()) mark.need();
    }
}

/// Returns whether anything has happened.
bool settle() {
  for (bool any = run_ready_work();; any = true) {
    hear_peers();
    if (!run_ready_work()) return any;
  }
}

void run_until(const std::function<bool()>& done) {
  for (useconds_t pause = 50;; usleep(pause)) {
    const std::lock_guard lock(state().mutex);
    if (done()) return;
    pause = settle() ? 50 : std::min(2 * pause, 4000U);
    if (done()) return;
  }
}

}  // namespace

void Mark::need() const {
  if (passed() || queue->needed >= count) return;
  queue->needed = count;
  note_progress();
}

bool queued() {
  static const bool set = !device().mode.empty();
  return set;
}

Queue& queue_of(Stream stream) {
  const std::lock_guard lock(state().mutex);
  auto& queues = device().queues;
  const bool is_default = reinterpret_cast<std::uintptr_t>(stream) <= 1;  // or cudaStreamLegacy
  const auto key = is_default ? std::pair(Stream(), thread_gpu()) : std::pair(stream, 0);
  if (!queues.contains(key))
    queues.emplace(key, Queue{thread_gpu(), is_default ? 0 : int(queues.size()) + 1});
  return queues.at(key);
}

Mark end_of(Stream stream) {
  const std::lock_guard lock(state().mutex);
  Queue& queue = queue_of(stream);
  return {&queue, queue.done + std::ssize(queue.work)};
}

Mark enqueue(Stream stream, Work work) {
  const std::lock_guard lock(state().mutex);
  Queue& queue = queue_of(stream);
  if (queue.work.empty()) device().busy.push_back(&queue);
  queue.work.push_back(std::move(work));
  device().polls.erase(queue.gpu);
  if (is_early(queue)) run_ready_work();
  return end_of(stream);
}

Mark in_order(Stream stream, const std::function<void()>& action) {
  const auto once = [action](Need) {
    action();
    return true;
  };
  if (queued()) return enqueue(stream, {once});
  action();
  return {};
}

bool poll(Mark mark) {
  const std::lock_guard lock(state().mutex);
  if (mark.passed()) return true;
  if (++device().polls[mark.queue->gpu][{mark.queue, mark.count}] < polls_until_needed)
    return false;
  if (mark.queue->needed < mark.count) trace("polling", mark.queue->number, "");
  mark.need();
  settle();
  return mark.passed();
}

void await(Mark mark, const char* kind) {
  if (!queued() || mark.queue == nullptr) return;
  trace("wait", mark.queue->number, kind);
  run_until([&] {
    mark.need();
    return mark.passed();
  });
}

void await_gpu() {
  std::vector<Mark> ends{end_of(nullptr)};
  for (const std::lock_guard lock(state().mutex); Queue* queue : device().busy)
    if (queue->gpu == thread_gpu()) ends.push_back({queue, queue->done + std::ssize(queue->work)});
  for (const Mark end : ends) await(end, "device");
}

void serve_peers() {
  static std::once_flag once;
  std::call_once(once, [] {
    static std::thread server([] {
      sigset_t all;
      sigfillset(&all);
      pthread_sigmask(SIG_BLOCK, &all, nullptr);
      run_until([] { return device().exiting; });
    });
    std::atexit([] {
      std::unique_lock lock(state().mutex);
      device().exiting = true;
      lock.unlock();
      server.join();
    });
  });
}

void note_progress() { device().progress = true; }

void trace(const char* kind, int stream, const std::string& details) {
  static const bool wanted = number("STANDIN_TRACE", 0) != 0;
  if (!wanted) return;
  const std::lock_guard lock(state().mutex);
  static auto* const file = new std::ofstream(file_of(std::to_string(getpid()) + ".trace"));
  *file << kind << ' ' << stream << ' ' << details << '\n' << std::flush;
}

void fatal(const std::string& why) {
  std::fprintf(stderr, "stand-in: %s\n", why.c_str());
  _exit(99);
}

int& thread_gpu() {
  thread_local int gpu = 0;
  return gpu;
}

const char*& current_operator() {
  thread_local const char* name = nullptr;
  return name;
}

/// Finishes the work that is left, and changes the mode of the streams.
extern "C" void standin_streams(const char* mode) {
  const std::lock_guard lock(state().mutex);
  device().mode = "early";
  run_ready_work();
  device().mode = mode;
}

}  // namespace standin

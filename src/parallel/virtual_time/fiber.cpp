// A fiber begins by setcontext. Later switches are jumps, because swapcontext makes a system call
// for the signal mask, which doubles the time of a simulation. The thread sanitizer keeps a list of
// jump buffers for each fiber, so a buffer is filled before the switch is announced.
#include "parallel/virtual_time/fiber.h"

#include <csetjmp>
#include <cstdint>
#include <utility>

#include <cxxabi.h>
#include <ucontext.h>

/// _FORTIFY_SOURCE replaces _longjmp by a function that refuses to jump to another stack.
extern "C" [[noreturn]] void parajoule_jump(std::jmp_buf to, int value) __asm__("_longjmp");

namespace parajoule::virtual_time {

struct Fiber::Entry {
  /// makecontext hands on nothing but int.
  static void run(unsigned high, unsigned low) {
    auto& fiber = *reinterpret_cast<Fiber*>(std::uintptr_t(high) << 32 | low);
    announce_arrived(fiber.own_stack_, fiber.outer_stack_);
    fiber.body_(fiber.argument_);
    fiber.ended_ = true;
    announce_leaving(fiber.own_stack_, fiber.outer_stack_, true);
    parajoule_jump(outer(fiber), 1);
  }
  static Entry& of(const Fiber& fiber) { return *static_cast<Entry*>(fiber.context_); }
  static std::jmp_buf& outer(const Fiber& fiber) {
    return *static_cast<std::jmp_buf*>(fiber.outer_);
  }

  /// This frame is never left, so the address sanitizer's marks around `first` would stay.
  [[gnu::noinline, gnu::no_sanitize_address]] static void begin(Fiber& fiber) {
    ucontext_t first;
    getcontext(&first);
    first.uc_stack.ss_sp = of(fiber).bottom;
    first.uc_stack.ss_size = fiber.own_stack_.bytes;
    first.uc_link = nullptr;
    const auto place = reinterpret_cast<std::uintptr_t>(&fiber);
    makecontext(&first, reinterpret_cast<void (*)()>(&run), 2, unsigned(place >> 32),
                unsigned(place));
    of(fiber).begun = true;
    setcontext(&first);
  }

  std::byte* bottom;
  bool begun = false;
  std::jmp_buf own = {};
};

Fiber::Fiber(std::byte* bottom, std::size_t bytes, void (*body)(void*), void* argument)
    : context_(new Entry{bottom}),
      body_(body),
      argument_(argument),
      own_stack_{.bottom = bottom, .bytes = bytes} {
  announce_new(own_stack_);
  announce_thread(outer_stack_);
}

Fiber::~Fiber() {
  announce_gone(own_stack_);
  delete &Entry::of(*this);
}

void Fiber::swap_exceptions() {
  // The ABI says what lies there: __cxa_eh_globals of the Itanium C++ ABI, section 2.2.2.
  auto* const mine = reinterpret_cast<Exceptions*>(abi::__cxa_get_globals());
  std::swap(*mine, others_);
}

void Fiber::resume() {
  swap_exceptions();
  std::jmp_buf outer;
  outer_ = &outer;
  if (_setjmp(outer) == 0) {
    announce_leaving(outer_stack_, own_stack_, false);
    if (!Entry::of(*this).begun) Entry::begin(*this);
    parajoule_jump(Entry::of(*this).own, 1);
  }
  outer_ = nullptr;
  announce_arrived(outer_stack_, own_stack_);
  swap_exceptions();
}

void Fiber::give_way() {
  if (_setjmp(Entry::of(*this).own) == 0) {
    announce_leaving(own_stack_, outer_stack_, false);
    parajoule_jump(Entry::outer(*this), 1);
  }
  announce_arrived(own_stack_, outer_stack_);
}

}  // namespace parajoule::virtual_time

// In place of fiber.cpp where Boost.Context is missing: the C library can do it too, with a system
// call for each change of stacks.
#include <cstdint>
#include <utility>

#include <cxxabi.h>
#include <ucontext.h>

#include "parallel/virtual_time/fiber.h"

namespace parajoule::virtual_time {

struct Fiber::Entry {
  /// makecontext hands on nothing but int.
  static void run(unsigned high, unsigned low) {
    auto& fiber = *reinterpret_cast<Fiber*>(std::uintptr_t(high) << 32 | low);
    announce_arrived(fiber.own_stack_, fiber.outer_stack_);
    fiber.body_(fiber.argument_);
    fiber.ended_ = true;
    announce_leaving(fiber.own_stack_, fiber.outer_stack_, true);
    setcontext(&of(fiber).outer);
  }
  static Entry& of(const Fiber& fiber) { return *static_cast<Entry*>(fiber.context_); }

  ucontext_t own, outer;
};

Fiber::Fiber(std::byte* bottom, std::size_t bytes, void (*body)(void*), void* argument)
    : context_(new Entry),
      body_(body),
      argument_(argument),
      own_stack_{.bottom = bottom, .bytes = bytes} {
  ucontext_t& own = Entry::of(*this).own;
  getcontext(&own);
  own.uc_stack.ss_sp = bottom;
  own.uc_stack.ss_size = bytes;
  own.uc_link = nullptr;
  const auto place = reinterpret_cast<std::uintptr_t>(this);
  makecontext(&own, reinterpret_cast<void (*)()>(&Entry::run), 2, unsigned(place >> 32),
              unsigned(place));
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
  announce_leaving(outer_stack_, own_stack_, false);
  swapcontext(&Entry::of(*this).outer, &Entry::of(*this).own);
  announce_arrived(outer_stack_, own_stack_);
  swap_exceptions();
}

void Fiber::give_way() {
  announce_leaving(own_stack_, outer_stack_, false);
  swapcontext(&Entry::of(*this).own, &Entry::of(*this).outer);
  announce_arrived(own_stack_, outer_stack_);
}

}  // namespace parajoule::virtual_time

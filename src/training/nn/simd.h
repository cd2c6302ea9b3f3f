#pragma once

// Loops that are written once and compiled for each width of vector registers. Every function and
// lambda below `with_registers` must be PARAJOULE_INLINE, or it gets only the baseline
// instructions.

#include <cstdint>
#include <cstring>
#include <type_traits>

#define PARAJOULE_INLINE __attribute__((always_inline))

namespace parajoule::nn::simd {

template <int N>
using Count = std::integral_constant<int, N>;

template <class T, int Lanes>
struct Register {
  using Type [[gnu::vector_size(Lanes * sizeof(T))]] = T;
};
template <class T>
struct Register<T, 1> {
  using Type = T;
};
template <class T, int Lanes>
using Vector = typename Register<T, Lanes>::Type;

// Vectors are passed by reference, because the calling convention depends on the instruction set.
template <class V, class T>
PARAJOULE_INLINE inline void load(V& to, const T* from) {
  V value;
  std::memcpy(&value, from, sizeof value);
  to = value;
}

template <class V, class T>
PARAJOULE_INLINE inline void store(T* to, const V& from, bool adds = false) {
  V value = from;
  if (adds) {
    load(value, to);
    value += from;
  }
  std::memcpy(to, &value, sizeof value);
}

/// Asks for base[offset] in the second-level cache. That may lie outside of any array.
template <class T>
PARAJOULE_INLINE inline void prefetch(const T* base, std::int64_t offset) {
  const auto address = reinterpret_cast<std::intptr_t>(base) + offset * std::int64_t{sizeof(T)};
  __builtin_prefetch(reinterpret_cast<const void*>(address), 0, 2);
}

/// Tests lower this to reach the code for narrower registers.
inline int most_lanes = 16;

#ifdef __x86_64__
template <class Loop>
[[gnu::target("avx512f,avx512vl,fma")]] void with_avx512(const Loop& loop) {
  loop(Count<16>());
}
template <class Loop>
[[gnu::target("avx2,fma")]] void with_avx2(const Loop& loop) {
  loop(Count<8>());
}
#endif

/// Calls loop(lanes of a register).
template <class T, class Loop>
void with_registers(const Loop& loop) {
#ifdef __x86_64__
  if constexpr (std::is_same_v<T, float>) {
    if (most_lanes >= 16 && __builtin_cpu_supports("avx512vl")) return with_avx512(loop);
    if (most_lanes >= 8 && __builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma"))
      return with_avx2(loop);
  }
#endif
  loop(Count<16 / sizeof(T)>());
}

/// Covers [at, end) with calls of act(lanes, first element), in whole registers as far as possible.
template <int Lanes, class Act>
PARAJOULE_INLINE inline void for_vectors(std::int64_t at, std::int64_t end, const Act& act) {
  for (; at + Lanes <= end; at += Lanes) act(Count<Lanes>(), at);
  if constexpr (Lanes > 1) for_vectors<(Lanes > 8 ? 8 : 1)>(at, end, act);
}

}  // namespace parajoule::nn::simd

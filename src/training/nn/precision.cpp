#include "training/nn/precision.h"

#include <array>
#include <string>

#include <fmt/format.h>
#include <sys/auxv.h>

#include "base/error.h"
#include "base/nearest.h"
#include "training/nn/torch_versions.h"

namespace parajoule::nn {

namespace {

constexpr std::array<std::string_view, 4> names = {"float64", "float32", "bfloat16", "float16"};

Precision named(std::string_view name) {
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (names[i] == name) return Precision(i);
  }
  throw base::Error(base::Fault::usage,
                    fmt::format("precision = {} is not known{}", name, base::hint(name, names)));
}

/// Without these instructions libtorch computes each product in bfloat16 one by one.
#ifdef __x86_64__
constexpr std::string_view bfloat16_instructions = "AVX-512 (bw, vl, dq)";
bool multiplies_bfloat16() {
  return __builtin_cpu_supports("avx512bw") && __builtin_cpu_supports("avx512vl") &&
         __builtin_cpu_supports("avx512dq");
}
#else
constexpr std::string_view bfloat16_instructions = "Arm BF16 extension";
bool multiplies_bfloat16() {
  constexpr unsigned long bf16 = 1UL << 14;  // HWCAP2_BF16, which glibc 2.28 does not define
  return (getauxval(AT_HWCAP2) & bf16) != 0;
}
#endif

[[noreturn]] void refuse(std::string_view name, std::string_view why) {
  throw base::Error(base::Fault::usage, fmt::format("precision = {}: {}", name, why));
}

at::ScalarType type_of(Precision precision) {
  return precision == Precision::float16 ? at::kHalf : at::kBFloat16;
}

}  // namespace

Precision precision(std::string_view name, base::Place place) {
  const Precision wanted = named(name);
  if (place == base::Place::device) return wanted;
  if (wanted == Precision::float16 && !torch_versions::lowers_to_half) {
    refuse(
        name,
        "libtorch " TORCH_VERSION
        " cannot multiply float16 matrices on processors; use bfloat16, or libtorch 2.7 or later");
  }
  if (wanted == Precision::bfloat16 && !multiplies_bfloat16()) {
    refuse(name,
           fmt::format("this processor has no {}, without which libtorch computes bfloat16 much "
                       "slower than float32; use float32",
                       bfloat16_instructions));
  }
  return wanted;
}

base::Element element_of(Precision precision) {
  return precision == Precision::float64 ? base::Element::float64 : base::Element::float32;
}

Lowered::Lowered(Precision precision)
    : lowers_(precision == Precision::bfloat16 || precision == Precision::float16) {
  if (!lowers_) return;
  base::ensure(!torch_versions::lowered(), "precision is lowered once");
  torch_versions::lower_to(type_of(precision));
  torch_versions::lower(true);
}

Lowered::~Lowered() {
  if (!lowers_) return;
  torch_versions::lower(false);
  at::autocast::clear_cache();
}

Unlowered::Unlowered() : before_(torch_versions::lowered()) { torch_versions::lower(false); }
Unlowered::~Unlowered() { torch_versions::lower(before_); }

}  // namespace parajoule::nn

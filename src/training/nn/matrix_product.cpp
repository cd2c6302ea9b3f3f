#include "training/nn/matrix_product.h"

#include <cstdint>
#include <new>
#include <type_traits>

#include <dlfcn.h>

#include "base/error.h"
#include "training/nn/block_product.h"
#include "training/nn/libtorch.h"

namespace parajoule::nn {
namespace {

/// Returns false if the product is left to libtorch.
bool multiply_by_onednn(const BlockProduct<float>& p, std::int64_t least_multiply_adds) {
  using Size = std::int64_t;
  using Sgemm = int(char, char, Size, Size, Size, float, const float*, Size, const float*, Size,
                    float, float*, Size);
  static auto* const sgemm =
      at::hasMKL() ? nullptr : reinterpret_cast<Sgemm*>(dlsym(RTLD_DEFAULT, "dnnl_sgemm"));
  // oneDNN generates its kernels at first use, which does not pay for small products.
  if (!sgemm || p.m * p.k * p.n < least_multiply_adds) return false;
  at::get_num_threads();  // passes libtorch's number on to OpenMP in a new thread
  const bool a_rows = p.a.across == 1 && p.a.down >= p.k,
             b_rows = p.b.across == 1 && p.b.down >= p.n;
  const int status = sgemm(a_rows ? 'N' : 'T', b_rows ? 'N' : 'T', p.m, p.n, p.k, 1, p.a.data,
                           a_rows ? p.a.down : p.a.across, p.b.data, b_rows ? p.b.down : p.b.across,
                           float(p.adds), p.c.data, p.c.down);
  constexpr int out_of_memory = 1;
  if (status == out_of_memory) throw std::bad_alloc();
  base::ensure(status == 0, "oneDNN multiplies dense matrices");
  return true;
}

Strided<const float> strided(const at::Tensor& dense) {
  if (dense.is_contiguous()) return {dense.data_ptr<float>(), dense.size(1), 1};
  return {dense.data_ptr<float>(), 1, dense.size(0)};
}

}  // namespace

at::Tensor matrix_product(const at::Tensor& a, const at::Tensor& b, at::Tensor out, bool adds) {
  const std::int64_t m = a.size(0), k = a.size(1), n = b.size(1);
  if (!out.defined()) out = at::empty({m, n}, a.options());
  const auto suits = [](const at::Tensor& x) {
    return x.scalar_type() == at::kFloat && x.is_cpu() && x.is_non_overlapping_and_dense();
  };
  if (suits(a) && suits(b) && b.size(0) == k && out.numel() == m * n && out.is_contiguous() &&
      multiply_by_onednn({m, n, k, strided(a), strided(b), {out.data_ptr<float>(), n}, adds},
                         1 << 22))
    return out;
  return adds ? out.addmm_(a, b) : at::mm_out(out, a, b);
}

template <class T>
void multiply_by_blas(const BlockProduct<T>& p) {
  if constexpr (std::is_same_v<T, float>)
    if (multiply_by_onednn(p, 1 << 18)) return;
  const auto tensor = [](Strided<const T> of, std::int64_t rows, std::int64_t columns) {
    return at::from_blob(const_cast<T*>(of.data), {rows, columns}, {of.down, of.across},
                         at::dtype<T>());
  };
  tensor(p.c.read(), p.m, p.n).addmm_(tensor(p.a, p.m, p.k), tensor(p.b, p.k, p.n), int(p.adds));
}

template void multiply_by_blas(const BlockProduct<float>&);
template void multiply_by_blas(const BlockProduct<double>&);

}  // namespace parajoule::nn

#include "training/nn/matrix_product.h"

#include <cstdint>
#include <new>

#include <dlfcn.h>

#include <torch/torch.h>

#include "base/error.h"

namespace parajoule::nn {

at::Tensor matrix_product(const at::Tensor& a, const at::Tensor& b, at::Tensor out, bool adds) {
  using Size = std::int64_t;
  using Sgemm = int(char, char, Size, Size, Size, float, const float*, Size, const float*, Size,
                    float, float*, Size);
  static auto* const sgemm =
      at::hasMKL() ? nullptr : reinterpret_cast<Sgemm*>(dlsym(RTLD_DEFAULT, "dnnl_sgemm"));
  const Size m = a.size(0), k = a.size(1), n = b.size(1);
  if (!out.defined()) out = at::empty({m, n}, a.options());
  const auto suits = [](const at::Tensor& x) {
    return x.scalar_type() == at::kFloat && x.is_cpu() && x.is_non_overlapping_and_dense();
  };
  // oneDNN generates its kernels at first use, which does not pay for small products.
  constexpr Size worth_it = 1 << 22;
  if (!sgemm || m * k * n < worth_it || !suits(a) || !suits(b))
    return adds ? out.addmm_(a, b) : at::mm_out(out, a, b);
  base::ensure(b.size(0) == k && out.numel() == m * n && out.is_contiguous(),
               "matrices fit their product");
  at::get_num_threads();  // passes libtorch's number on to OpenMP in a new thread
  const bool a_rows = a.is_contiguous(), b_rows = b.is_contiguous();
  const int status =
      sgemm(a_rows ? 'N' : 'T', b_rows ? 'N' : 'T', m, n, k, 1, a.data_ptr<float>(), a_rows ? k : m,
            b.data_ptr<float>(), b_rows ? n : k, float(adds), out.data_ptr<float>(), n);
  constexpr int out_of_memory = 1;
  if (status == out_of_memory) throw std::bad_alloc();
  base::ensure(status == 0, "oneDNN multiplies dense matrices");
  return out;
}

}  // namespace parajoule::nn

// PowerSGD's kernels for many matrices at once.

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "training/nn/device_indices.h"
#include "training/nn/device_kernels.h"

namespace parajoule::nn::device_math {
namespace {

/// Matrices of one shape at equal distances, such as the same layer of repeated blocks. They make a
/// batch without a copy.
struct MatrixBatch {
  Part first, last;
  std::array<std::size_t, 3> strides = {};
  std::int64_t count = 1;

  bool append(const Part& next) {
    const std::array distances{next.x.begin - last.x.begin, next.first.begin - last.first.begin,
                               next.second.begin - last.second.begin};
    if (count > 1 && distances != strides) return false;
    strides = distances;
    last = next;
    ++count;
    return true;
  }

  /// M, P and Q, each as (matrices, rows, columns).
  std::array<at::Tensor, 3> in(const LowRank& all) const {
    const auto batch = [&](Vector memory, base::Range range, std::size_t rows, std::size_t stride) {
      const auto columns = std::int64_t(range.size() / rows);
      return flat(memory[{range.begin, memory.count()}])
          .as_strided({count, std::int64_t(rows), columns},
                      {std::int64_t(std::max(stride, range.size())), columns, 1});
    };
    return {batch(all.x, first.x, first.first.size() / all.rank, strides[0]),
            batch(all.p, first.first, all.rank, strides[1]),
            batch(all.q, first.second, all.rank, strides[2])};
  }
};

std::vector<MatrixBatch> batches_of(Parts parts) {
  std::vector<MatrixBatch> all;
  std::map<std::pair<std::size_t, std::size_t>, std::size_t> latest;  // by shape
  for (const Part& part : parts) {
    const auto [place, is_new] = latest.try_emplace({part.first.size(), part.second.size()});
    if (!is_new && all[place->second].append(part)) continue;
    place->second = all.size();
    all.push_back({part, part});
  }
  return all;
}

/// Both tensors are (rank, matrices, length).
at::Tensor gram_schmidt(const at::Tensor& basis, const at::Tensor& from) {
  constexpr double independent = 1e-6;  // the least part of a row's length that has to remain
  // Squares might overflow or vanish without the division. A row of zeros becomes NaN.
  const at::Tensor rows = from.to(at::kDouble) / from.abs().amax(2, /*keepdim=*/true);
  const at::Tensor least = rows.norm(2, 2, /*keepdim=*/true) * independent;
  std::vector<at::Tensor> unusable;
  for (std::int64_t j = 0; j < rows.size(0); ++j) {
    const at::Tensor row = rows[j], length = row.norm(2, 1, /*keepdim=*/true);
    row.div_(length).masked_fill_(unusable.emplace_back((length > least[j]).logical_not()), 0);
    const at::Tensor later = rows.slice(0, j + 1);
    if (later.size(0) > 0) later.addcmul_((later * row).sum(2, /*keepdim=*/true), row, -1);
  }
  return at::where(at::stack(unusable), basis, rows.to(basis.scalar_type()));
}

/// Factors go together as long as padding them to one length at most quadruples them.
void orthonormalise_all(const LowRank& all, base::Range Part::* factor, Vector basis, Vector from) {
  const auto length = [&](const Part& part) { return (part.*factor).size() / all.rank; };
  std::vector<Part> parts(all.parts.begin(), all.parts.end());
  std::ranges::stable_sort(parts, std::greater(), length);
  for (auto first = parts.begin(), end = first; first != parts.end(); first = end) {
    for (std::size_t used = 0, padded = 0; end != parts.end(); ++end) {
      used += length(*end);
      padded += length(*first);
      if (padded > 4 * used) break;
    }
    const at::Tensor lengths = for_each_part({first, end}, flat(basis), length);
    const at::Tensor begins =
        for_each_part({first, end}, lengths, [&](const Part& part) {
          return (part.*factor).begin;
        }).addcmul(at::arange(std::int64_t(all.rank), lengths.options()).unsqueeze(1), lengths);
    const PaddedRows rows(begins.flatten(), (begins + lengths).flatten(), length(*first));
    const auto read = [&](Vector x) { return rows.read(flat(x)).unflatten(0, begins.sizes()); };
    rows.write(flat(basis), gram_schmidt(read(basis), read(from)).flatten(0, 1));
  }
}

}  // namespace

// A product with a given output keeps its type under autocast.

void DeviceKernels::project(const LowRank& matrices, Vector from) const {
  orthonormalise_all(matrices, &Part::second, matrices.q, from);
  for (const MatrixBatch& batch : batches_of(matrices.parts)) {
    auto [m, p, q] = batch.in(matrices);
    at::bmm_out(p, q, m.mT());
  }
}

void DeviceKernels::project_transposed(const LowRank& matrices, Vector from) const {
  orthonormalise_all(matrices, &Part::first, matrices.p, from);
  for (const MatrixBatch& batch : batches_of(matrices.parts)) {
    auto [m, p, q] = batch.in(matrices);
    at::bmm_out(q, p, m);
  }
}

// Replicas need equal bits here, and a matrix product might round differently on another GPU.
void DeviceKernels::subtract_product(const LowRank& matrices, Vector product) const {
  LowRank products = matrices;
  products.x = product;
  for (const MatrixBatch& batch : batches_of(matrices.parts)) {
    auto [sum, p, q] = batch.in(products);
    const auto left = p.unsqueeze(3).unbind(1), right = q.unsqueeze(2).unbind(1);
    at::mul_out(sum, left[0], right[0]);
    for (std::size_t j = 1; j < matrices.rank; ++j) sum.addcmul_(left[j], right[j]);
    batch.in(matrices)[0].sub_(sum);
  }
}

}  // namespace parajoule::nn::device_math

#include "parallel/capi/device.h"

#include <bit>
#include <cstdint>
#include <vector>

#include "base/error.h"

namespace parajoule::capi {

using base::Vector;
using kernels::LowRank, kernels::Matrix, kernels::Parts;

double Device::ask(int operation, Vector y, Vector x, double number) const {
  if (!x.empty()) base::ensure(x.count() == y.count(), "vectors of one operation are equally long");
  // A loop over nothing has the result 0, and all of it is finite.
  if (y.empty()) return operation == PARAJOULE_FINITE ? 1 : 0;
  parajoule_request asked{};
  asked.kind = PARAJOULE_OPERATE;
  asked.operation = operation;
  asked.element = int(y.element());
  asked.values = y.data();
  asked.other_element = int(x.element());
  asked.others = x.data();
  asked.count = y.count();
  asked.number = number;
  return std::bit_cast<double>(requests_.ask(asked));
}

void Device::copy(Vector to, Vector from) const { ask(PARAJOULE_COPY, to, from, 0); }
void Device::cast(Vector to, Vector from) const { ask(PARAJOULE_COPY, to, from, 0); }
void Device::fill(Vector x, double value) const { ask(PARAJOULE_FILL, x, {}, value); }
void Device::scale(Vector x, double factor) const { ask(PARAJOULE_SCALE, x, {}, factor); }
void Device::add(Vector y, Vector x, double factor) const { ask(PARAJOULE_ADD, y, x, factor); }
void Device::lerp(Vector y, Vector x, double weight) const { ask(PARAJOULE_LERP, y, x, weight); }
void Device::multiply(Vector y, Vector x) const { ask(PARAJOULE_MULTIPLY, y, x, 0); }
double Device::dot(Vector x, Vector y) const { return ask(PARAJOULE_DOT, x, y, 0); }
double Device::sum(Vector x) const { return ask(PARAJOULE_TOTAL, x, {}, 0); }
double Device::sum_of_magnitudes(Vector x) const {
  return ask(PARAJOULE_TOTAL_MAGNITUDE, x, {}, 0);
}
double Device::largest_magnitude(Vector x) const {
  return ask(PARAJOULE_LARGEST_MAGNITUDE, x, {}, 0);
}
bool Device::finite(Vector x) const { return ask(PARAJOULE_FINITE, x, {}, 0) != 0; }

void Device::gather(Vector, Vector, std::span<const std::int64_t>) const {
  base::ensure(false, "methods in programs with a device gather nothing");
}
void Device::scatter(Vector, Vector, std::span<const std::int64_t>) const {
  base::ensure(false, "methods in programs with a device scatter nothing");
}

void Device::ask_kernel(const char* name, std::initializer_list<Matrix> operands, double number,
                        Parts parts) const {
  std::vector<parajoule_matrix> matrices;
  for (const auto& [memory, rows, columns] : operands)
    if (!memory.empty())
      matrices.push_back(
          {memory.data(), int(memory.element()), memory.count(), rows, columns.begin, columns.end});
  std::vector<std::uint64_t> ranges;
  for (const auto& [x, first, second] : parts)
    for (const base::Range range : {x, first, second})
      ranges.insert(ranges.end(), {range.begin, range.end});
  parajoule_request asked{};
  asked.kind = PARAJOULE_KERNEL;
  asked.text = name;
  asked.operands = matrices.data();
  asked.count = matrices.size();
  asked.number = number;
  asked.parts = ranges.data();
  asked.part_count = parts.size();
  requests_.ask(asked);
}

void Device::run(const kernels::Call& call) const {
  using Kernel = kernels::Call::Kernel;
  const Matrix &x = call.operands[0], &other = call.operands[1];
  if (x.memory.empty()) return;
  if (call.kernel == Kernel::pack_four_bits)
    return ask_kernel("pack_four_bits", {x, other}, call.factor);
  if (call.kernel == Kernel::sum_four_bits)
    return ask_kernel("sum_four_bits", {x, other}, call.factor);
  base::ensure(call.kernel == Kernel::scaled_cast,
               "a device takes this kernel in its batched form");
  ask_kernel("scaled_cast", {x, other}, call.factor);
}

void Device::take_largest(Vector x, Vector values, Vector indices, Vector masked,
                          Parts parts) const {
  ask_kernel("take_largest", {x, values, indices, masked}, 1, parts);
}
void Device::add_at(Vector x, const Matrix& values, const Matrix& indices, double factor,
                    Parts parts) const {
  ask_kernel("add_at", {x, values, indices}, factor, parts);
}
void Device::take_signs(Vector x, Vector means, Vector bits, Parts parts) const {
  ask_kernel("take_signs", {x, means, bits}, 1, parts);
}
void Device::add_signs(Vector x, const Matrix& means, const Matrix& bits, double factor,
                       Parts parts) const {
  ask_kernel("add_signs", {x, means, bits}, factor, parts);
}

void Device::ask_low_rank(const char* name, const LowRank& matrices, Vector other) const {
  const auto& [x, p, q, rank, parts] = matrices;
  if (!parts.empty()) ask_kernel(name, {x, p, q, other}, double(rank), parts);
}
void Device::project(const LowRank& matrices, Vector from) const {
  ask_low_rank("project", matrices, from);
}
void Device::project_transposed(const LowRank& matrices, Vector from) const {
  ask_low_rank("project_transposed", matrices, from);
}
void Device::subtract_product(const LowRank& matrices, Vector product) const {
  ask_low_rank("subtract_product", matrices, product);
}
void Device::take(Vector x, Vector packed, Parts parts) const {
  if (!parts.empty()) ask_kernel("take", {x, packed}, 1, parts);
}
void Device::put(Vector x, Vector packed, Parts parts) const {
  if (!parts.empty()) ask_kernel("put", {x, packed}, 1, parts);
}

}  // namespace parajoule::capi

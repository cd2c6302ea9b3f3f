#pragma once

// Vectors in the memory of a device that only the program can compute on.

#include <initializer_list>

#include "base/vector.h"
#include "parallel/capi/requests.h"
#include "parallel/kernels/batched.h"

namespace parajoule::capi {

/// Each operation is one request. Only those with a result make the host wait for the device.
class Device final : public base::Operations, public kernels::Runner, public kernels::Batched {
 public:
  explicit Device(Requests& requests) : requests_(requests) {}

  void copy(base::Vector to, base::Vector from) const override;
  void cast(base::Vector to, base::Vector from) const override;
  void fill(base::Vector x, double value) const override;
  void scale(base::Vector x, double factor) const override;
  void add(base::Vector y, base::Vector x, double factor) const override;
  void lerp(base::Vector y, base::Vector x, double weight) const override;
  void multiply(base::Vector y, base::Vector x) const override;
  double dot(base::Vector x, base::Vector y) const override;
  double sum(base::Vector x) const override;
  double sum_of_magnitudes(base::Vector x) const override;
  double largest_magnitude(base::Vector x) const override;
  bool finite(base::Vector x) const override;
  void gather(base::Vector to, base::Vector from,
              std::span<const std::int64_t> index) const override;
  void scatter(base::Vector to, base::Vector from,
               std::span<const std::int64_t> index) const override;
  /// Runs only the kernels that have no batched form.
  void run(const kernels::Call& call) const override;

  void take_largest(base::Vector x, base::Vector values, base::Vector indices, base::Vector masked,
                    kernels::Parts parts) const override;
  void add_at(base::Vector x, const kernels::Matrix& values, const kernels::Matrix& indices,
              double factor, kernels::Parts parts) const override;
  void take_signs(base::Vector x, base::Vector means, base::Vector bits,
                  kernels::Parts parts) const override;
  void add_signs(base::Vector x, const kernels::Matrix& means, const kernels::Matrix& bits,
                 double factor, kernels::Parts parts) const override;
  void project(const kernels::LowRank& matrices, base::Vector from) const override;
  void project_transposed(const kernels::LowRank& matrices, base::Vector from) const override;
  void subtract_product(const kernels::LowRank& matrices, base::Vector product) const override;
  void take(base::Vector x, base::Vector packed, kernels::Parts parts) const override;
  void put(base::Vector x, base::Vector packed, kernels::Parts parts) const override;

 private:
  double ask(int operation, base::Vector y, base::Vector x, double number) const;
  /// Empty operands are left out, so only the last may be empty.
  void ask_kernel(const char* name, std::initializer_list<kernels::Matrix> operands, double number,
                  kernels::Parts parts = {}) const;
  void ask_low_rank(const char* name, const kernels::LowRank& matrices, base::Vector other) const;

  Requests& requests_;
};

}  // namespace parajoule::capi

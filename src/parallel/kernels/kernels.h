#pragma once

// The kernels of compression. Like a vector's own operations, they run on the host, in virtual time
// or on a PyTorch program's device. Values are float32 or float64, and finite unless stated.

#include <array>
#include <cstddef>
#include <cstdint>

#include "base/vector.h"

namespace parajoule::kernels {

/// Some columns of a row-major matrix. An all-gather leaves a row for each rank.
struct Matrix {
  base::Vector memory;
  std::size_t rows;
  base::Range columns;

  Matrix(base::Vector all, std::size_t height, base::Range some)
      : memory(all), rows(height), columns(some) {}
  Matrix(base::Vector all = {}, std::size_t height = 1)
      : Matrix(all, height, {0, all.count() / height}) {}

  base::Vector row(std::size_t number) const {
    const std::size_t first = number * (memory.count() / rows);
    return memory[{first + columns.begin, first + columns.end}];
  }
  std::size_t bytes() const { return rows * columns.size() * base::bytes_of(memory.element()); }
};

/// to = factor × from, where one of the two has 16 bits. Values need not be finite.
void scaled_cast(base::Vector to, base::Vector from, double factor);

/// Indices are 32-bit integers in a vector of bytes.
inline constexpr std::size_t index_bytes = 4;
/// Fills `values` and `indices` with the elements of largest magnitude. On the host, ties go to the
/// lower index.
void select_largest(base::Vector x, base::Vector values, base::Vector indices);
void zero_at(base::Vector x, base::Vector indices);
/// x[indices] += factor × values, row after row.
void add_at(base::Vector x, const Matrix& values, const Matrix& indices, double factor);

inline constexpr std::size_t sign_block = 512;
constexpr std::size_t sign_bytes(std::size_t count) { return (count + 31) / 32 * 4; }
constexpr std::size_t sign_means(std::size_t count) {
  return (count + sign_block - 1) / sign_block * 2;
}
/// Sets a bit for each positive element. `means` gets two for each block: that of the elements
/// whose bit is clear, and that of the others.
void pack_signs(base::Vector x, base::Vector means, base::Vector bits);
/// Adds factor × the mean that its bit selects to each element, row after row.
void add_signs(base::Vector x, const Matrix& means, const Matrix& bits, double factor);

/// A chunk is one byte for its scale s, and four bits for each value: the sign, and one of the
/// magnitudes 0, s/64, s/32 ... s. The low halves of the bytes have the first half of the values.
inline constexpr std::size_t four_bit_chunk = 256;
constexpr std::size_t four_bit_bytes(std::size_t count) {
  return (count + 1) / 2 + (count + four_bit_chunk - 1) / four_bit_chunk;
}
/// Rounds factor × x to the nearest magnitude; a tie goes up. s is the least power of two above the
/// chunk's largest magnitude, and at least 2^-119. If a value is not finite or reaches 2^127, its
/// whole chunk stands for NaN. `x` may have 16 bits.
void pack_four_bits(base::Vector x, base::Vector bytes, double factor);
/// x = factor × the sum of the rows, which are added in order and in at least float32.
void sum_four_bits(base::Vector x, const Matrix& bytes, double factor);

// The thin matrices P and Q are stored transposed, so each of their columns is a row here.

/// P = M Q
void multiply(const Matrix& m, const Matrix& p, const Matrix& q);
/// Q = M^T P
void multiply_transposed(const Matrix& m, const Matrix& p, const Matrix& q);
/// product = P Q^T; M -= product
void subtract_product(const Matrix& m, const Matrix& p, const Matrix& q, base::Vector product);
/// Gram-Schmidt. Where a row of `from` is zero or depends on earlier ones, `basis` keeps its row.
void orthonormalise(const Matrix& basis, const Matrix& from);

/// A call of one of the functions above. A device takes most of them in batches (batched.h).
struct Call {
  enum class Kernel : std::uint8_t {
    scaled_cast,
    select_largest,
    zero_at,
    add_at,
    pack_signs,
    add_signs,
    multiply,
    multiply_transposed,
    subtract_product,
    orthonormalise,
    pack_four_bits,
    sum_four_bits
  };
  Kernel kernel;
  std::array<Matrix, 4> operands;
  std::size_t bytes;  ///< that a plain vector operation would move in the same time
  double factor = 1;
};

/// A base of every `base::Operations` but the host's.
class Runner {
 public:
  virtual ~Runner() = default;
  virtual void run(const Call& call) const = 0;
};

void run_on_host(const Call& call);

}  // namespace parajoule::kernels

#pragma once

// What computes underneath: for the record, and to keep it on its own cores.

#include <string>

namespace parajoule::nn {

struct Backend {
  std::string torch;   ///< version of libtorch: "1.13.1"
  std::string blas;    ///< "OpenBLAS 0.3.21", or "unknown"
  std::string kernel;  ///< processor whose BLAS kernels run: "Haswell", or "unknown"
  std::string onednn;  ///< version of oneDNN, or "none"
  int threads = 1;     ///< of one operation
};

Backend backend();

/// Lets each operation of libtorch and BLAS run on so many threads. Called once, at the start.
void use_threads(int threads);

/// Lets the process keep the memory of tensors that are gone for the next ones. Each step makes the
/// same ones anew; large ones would else be given back to the system, which clears every page
/// before it hands it out again: a tenth to a fifth of the time of a step. Called once, at the
/// start.
void keep_memory();

}  // namespace parajoule::nn

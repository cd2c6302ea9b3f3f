# clang refuses to clone a function that a neighbour in the unity build has called before.
set_source_files_properties(kernels.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
part(kernels SEQUENTIAL
  FAST batched.cpp device_pieces.cpp four_bits.cpp kernels.cpp low_rank.cpp signs.cpp sparse.cpp
  USES base
  TESTS kernels_test.cpp)

part(kernels SEQUENTIAL
  FAST batched.cpp device_pieces.cpp four_bits.cpp kernels.cpp low_rank.cpp signs.cpp sparse.cpp
  USES base
  TESTS kernels_test.cpp)

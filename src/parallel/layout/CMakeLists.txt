part(layout SEQUENTIAL
  FILES directed.cpp freeze.cpp matrix_file.cpp profile.cpp shard.cpp topology.cpp wait_free.cpp
  USES base
  TESTS directed_test.cpp freeze_test.cpp topology_test.cpp wait_free_test.cpp)

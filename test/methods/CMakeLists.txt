# Methods on exact problems, in every world. A method's tests are one file here.
# Under MPI there are as many ranks as the largest case wants.
shared_tests(methods_bodies bodies.cpp events_test.cpp every_method_test.cpp staleness_test.cpp traffic_test.cpp
  asp_test.cpp backup_workers_test.cpp biased_local_sgd_test.cpp bsp_test.cpp coarse_sparse_test.cpp
  cocod_sgd_test.cpp daso_test.cpp delayed_averaging_test.cpp easgd_test.cpp
  hierarchical_parallel_sgd_test.cpp local_sgd_test.cpp lsgd_test.cpp oldsgd_test.cpp
  overlap_local_sgd_test.cpp pipe_sgd_test.cpp post_local_sgd_test.cpp served_test.cpp
  ssp_test.cpp synchronous_test.cpp
  adpsgd_test.cpp dpsgd_test.cpp every_gossip_test.cpp gossip_test.cpp noloco_test.cpp prague_test.cpp
  sgp_test.cpp)
set(methods $<TARGET_OBJECTS:methods_bodies>)

joined_test(methods_exact_test FILES ${methods} own_pace_test.cpp timing_test.cpp waiting_test.cpp worlds.cpp
  USES trace methods optimize comm)
# Under a sanitizer it takes minutes: if it started last, the other cores would wait for it.
set_tests_properties(methods_exact_test PROPERTIES COST 100)

if(PARAJOULE_TESTS)
  add_executable(no_lost_update_test no_lost_update_test.cpp)
  target_link_libraries(no_lost_update_test trace GTest::gmock GTest::gtest_main)
  part_headers(no_lost_update_test "" TRUE)
  add_dependencies(library_tests no_lost_update_test)
  add_test(NAME no_lost_update_test COMMAND no_lost_update_test --gtest_filter=*.InFiveSeconds)
  add_test(NAME no_lost_update_long_test COMMAND no_lost_update_test --gtest_filter=*Exchanges)
  set_tests_properties(no_lost_update_test PROPERTIES LABELS library_tests TIMEOUT 300)
  left_to_asan(no_lost_update_test)
  set_tests_properties(no_lost_update_long_test PROPERTIES LABELS stress TIMEOUT 1800)
endif()

mpi_test(methods_mpi_test
  RANKS 9
  FILES ${methods} worlds_mpi_test.cpp
  USES trace methods optimize comm_mpi
  TIMEOUT 180)

# Methods on exact problems, in every world. A method's tests are one file here, which needs no line.
# Under MPI there are as many ranks as the largest case wants.
set(without_mpi compressor_test.cpp failing_test.cpp gpu_order_test.cpp meetings_test.cpp own_pace_test.cpp timing_test.cpp
  waiting_test.cpp)
file(GLOB everywhere CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.cpp)
list(REMOVE_ITEM everywhere ${without_mpi} no_lost_update_test.cpp worlds_mpi_test.cpp)
shared_tests(methods_bodies bodies.cpp ${everywhere})
set(methods $<TARGET_OBJECTS:methods_bodies>)
if(PARAJOULE_SANITIZE STREQUAL "thread")  # virtual time has no threads
  list(REMOVE_ITEM without_mpi timing_test.cpp waiting_test.cpp)
endif()

joined_test(methods_exact_test FILES ${methods} ${without_mpi} worlds.cpp
  USES trace methods optimize comm train_state)
# Under a sanitizer it takes minutes, so it runs in two halves, and they start first.
add_test(NAME methods_exact_test.second_half COMMAND methods_exact_test)
get_test_property(methods_exact_test LABELS labels)
set_tests_properties(methods_exact_test methods_exact_test.second_half PROPERTIES COST 100
  LABELS "${labels}" TIMEOUT 900 FAIL_REGULAR_EXPRESSION "  SKIPPED |DISABLED TEST")
set_tests_properties(methods_exact_test PROPERTIES ENVIRONMENT "GTEST_TOTAL_SHARDS=2;GTEST_SHARD_INDEX=0")
set_tests_properties(methods_exact_test.second_half PROPERTIES
  ENVIRONMENT "GTEST_TOTAL_SHARDS=2;GTEST_SHARD_INDEX=1")

if(PARAJOULE_TESTS)
  add_executable(no_lost_update_test no_lost_update_test.cpp)
  target_link_libraries(no_lost_update_test trace GTest::gmock GTest::gtest_main)
  part_headers(no_lost_update_test "" TRUE)
  add_dependencies(library_tests no_lost_update_test)
  add_test(NAME no_lost_update_test COMMAND no_lost_update_test --gtest_filter=*.InFiveSeconds)
  add_test(NAME no_lost_update_long_test COMMAND no_lost_update_test --gtest_filter=*Exchanges)
  set_tests_properties(no_lost_update_test PROPERTIES LABELS library_tests TIMEOUT 300)
  set_tests_properties(no_lost_update_long_test PROPERTIES LABELS stress TIMEOUT 1800)
endif()

mpi_test(methods_mpi_test
  RANKS 9
  FILES ${methods} worlds_mpi_test.cpp
  USES trace methods optimize comm_mpi
  TIMEOUT 180)

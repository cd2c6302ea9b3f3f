# What joins floors. A folder's own tests lie beside its code.

# joined_test(NAME FILES ... USES ... [TORCH]): a test program of parts that do not know each other.
function(joined_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test "TORCH" "" "FILES;USES")
  if(test_TORCH AND NOT PARAJOULE_TRAIN)
    return()
  endif()
  add_executable(${name} ${test_FILES})
  target_link_libraries(${name} ours ${test_USES} GTest::gmock GTest::gtest_main)
  set(label test)
  if(test_TORCH)
    target_link_libraries(${name} torch_libraries)
    set(label torch)
  endif()
  part_headers(${name} "${test_TORCH}" TRUE)
  unit_tests(${name} ${label})
endfunction()

joined_test(optimizers_torch_test FILES optimizers_torch_test.cpp USES optimize TORCH)

joined_test(elastic_test FILES elastic_test.cpp USES comm_cluster data methods train_state)

# What the benchmark prints of published runs.
if(NOT PARAJOULE_SANITIZE STREQUAL "thread")
  joined_test(predictions_test FILES predictions_test.cpp ${PROJECT_SOURCE_DIR}/bench/prediction_tasks.cpp
    USES plan tables)
  target_include_directories(predictions_test PRIVATE ${PROJECT_SOURCE_DIR})
  where(predictions_test PARAJOULE_SOURCE ${PROJECT_SOURCE_DIR})
endif()

joined_test(old_glibc_test FILES old_glibc_test.cpp)
light(old_glibc_test)

add_test(NAME floors COMMAND ${PROJECT_SOURCE_DIR}/.ci/floors --self-test)

# What threads, signals and files decide by their timing, again for a minute.
function(stress name program filter)
  add_test(NAME stress.${name} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/again 60 $<TARGET_FILE:${program}>
    --gtest_filter=${filter})
  set_tests_properties(stress.${name} PROPERTIES LABELS stress PROCESSORS 2 TIMEOUT 240)
endfunction()
stress(loader data_test "Loader.*:OnBadSample.*:*LoaderThreads*:*Sharing*")
stress(checkpoints train_state_test "Checkpoint*")
stress(elastic elastic_test "Elastic.*")
stress(cluster comm_cluster_test "Cluster.*")
stress(sampler meter_test "Sampler.*:Live.*")
stress(record store_test "Record.*:*Killed.*:Reader.*")
# Sweeps that are killed at ten moments; the tests of every day have two.
add_test(NAME stress.sweep COMMAND cli_test --gtest_filter=SweepStress.*)
set_tests_properties(stress.sweep PROPERTIES LABELS stress PROCESSORS 2 TIMEOUT 240 ENVIRONMENT KILLS=10)

find_program(PARAJOULE_PYTHON python3 REQUIRED)
if(PARAJOULE_TRAIN)
  include(golden.cmake)
  add_test(NAME models COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/models ${PROJECT_BINARY_DIR}/bin
    ${PROJECT_SOURCE_DIR}/models)
  set_tests_properties(models PROPERTIES LABELS torch TIMEOUT 180)
  add_test(NAME forecast COMMAND ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/forecast.py
    $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR}/forecast)
  set_tests_properties(forecast PROPERTIES LABELS torch TIMEOUT 180)
  add_test(NAME plan COMMAND ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/plan.py
    ${PROJECT_BINARY_DIR}/bin ${PROJECT_SOURCE_DIR}/examples/mlp.toml)
  set_tests_properties(plan PROPERTIES LABELS torch PROCESSORS 2 TIMEOUT 300)
  # The one real training among the tests: minutes on the cores it takes, so nothing runs beside it.
  add_test(NAME quickstart COMMAND ${PARAJOULE_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/quickstart.py
    ${PROJECT_BINARY_DIR}/bin ${PROJECT_SOURCE_DIR}/examples/fashion_mnist.toml)
  set_tests_properties(quickstart PROPERTIES LABELS quickstart RUN_SERIAL ON TIMEOUT 900)
endif()

add_subdirectory(compatibility)
add_subdirectory(faults)
add_subdirectory(methods)
add_subdirectory(measure)
add_subdirectory(python)
add_subdirectory(cluster)  # with the Python that python/ has chosen
add_subdirectory(report)
add_subdirectory(slurm)

# With the Python that python/ has chosen.
if(PARAJOULE_TRAIN AND NOT PARAJOULE_SANITIZE)
  add_test(NAME inference COMMAND ${PARAJOULE_TORCH_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/inference.py
    $<TARGET_FILE:parajoule>)
  set_tests_properties(inference PROPERTIES LABELS torch TIMEOUT 300
    ENVIRONMENT "PYTHONPATH=${PROJECT_SOURCE_DIR}/examples:${PROJECT_SOURCE_DIR}/bench;OMP_NUM_THREADS=1")
endif()

# part(comm FILES threads.cpp USES base TESTS threads_test.cpp): one folder, one library, one test
# program. Files are listed, so a half-added one does not build silently. Tests find files they read
# in the folder PARAJOULE_SOURCE of where/PARAJOULE_SOURCE.h.
#   FAST          the files that compute, for -O3. FILES get -O1. Tests get -Og in a folder that has such
#                 files, and else -O0. Under a sanitizer these get -O1, and all other sources -O0
#   COLD          the files that only read options, start programs or print, for -Og
#   BUSY          tests spend minutes in FILES under a sanitizer, so these get -O1 there too
#   TORCH         gives libtorch and its precompiled header
#   LINKS         what is not ours
#   SEQUENTIAL    nothing in the folder starts a thread, so the thread sanitizer could find nothing
#   NO_THREADS    the same of some of the TESTS
#   LONG          a filter for those of the TESTS that run in the long stage stress instead
#   RELEASE_TESTS tests that the sanitizers leave out, such as Monte Carlo trials, which would take twenty
#                 times as long
function(part name)
  cmake_parse_arguments(PARSE_ARGV 1 part "BUSY;TORCH;SEQUENTIAL" "LONG"
    "FILES;FAST;COLD;USES;LINKS;TESTS;NO_THREADS;RELEASE_TESTS")
  set(links ours ${part_USES} ${part_LINKS})
  if(part_TORCH)
    list(APPEND links torch_libraries)
  endif()
  add_library(${name} STATIC ${part_FILES})
  # A second batch would instantiate the same templates again.
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 0)
  if(part_FAST)
    part_objects(fast ${part_FAST})
  endif()
  if(part_COLD)
    part_objects(cold ${part_COLD})
  endif()
  target_link_libraries(${name} PUBLIC ${links})
  if(part_BUSY AND PARAJOULE_SANITIZE)
    usual_headers(${name} fast)
  elseif(part_FILES)
    part_headers(${name} "${part_TORCH}")
  endif()
  if(PARAJOULE_SANITIZE STREQUAL "thread")
    list(REMOVE_ITEM part_TESTS "" ${part_NO_THREADS})
    if(part_SEQUENTIAL)
      set(part_TESTS "")
    endif()
  endif()
  if(part_TESTS AND PARAJOULE_TESTS)
    part_tests(${name}_test ${part_TESTS})
  endif()
  if(part_RELEASE_TESTS AND PARAJOULE_TESTS AND NOT PARAJOULE_SANITIZE)
    part_tests(${name}_release_test ${part_RELEASE_TESTS})
  endif()
endfunction()

# part_objects(fast FILE...): those files of the part that have another level of optimisation.
function(part_objects level)
  add_library(${name}_${level} OBJECT ${ARGN})
  target_link_libraries(${name}_${level} ${links})
  usual_headers(${name}_${level} ${level})
  target_sources(${name} PRIVATE $<TARGET_OBJECTS:${name}_${level}>)
endfunction()

# part_tests(PROGRAM FILE...): a test program of the part that is being declared.
function(part_tests program)
  add_executable(${program} ${ARGN})
  target_link_libraries(${program} ${name} GTest::gmock GTest::gtest_main)
  where(${program} PARAJOULE_SOURCE ${PROJECT_SOURCE_DIR})
  part_headers(${program} "${part_TORCH}" ${part_FAST})
  if(NOT part_LONG)
    unit_tests(${program} ${name})
    return()
  endif()
  unit_tests(${program} ${name} --gtest_filter=-${part_LONG})
  add_test(NAME stress.${name} COMMAND ${program} --gtest_filter=${part_LONG})
  set_tests_properties(stress.${name} PROPERTIES LABELS stress TIMEOUT 900
    FAIL_REGULAR_EXPRESSION "Running 0 tests|  SKIPPED ")
endfunction()

# only_for_stress(PROGRAM): the target `stress_tests` builds it, and `all` does not.
function(only_for_stress program)
  set_target_properties(${program} PROPERTIES EXCLUDE_FROM_ALL ON)
  if(NOT TARGET stress_tests)
    add_custom_target(stress_tests)
  endif()
  add_dependencies(stress_tests ${program})
endfunction()

# unit_tests(comm_test comm): the tests of a program, with a label. All have one process: starting one
# takes longer than most tests, under a sanitizer and with libtorch far longer. Those that need no
# whole command also have the label `library_tests`, and are built by the target of that name.
function(unit_tests program label)
  if(NOT label MATCHES "^(commands|launch)$")
    if(NOT TARGET library_tests)
      add_custom_target(library_tests)
    endif()
    add_dependencies(library_tests ${program})
    list(APPEND label library_tests)
  endif()
  add_test(NAME ${program} COMMAND ${program} ${ARGN})
  set_tests_properties(${program} PROPERTIES LABELS "${label}" TIMEOUT 900
    FAIL_REGULAR_EXPRESSION "  SKIPPED |DISABLED TEST")
endfunction()

# shared_tests(comm_bodies bodies_test.cpp ...): tests that compute, compiled once for all programs
# that have $<TARGET_OBJECTS:comm_bodies> among their files.
function(shared_tests name)
  if(PARAJOULE_TESTS)
    add_library(${name} OBJECT EXCLUDE_FROM_ALL ${ARGN})
    target_link_libraries(${name} ours GTest::gmock)
    part_headers(${name} "" TRUE)
  endif()
endfunction()

# where(comm_test MPI_FAULT $<TARGET_FILE:mpi_fault>): a source of the target that includes
# "where/MPI_FAULT.h" knows the path by that name. As a definition of the target it would have every
# file compiled again in each other clone: the cache of compiled files goes by the command.
function(where target name path)
  set(folder ${CMAKE_CURRENT_BINARY_DIR}/${target}.paths)
  file(GENERATE OUTPUT ${folder}/where/${name}.h
    CONTENT "#pragma once\n#define ${name} \"${path}\"\n")
  target_include_directories(${target} PRIVATE ${folder})
endfunction()

# Headers that take long to compile are compiled once: torch's for what uses torch, Google Test's for
# other test programs, the usual ones of the standard library, fmt and JSON for the rest. All that uses
# torch, with its tests, is built by the target `with_torch`. Further arguments mark a test that
# computes, which is optimised a little.
function(part_headers target torch)
  get_target_property(type ${target} TYPE)
  if(torch)
    precompiled(${target} torch_header torch_libraries <training/nn/libtorch.h> ${usual_includes})
    if(NOT TARGET with_torch)
      add_custom_target(with_torch)
    endif()
    add_dependencies(with_torch ${target})
  elseif(type MATCHES "EXECUTABLE|OBJECT_LIBRARY")
    set(header test_header)
    set(optimisation -O0)
    if(ARGN)
      set(header computing_test_header)
      set(optimisation -Og)
    endif()
    precompiled(${target} ${header} GTest::gmock <gmock/gmock.h> <gtest/gtest.h> ${usual_includes})
    foreach(user ${header} ${target})
      target_compile_options(${user} PRIVATE ${optimisation})
    endforeach()
    # Assertions name their file. By its full path, the compiler cache would miss in other clones.
    target_compile_options(${target} PRIVATE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
  else()
    usual_headers(${target})
  endif()
endfunction()

set(usual_includes <algorithm> <charconv> <chrono> <cmath> <condition_variable> <deque> <filesystem>
  <fstream> <functional> <iostream> <map> <memory> <mutex> <numeric> <optional> <random> <set> <span>
  <sstream> <string> <thread> <variant> <vector> <fmt/format.h> <fmt/ranges.h> <nlohmann/json.hpp>)

# usual_headers(TARGET [fast|cold]): sets the level of optimisation too, as each needs its own header.
function(usual_headers target)
  set(header usual_headers)
  set(optimisation "")
  if("${ARGN}" STREQUAL fast)
    set(header fast_headers)
    # With -fPIC alone, GCC inlines no function that a library could export.
    set(optimisation "$<$<CONFIG:Release>:-O3;-fno-semantic-interposition>" $<$<CONFIG:RelWithDebInfo>:-O1>)
  elseif("${ARGN}" STREQUAL cold AND CMAKE_BUILD_TYPE STREQUAL Release)
    set(header cold_headers)
    set(optimisation -Og)
  elseif(DEFINED SKBUILD AND CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    # These passes take a twentieth of the compiler's time at -O1, for which a user of pip waits.
    set(optimisation -fno-tree-pta -fno-ipa-modref -fno-thread-jumps -fira-region=one)
  endif()
  precompiled(${target} ${header} "" ${usual_includes})
  foreach(user ${header} ${target})
    target_compile_options(${user} PRIVATE ${optimisation})
  endforeach()
endfunction()

# precompiled(TARGET NAME LINKS HEADER...): TARGET takes the headers from the target NAME.
function(precompiled target name links)
  if(NOT TARGET ${name})
    file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/${name}.cpp CONTENT "")
    add_library(${name} STATIC ${PROJECT_BINARY_DIR}/${name}.cpp)
    target_link_libraries(${name} PRIVATE ours ${links})
    target_precompile_headers(${name} PRIVATE ${ARGN})
    # With the time of its making in it, clang's header would never be found in the compiler cache.
    target_compile_options(${name} PRIVATE "$<$<CXX_COMPILER_ID:Clang>:SHELL:-Xclang -fno-pch-timestamp>")
  endif()
  # A program must be compiled as the header was, which is made for libraries.
  get_target_property(type ${target} TYPE)
  if(type STREQUAL EXECUTABLE)
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE OFF)
    target_compile_options(${target} PRIVATE -fPIC)
  endif()
  target_precompile_headers(${target} REUSE_FROM ${name})
endfunction()

# mpi_test(comm_mpi_test RANKS 2 3 4 FILES mpi_test.cpp USES comm_mpi): one test program, which calls
# MPI_Init in a `main` of its own, started under mpirun once for each number of ranks, and once more
# with each of ARGUMENTS. Those are left to the stage stress, except with the first of RANKS. TIMEOUT
# is in seconds. Labelled with the folder's name, `mpi` and LABELS.
function(mpi_test name)
  cmake_parse_arguments(PARSE_ARGV 1 test "" "TIMEOUT" "RANKS;FILES;USES;ARGUMENTS;LABELS")
  if(NOT PARAJOULE_TESTS OR NOT PARAJOULE_MPI)
    return()
  endif()
  find_program(PARAJOULE_MPIRUN mpirun REQUIRED)
  set(PARAJOULE_MPIRUN_OPTIONS --oversubscribe --bind-to none CACHE STRING
    "how the tests call mpirun; MPICH's does not know --oversubscribe")
  if(NOT test_TIMEOUT)
    set(test_TIMEOUT 180)
  endif()
  add_executable(${name} ${test_FILES})
  target_link_libraries(${name} ours mpi ${test_USES} GTest::gmock GTest::gtest)
  part_headers(${name} "" TRUE)
  get_filename_component(folder ${CMAKE_CURRENT_SOURCE_DIR} NAME)
  list(GET test_RANKS 0 first)
  foreach(ranks IN LISTS test_RANKS)
    foreach(argument IN ITEMS "" LISTS test_ARGUMENTS)
      set(labels ${folder} mpi ${test_LABELS})
      if(argument AND NOT ranks EQUAL first)
        list(APPEND labels stress)
      endif()
      string(MAKE_C_IDENTIFIER "${argument}" words)
      set(test ${name}.${ranks}_ranks${words})
      add_test(NAME ${test} COMMAND ${PARAJOULE_MPIRUN} ${PARAJOULE_MPIRUN_OPTIONS} -n ${ranks}
        $<TARGET_FILE:${name}> ${argument})
      set_tests_properties(${test} PROPERTIES
        TIMEOUT ${test_TIMEOUT} LABELS "${labels}"
        ENVIRONMENT "OMPI_ALLOW_RUN_AS_ROOT=1;OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1")
    endforeach()
  endforeach()
endfunction()

# fuzz(settings FILE settings_fuzz.cpp USES base): a libFuzzer target `fuzz_settings`, built when
# PARAJOULE_FUZZ is on (clang). Its inputs of old are kept in test/corpus/settings; `check` replays
# them, and `check long` mutates them for a minute. The first of USES is what it fuzzes.
function(fuzz name)
  cmake_parse_arguments(PARSE_ARGV 1 fuzz "" "FILE" "USES")
  if(NOT PARAJOULE_FUZZ)
    return()
  endif()
  if(NOT CMAKE_CXX_COMPILER_ID MATCHES Clang)
    message(FATAL_ERROR "PARAJOULE_FUZZ needs clang: use the preset `asan`")
  endif()
  if(NOT EXISTS ${PROJECT_SOURCE_DIR}/test/corpus/${name})
    message(FATAL_ERROR "fuzz target ${name} has no corpus: put at least one valid input into "
      "test/corpus/${name}")
  endif()
  add_executable(fuzz_${name} ${fuzz_FILE})
  target_link_libraries(fuzz_${name} ours ${fuzz_USES})
  target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  # Counting the branches that an input takes slows all tests, so only what is fuzzed does it.
  list(GET fuzz_USES 0 fuzzed)
  foreach(target fuzz_${name} ${fuzzed})
    target_compile_options(${target} PRIVATE  # fuzzer-no-link does not fit the precompiled headers
      -fsanitize-coverage=inline-8bit-counters,indirect-calls,trace-cmp,pc-table)
  endforeach()
  usual_headers(fuzz_${name})
  set_target_properties(fuzz_${name} PROPERTIES
    RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/fuzz)
  if(NOT TARGET fuzz_targets)
    add_custom_target(fuzz_targets)
  endif()
  add_dependencies(fuzz_targets fuzz_${name})
  add_test(NAME fuzz.${name} COMMAND ${PROJECT_SOURCE_DIR}/test/fuzz $<TARGET_FILE:fuzz_${name}>
    ${PROJECT_SOURCE_DIR}/test/corpus/${name} ${PROJECT_BINARY_DIR}/found/${name})
  set_tests_properties(fuzz.${name} PROPERTIES LABELS fuzz TIMEOUT 300)
endfunction()

# light(parajoule): an executable or a library of one file that needs nothing newer than glibc 2.28 and no library
# that a cluster's login node may lack: everything else is linked statically or opened by dlopen. A
# test, light.parajoule, holds it to that.
#
# Releases are built on Debian, with old_glibc.c. conda-forge has a sysroot of glibc 2.28, but no static
# SQLite, so a program built there needs its environment.
include(CheckCXXSymbolExists)
include(CheckLinkerFlag)
if(NOT PARAJOULE_SANITIZE)
  check_cxx_symbol_exists(_dl_find_object dlfcn.h HAS_GLIBC_2_35)
  check_linker_flag(CXX "-static-libstdc++;-static-libgcc" HAS_STATIC_LIBSTDCXX)
endif()

# If libstdc++ was configured for a glibc before 2.30, as conda-forge's is, std::condition_variable would
# wait by the wall clock, also on newer systems: setting that clock back would stop the sampler.
target_compile_definitions(ours INTERFACE _GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1)
set(CMAKE_REQUIRED_LIBRARIES Threads::Threads)
check_cxx_symbol_exists(pthread_cond_clockwait pthread.h HAS_GLIBC_2_30)
unset(CMAKE_REQUIRED_LIBRARIES)
if(NOT HAS_GLIBC_2_30)
  add_library(old_clockwait STATIC ${PROJECT_SOURCE_DIR}/cmake/old_clockwait.c)
  target_link_libraries(old_clockwait Threads::Threads)
  target_link_libraries(ours INTERFACE $<LINK_ONLY:old_clockwait>)
  target_include_directories(ours SYSTEM INTERFACE ${PROJECT_SOURCE_DIR}/cmake/old_include)
endif()

function(light target)
  if(PARAJOULE_SANITIZE OR NOT HAS_STATIC_LIBSTDCXX)  # Red Hat packages it separately
    return()
  endif()
  target_link_options(${target} PRIVATE -static-libstdc++ -static-libgcc)
  if(PARAJOULE_TESTS AND NOT PARAJOULE_CONDA)
    add_test(NAME light.${target}
      COMMAND ${PROJECT_SOURCE_DIR}/.ci/light $<TARGET_FILE:${target}>)
  endif()
  if(NOT HAS_GLIBC_2_35)  # old_glibc.c needs its headers
    return()
  endif()
  if(NOT TARGET old_glibc)
    add_library(old_glibc OBJECT ${PROJECT_SOURCE_DIR}/cmake/old_glibc.c
      ${PROJECT_SOURCE_DIR}/cmake/old_clockwait.c)
    set_target_properties(old_glibc PROPERTIES UNITY_BUILD OFF)
    add_library(old_start OBJECT ${PROJECT_SOURCE_DIR}/cmake/old_start.c)
    foreach(old old_glibc old_start)
      target_compile_options(${old} PRIVATE -Wall -Wextra -Werror -fPIC)
    endforeach()
  endif()
  get_target_property(type ${target} TYPE)
  if(type STREQUAL EXECUTABLE)
    target_link_libraries(${target} old_start)
  endif()
  # Before 2.34 threads and dlopen lay in libraries of their own; newer systems keep empty ones.
  target_link_libraries(${target} old_glibc -Wl,--push-state,--no-as-needed
    -l:libpthread.so.0 -l:libdl.so.2 -Wl,--pop-state)
endfunction()

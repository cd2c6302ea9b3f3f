# What we build on, as targets. Debian's package names stand in .ci/packages, conda-forge's in
# environment.yml. For pip, pinned.cmake has set the variables that are searched for here.

find_package(Threads REQUIRED)
# glibc has iconv, but in a conda environment the header of libiconv may hide it.
find_package(Iconv REQUIRED)

# The libraries for other programs do with headers that pip has fetched.
set(from_pip "")
if(NOT PARAJOULE_PROGRAM)
  foreach(folder IN LISTS CMAKE_PREFIX_PATH)
    list(APPEND from_pip ${folder}/cmeel.prefix/include ${folder}/nlohmann_json/include)
  endforeach()
endif()

# One set of flags for everything of ours. Contraction to fused multiply-add is off, so that equal
# inputs give equal bits on every processor. Nobody reads errno or the flags of floating-point
# exceptions, and without them roots and choices vectorise; no value changes by that.
add_library(ours INTERFACE)
if(DEFINED SKBUILD)
  # Looking for warnings and checking format strings take much of the compiler's time. pip would hide
  # the warnings, and every other build checks the same strings.
  target_compile_options(ours INTERFACE -w)
  add_compile_definitions($<$<BOOL:${PINNED}>:FMT_USE_CONSTEVAL=0>)
else()
  target_compile_options(ours INTERFACE -Wall -Wextra -Werror)
endif()
target_compile_options(ours INTERFACE -ffp-contract=off -fno-math-errno -fno-trapping-math)
if(PARAJOULE_CONDA OR
   NOT "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)\\.")
  # A new warning from another compiler or from newer libraries must not stop an installation.
  target_compile_options(ours INTERFACE -Wno-error)
endif()
# g++ collects its garbage from 128 MiB on, which marks the whole precompiled header again and again.
target_compile_options(ours INTERFACE $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=786432>)
if(CMAKE_UNITY_BUILD)
  # g++ takes sources that are compiled together for headers, which should share no unnamed types.
  target_compile_options(ours INTERFACE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endif()
target_compile_definitions(ours INTERFACE TOML_HEADER_ONLY=0
                           "PARAJOULE_VERSION=\"${PROJECT_VERSION}\"")
target_include_directories(ours INTERFACE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(ours INTERFACE Threads::Threads)
# Before glibc 2.34, dlopen, shm_open and openpty are in libraries of their own.
link_libraries(${CMAKE_DL_LIBS} rt util)

# Text is formatted by fmt, statically, so that programs run where it is not installed.
find_path(FMT_INCLUDE fmt/format.h HINTS ${from_pip} REQUIRED)
target_include_directories(ours SYSTEM INTERFACE ${FMT_INCLUDE})
# From fmt 11 on, its parts change their names, and fmt.cpp knows only those of the pinned version.
if(EXISTS ${FMT_INCLUDE}/fmt/base.h AND NOT PINNED AND NOT EXISTS ${FMT_INCLUDE}/../pinned)
  target_compile_definitions(ours INTERFACE FMT_HEADER_ONLY=1)
else()
  add_library(fmt_once STATIC ${PROJECT_SOURCE_DIR}/cmake/fmt.cpp)
  target_include_directories(fmt_once SYSTEM PRIVATE ${FMT_INCLUDE})
  target_link_libraries(ours INTERFACE $<LINK_ONLY:fmt_once>)
endif()

# Hot loops are compiled for several instruction sets and chosen at start. The resolver runs before
# a sanitizer is ready, so sanitized builds have one version. Every aarch64 has NEON, which is as
# wide as Grace's SVE.
if(NOT CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  set(PARAJOULE_CLONES "")
  # As on x86-64, so that bytes compare, sort and hash alike on both.
  target_compile_options(ours INTERFACE -fsigned-char $<$<CXX_COMPILER_ID:GNU>:-Wno-psabi>)
else()
  set(PARAJOULE_CLONES "__attribute__((target_clones(\"avx512f\",\"avx2\",\"default\")))")
endif()
if(PARAJOULE_SANITIZE)
  string(REPLACE "," ";" sanitizers "${PARAJOULE_SANITIZE}")
  foreach(sanitizer IN LISTS sanitizers)
    target_compile_options(ours INTERFACE -fsanitize=${sanitizer})
    target_link_options(ours INTERFACE -fsanitize=${sanitizer})
  endforeach()
  target_compile_options(ours INTERFACE -fno-omit-frame-pointer -fno-sanitize-recover=all)
  # The address sanitizer stops at null and beyond an object by itself, and nothing here casts down a
  # class without asking. Without these three a test file compiles in two thirds of the time.
  if("undefined" IN_LIST sanitizers)
    target_compile_options(ours INTERFACE -fno-sanitize=null,object-size,vptr
      $<$<CXX_COMPILER_ID:Clang>:-fsanitize-ignorelist=${PROJECT_SOURCE_DIR}/cmake/unchecked_by_ubsan.txt>)
  endif()
  # With a sanitizer's checks in between, g++ no longer sees that the library's own code (regex,
  # function) sets what it reads. The builds without one still look for what is not set.
  if(CMAKE_CXX_COMPILER_ID STREQUAL GNU)
    target_compile_options(ours INTERFACE -Wno-maybe-uninitialized)
  endif()
  target_compile_definitions(ours INTERFACE PARAJOULE_VECTORISED=)
else()
  target_compile_definitions(ours INTERFACE "PARAJOULE_VECTORISED=${PARAJOULE_CLONES}")
endif()

find_path(JSON_INCLUDE nlohmann/json.hpp HINTS ${from_pip} REQUIRED)
target_include_directories(ours SYSTEM INTERFACE ${JSON_INCLUDE})

# The libraries for other programs do with these.
if(NOT PARAJOULE_PROGRAM)
  return()
endif()

# SQLite, statically: a record can be read on a machine that has none. Here and below, a shared
# library serves where there is no static one, as in conda-forge.
find_path(SQLITE_INCLUDE sqlite3.h REQUIRED)
find_library(SQLITE_ARCHIVE NAMES libsqlite3.a sqlite3 NAMES_PER_DIR REQUIRED)
add_library(sqlite INTERFACE)
target_include_directories(sqlite SYSTEM INTERFACE ${SQLITE_INCLUDE})
target_link_libraries(sqlite INTERFACE ${SQLITE_ARCHIVE} ${CMAKE_DL_LIBS} m)

# Workbooks, for tables/: what unpacks them and what reads their XML, statically, like SQLite.
find_path(ZLIB_INCLUDE zlib.h REQUIRED)
find_path(EXPAT_INCLUDE expat.h REQUIRED)
find_library(EXPAT_ARCHIVE NAMES libexpat.a expat NAMES_PER_DIR REQUIRED)
find_library(ZLIB_ARCHIVE NAMES libz.a z NAMES_PER_DIR REQUIRED)
add_library(workbooks INTERFACE)
target_include_directories(workbooks SYSTEM INTERFACE ${ZLIB_INCLUDE} ${EXPAT_INCLUDE})
target_link_libraries(workbooks INTERFACE ${EXPAT_ARCHIVE} ${ZLIB_ARCHIVE})

# The profiler's traces, for importers/. RapidJSON streams, and is only headers. zlib unpacks.
find_path(RAPIDJSON_INCLUDE rapidjson/reader.h REQUIRED)
add_library(trace_libraries INTERFACE)
target_include_directories(trace_libraries SYSTEM INTERFACE ${RAPIDJSON_INCLUDE} ${ZLIB_INCLUDE})
target_link_libraries(trace_libraries INTERFACE ${ZLIB_ARCHIVE})

# Statistics: headers alone. Long double is what x86 has, quad precision is not wanted.
find_path(BOOST_MATH_INCLUDE boost/math/distributions/non_central_t.hpp REQUIRED)
find_path(EIGEN_INCLUDE Eigen/Dense PATH_SUFFIXES eigen3 REQUIRED)
add_library(math_headers INTERFACE)
target_include_directories(math_headers SYSTEM INTERFACE ${BOOST_MATH_INCLUDE} ${EIGEN_INCLUDE})
target_compile_definitions(math_headers INTERFACE EIGEN_MPL2_ONLY BOOST_MATH_DISABLE_FLOAT128
  $<$<BOOL:${PINNED}>:BOOST_MATH_STANDALONE>)

if(PARAJOULE_DATA)
  # Pictures and compressed files, for data/.
  find_package(ZLIB REQUIRED)
  find_package(JPEG REQUIRED)
  find_package(PNG REQUIRED)

  # The table of classes in ImageNet's devkit, for data/.
  find_path(MATIO_INCLUDE matio.h REQUIRED)
  find_library(MATIO_LIBRARY matio REQUIRED)
  add_library(matlab_files INTERFACE)
  target_include_directories(matlab_files SYSTEM INTERFACE ${MATIO_INCLUDE})
  target_link_libraries(matlab_files INTERFACE ${MATIO_LIBRARY})

  # Weather, for data/: Debian keeps HDF5's headers apart from those of its parallel builds.
  find_path(NETCDF_INCLUDE netcdf.h REQUIRED)
  find_library(NETCDF_LIBRARY netcdf REQUIRED)
  find_path(HDF5_INCLUDE hdf5.h PATH_SUFFIXES hdf5/serial REQUIRED)
  find_library(HDF5_LIBRARY NAMES hdf5_serial hdf5 REQUIRED)
  add_library(weather_formats INTERFACE)
  target_include_directories(weather_formats SYSTEM INTERFACE ${NETCDF_INCLUDE} ${HDF5_INCLUDE})
  target_link_libraries(weather_formats INTERFACE ${NETCDF_LIBRARY} ${HDF5_LIBRARY})
endif()

if(PARAJOULE_TESTS)
  find_package(GTest REQUIRED)
endif()

if(PARAJOULE_TRAIN)
  include(torch)
endif()

# Ranks without MPI: TLS to their coordinator, and the headers of UCX, which is opened by dlopen.
if(PARAJOULE_TRAIN OR PARAJOULE_TESTS OR PARAJOULE_BENCH)
  find_package(OpenSSL 1.1.1 REQUIRED)
  find_path(UCX_INCLUDE ucp/api/ucp.h REQUIRED)
  add_library(cluster_libraries INTERFACE)
  target_include_directories(cluster_libraries SYSTEM INTERFACE ${UCX_INCLUDE})
  target_link_libraries(cluster_libraries INTERFACE OpenSSL::SSL)
endif()

# For training, and for what is measured of communication alone.
if(PARAJOULE_WITH_MPI AND (PARAJOULE_TRAIN OR PARAJOULE_BENCH))
  set(PARAJOULE_MPI ON)
  find_package(MPI REQUIRED COMPONENTS C)
  add_library(mpi INTERFACE)
  target_include_directories(mpi SYSTEM INTERFACE ${MPI_C_INCLUDE_DIRS})
  target_compile_definitions(mpi INTERFACE OMPI_SKIP_MPICXX MPICH_SKIP_MPICXX)
  target_link_libraries(mpi INTERFACE ${MPI_C_LIBRARIES})
endif()

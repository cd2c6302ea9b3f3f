# libtorch: apt's, conda-forge's, or another by PARAJOULE_TORCH or CMAKE_PREFIX_PATH (the folder
# `torch` of a wheel will do).
# Headers and two libraries are taken directly; the CMake package drags in what we do not need.

set(PARAJOULE_TORCH "" CACHE PATH "the folder with lib/ and include/ of libtorch; empty: search")
# Where apt has no libtorch, .ci/install has taken PyPI's.
file(GLOB torch_from_pypi ${PROJECT_SOURCE_DIR}/build/packages/lib/python3*/site-packages/torch)
if(torch_from_pypi AND NOT PARAJOULE_TORCH AND NOT PARAJOULE_CONDA)
  set(PARAJOULE_TORCH ${torch_from_pypi})
  set(PARAJOULE_TORCH_PYTHON ${PROJECT_SOURCE_DIR}/build/packages/bin/python3 CACHE FILEPATH "")
endif()
if(PARAJOULE_TORCH)
  set(TORCH_INCLUDE ${PARAJOULE_TORCH}/include)
  set(TORCH_API_INCLUDE ${TORCH_INCLUDE}/torch/csrc/api/include)
  set(TORCH_CPU ${PARAJOULE_TORCH}/lib/libtorch_cpu.so)
  set(TORCH_C10 ${PARAJOULE_TORCH}/lib/libc10.so)
endif()
find_path(TORCH_INCLUDE torch/csrc/autograd/variable.h PATH_SUFFIXES include REQUIRED)
find_path(TORCH_API_INCLUDE torch/torch.h HINTS ${TORCH_INCLUDE}/torch/csrc/api/include REQUIRED)
find_library(TORCH_CPU torch_cpu REQUIRED)
find_library(TORCH_C10 c10 REQUIRED)

# Recent wheels and other conda environments have a fmt of their own, which must not hide ours. Each
# libtorch gets its own folder of links, so that a change of libtorch compiles its users again.
if(EXISTS ${TORCH_INCLUDE}/fmt AND NOT TORCH_INCLUDE STREQUAL FMT_INCLUDE)
  string(MD5 torch_links ${TORCH_INCLUDE})
  set(torch_links ${PROJECT_BINARY_DIR}/torch_headers/${torch_links})
  file(MAKE_DIRECTORY ${torch_links})
  foreach(folder ATen c10 caffe2 torch)
    file(CREATE_LINK ${TORCH_INCLUDE}/${folder} ${torch_links}/${folder} SYMBOLIC)
  endforeach()
  set(TORCH_INCLUDE ${torch_links})
endif()

add_library(torch_libraries INTERFACE)
target_include_directories(torch_libraries SYSTEM INTERFACE ${TORCH_INCLUDE} ${TORCH_API_INCLUDE})
target_link_libraries(torch_libraries INTERFACE ${TORCH_CPU} ${TORCH_C10})
get_filename_component(torch_folder ${TORCH_CPU} DIRECTORY)
# With the system's folder as an RPATH, its older libstdc++ and libgcc would come before the compiler's.
if(NOT torch_folder IN_LIST CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES)
  target_link_options(torch_libraries INTERFACE -Wl,-rpath,${torch_folder})
endif()
# clang rejects libtorch 1.13's headers unless this one comes first.
target_compile_options(torch_libraries INTERFACE
  $<$<CXX_COMPILER_ID:Clang>:SHELL:-include ATen/core/ivalue.h>)

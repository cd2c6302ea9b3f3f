# cmake -DPREFIX=FOLDER -P pinned_headers.cmake: puts the pinned CLI11, fmt, JSON parsers and toml++ into
# FOLDER/include, where apt's are too old. FOLDER is a virtual environment with py-rattler and PyYAML.
cmake_minimum_required(VERSION 4.4)

set(PROJECT_BINARY_DIR ${PREFIX})
set(Python_EXECUTABLE ${PREFIX}/bin/python3)
cmake_host_system_information(RESULT CMAKE_SYSTEM_PROCESSOR QUERY OS_PLATFORM)
include(${CMAKE_CURRENT_LIST_DIR}/pinned.cmake)
if(NOT PINNED)
  message(FATAL_ERROR "${PINNED_FAILURE}")
endif()
foreach(library CLI fmt nlohmann rapidjson toml++)
  file(COPY ${PINNED}/include/${library} DESTINATION ${PREFIX}/include)
endforeach()

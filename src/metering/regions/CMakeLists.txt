# Its functions are global, as C's are.
set_source_files_properties(library.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
part(regions
  FILES metering.cpp program.cpp region_file.cpp running_meter.cpp
  USES base energy meter
  TESTS library.cpp library_test.cpp metering_test.cpp program_test.cpp region_file_test.cpp)
target_include_directories(regions PUBLIC ${PROJECT_SOURCE_DIR}/include)

# libparajoule_meter.so: one file that shows include/parajoule.h and nothing else. It stays loaded
# once it is, as its thread would have nothing to run on.
add_library(parajoule_meter SHARED library.cpp)
target_link_libraries(parajoule_meter regions)
usual_headers(parajoule_meter)
light(parajoule_meter)
target_link_options(parajoule_meter PRIVATE
  -Wl,-z,nodelete -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
set_target_properties(parajoule_meter PROPERTIES
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map SOVERSION 1
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
install(TARGETS parajoule_meter LIBRARY DESTINATION lib)
install(FILES ${PROJECT_SOURCE_DIR}/include/parajoule.h ${PROJECT_SOURCE_DIR}/include/parajoule.hpp
  DESTINATION include)

if(PARAJOULE_TESTS AND NOT PARAJOULE_SANITIZE)
  add_test(NAME regions.exports COMMAND ${PROJECT_SOURCE_DIR}/.ci/exports
    $<TARGET_FILE:parajoule_meter> ${PROJECT_SOURCE_DIR}/include/parajoule.h)
  # A program in C that knows the header and the library alone.
  add_executable(regions_c_program ../testing/c_program.c)
  target_include_directories(regions_c_program PRIVATE ${PROJECT_SOURCE_DIR}/include)
  set_target_properties(regions_c_program PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF)
  target_compile_options(regions_c_program PRIVATE -pedantic -Wall -Wextra -Werror)
  target_link_libraries(regions_c_program PRIVATE $<TARGET_FILE:parajoule_meter>)
  add_dependencies(regions_c_program parajoule_meter)
  add_test(NAME regions.c_program COMMAND regions_c_program)
  set_tests_properties(regions.exports regions.c_program PROPERTIES LABELS regions)
endif()

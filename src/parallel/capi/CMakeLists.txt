# Its functions are global, as C's are.
set_source_files_properties(method.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
part(capi
  FILES device.cpp relay.cpp requests.cpp running.cpp setup.cpp shared.cpp worker.cpp world.cpp
  USES base layout kernels comm virtual_time methods
  TESTS device_test.cpp method.cpp method_test.cpp relay_test.cpp requests_test.cpp setup_test.cpp
    shared_test.cpp
  NO_THREADS device_test.cpp method.cpp method_test.cpp requests_test.cpp setup_test.cpp)

# libparajoule_method.so: the methods for programs in Python, apart from the meter's library, which
# every metered program loads.
add_library(parajoule_method SHARED method.cpp)
target_link_libraries(parajoule_method capi)
usual_headers(parajoule_method)
light(parajoule_method)
target_link_options(parajoule_method PRIVATE
  -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
set_target_properties(parajoule_method PROPERTIES
  LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map SOVERSION 1
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
install(TARGETS parajoule_method LIBRARY DESTINATION lib)

if(PARAJOULE_TESTS AND NOT PARAJOULE_SANITIZE)
  add_test(NAME capi.exports COMMAND ${PROJECT_SOURCE_DIR}/.ci/exports
    $<TARGET_FILE:parajoule_method> ${CMAKE_CURRENT_SOURCE_DIR}/parajoule_method.h)
  set_tests_properties(capi.exports PROPERTIES LABELS capi)
endif()

# libexec/parajoule/parajoule-spawn. Its tests are those of runs/launch.
if(NOT PARAJOULE_TRAIN AND NOT PARAJOULE_TESTS)
  return()
endif()
add_executable(parajoule-spawn main.cpp)
target_link_libraries(parajoule-spawn launch unprivileged)
usual_headers(parajoule-spawn cold)
light(parajoule-spawn)
set_target_properties(parajoule-spawn PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/libexec/parajoule)
install(TARGETS parajoule-spawn DESTINATION libexec/parajoule)

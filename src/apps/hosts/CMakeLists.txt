# libexec/parajoule/parajoule-hosts: OpenSSL, but neither torch nor MPI. Its tests are in test/hosts.
if(NOT PARAJOULE_TRAIN)
  return()
endif()
add_executable(parajoule-hosts agent.cpp host_set.cpp main.cpp
  processes.cpp)
target_link_libraries(parajoule-hosts cli trainer_contact unprivileged)
usual_headers(parajoule-hosts cold)
add_dependencies(parajoule-train parajoule-hosts)
set_target_properties(parajoule-hosts PROPERTIES
  RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/libexec/parajoule)
install(TARGETS parajoule-hosts DESTINATION libexec/parajoule)

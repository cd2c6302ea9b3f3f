# Commands change often: fewer are compiled together.
if(NOT PARAJOULE_SANITIZE)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 5)
endif()

# What commands share, and both executables use: the linker takes from it what each one needs.
part(cli
  FILES doctor_cluster.cpp doctor_machine.cpp doctor_meters.cpp doctor_programs.cpp doctor_text.cpp
    listing.cpp measure_options.cpp measure_output.cpp notation.cpp other_meters.cpp patient.cpp
    runs.cpp runs_compare.cpp sensed.cpp sensors_json.cpp sensors_text.cpp sweep_ask.cpp
    sweep_here.cpp sweep_jobs.cpp sweep_record.cpp sweep_rest.cpp sweep_run.cpp
    tracing.cpp
  USES metrics base comm energy trace experiment importers launch measure meter optimize plan report serve summary
    store methods study tables terminal
  TESTS doctor_test.cpp measure_test.cpp other_meters_test.cpp 
    runs_test.cpp sensors_test.cpp sweep_test.cpp)
hides_programs(cli_test)

# A whole sweep, for bin/parajoule and parajoule-hosts.
part(cli_sweep FILES sweep_placement.cpp sweep_study.cpp USES cli)

# bin/parajoule: neither torch nor MPI.
add_executable(parajoule data.cpp doctor.cpp forecast.cpp import.cpp machine.cpp main.cpp measure.cpp
  models.cpp plan.cpp rehearse.cpp report.cpp
  sensors.cpp serve.cpp sweep.cpp trace.cpp train.cpp inference.cpp pipelines.cpp)
target_link_libraries(parajoule cli cli_sweep schedule simulate best)
usual_headers(parajoule)
light(parajoule)
target_compile_definitions(parajoule PRIVATE PARAJOULE_VERSION="${PROJECT_VERSION}")
set_target_properties(parajoule PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
install(TARGETS parajoule DESTINATION bin)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/models ${PROJECT_SOURCE_DIR}/machines ${PROJECT_SOURCE_DIR}/published DESTINATION share/parajoule)

# The launcher again, with a stand-in for parajoule-train where it looks for it.
if(PARAJOULE_TESTS)
  set(fake ${PROJECT_BINARY_DIR}/fake)
  add_executable(fake_train ${PROJECT_SOURCE_DIR}/test/fake/fake_run.cpp
    ${PROJECT_SOURCE_DIR}/test/fake/fake_train.cpp)
  target_link_libraries(fake_train cli)
  # Copied: two programs of one name would be one target to ninja.
  add_custom_command(OUTPUT ${fake}/bin/parajoule ${fake}/libexec/parajoule/parajoule-train
    DEPENDS parajoule fake_train
    COMMAND ${CMAKE_COMMAND} -E make_directory ${fake}/bin ${fake}/libexec/parajoule
    COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:parajoule> ${fake}/bin/parajoule
    COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:fake_train>
      ${fake}/libexec/parajoule/parajoule-train)
  add_custom_target(launcher_with_fake DEPENDS ${fake}/bin/parajoule
    ${fake}/libexec/parajoule/parajoule-train)
  foreach(tests cli_test launch_test)
    add_dependencies(${tests} launcher_with_fake)
    where(${tests} PARAJOULE_WITH_FAKE ${fake}/bin/parajoule)
  endforeach()
  add_dependencies(cli_test nvml_stub)
  where(cli_test NVML_STUB $<TARGET_FILE:nvml_stub>)
endif()

# What releases promised, held to by the programs of today: docs/compatibility.md.
set(stored ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/stored.py)
set(surface ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/surface.py)
set(torch_python PARAJOULE_TORCH_PYTHON=${PARAJOULE_TORCH_PYTHON})

# compatible(NAME COMMAND...): one test with the label of all of these.
function(compatible name)
  add_test(NAME compatible.${name} COMMAND ${ARGN})
  set_tests_properties(compatible.${name} PROPERTIES LABELS compatibility TIMEOUT 300
    ENVIRONMENT ${torch_python})
endfunction()

# program_in(NAME SOURCE HEADERS): compiled with these headers, run with today's library.
function(program_in name source headers)
  add_executable(compatible_${name} ${source})
  target_include_directories(compatible_${name} PRIVATE ${headers})
  target_compile_options(compatible_${name} PRIVATE -Wall -Wextra -Werror)
  target_link_libraries(compatible_${name} PRIVATE $<TARGET_FILE:parajoule_meter>)
  add_dependencies(compatible_${name} parajoule_meter)
  compatible(${name} compatible_${name})
endfunction()

# stored_cases(LABEL CASE...): cases of stored.py. Those with the label `stress` take too long for
# every check.
function(stored_cases label)
  foreach(case IN LISTS ARGN)
    set(name compatible.${case})
    if(label STREQUAL stress)
      set(name stress.${case})
    endif()
    add_test(NAME ${name}
      COMMAND ${stored} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
    set_tests_properties(${name} PROPERTIES LABELS ${label} TIMEOUT 600 ENVIRONMENT ${torch_python})
    if(case MATCHES ^other_defaults)  # .ci/reach builds the programs that a test names.
      set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT
        OTHER_PROGRAMS=$<TARGET_FILE:other_parajoule>
        OTHER_TRAINER=$<TARGET_FILE:other_parajoule-train>)
    endif()
  endforeach()
  set(all ${all} ${ARGN} PARENT_SCOPE)
endfunction()

file(GLOB releases CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/released/*)
foreach(folder IN LISTS releases)
  get_filename_component(release ${folder} NAME)
  if(NOT PROJECT_VERSION VERSION_GREATER release)
    message(FATAL_ERROR "${release} is released: raise the version in the top CMakeLists.txt")
  endif()
  stored_cases(compatibility records_${release} shown_${release} energies_${release}
    machines_${release})
  if(PARAJOULE_TRAIN)
    stored_cases(compatibility checkpoints_${release})
    stored_cases(stress every_checkpoint_${release})
  endif()
  if(release VERSION_GREATER_EQUAL 0.4.0)
    stored_cases(compatibility measured_jobs_${release})
    # test/python/versions runs this case, which needs a newer PyTorch.
    list(APPEND all fsdp_groups_${release})
  endif()
endforeach()
list(GET releases -1 last_release)

compatible(version $<TARGET_FILE:parajoule> --version)
set_tests_properties(compatible.version PROPERTIES
  PASS_REGULAR_EXPRESSION "^parajoule ${PROJECT_VERSION}\n$")

# with_other_defaults(PROGRAM FILE): the program once more, as FILE below other_defaults/. Its object
# of the changed keys.cpp comes before the library that has the real one.
function(with_other_defaults program file)
  add_executable(other_${program} $<TARGET_OBJECTS:${program}> $<TARGET_OBJECTS:other_keys>)
  get_target_property(libraries ${program} LINK_LIBRARIES)
  target_link_libraries(other_${program} ${libraries})
  add_custom_command(TARGET other_${program} POST_BUILD
    COMMAND ${CMAKE_COMMAND} -E make_directory ${other}/bin ${other}/libexec/parajoule
      ${other}/share/parajoule
    COMMAND ${CMAKE_COMMAND} -E create_symlink ${PROJECT_SOURCE_DIR}/models
      ${other}/share/parajoule/models
    COMMAND ${CMAKE_COMMAND} -E create_hardlink $<TARGET_FILE:other_${program}> ${other}/${file}
    COMMAND ${CMAKE_COMMAND} -E copy $<TARGET_FILE:parajoule-spawn> ${other}/libexec/parajoule)
  add_dependencies(other_${program} parajoule-spawn)
endfunction()

if(PARAJOULE_TRAIN)
  set(other ${PROJECT_BINARY_DIR}/other_defaults)
  set(keys ${PROJECT_SOURCE_DIR}/src/runs/experiment/keys.cpp)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${keys})
  file(READ ${keys} text)
  string(REPLACE [["optimizer", "sgd"]] [["optimizer", "adamw"]] text "${text}")
  string(REPLACE [["schedule", "cosine"]] [["schedule", "constant"]] text "${text}")
  string(REPLACE [[convolutions, "estimated"]] [[convolutions, "libtorch"]] text "${text}")
  file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/other_keys.cpp CONTENT "${text}")
  add_library(other_keys OBJECT ${CMAKE_CURRENT_BINARY_DIR}/other_keys.cpp)
  target_link_libraries(other_keys ours)
  usual_headers(other_keys cold)
  with_other_defaults(parajoule bin/parajoule)
  with_other_defaults(parajoule-train libexec/parajoule/parajoule-train)
  add_dependencies(other_parajoule other_parajoule-train)

  # Every check opens each format once (other_defaults also resumes runs and studies). The same
  # format of another release is left to `stress`.
  stored_cases(compatibility study_0.1.0 other_defaults_0.3.0 simulated_study_0.5.0 prepared_0.1.0
    states_0.2.0 states_0.3.0 prediction_0.2.0 ranking_0.3.0 keys_0.5.0 energy_log_0.4.0)
  stored_cases(stress other_defaults_0.1.0 other_defaults_0.2.0 other_defaults_0.4.0
    other_defaults_0.5.0 study_0.2.0 study_0.3.0 study_0.4.0 study_0.5.0 prepared_0.2.0
    prepared_0.3.0 prepared_0.4.0 prepared_0.5.0 states_0.4.0 states_0.5.0 prediction_0.3.0
    prediction_0.4.0 prediction_0.5.0 ranking_0.4.0 ranking_0.5.0 energy_log_0.5.0)
  stored_cases(stress ddp_groups_0.4.0 ddp_groups_0.5.0)  # Their four ranks take seconds to start.
  compatible(all_are_registered ${stored} --registered ${all})
  compatible(surface ${surface} ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}
    --keeps ${last_release}/surface)
  compatible(surface_self_test ${surface} --self-test)
endif()
if(NOT PARAJOULE_SANITIZE)
  program_in(c_released program.c ${last_release})
  program_in(c program.c ${PROJECT_SOURCE_DIR}/include)
  program_in(cpp program.cpp ${PROJECT_SOURCE_DIR}/include)
endif()

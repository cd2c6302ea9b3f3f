# Studies on a list of hosts: the real programs, one case a test.
if(NOT PARAJOULE_TRAIN)
  return()
endif()

set(cases by_hand ssh_and_failures refusals pilots_as_steps)
set(long_cases other_version launcher interrupt lost_hosts)

set(hosts ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/hosts.py)
add_test(NAME hosts.all_are_registered COMMAND ${hosts} --registered ${cases} ${long_cases})
foreach(case IN LISTS cases long_cases)
  add_test(NAME hosts.${case}
    COMMAND ${hosts} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
  set(label fault)
  if(case IN_LIST long_cases)
    set(label stress)
  endif()
  set_tests_properties(hosts.${case} PROPERTIES LABELS "hosts;${label}" TIMEOUT 600)
endforeach()

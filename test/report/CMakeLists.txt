# `parajoule report` on records of made-up runs, one case a test.
find_program(PARAJOULE_PYTHON python3 REQUIRED)

set(cases planted_wastes clean_run sensors_on_an_equal_footing unmetered_part methods_apart
  quality_on_the_way odd_records comparison commands_without_devices one_afternoon
  which_is_cheaper rehearsals predictions watching)

set(report ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/report.py)
add_test(NAME report.all_are_registered COMMAND ${report} --registered ${cases})
foreach(case IN LISTS cases)
  add_test(NAME report.${case}
    COMMAND ${report} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
  set_tests_properties(report.${case} PROPERTIES LABELS report TIMEOUT 120)
  left_to_asan(report.${case})
endforeach()

# What a person reads on the page.
set(cases partly_metered sweep_of_methods published_study names_stay_text long_names)
set(reading ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/reading.py)
add_test(NAME report.all_readings_are_registered COMMAND ${reading} --registered ${cases})
foreach(case IN LISTS cases)
  add_test(NAME report.${case}
    COMMAND ${reading} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
  set_tests_properties(report.${case} PROPERTIES LABELS report TIMEOUT 120)
  left_to_asan(report.${case})
endforeach()

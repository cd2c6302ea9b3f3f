# `parajoule report` on records of made-up runs, one case a test.

# report_cases(SCRIPT CASE...)
function(report_cases script)
  set(command ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script}.py)
  add_test(NAME report.all_of_${script}_are_registered COMMAND ${command} --registered ${ARGN})
  foreach(case IN LISTS ARGN)
    add_test(NAME report.${case}
      COMMAND ${command} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
    set_tests_properties(report.${case} PROPERTIES LABELS report TIMEOUT 120)
  endforeach()
endfunction()

report_cases(report planted_wastes clean_run sensors_on_an_equal_footing unmetered_part methods_apart
  quality_on_the_way odd_records comparison commands_without_devices one_afternoon
  which_is_cheaper rehearsals predictions watching)
report_cases(reading partly_metered sweep_of_methods published_study names_stay_text long_names)
report_cases(methods target_first servers compressions containers own_pace older_records ended_at_the_target elastic one_run)
report_cases(job_page first_screen many_ranks two_versions unequal_length unrelated interrupted
  attempts_differ restarted_twice)
report_cases(verdict one_verdict breakdown guard name_means_repeats stopped_samples whole_job scores
  scores_of_trainer)
report_cases(simulated simulated_ranking simulated_labels simulated_beside_real simulated_beside_published
  simulated_steps simulated_ending simulated_phases)

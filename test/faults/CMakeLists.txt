# Faults: what a run does when something goes wrong, with the real programs. One case a test, so
# that each has its own time limit: a hang is a failure, not a hung check.
if(NOT PARAJOULE_TRAIN)
  return()
endif()

add_library(full_disk SHARED full_disk.c)
target_link_libraries(full_disk ${CMAKE_DL_LIBS})

# These cover each kind of fault, each place and each family of methods once.
set(cases
  throw_in_data throw_in_communication throw_in_evaluation throw_on_rank_0 kill_in_forward
  kill_in_checkpoint killed_between_checkpoints hang nan broken_picture last_update_diverges
  killed_session term_in_training usr1_in_data_wait term_in_evaluation usr1_in_checkpoint
  full_disk_at_a_checkpoint full_disk_at_the_record srun_singletons refused_before_the_start
  mpirun_starts_the_ranks split_changes kill_bsp nan_coarse_sparse stop_local_sgd nan_zero stop_pipeline)
# The other combinations are left to `./check long`.
set(long_cases
  throw_in_forward throw_in_checkpoint kill_in_communication kill_in_evaluation kill_rank_0
  dead_while_others_wait broken_training_pictures broken_validation_picture term_in_data_wait
  term_in_checkpoint usr1_in_training usr1_in_evaluation told_as_it_ends mpirun_missing_data
  mpirun_different_experiments mpirun_other_ranks kill_with_each_overlap_and_sum
  nan_with_each_overlap_and_sum stop_with_each_overlap_and_sum kill_lsgd_server full_disk_at_a_shard
  too_large delayed_pipeline_ends)
foreach(method bsp coarse_sparse lsgd pipe_sgd local_sgd oldsgd zero hybrid pipeline)
  list(APPEND long_cases kill_${method} nan_${method} stop_${method})
endforeach()
list(REMOVE_ITEM long_cases ${cases})

set(faults ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/faults.py)
add_test(NAME faults.all_are_registered COMMAND ${faults} --registered ${cases} ${long_cases})
foreach(case IN LISTS cases long_cases)
  add_test(NAME fault.${case}
    COMMAND ${faults} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
  set(label fault)
  if(case IN_LIST long_cases)
    set(label stress)
  endif()
  set_tests_properties(fault.${case} PROPERTIES
    LABELS ${label} TIMEOUT 600
    ENVIRONMENT "PARAJOULE_FULL_DISK=$<TARGET_FILE:full_disk>")
endforeach()
# Their limits are a few seconds, which a crowded machine may need for a step.
set_tests_properties(fault.hang fault.killed_session PROPERTIES PROCESSORS 3)

# Faults: what a run does when something goes wrong, with the real programs. One case a test, so
# that each has its own time limit: a hang is a failure, not a hung check.
if(NOT PARAJOULE_TRAIN)
  return()
endif()
find_program(PARAJOULE_PYTHON python3 REQUIRED)

add_library(full_disk SHARED full_disk.c)
target_link_libraries(full_disk ${CMAKE_DL_LIBS})

set(cases
  throw_in_data throw_in_forward throw_in_communication throw_in_evaluation throw_in_checkpoint
  throw_on_rank_0 kill_in_forward kill_in_communication kill_in_evaluation kill_in_checkpoint
  kill_rank_0 killed_between_checkpoints dead_while_others_wait hang nan broken_picture
  broken_training_pictures broken_validation_picture last_update_diverges killed_session term_in_training term_in_data_wait
  term_in_evaluation term_in_checkpoint usr1_in_training usr1_in_data_wait usr1_in_evaluation
  usr1_in_checkpoint told_as_it_ends full_disk_at_a_checkpoint full_disk_at_the_record
  srun_singletons refused_before_the_start mpirun_starts_the_ranks mpirun_missing_data
  mpirun_different_experiments mpirun_other_ranks
  kill_with_each_overlap_and_sum nan_with_each_overlap_and_sum stop_with_each_overlap_and_sum kill_lsgd_server
  full_disk_at_a_shard split_changes too_large delayed_pipeline_ends)
# A dead rank, no number and a stop, with methods that are not the usual one.
foreach(method bsp coarse_sparse lsgd pipe_sgd local_sgd oldsgd zero hybrid pipeline)
  list(APPEND cases kill_${method} nan_${method} stop_${method})
endforeach()

set(faults ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/faults.py)
add_test(NAME faults.all_are_registered COMMAND ${faults} --registered ${cases})
foreach(case IN LISTS cases)
  add_test(NAME fault.${case}
    COMMAND ${faults} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
  set_tests_properties(fault.${case} PROPERTIES
    LABELS fault TIMEOUT 600
    ENVIRONMENT "PARAJOULE_FULL_DISK=$<TARGET_FILE:full_disk>")
endforeach()
set_tests_properties(fault.kill_hybrid fault.nan_hybrid fault.stop_hybrid fault.too_large
  fault.kill_pipeline fault.nan_pipeline fault.delayed_pipeline_ends
  fault.kill_zero fault.stop_zero fault.full_disk_at_a_shard PROPERTIES LABELS stress)
# Their limits are a few seconds, which a crowded machine may need for a step.
set_tests_properties(fault.hang fault.killed_session PROPERTIES PROCESSORS 3)

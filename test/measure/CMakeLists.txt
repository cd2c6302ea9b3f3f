# `parajoule measure` with real commands, signals and terminals. One case a test, so that each has
# its own time limit: a hang is a failure, not a hung check.

set(cases
  status missing not_executable without_first_line killed signals_to_us signals_to_the_group
  signal_to_us_and_the_group
  ended_by_term exits_on_term signal_state nohup files environment arguments no_command commas
  unwritable_folders unwritable_outputs odd_outputs outputs_to_streams limited_files odd_regions
  two_at_once own_load daemon_within daemon_beyond many_children killed_meter pipelines idle regions outputs prices_by_the_hour keys interrupted stopped stopped_alone stop_undone
  window typed statuses dead_task killed_group consumed_energy full_memory nodes apart
  where_the_record_is recomputed wall few_files tmpdir full_disks regions_in_full_memory many_left python_exits
  conversions stopped_while_idle scontrol killed_keeper
  unreadable_meter grace jetson one_machine mpiexec
  seeded_breakdowns full_log signal_to_each killed_metering outliving_training last_line nested
  batch_script
  power_cap lost_cap refused_cap killed_with_cap killed_guard tasks_with_cap gpu_users broken_driver
  saves saving_refused saving_lets_go failing_script admin_script saving_on_nodes saving_hint
  saving_told_to_end cap_told_to_end plan_with_clocks watched continued emptied_memory
  secrets seeded_secrets secrets_in_errors secrets_after_requeue private_spare_record
  inputs_are_no_outputs git_commit without_git private_provenance)
list(APPEND cases ending_together without_scheduler beside_a_running_job two_clusters)
set(long_cases many_seeded_breakdowns hung_gpu_at_start hung_gpu_later late_driver hung_disk
  hung_driver node_dies_at_the_end
  late_options long_summary hung_guard serves_hung_gpu steps_before_exec saving_without_names
  hanging_script saving_suspended saving_apart saving_loses_node saving_killed
  saving_agrees saving_agrees_on_hosts saving_benchmark saving_on_several_gpus saving_loses_steps
  saving_ends_in_time saving_with_neighbours saving_restarts saving_loses_meter
  saving_waits_for_node doctor_tries_script privileged_file)
# These need a mount namespace, which containers and Ubuntu's AppArmor may refuse.
set(mounting_cases without_proc unreadable_meter grace jetson full_disks regions_in_full_memory doctor_without_proc full_memory nodes
  node_dies_at_the_end ending_together without_scheduler mpiexec apart saving_on_nodes saving_restarts saving_waits_for_node)
list(APPEND cases ${long_cases})
if(PARAJOULE_TRAIN)
  list(APPEND cases mpirun aborted)
endif()
if(NOT PARAJOULE_SANITIZE)
  list(APPEND cases without_proc doctor_without_proc few_processes)  # sanitizers cannot do without
  list(APPEND cases summary_without_memory)
  list(APPEND long_cases summary_without_memory)
endif()

add_library(bad_disk MODULE bad_disk.c)

set(measure ${PARAJOULE_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/measure.py)
if(PARAJOULE_TRAIN)
  add_test(NAME measure.all_are_registered COMMAND ${measure} --registered ${cases})
endif()
foreach(case IN LISTS cases)
  add_test(NAME measure.${case}
    COMMAND ${measure} $<TARGET_FILE:parajoule> ${CMAKE_CURRENT_BINARY_DIR} ${case})
  set_tests_properties(measure.${case} PROPERTIES LABELS measure TIMEOUT 120
    ENVIRONMENT "NVML_STUB=$<TARGET_FILE:nvml_stub>;BAD_DISK_LIBRARY=$<TARGET_FILE:bad_disk>;TORCH_PYTHON=${PARAJOULE_TORCH_PYTHON}")
  if(case IN_LIST long_cases)
    set_tests_properties(measure.${case} PROPERTIES LABELS stress TIMEOUT 900)
  endif()
  if(case IN_LIST mounting_cases)
    set_property(TEST measure.${case} APPEND PROPERTY LABELS mounts)
  endif()
endforeach()

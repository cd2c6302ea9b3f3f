part(importers
  FILES code_carbon.cpp code_carbon_rows.cpp formats.cpp hdf5.cpp hdf5_library.cpp keep.cpp mlperf.cpp old_run.cpp
        perun.cpp sacct.cpp sacct_energy.cpp sacct_sharing.cpp sensors.cpp study.cpp zeus.cpp
        file_parts.cpp nvidia_smi_forms.cpp row_balance.cpp untangle.cpp upgrade.cpp writers.cpp
        packed_file.cpp trace_collectives.cpp trace_files.cpp trace_meter.cpp trace_names.cpp trace_run.cpp
        power_log.cpp
  FAST trace_events.cpp trace_gpu.cpp trace_horizon.cpp trace_input.cpp trace_rank.cpp trace_spans.cpp
       trace_steps.cpp
       trace_text.cpp
       aligned.cpp log_nodes.cpp nvidia_smi.cpp nvidia_smi_columns.cpp reading_sink.cpp repeated_lines.cpp rounds.cpp
  USES base energy measure meter results statistics store tables
  LINKS trace_libraries
  TESTS power_log_test.cpp
        aligned_test.cpp code_carbon_test.cpp keep_test.cpp nvidia_smi_forms_test.cpp nvidia_smi_test.cpp
        perun_test.cpp rounds_test.cpp sacct_test.cpp tools_test.cpp trace_events_test.cpp
        long_logs_test.cpp row_balance_test.cpp untangle_test.cpp writers_test.cpp)
fuzz(old_run FILE ../testing/old_run_fuzz.cpp USES importers)
fuzz(perun FILE ../testing/perun_fuzz.cpp USES importers)
fuzz(trace FILE ../testing/trace_fuzz.cpp USES importers)

# What stands in for the HDF5 library.
if(PARAJOULE_TESTS OR PARAJOULE_FUZZ)
  add_library(hdf5_stub MODULE ../testing/hdf5_stub.cpp)
  target_link_libraries(hdf5_stub PRIVATE ours)
  set_source_files_properties(../testing/hdf5_stub.cpp PROPERTIES
    COMPILE_OPTIONS $<$<CXX_COMPILER_ID:Clang>:-fno-sanitize=function>)
  foreach(user importers_test fuzz_perun)
    if(TARGET ${user})
      where(${user} HDF5_STUB $<TARGET_FILE:hdf5_stub>)
      add_dependencies(${user} hdf5_stub)
    endif()
  endforeach()
endif()

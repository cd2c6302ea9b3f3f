# Programs that are started and watched: processes, signals, the folder of a run, what its ranks
# leave behind, and which status that makes.
part(launch
  COLD blas.cpp cause.cpp difference.cpp launch.cpp mpirun_output.cpp notes.cpp process.cpp
    run_folder.cpp signals.cpp spawn.cpp standard_streams.cpp surroundings.cpp sweep_lock.cpp upgrade.cpp
    verdict.cpp
  USES base measure meter store terminal
  TESTS blas_test.cpp cause_test.cpp difference_test.cpp launch_test.cpp mpirun_output_test.cpp
    notes_test.cpp run_folder_test.cpp starter_test.cpp surroundings_test.cpp verdict_test.cpp)
hides_programs(launch_test)

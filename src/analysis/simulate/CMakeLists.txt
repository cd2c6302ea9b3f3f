part(simulate SEQUENTIAL
  FILES bounds.cpp links.cpp machine.cpp output.cpp plan.cpp profile_file.cpp rehearsal.cpp rounds.cpp
    block_times.cpp installed_files.cpp limits.cpp simulation.cpp whole_run.cpp why.cpp worker.cpp
  USES base layout optimize comm methods virtual_time store terminal launch experiment
  TESTS blocks_test.cpp bounds_test.cpp files_test.cpp links_test.cpp rehearsal_test.cpp rounds_test.cpp
    simulation_test.cpp)
fuzz(machine FILE ../testing/machine_fuzz.cpp USES simulate)

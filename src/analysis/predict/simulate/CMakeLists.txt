part(simulate SEQUENTIAL
  FILES block_times.cpp bounds.cpp limits.cpp links.cpp model_costs.cpp output.cpp plan.cpp profile_file.cpp
    rehearsal.cpp rounds.cpp simulation.cpp slow.cpp timed_method.cpp whole_run.cpp why.cpp worker.cpp
  USES base layout optimize comm methods virtual_time store terminal launch experiment hardware
  TESTS blocks_test.cpp bounds_test.cpp files_test.cpp links_test.cpp rehearsal_test.cpp rounds_test.cpp
    simulation_test.cpp timed_method_test.cpp)
fuzz(machine FILE ../../testing/machine_fuzz.cpp USES hardware simulate)

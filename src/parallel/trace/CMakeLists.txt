part(trace SEQUENTIAL
  COLD blocks.cpp clock.cpp example.cpp pass.cpp problem.cpp problem_file.cpp samples.cpp trace.cpp
    turns.cpp virtual.cpp worker.cpp
  USES base comm optimize layout virtual_time methods
  TESTS pass_test.cpp problem_test.cpp samples_test.cpp turns_test.cpp worker_test.cpp)
fuzz(problem FILE ../testing/problem_fuzz.cpp USES trace)

part(tuning SEQUENTIAL
  COLD tuning.cpp
  USES base run store study
  TESTS tuning_test.cpp)

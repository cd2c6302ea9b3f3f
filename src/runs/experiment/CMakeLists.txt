# The description of a run: the keys of an experiment file, how it is read, and the memory it needs.
# A test links another version of this file (test/compatibility).
set_source_files_properties(keys.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
part(experiment SEQUENTIAL
  COLD collected.cpp course.cpp example.cpp guesses.cpp keys.cpp memory.cpp method_settings.cpp pretrained.cpp
    planned_work.cpp read.cpp loader_threads.cpp simulated_tables.cpp upgrade.cpp vocabulary.cpp wishes.cpp
  USES base comm launch layout optimize methods
  TESTS method_settings_test.cpp batches_test.cpp read_test.cpp scaled_momentum_test.cpp threads_test.cpp
    course_test.cpp pretrained_test.cpp)

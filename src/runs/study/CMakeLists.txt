part(study SEQUENTIAL
  COLD hosts.cpp plan.cpp program.cpp questions.cpp remaining.cpp runs.cpp settings.cpp slurm.cpp
    study_file.cpp upgrade.cpp
  USES base experiment store
  TESTS hosts_test.cpp plan_test.cpp program_test.cpp questions_test.cpp remaining_test.cpp
    runs_test.cpp slurm_test.cpp study_file_test.cpp)

fuzz(hosts FILE ../testing/hosts_fuzz.cpp USES study)

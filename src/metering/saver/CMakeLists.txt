part(saver
  FILES cap_guard.cpp files.cpp mailbox.cpp node.cpp options.cpp recompute.cpp record.cpp saver.cpp
  USES base energy lines meter saving store tables
  TESTS long_job_test.cpp
  NO_THREADS long_job_test.cpp)

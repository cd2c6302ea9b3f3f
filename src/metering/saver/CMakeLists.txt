part(saver
  FILES cap_guard.cpp files.cpp group.cpp mailbox.cpp messages.cpp node.cpp options.cpp ranks.cpp
        recompute.cpp record.cpp saver.cpp steering.cpp suspensions.cpp
  USES base energy lines meter saving store tables
  TESTS changes_test.cpp long_job_test.cpp
  NO_THREADS changes_test.cpp long_job_test.cpp)

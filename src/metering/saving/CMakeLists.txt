part(saving SEQUENTIAL
  FILES controller.cpp ledger.cpp step_log.cpp window.cpp
  USES base
  TESTS ledger_test.cpp step_log_test.cpp
  RELEASE_TESTS controller_test.cpp)

part(saving SEQUENTIAL
  FILES controller.cpp cycle.cpp energy_search.cpp ledger.cpp loader_queue.cpp rank_steps.cpp
        slowdown_filter.cpp step_history.cpp step_log.cpp verdict.cpp window.cpp work_model.cpp
  USES base
  TESTS ledger_test.cpp step_log_test.cpp work_model_test.cpp
  RELEASE_TESTS controller_test.cpp)

part(optimize FAST SEQUENTIAL
  FILES adam.cpp catalog.cpp decay.cpp lamb.cpp lars.cpp layers.cpp learning_rate.cpp moments.cpp optimizer.cpp schedules.cpp sgd.cpp step_counts.cpp
  USES base layout
  TESTS layerwise_test.cpp learning_rate_test.cpp optimize_test.cpp step_counts_test.cpp
  RELEASE_TESTS layerwise_test.cpp optimize_test.cpp)

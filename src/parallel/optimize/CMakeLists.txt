part(optimize SEQUENTIAL
  FILES catalog.cpp decay.cpp layers.cpp learning_rate.cpp moments.cpp optimizer.cpp schedules.cpp step_counts.cpp
  FAST adam.cpp lamb.cpp lars.cpp sgd.cpp
  USES base layout
  TESTS layerwise_test.cpp learning_rate_test.cpp optimize_test.cpp step_counts_test.cpp)

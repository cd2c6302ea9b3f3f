# An experiment as a person writes it: its keys, what was asked for where, recipes, and the example.
part(experiment SEQUENTIAL
  FILES alternatives.cpp batches.cpp collected.cpp example.cpp guesses.cpp keys.cpp method_settings.cpp read.cpp recipes.cpp scaled_momentum.cpp
    top_settings.cpp wishes.cpp
  USES base comm launch optimize methods
  TESTS method_settings_test.cpp batches_test.cpp read_test.cpp scaled_momentum_test.cpp threads_test.cpp)

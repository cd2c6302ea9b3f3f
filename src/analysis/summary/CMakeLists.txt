# What runs and measured commands are shown as: text, JSON, CSV, HDF5 for perun, a timeline, TensorBoard.
part(summary SEQUENTIAL
  COLD array_file.cpp attempts.cpp beside.cpp endings.cpp energy_text.cpp event_file.cpp measure_fields.cpp
    live_view.cpp measure_parts.cpp measure_text.cpp perun.cpp quality.cpp run_text.cpp runs_list.cpp saving_text.cpp summary.cpp
    tensorboard.cpp timeline.cpp told.cpp training.cpp training_json.cpp whole_training.cpp
  USES run base energy importers launch measure meter simulate store terminal
  TESTS beside_test.cpp endings_test.cpp energy_text_test.cpp
    perun_test.cpp random_logs_test.cpp timeline_test.cpp told_test.cpp whole_training_test.cpp)

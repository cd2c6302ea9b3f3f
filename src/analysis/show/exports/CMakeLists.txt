# A run for other programs: JSON, CSV, HDF5 for perun, a timeline, TensorBoard.
part(exports SEQUENTIAL
  COLD array_file.cpp event_file.cpp measure_fields.cpp perun.cpp tensorboard.cpp timeline.cpp training_json.cpp
  USES run base energy importers measure store summary
  TESTS perun_test.cpp timeline_test.cpp)

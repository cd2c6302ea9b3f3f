# What the terminal shows of runs and measured commands.
part(summary SEQUENTIAL
  COLD attempts.cpp beside.cpp endings.cpp energy_text.cpp live_view.cpp many_nodes.cpp measure_parts.cpp measure_text.cpp
    quality.cpp run_text.cpp runs_list.cpp saving_text.cpp summary.cpp told.cpp trained_weights.cpp training.cpp
    list_fields.cpp total_text.cpp trace_text.cpp
  USES run base energy importers launch measure meter simulate store terminal
  TESTS attempts_test.cpp beside_test.cpp endings_test.cpp energy_text_test.cpp many_nodes_test.cpp random_logs_test.cpp
    runs_total_test.cpp told_test.cpp trace_text_test.cpp)

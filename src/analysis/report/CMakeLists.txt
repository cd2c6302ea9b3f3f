part(report SEQUENTIAL
  FILES advice.cpp answer.cpp bootstrap.cpp caveats.cpp chance.cpp findings.cpp comparison.cpp cost.cpp coverage.cpp decimal.cpp derived.cpp difference.cpp energy_curve.cpp energy_line.cpp gnuplot.cpp
        hardware.cpp html.cpp inputs.cpp intensity.cpp json.cpp maps.cpp moments.cpp node_model.cpp onset.cpp page.cpp point.cpp predictions.cpp profile.cpp power_section.cpp published_section.cpp
        ranks.cpp ranks_section.cpp regression.cpp relation.cpp runs_section.cpp scaling.cpp stages_section.cpp staleness_section.cpp study_csv.cpp study_page.cpp
        target.cpp target_answer.cpp target_section.cpp tidy.cpp units.cpp uses.cpp uses_section.cpp whole_node.cpp words.cpp write_page.cpp
  USES base store tables terminal
  TESTS answer_test.cpp bootstrap_test.cpp chance_test.cpp findings_test.cpp comparison_test.cpp decimal_test.cpp difference_test.cpp maps_test.cpp moments_test.cpp
        gnuplot_test.cpp html_test.cpp onset_test.cpp predictions_test.cpp profile_test.cpp published_section_test.cpp published_test.cpp regression_test.cpp strd_test.cpp
        study_csv_test.cpp study_page_test.cpp target_test.cpp tidy_test.cpp units_test.cpp uses_test.cpp whole_node_test.cpp
  RELEASE_TESTS advice_test.cpp coverage_test.cpp ranks_test.cpp study_trials_test.cpp)
# Only sources of its own include them, so nobody else is compiled again for them.
target_link_libraries(report PRIVATE statistics)

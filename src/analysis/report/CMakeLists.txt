part(report SEQUENTIAL
  FILES bootstrap.cpp chance.cpp comparison.cpp coverage.cpp decimal.cpp derived.cpp difference.cpp
    energy_curve.cpp energy_line.cpp gnuplot.cpp intensity.cpp maps.cpp moments.cpp node_model.cpp
    onset.cpp point.cpp profile.cpp ranks.cpp regression.cpp scaling.cpp study_csv.cpp
    target.cpp tidy.cpp whole_node.cpp
  COLD advice.cpp answer.cpp caveats.cpp cost.cpp findings.cpp hardware.cpp html.cpp inputs.cpp
    page.cpp plot.cpp power_section.cpp predictions.cpp published_section.cpp ranks_section.cpp runs_section.cpp
    saving_section.cpp stages_section.cpp staleness_section.cpp study_page.cpp svg.cpp target_section.cpp
    units.cpp uses.cpp uses_section.cpp words.cpp write_page.cpp
  USES base store tables terminal
  TESTS answer_test.cpp bootstrap_test.cpp chance_test.cpp findings_test.cpp comparison_test.cpp decimal_test.cpp difference_test.cpp maps_test.cpp moments_test.cpp
        gnuplot_test.cpp html_test.cpp onset_test.cpp predictions_test.cpp profile_test.cpp published_section_test.cpp published_test.cpp regression_test.cpp strd_test.cpp
        study_csv_test.cpp study_page_test.cpp svg_test.cpp target_test.cpp tidy_test.cpp units_test.cpp uses_test.cpp whole_node_test.cpp
  RELEASE_TESTS advice_test.cpp coverage_test.cpp ranks_test.cpp study_trials_test.cpp)
# Only sources of its own include them, so nobody else is compiled again for them.
target_link_libraries(report PRIVATE statistics)
hides_programs(report_test)

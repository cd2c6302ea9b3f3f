# Arithmetic on readings: energy between two moments, its uncertainty, totals, figures of a study.
# The readers of logs stay apart, or the meter's shared library would get the reader of workbooks with
# them. The static Expat of Debian 13 cannot go into a shared library.
set_source_files_properties(logged_meter.cpp wall.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
part(energy BUSY SEQUENTIAL
  FILES account.cpp check_power.cpp checked_source.cpp condense.cpp curve.cpp counter.cpp
    counter_losses.cpp counting.cpp cross_check.cpp figures.cpp gpu_use.cpp
    reading.cpp study.cpp timing.cpp total.cpp logged_meter.cpp wall.cpp
  FAST integrate.cpp integrate_counter.cpp integrate_power.cpp pieces.cpp plausible.cpp points.cpp
  USES base tables
  TESTS account_test.cpp condense_test.cpp contradictions_test.cpp counter_test.cpp cross_check_test.cpp figures_test.cpp
    faulty_machines_test.cpp plausible_test.cpp properties_test.cpp reading_test.cpp regions_test.cpp
    study_test.cpp timing_test.cpp totals_test.cpp
    uncertainty_test.cpp wall_test.cpp)
fuzz(wall_meter FILE ../testing/wall_fuzz.cpp USES energy)

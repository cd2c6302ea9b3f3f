# Weather: files of fields, the states made of them, and what is prepared. Alone with the libraries
# for its files.
part(weather SEQUENTIAL
  FILES axes.cpp classic_netcdf.cpp fourcastnet.cpp joined.cpp netcdf.cpp netcdf_file.cpp new_folder.cpp npy.cpp
    packaged_weather.cpp positioned_file.cpp series.cpp series_folder.cpp series_index.cpp
    time_text.cpp weather_files.cpp
  FAST standard.cpp survey.cpp weather.cpp
  USES base
  TESTS ../testing/made_files.cpp ../testing/made_weather.cpp axes_test.cpp netcdf_test.cpp new_folder_test.cpp npy_test.cpp packaged_weather_test.cpp
    series_test.cpp time_text_test.cpp valid_times_test.cpp weather_test.cpp years_test.cpp)
target_link_libraries(weather PRIVATE weather_formats)
if(TARGET weather_test)
  target_link_libraries(weather_test weather_formats)
  add_executable(weather_sharing_test weather_sharing_test.cpp ../testing/made_files.cpp ../testing/made_weather.cpp)
  target_link_libraries(weather_sharing_test weather weather_formats GTest::gmock GTest::gtest_main)
  part_headers(weather_sharing_test "" TRUE)
  unit_tests(weather_sharing_test weather)
endif()
fuzz(weather_text FILE ../testing/weather_text_fuzz.cpp USES weather)
fuzz(netcdf FILE ../testing/netcdf_fuzz.cpp USES weather weather_formats)
if(TARGET fuzz_netcdf)
  target_sources(fuzz_netcdf PRIVATE ../testing/made_weather.cpp)
endif()

if(PARAJOULE_PROGRAM)  # the libraries for other programs read no such files
  set(toml toml.cpp toml_library.cpp toml_string.cpp toml_table.cpp)
endif()
# Compiled one by one, so that a library for other programs links only those that it calls.
set(system archive_views.cpp descriptor.cpp detach.cpp host_list.cpp hub.cpp isolated.cpp json.cpp packaged.cpp
  find_files.cpp process.cpp secrets.cpp setting_texts.cpp shared_library.cpp upgrade_settings.cpp)
set_source_files_properties(${system} toml_library.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
set_property(SOURCE packaged.cpp PROPERTY COMPILE_DEFINITIONS "PARAJOULE_CONDA=\"${PARAJOULE_CONDA}\"")
# clang refuses to clone a function that a neighbour in the unity build has called before.
set_source_files_properties(loops.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
part(base SEQUENTIAL
  FILES archive.cpp encoding.cpp environment.cpp error.cpp file_kind.cpp
    nearest.cpp option_text.cpp plain_file.cpp settings.cpp shell.cpp text.cpp ${toml} utf8.cpp
    time_format.cpp vector.cpp ${system}
  FAST host_cast.cpp host_elements.cpp host_operations.cpp loops.cpp seed.cpp
  LINKS ${CMAKE_DL_LIBS} Iconv::Iconv
  TESTS archive_test.cpp encoding_test.cpp error_test.cpp file_kind_test.cpp host_operations_test.cpp narrow_test.cpp
    nearest_test.cpp plain_file_test.cpp quantity_test.cpp seed_test.cpp settings_test.cpp shell_test.cpp text_test.cpp
    toml_test.cpp utf8_test.cpp vector_test.cpp fnv_test.cpp upgrade_settings_test.cpp
    isolated_test.cpp packaged_test.cpp process_test.cpp secrets_test.cpp shared_library_test.cpp)
fuzz(settings FILE testing/settings_fuzz.cpp USES base)
# Each installed program links this. Nothing refers to its code, so an archive would not do.
add_library(unprivileged OBJECT unprivileged.cpp)
target_compile_options(unprivileged PRIVATE -Wall -Wextra -Werror)
set_target_properties(unprivileged PROPERTIES UNITY_BUILD OFF)

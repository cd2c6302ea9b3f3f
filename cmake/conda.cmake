# PARAJOULE_CONDA is the conda environment that the compiler belongs to, or empty. Libraries come
# from there, and the programs look there for what they start and read: src/base/packaged.h.
# PARAJOULE_PACKAGES is that folder or /usr, for the tests.
file(REAL_PATH ${CMAKE_CXX_COMPILER} conda)
get_filename_component(conda ${conda}/../.. ABSOLUTE)
if(EXISTS ${conda}/conda-meta)
  set(PARAJOULE_PACKAGES ${conda})
  list(APPEND CMAKE_PREFIX_PATH ${conda})
else()
  set(PARAJOULE_PACKAGES /usr)
  set(conda "")
endif()
set(PARAJOULE_CONDA "${conda}" CACHE INTERNAL "")

# hides_programs(TEST): for a test that removes programs from PATH, and must not find them elsewhere.
function(hides_programs test)
  if(TEST ${test})
    set_property(TEST ${test} APPEND PROPERTY ENVIRONMENT PARAJOULE_CONDA=)
  endif()
endfunction()

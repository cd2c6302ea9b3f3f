# The build of `pip install`, which pyproject.toml starts. In the wheel, the libraries lie where
# python/parajoule looks for them, the program and its data as after `cmake --install`.

# A login node has many cores, and little memory for each user. A compiler takes up to 1.5 GB.
execute_process(COMMAND env -u OMP_NUM_THREADS -u OMP_THREAD_LIMIT nproc
  OUTPUT_VARIABLE jobs OUTPUT_STRIP_TRAILING_WHITESPACE)
cmake_host_system_information(RESULT megabytes QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR fitting "1 + ${megabytes} / 2000")
foreach(most 8 ${fitting})
  if(jobs GREATER most)
    set(jobs ${most})
  endif()
endforeach()
if(jobs AND NOT DEFINED ENV{CMAKE_BUILD_PARALLEL_LEVEL})
  set_property(GLOBAL PROPERTY JOB_POOLS compilers=${jobs})
  set(CMAKE_JOB_POOL_COMPILE compilers)
endif()

# Without the pinned libraries, installed ones serve. If some of those are missing too, the build
# fails, because pip would hide a warning.
if(PARAJOULE_PROGRAM)
  include(pinned)
endif()
if(PARAJOULE_PROGRAM AND NOT PINNED)
  set(missing "")
  foreach(header sqlite3.h expat.h zlib.h toml++/toml.h CLI/App.hpp
      boost/math/distributions/non_central_t.hpp eigen3/Eigen/Dense fmt/format.h nlohmann/json.hpp
      rapidjson/reader.h)
    find_path(found ${header} NO_CACHE)
    if(NOT found)
      list(APPEND missing ${header})
    endif()
    unset(found)
  endforeach()
  list(JOIN missing ", " missing)
  if(missing)
    string(REPLACE "\n" "\n   " reasons "${PINNED_FAILURE}")
    message(FATAL_ERROR " Parajoule's commands need libraries from conda-forge, which were not downloaded:\n"
      "   ${reasons}\n"
      " Do one of these, and install again:\n"
      " - Name your mirror, proxy or certificates in ~/.condarc, or set CONDA_CHANNEL_ALIAS, https_proxy or SSL_CERT_FILE.\n"
      " - Run `pip wheel .` on a machine with a network, and install that wheel here.\n"
      " - Install the libraries that have these headers: ${missing}.\n"
      " - Set PARAJOULE_PYTHON_ONLY=1 to get the Python package without the commands.")
  endif()
  message(STATUS "building with installed libraries; not downloaded: ${PINNED_FAILURE}")
endif()

function(wheel)
  add_custom_target(wheel DEPENDS parajoule_meter parajoule_method)
  install(TARGETS parajoule_meter parajoule_method
    LIBRARY DESTINATION parajoule.libs COMPONENT wheel NAMELINK_SKIP)
  if(NOT PARAJOULE_PROGRAM)
    install(PROGRAMS cmake/without_program RENAME parajoule
      DESTINATION ${SKBUILD_SCRIPTS_DIR} COMPONENT wheel)
    return()
  endif()
  add_dependencies(wheel parajoule)
  install(PROGRAMS $<TARGET_FILE:parajoule> DESTINATION ${SKBUILD_SCRIPTS_DIR} COMPONENT wheel)
  set(share ${SKBUILD_DATA_DIR}/share/parajoule)
  install(DIRECTORY models machines published DESTINATION ${share} COMPONENT wheel)
  install(FILES docs/experiment.md DESTINATION ${share}/docs COMPONENT wheel)
  install(FILES examples/experiment.toml DESTINATION ${share}/examples COMPONENT wheel)
  if(NOT PINNED)
    return()
  endif()
  install(DIRECTORY ${PINNED}/licenses DESTINATION ${share} COMPONENT wheel)
  # They are below share, because `pip install --target` drops a folder lib.
  foreach(library ${EXPAT_ARCHIVE} ${SQLITE_ARCHIVE})
    cmake_path(GET library FILENAME name)
    file(REAL_PATH ${library} file)
    install(PROGRAMS ${file} RENAME ${name} DESTINATION ${share}/lib COMPONENT wheel)
  endforeach()
  # The second path is that within the wheel, for auditwheel and uv's links. Unlike a RUNPATH, an
  # RPATH comes before the LD_LIBRARY_PATH of a cluster's modules.
  set_target_properties(parajoule PROPERTIES BUILD_WITH_INSTALL_RPATH ON
    INSTALL_RPATH "$ORIGIN/../share/parajoule/lib;$ORIGIN/../data/share/parajoule/lib")
  target_link_options(parajoule PRIVATE -Wl,--disable-new-dtags)
endfunction()

# What `pip install` puts into the wheel; pyproject.toml calls it. The libraries lie where
# python/parajoule looks for them, the program and its data as after `cmake --install`.

# program_packages(LACKS): headers of the packages that only the program needs and that are not there.
# Without them, pip installs a `parajoule` that says how to get the program.
function(program_packages result)
  set(lacks "")
  foreach(header sqlite3.h minizip/unzip.h expat.h zlib.h toml++/toml.h CLI/App.hpp
      boost/context/detail/fcontext.hpp boost/math/distributions/non_central_t.hpp
      eigen3/Eigen/Dense fmt/format.h nlohmann/json.hpp)
    find_path(found ${header} NO_CACHE)
    if(NOT found)
      list(APPEND lacks ${header})
    endif()
    unset(found)
  endforeach()
  set(${result} "${lacks}" PARENT_SCOPE)
endfunction()

function(wheel)
  add_custom_target(wheel DEPENDS parajoule_meter parajoule_method)
  install(TARGETS parajoule_meter parajoule_method
    LIBRARY DESTINATION parajoule.libs COMPONENT wheel NAMELINK_SKIP)
  if(PARAJOULE_PROGRAM)
    add_dependencies(wheel parajoule)
    install(PROGRAMS $<TARGET_FILE:parajoule> DESTINATION ${SKBUILD_SCRIPTS_DIR} COMPONENT wheel)
    install(DIRECTORY models machines published
      DESTINATION ${SKBUILD_DATA_DIR}/share/parajoule COMPONENT wheel)
  else()
    configure_file(cmake/without_program.in without_program/parajoule @ONLY)
    install(PROGRAMS ${PROJECT_BINARY_DIR}/without_program/parajoule
      DESTINATION ${SKBUILD_SCRIPTS_DIR} COMPONENT wheel)
  endif()
endfunction()

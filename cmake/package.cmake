# `cpack` in the build folder makes a Debian package of what `cmake --install` installs. What it links
# to is found out by dpkg-shlibdeps; the rest is what its programs start or read.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME parajoule)
set(CPACK_PACKAGE_VENDOR Parajoule)
set(CPACK_PACKAGE_CONTACT "Parajoule maintainers <maintainers@parajoule.invalid>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY
  "train neural networks in parallel by published methods, and meter energy")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION science)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_DEPENDS "openmpi-bin, libopenblas0-pthread, libucx0, tzdata")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "dataset-fashion-mnist, gnuplot-nox, python3")
set(CPACK_DEBIAN_PACKAGE_SUGGESTS "python3-torch")

# A compiler that is newer than the system has a newer libstdc++, which goes with the programs. Linked
# statically, it would be a second one beside that of libtorch.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so.6
  OUTPUT_VARIABLE standard_library OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH ${standard_library} standard_library)
if(NOT PARAJOULE_CONDA AND NOT standard_library MATCHES "^(/usr)?/lib")
  install(FILES ${standard_library} RENAME libstdc++.so.6 DESTINATION lib/parajoule)
  set_property(TARGET parajoule-train parajoule-hosts APPEND PROPERTY INSTALL_RPATH $ORIGIN/../../lib/parajoule)
endif()
# To make room for another RPATH, CMake would add empty entries, which mean the current folder.
set_target_properties(parajoule-train parajoule-hosts PROPERTIES
  BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON)

# Python of the system looks here.
install(DIRECTORY python/parajoule DESTINATION lib/python3/dist-packages COMPONENT debian
  EXCLUDE_FROM_ALL FILES_MATCHING PATTERN *.py)
set(CPACK_INSTALL_CMAKE_PROJECTS
  "${PROJECT_BINARY_DIR};parajoule;ALL;/;${PROJECT_BINARY_DIR};parajoule;debian;/")
include(CPack)

# The libraries that `pip install` builds with. conda_download.py gets them from conda-forge or the
# user's mirror, and they are unpacked into PINNED, a folder of the build with include/ and lib/.
# If one cannot be had, PINNED is unset and PINNED_FAILURE says why.

set(PINNED ${PROJECT_BINARY_DIR}/pinned)
set(downloads ${PROJECT_BINARY_DIR}/downloads)

# pinned(PLATFORM NAME VERSION BUILD SHA256 PATTERN...): the build needs these files of the package.
macro(pinned platform name version build sha256)
  set(package ${name}-${version}-${build})
  if(NOT EXISTS ${PINNED}/${package}.conda.done)
    list(APPEND wanted_packages ${package})
    list(APPEND wanted_pins ${platform}/${package}.conda=${sha256})
    set(patterns_of_${package} ${ARGN})
  endif()
endmacro()

# A package is a zip file of two archives. Either of them may have the licence; SQLite has none.
function(unpack_pinned package)
  set(parts ${downloads}/${package})
  file(ARCHIVE_EXTRACT INPUT ${parts}.conda DESTINATION ${parts})
  foreach(part info pkg)
    execute_process(COMMAND ${CMAKE_COMMAND} -E tar xf ${part}-${package}.tar.zst info/licenses
      WORKING_DIRECTORY ${parts} ERROR_QUIET)
  endforeach()
  if(EXISTS ${parts}/info/licenses)
    file(COPY ${parts}/info/licenses/ DESTINATION ${PINNED}/licenses/${package})
  endif()
  file(ARCHIVE_EXTRACT INPUT ${parts}/pkg-${package}.tar.zst DESTINATION ${PINNED}
    PATTERNS ${patterns_of_${package}})
  file(TOUCH ${PINNED}/${package}.conda.done)
endfunction()

# Headers serve every processor.
pinned(linux-64 cli11 2.3.2 hcb278e6_0
  f09e9475cf23580c8b66a19d789b17defe42d926a92162343b9a7b2a1c2fbb92 include)
pinned(linux-64 eigen 3.4.0 h54a6638_2
  a627704a4dc57459dbcdec8296c3f7f1801e53d441b7cadb56a2caa57920a5b3 include)
pinned(linux-64 expat 2.8.5 hd2095e1_0
  c18c5196847fbf5ba3653f13664bf1a57c87aaa063b87d77c246e3b040aa1963 include)
pinned(linux-64 fmt 12.1.0 h76c4fd7_1
  25d14a197601fdd616f2e501431b52887e69b31e7defbc1679381d718357ceb7 include)
pinned(linux-64 nlohmann_json 3.11.3 he02047a_1
  ce4bcced4f8eea71b7cac8bc3daac097abf7a5792f278cd811dedada199500c1 include)
pinned(linux-64 rapidjson 1.1.0.post20250205 h54a6638_0
  6f56a91c14ca82f7df65adeedbcd45d6496baa34535c231e18c5cc45ba284821 include)
pinned(linux-64 tomlplusplus 3.3.0 hcb278e6_0
  c731301896e33e177f0a9fed1867fa620072fb2598196fce1a4f6776e80f0b5c include)
pinned(noarch libboost-headers 1.90.0 h707e725_3
  ca00a55588bd34d7cb8b5ffa9ad535bf3a1e16a88fea6b5fb98a22e76e69b673 include/boost/math)

# These binaries need only glibc 2.17. SQLite's are the builds without ICU.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  pinned(linux-64 libexpat 2.8.5 hd2095e1_0
    6de73033a7c5f712c9c5a54124e4581e025691029835e5bceaf10a333a7e7bc0 lib)
  pinned(linux-64 libsqlite 3.53.4 h0737f62_1
    35c05bd0adfaf6fcac01fc3a42214e4e2a44e32f7ce2c77ddae419522c3c328d include lib)
  pinned(linux-64 zlib 1.3.2 h25fd6f3_3
    16080a1c7724f7d25727cdc23c7658e0cec2db52448c1dc0c33467ee2c6e1c62 include lib/libz.a)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  pinned(linux-aarch64 libexpat 2.8.5 h4154aff_0
    d155b9ee74abac0865095a66ebb008be967937a6deea6e7666ba01ead4a155fc lib)
  pinned(linux-aarch64 libsqlite 3.51.2 h022381a_0
    22d51ca175abb6792bb31a67c8d13d55de04a1140500fb82629f6fb77e1d28df include lib)
  pinned(linux-aarch64 zlib 1.3.2 hdc9db2a_3
    3f3c296477cf26474660942f4d8ec104a8eee2cb1abc7c5bfec9ac1102c66451 include lib/libz.a)
else()
  set(PINNED_FAILURE "none is pinned for ${CMAKE_SYSTEM_PROCESSOR}")
  unset(PINNED)
  return()
endif()

if(wanted_pins)
  execute_process(
    COMMAND ${Python_EXECUTABLE} -B ${CMAKE_CURRENT_LIST_DIR}/conda_download.py ${downloads} ${wanted_pins}
    RESULT_VARIABLE status ERROR_VARIABLE PINNED_FAILURE ERROR_STRIP_TRAILING_WHITESPACE)
  if(NOT status EQUAL 0)
    if(NOT PINNED_FAILURE)
      set(PINNED_FAILURE "conda_download.py: ${status}")
    endif()
    unset(PINNED)
    return()
  endif()
endif()
foreach(package IN LISTS wanted_packages)
  unpack_pinned(${package})
endforeach()

# JSON's two literals, which we do not use, would instantiate its parser in every translation unit.
# That takes about a second each time.
set(json_header ${PINNED}/include/nlohmann/json.hpp)
file(READ ${json_header} with_literals)
string(REGEX REPLACE "\n{\n    return nlohmann::json::(parse|json_pointer)[^\n]*\n}" "\n= delete;"
  without_literals "${with_literals}")
if(NOT without_literals STREQUAL with_literals)
  file(WRITE ${json_header} "${without_literals}")
endif()

# These variables take the place of the searches in dependencies.cmake.
foreach(library BOOST_MATH EXPAT FMT JSON RAPIDJSON SQLITE ZLIB)
  set(${library}_INCLUDE ${PINNED}/include)
endforeach()
set(EIGEN_INCLUDE ${PINNED}/include/eigen3)
set(ZLIB_ARCHIVE ${PINNED}/lib/libz.a)
set(EXPAT_ARCHIVE ${PINNED}/lib/libexpat.so.1)
set(SQLITE_ARCHIVE ${PINNED}/lib/libsqlite3.so.0)

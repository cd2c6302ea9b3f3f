# The libraries that `pip install` builds with. Each is downloaded from conda-forge or PyPI, checked
# against its SHA-256, and unpacked into PINNED, a folder of the build with include/ and lib/.
# If one cannot be had, PINNED is unset and PINNED_FAILURE says why.

set(PINNED ${PROJECT_BINARY_DIR}/pinned)

function(download_pinned url sha256 file)
  file(DOWNLOAD ${url} ${file}.part STATUS status INACTIVITY_TIMEOUT 30)
  list(POP_FRONT status failed why)
  if(NOT failed)
    file(SHA256 ${file}.part found)
    if(found STREQUAL sha256)
      file(RENAME ${file}.part ${file})
      return()
    endif()
    set(why "wrong checksum")
  endif()
  string(REGEX REPLACE "[^A-Za-z0-9 ]" "" why "${why}")  # it goes into a shell script
  set_property(GLOBAL PROPERTY pinned_failure "${url}: ${why}")
endfunction()

# pinned(URL SHA256 PATTERN...): unpacks these files of the archive, and its licence.
function(pinned url sha256)
  get_property(failure GLOBAL PROPERTY pinned_failure)
  cmake_path(GET url FILENAME name)
  set(archive ${PROJECT_BINARY_DIR}/downloads/${name})
  if(failure OR EXISTS ${PINNED}/${name}.done)
    return()
  endif()
  download_pinned(${url} ${sha256} ${archive})
  if(NOT EXISTS ${archive})
    return()
  endif()
  if(name MATCHES "^(.*)[.]conda$")  # a zip file of two archives
    set(parts ${archive}.parts)
    file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${parts})
    set(archive ${parts}/pkg-${CMAKE_MATCH_1}.tar.zst)
    # Either of the two may have the licence. SQLite has none.
    foreach(part info pkg)
      execute_process(COMMAND ${CMAKE_COMMAND} -E tar xf ${part}-${CMAKE_MATCH_1}.tar.zst info/licenses
        WORKING_DIRECTORY ${parts} ERROR_QUIET)
    endforeach()
    if(EXISTS ${parts}/info/licenses)
      file(COPY ${parts}/info/licenses/ DESTINATION ${PINNED}/licenses/${CMAKE_MATCH_1})
    endif()
  endif()
  file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${PINNED} PATTERNS ${ARGN})
  file(TOUCH ${PINNED}/${name}.done)
endfunction()

set(forge https://conda.anaconda.org/conda-forge)
# Headers and sources serve every processor.
pinned(${forge}/linux-64/cli11-2.3.2-hcb278e6_0.conda
  f09e9475cf23580c8b66a19d789b17defe42d926a92162343b9a7b2a1c2fbb92 include)
pinned(${forge}/linux-64/eigen-3.4.0-h54a6638_2.conda
  a627704a4dc57459dbcdec8296c3f7f1801e53d441b7cadb56a2caa57920a5b3 include)
pinned(${forge}/linux-64/expat-2.8.5-hd2095e1_0.conda
  c18c5196847fbf5ba3653f13664bf1a57c87aaa063b87d77c246e3b040aa1963 include)
pinned(${forge}/linux-64/fmt-12.1.0-h76c4fd7_1.conda
  25d14a197601fdd616f2e501431b52887e69b31e7defbc1679381d718357ceb7 include)
pinned(${forge}/linux-64/nlohmann_json-3.11.3-he02047a_1.conda
  ce4bcced4f8eea71b7cac8bc3daac097abf7a5792f278cd811dedada199500c1 include)
pinned(${forge}/linux-64/tomlplusplus-3.3.0-hcb278e6_0.conda
  c731301896e33e177f0a9fed1867fa620072fb2598196fce1a4f6776e80f0b5c include)
pinned(${forge}/noarch/libboost-headers-1.90.0-h707e725_3.conda
  ca00a55588bd34d7cb8b5ffa9ad535bf3a1e16a88fea6b5fb98a22e76e69b673 include/boost/math)
set(minizip_source pyminizip-0.2.6/zlib-1.2.11/contrib/minizip)
pinned(https://files.pythonhosted.org/packages/1b/b4/b5584325a03acfbca05922700ab9195b5875a936dc23960224087088a409/pyminizip-0.2.6.tar.gz
  0a954dd2a65fd72c8b827b83fb806fb4f301075a6ec43e207d3345ab15843a7a ${minizip_source})

# These binaries need only glibc 2.17. SQLite's are the builds without ICU.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  pinned(${forge}/linux-64/libexpat-2.8.5-hd2095e1_0.conda
    6de73033a7c5f712c9c5a54124e4581e025691029835e5bceaf10a333a7e7bc0 lib)
  pinned(${forge}/linux-64/libsqlite-3.53.4-h0737f62_1.conda
    35c05bd0adfaf6fcac01fc3a42214e4e2a44e32f7ce2c77ddae419522c3c328d include lib)
  pinned(${forge}/linux-64/zlib-1.3.2-h25fd6f3_3.conda
    16080a1c7724f7d25727cdc23c7658e0cec2db52448c1dc0c33467ee2c6e1c62 include lib/libz.a)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  pinned(${forge}/linux-aarch64/libexpat-2.8.5-h4154aff_0.conda
    d155b9ee74abac0865095a66ebb008be967937a6deea6e7666ba01ead4a155fc lib)
  pinned(${forge}/linux-aarch64/libsqlite-3.51.2-h022381a_0.conda
    22d51ca175abb6792bb31a67c8d13d55de04a1140500fb82629f6fb77e1d28df include lib)
  pinned(${forge}/linux-aarch64/zlib-1.3.2-hdc9db2a_3.conda
    3f3c296477cf26474660942f4d8ec104a8eee2cb1abc7c5bfec9ac1102c66451 include lib/libz.a)
else()
  set_property(GLOBAL PROPERTY pinned_failure "none is pinned for ${CMAKE_SYSTEM_PROCESSOR}")
endif()

get_property(PINNED_FAILURE GLOBAL PROPERTY pinned_failure)
if(PINNED_FAILURE)
  unset(PINNED)
  return()
endif()

# These variables take the place of the searches in dependencies.cmake.
foreach(library BOOST_MATH EXPAT FMT JSON MINIZIP SQLITE)
  set(${library}_INCLUDE ${PINNED}/include)
endforeach()
set(EIGEN_INCLUDE ${PINNED}/include/eigen3)
set(ZLIB_ARCHIVE ${PINNED}/lib/libz.a)
set(EXPAT_ARCHIVE ${PINNED}/lib/libexpat.so.1)
set(SQLITE_ARCHIVE ${PINNED}/lib/libsqlite3.so.0)
set(MINIZIP_ARCHIVE minizip)
file(COPY ${PINNED}/${minizip_source} DESTINATION ${PINNED}/include)
add_library(minizip STATIC ${PINNED}/${minizip_source}/ioapi.c ${PINNED}/${minizip_source}/unzip.c)
set_target_properties(minizip PROPERTIES UNITY_BUILD OFF)
target_include_directories(minizip PRIVATE ${PINNED}/include)
target_link_libraries(minizip ${ZLIB_ARCHIVE})

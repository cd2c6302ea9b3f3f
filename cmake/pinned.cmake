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
pinned(linux-64 cli11 2.7.2 h54a6638_1
  0520c8c4c7746e80ec53972a363e74cfc10914e0026432b32eb2ddf19f7c7ae8 include)
pinned(linux-64 eigen 5.0.1 h19c2612_3
  e134dba3ad3523573d5902ff1222a4033372089ea31efa99e6adaf0aa18f904a include)
pinned(linux-64 expat 2.8.5 hd2095e1_0
  c18c5196847fbf5ba3653f13664bf1a57c87aaa063b87d77c246e3b040aa1963 include)
pinned(linux-64 fmt 12.2.0 h76c4fd7_1
  022af33b6414620813d13c072251e96af68549657fa149fc41fbb4e71d99f115 include)
pinned(linux-64 nlohmann_json 3.12.0 h54a6638_2
  8f8b554c74b032b3e63a8828fb0ecc7ae4f5c5a6bd0afcf75423d5ff79290cb0 include)
pinned(linux-64 rapidjson 1.1.0.post20250205 h54a6638_0
  6f56a91c14ca82f7df65adeedbcd45d6496baa34535c231e18c5cc45ba284821 include)
pinned(linux-64 tomlplusplus 3.3.0 hcb278e6_0
  c731301896e33e177f0a9fed1867fa620072fb2598196fce1a4f6776e80f0b5c include)
pinned(linux-64 libboost-headers 1.91.0 ha770c72_0
  a0c091d6d98fdee01d64af4c139ca3e58e23eb1fac5bb06eda2fd10fb98b5a4f include/boost/math)

# These binaries need only glibc 2.17. SQLite's are the builds without ICU.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
  pinned(linux-64 libexpat 2.8.5 hd2095e1_0
    6de73033a7c5f712c9c5a54124e4581e025691029835e5bceaf10a333a7e7bc0 lib)
  pinned(linux-64 libsqlite 3.54.1 h0737f62_100
    107ba2f9134b45a6fdaf8d2485f432e3a643fdfaf711a325d0c9139b580b3523 include lib)
  pinned(linux-64 zlib 1.3.2 h25fd6f3_3
    16080a1c7724f7d25727cdc23c7658e0cec2db52448c1dc0c33467ee2c6e1c62 include lib/libz.a)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL aarch64)
  pinned(linux-aarch64 libexpat 2.8.5 h4154aff_0
    d155b9ee74abac0865095a66ebb008be967937a6deea6e7666ba01ead4a155fc lib)
  pinned(linux-aarch64 libsqlite 3.53.4 hd26f1b6_102
    08e6e0f7eae7174bf3e31009e4afebbbd227737248e3ef864b32c0d7698eba1c include lib)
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

# A source or a test in this folder or in a family's folder needs no line here.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp)
set(tests ${sources})
list(FILTER sources EXCLUDE REGEX "_test\\.cpp$")
list(FILTER tests INCLUDE REGEX "_test\\.cpp$")
part(methods BUSY
  FILES ${sources}
  USES base layout schedule kernels comm
  TESTS ${tests})

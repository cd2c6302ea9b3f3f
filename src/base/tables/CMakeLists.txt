# The one reader of tables and texts that people bring, whatever a spreadsheet made of them.
set(xml no_xml.cpp)
if(TARGET workbooks)
  set(xml xml.cpp zip.cpp)
endif()
part(tables SEQUENTIAL
  FILES cells.cpp clean.cpp head.cpp lines.cpp moment.cpp number.cpp sheet.cpp text.cpp workbook.cpp
    written_time.cpp ${xml}
  USES base LINKS $<TARGET_NAME_IF_EXISTS:workbooks>
  TESTS clean_test.cpp lines_test.cpp moment_test.cpp number_test.cpp workbook_test.cpp)
if(TARGET tables_test)  # It writes its workbooks with minizip.
  find_path(MINIZIP_INCLUDE minizip/zip.h REQUIRED)
  find_library(MINIZIP_ARCHIVE NAMES libminizip.a minizip NAMES_PER_DIR REQUIRED)
  target_include_directories(tables_test SYSTEM PRIVATE ${MINIZIP_INCLUDE})
  target_link_libraries(tables_test ${MINIZIP_ARCHIVE} ${ZLIB_ARCHIVE})
endif()
fuzz(table FILE ../testing/table_fuzz.cpp USES tables)

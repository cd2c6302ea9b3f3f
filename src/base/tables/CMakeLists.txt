# The one reader of tables and texts that people bring, whatever a spreadsheet made of them.
set(xml no_xml.cpp)
if(TARGET workbooks)
  set(xml xml.cpp)
endif()
part(tables SEQUENTIAL
  FILES clean.cpp head.cpp lines.cpp moment.cpp number.cpp sheet.cpp text.cpp workbook.cpp
    written_time.cpp ${xml}
  USES base LINKS $<TARGET_NAME_IF_EXISTS:workbooks>
  TESTS clean_test.cpp lines_test.cpp moment_test.cpp number_test.cpp workbook_test.cpp)
fuzz(table FILE ../testing/table_fuzz.cpp USES tables)

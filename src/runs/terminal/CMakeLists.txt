# What a person reads: tables, numbers with units, the live line of a terminal, files that are written whole.
part(terminal SEQUENTIAL
  COLD ending.cpp energy_unit.cpp fields.cpp full_screen.cpp live.cpp numbers.cpp output_file.cpp parse.cpp standing.cpp table.cpp terminal.cpp
       progress.cpp typed_period.cpp units.cpp
  USES base energy store
  TESTS ending_test.cpp fields_test.cpp live_test.cpp numbers_test.cpp output_file_test.cpp parse_test.cpp table_test.cpp terminal_test.cpp
        progress_test.cpp typed_period_test.cpp units_test.cpp)

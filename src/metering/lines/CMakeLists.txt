part(lines
  FILES region_files.cpp region_lines.cpp
  USES base store)

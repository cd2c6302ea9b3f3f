part(best SEQUENTIAL
  COLD output.cpp pipelines.cpp ranking.cpp
  USES base layout schedule planners methods terminal simulate)

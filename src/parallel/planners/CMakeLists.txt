part(planners SEQUENTIAL
  FAST dapple.cpp problem.cpp refine.cpp spp.cpp
  USES base schedule
  TESTS planners_test.cpp)

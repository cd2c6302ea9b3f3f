part(schedule SEQUENTIAL
  FILES catalog.cpp csv.cpp cuts.cpp schedule.cpp spikepipe.cpp timeline.cpp drawing.cpp
    orders/alternating.cpp orders/dapple_b.cpp orders/gpipe.cpp orders/interleaved.cpp
    orders/one_f_one_b.cpp orders/spp.cpp orders/zero_bubble.cpp
  USES base layout
  TESTS catalog_test.cpp csv_test.cpp cuts_test.cpp spikepipe_test.cpp)
fuzz(schedule FILE ../testing/schedule_fuzz.cpp USES schedule)

# What a sanitizer is told of fibers.
if(PARAJOULE_SANITIZE MATCHES address)
  set(announce announce_address.cpp)
elseif(PARAJOULE_SANITIZE MATCHES thread)
  set(announce announce_thread.cpp)
else()
  set(announce announce_nothing.cpp)
endif()

set(fiber fiber.cpp)
if(NOT TARGET boost_context)
  set(fiber fiber_ucontext.cpp)
endif()
part(virtual_time SEQUENTIAL
  FAST ${announce} circle.cpp costs.cpp ${fiber}
    kernel.cpp links.cpp messages.cpp operations.cpp overlap.cpp rounds.cpp seal.cpp stacks.cpp
    world.cpp
  USES base layout kernels comm
  LINKS $<TARGET_NAME_IF_EXISTS:boost_context>
  TESTS bodies_world_test.cpp cost_test.cpp message_cost_test.cpp overlap_test.cpp world_test.cpp
    $<TARGET_OBJECTS:comm_bodies>)

# What every world has to do, over threads and under mpirun.
shared_tests(comm_bodies bodies_test.cpp collective_bodies_test.cpp group_bodies_test.cpp
  message_bodies_test.cpp sum_bodies_test.cpp)
set(bodies $<TARGET_OBJECTS:comm_bodies>)

part(comm FAST
  FILES call.cpp codecs.cpp combine.cpp communicator.cpp desk.cpp failing.cpp group.cpp memory.cpp messages.cpp
    node.cpp note.cpp options.cpp script.cpp segment.cpp service_thread.cpp solo.cpp sum_binary_blocks.cpp sum_halving_doubling.cpp
    sum_hierarchical.cpp sum_ring.cpp sum_tree.cpp summands.cpp summing.cpp sums.cpp switchboard.cpp threads.cpp
    topology.cpp
  USES base
  TESTS ${bodies} codecs_test.cpp combine_test.cpp failure_test.cpp processes_test.cpp segment_test.cpp sums_test.cpp sums_traffic_test.cpp
    threads_test.cpp topology_test.cpp)

if(PARAJOULE_TESTS)
  add_executable(comm_stress_test threads_stress_test.cpp random_calls.cpp ${bodies})
  target_link_libraries(comm_stress_test comm GTest::gmock GTest::gtest_main)
  part_headers(comm_stress_test "" TRUE)
  add_test(NAME comm_stress_test COMMAND comm_stress_test)
  set_tests_properties(comm_stress_test PROPERTIES LABELS "comm;stress" TIMEOUT 180)
endif()

# Ranks as processes. Apart, so that what needs no OpenSSL links none.
if(NOT TARGET cluster_libraries)
  return()
endif()
part(comm_processes FILES settle.cpp USES comm)
part(comm_cluster
  FILES channel.cpp cluster.cpp coordinator.cpp member.cpp roster.cpp secret.cpp sockets.cpp ucx.cpp
    ucx_wire.cpp
  USES comm_processes
  LINKS cluster_libraries
  TESTS ${bodies} cluster_test.cpp secret_test.cpp)

# Apart, so that what needs no MPI links none.
if(NOT PARAJOULE_MPI)
  return()
endif()
part(comm_mpi FAST
  FILES mpi.cpp mpi_wire.cpp
  USES comm_processes
  LINKS mpi
  TESTS mpi_fault_test.cpp)
mpi_test(comm_mpi_bodies_test
  RANKS 2 3 4
  FILES mpi_test.cpp ${bodies}
  USES comm_mpi
  ARGUMENTS --ranks-per-node=1 --ranks-per-node=2
    --sum=ring --sum=halving_doubling --sum=binary_blocks --sum=tree --sum=hierarchical)
mpi_test(comm_mpi_large_test
  RANKS 2
  FILES mpi_large_test.cpp
  USES comm_mpi
  ARGUMENTS --ranks-per-node=1
  TIMEOUT 300
  LABELS stress)
if(PARAJOULE_TESTS)
  add_executable(comm_mpi_fault mpi_fault.cpp)
  target_link_libraries(comm_mpi_fault comm_mpi)
  add_dependencies(comm_mpi_test comm_mpi_fault)
  list(JOIN PARAJOULE_MPIRUN_OPTIONS " " options)
  where(comm_mpi_test MPIRUN "${PARAJOULE_MPIRUN} ${options}")
  where(comm_mpi_test MPI_FAULT $<TARGET_FILE:comm_mpi_fault>)
endif()

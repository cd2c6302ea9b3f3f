# What every world has to do, over threads and under mpirun.
shared_tests(comm_bodies bodies_test.cpp collective_bodies_test.cpp group_bodies_test.cpp
  message_bodies_test.cpp sum_bodies_test.cpp)
set(bodies $<TARGET_OBJECTS:comm_bodies>)

part(comm BUSY
  FILES collectives/call.cpp communicator.cpp ../testing/failing.cpp group.cpp shared_memory/memory.cpp messages.cpp
    shared_memory/node.cpp note.cpp options.cpp collectives/script.cpp shared_memory/segment.cpp solo.cpp collectives/sum_binary_blocks.cpp collectives/sum_halving_doubling.cpp
    collectives/sum_hierarchical.cpp collectives/sum_ring.cpp collectives/sum_tree.cpp collectives/summands.cpp collectives/summing.cpp collectives/sums.cpp switchboard.cpp threads.cpp
    collectives/topology.cpp hosts.cpp wait_graph.cpp
  FAST collectives/codecs.cpp collectives/combine.cpp
  USES base
  TESTS ${bodies} collectives/codecs_test.cpp collectives/combine_test.cpp failure_test.cpp processes_test.cpp shared_memory/segment_test.cpp collectives/sums_test.cpp collectives/sums_traffic_test.cpp
    threads_test.cpp collectives/topology_test.cpp shared_memory/rank_files_test.cpp
  NO_THREADS collectives/codecs_test.cpp collectives/combine_test.cpp collectives/topology_test.cpp
    shared_memory/segment_test.cpp shared_memory/rank_files_test.cpp)

if(PARAJOULE_TESTS)
  add_executable(comm_stress_test threads_stress_test.cpp ../testing/random_calls.cpp ${bodies})
  target_link_libraries(comm_stress_test comm GTest::gmock GTest::gtest_main)
  part_headers(comm_stress_test "" TRUE)
  only_for_stress(comm_stress_test)
  add_test(NAME comm_stress_test COMMAND comm_stress_test)
  set_tests_properties(comm_stress_test PROPERTIES LABELS "comm;stress" TIMEOUT 180)
endif()

# CUDA and NCCL are looked up at run time.
part(comm_gpu SEQUENTIAL FILES gpu/cuda.cpp gpu/nccl.cpp gpu/nccl_setup.cpp gpu/nccl_stream.cpp
  gpu/staged.cpp USES comm LINKS ${CMAKE_DL_LIBS} TESTS gpu/nccl_setup_test.cpp)

# Ranks as processes. Apart, so that what needs no OpenSSL links none.
if(NOT TARGET cluster_libraries)
  return()
endif()
part(comm_processes FILES rendezvous/settle.cpp USES comm)
part(comm_cluster
  FILES rendezvous/channel.cpp rendezvous/cluster.cpp rendezvous/member.cpp rendezvous/secret.cpp rendezvous/sockets.cpp
    rendezvous/listener.cpp rendezvous/tls_stream.cpp transport/cluster_transport.cpp
    transport/tls_link.cpp transport/tls_transport.cpp transport/ucx_transport.cpp
  USES comm_processes
  LINKS cluster_libraries
  TESTS ${bodies} rendezvous/cluster_test.cpp rendezvous/secret_test.cpp transport/tls_link_test.cpp)

# Apart, so that what needs no MPI links none.
if(NOT PARAJOULE_MPI)
  return()
endif()
part(comm_mpi
  FILES transport/mpi.cpp
  USES comm_processes
  LINKS mpi
  TESTS transport/mpi_fault_test.cpp)
mpi_test(comm_mpi_bodies_test
  RANKS 3 2 4
  FILES transport/mpi_test.cpp ${bodies}
  USES comm_mpi
  ARGUMENTS --ranks-per-node=1 --ranks-per-node=2
    --sum=ring --sum=halving_doubling --sum=binary_blocks --sum=tree --sum=hierarchical)
mpi_test(comm_mpi_large_test
  RANKS 2
  FILES transport/mpi_large_test.cpp
  USES comm_mpi
  ARGUMENTS --ranks-per-node=1
  TIMEOUT 300
  LABELS stress)
if(PARAJOULE_TESTS)
  only_for_stress(comm_mpi_large_test)
  add_executable(comm_mpi_fault ../testing/mpi_fault.cpp)
  target_link_libraries(comm_mpi_fault comm_mpi)
  add_dependencies(comm_mpi_test comm_mpi_fault)
  list(JOIN PARAJOULE_MPIRUN_OPTIONS " " options)
  where(comm_mpi_test MPIRUN "${PARAJOULE_MPIRUN} ${options}")
  where(comm_mpi_test MPI_FAULT $<TARGET_FILE:comm_mpi_fault>)
endif()

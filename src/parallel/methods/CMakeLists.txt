part(methods FAST
  FILES
    gossip/adpsgd.cpp gossip/answering.cpp server/asp.cpp server/backup_workers.cpp local/biased_choice.cpp local/biased_local_sgd.cpp server/bsp.cpp
    catalog.cpp synchronous/coarse_sparse.cpp local/cocod_sgd.cpp local/daso.cpp local/daso_pace.cpp local/delayed_averaging.cpp gossip/dpsgd.cpp
    server/dssp.cpp server/easgd.cpp gossip/fenced.cpp gossip/gossip_methods.cpp gossip/gossip_pull.cpp gossip/gossip_push.cpp
    gossip/hierarchical_adpsgd.cpp local/hierarchical_parallel_sgd.cpp local/local_sgd.cpp synchronous/lsgd.cpp synchronous/merge.cpp gossip/noloco.cpp
    local/oldsgd.cpp synchronous/overlap.cpp local/overlap_local_sgd.cpp own_pace.cpp own_vector.cpp parts.cpp synchronous/pipe_sgd.cpp
    local/post_local_sgd.cpp gossip/prague.cpp gossip/prague_groups.cpp replicated.cpp rounds.cpp server/served.cpp
    server/served_methods.cpp server/server_log.cpp gossip/sgp.cpp server/ssp.cpp stages.cpp synchronous/synchronous.cpp worker.cpp
  USES base layout comm
  TESTS
    local/averaging_test.cpp local/biased_local_sgd_test.cpp synchronous/coarse_sparse_test.cpp
    local/daso_test.cpp failing_ranks_test.cpp local/hierarchical_parallel_sgd_test.cpp synchronous/lsgd_test.cpp
    synchronous/overlap_test.cpp synchronous/pipe_sgd_test.cpp gossip/prague_groups_test.cpp rounds_test.cpp stages_test.cpp method_test.cpp)

part(strategy FAST
  FILES
    adpsgd.cpp answering.cpp asp.cpp backup_workers.cpp biased_choice.cpp biased_local_sgd.cpp bsp.cpp
    catalog.cpp coarse_sparse.cpp cocod_sgd.cpp daso.cpp daso_pace.cpp delayed_averaging.cpp dpsgd.cpp
    dssp.cpp easgd.cpp fenced.cpp gossip_methods.cpp gossip_pull.cpp gossip_push.cpp
    hierarchical_adpsgd.cpp hierarchical_parallel_sgd.cpp local_sgd.cpp lsgd.cpp merge.cpp noloco.cpp
    oldsgd.cpp overlap.cpp overlap_local_sgd.cpp own_pace.cpp own_vector.cpp parts.cpp pipe_sgd.cpp
    post_local_sgd.cpp prague.cpp prague_groups.cpp replicated.cpp rounds.cpp served.cpp
    served_methods.cpp server_log.cpp sgp.cpp ssp.cpp stages.cpp synchronous.cpp worker.cpp
  USES base schedule comm
  TESTS
    averaging_test.cpp biased_local_sgd_test.cpp coarse_sparse_test.cpp
    daso_test.cpp failing_ranks_test.cpp hierarchical_parallel_sgd_test.cpp lsgd_test.cpp
    overlap_test.cpp pipe_sgd_test.cpp prague_groups_test.cpp rounds_test.cpp stages_test.cpp strategy_test.cpp)

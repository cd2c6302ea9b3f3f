# A record as one typed run, with the attribution of its time and energy, and its findings.
part(run SEQUENTIAL
  FILES attribution.cpp block_waits.cpp fold.cpp global_steps.cpp gpus.cpp load.cpp load_attribution.cpp load_nodes.cpp
    load_missing.cpp load_many_nodes.cpp load_node_sum.cpp load_standstill.cpp pipeline.cpp
    load_regions.cpp load_rows.cpp load_steady.cpp other_load.cpp power.cpp run.cpp load_simulation.cpp slow_ranks.cpp
    load_recurring.cpp projection.cpp verdict.cpp work.cpp
  COLD diagnose.cpp load_facts.cpp load_outcome.cpp load_ranks.cpp load_stages.cpp load_utilisation.cpp standstill.cpp
    diagnose_job.cpp job.cpp load_attempts.cpp load_recent.cpp load_stalls.cpp load_usage.cpp saving_claim.cpp wording.cpp
    diagnose_lines.cpp diagnose_loader.cpp diagnose_program.cpp load_program.cpp program.cpp recomputation.cpp remedies.cpp spread.cpp
    run_sum.cpp runs_total.cpp selection.cpp load_scores.cpp scores.cpp
    diagnose_trace.cpp load_trace.cpp trace_wording.cpp
  USES base energy measure meter saving statistics store terminal
  TESTS diagnose_test.cpp gpus_test.cpp join_test.cpp load_nodes_test.cpp load_test.cpp loader_remedy_test.cpp
    long_run_test.cpp merge_test.cpp other_load_test.cpp program_test.cpp random_clusters_test.cpp
    pipeline_test.cpp scores_test.cpp standstill_test.cpp
    several_nodes_test.cpp training_test.cpp verdict_test.cpp
  LONG RandomClustersStress.* RandomPipelinesStress.*)
fuzz(record FILE ../testing/record_fuzz.cpp USES run)

// What to do about each finding, in the terms of the program's framework.

#include <fmt/format.h>

#include "analysis/run/checks.h"

namespace parajoule::run {
namespace {

struct Remedy {
  std::string_view situation;
  std::string_view framework;  ///< as in `Setup`; empty for any
  std::string_view text;       ///< `{}` is filled in by the check.
};

/// The first row that fits is taken.
constexpr Remedy remedies[] = {
    {"evaluation of the training set", "", "set evaluate_training_set = false"},
    {"evaluation within epochs", "", "raise evaluate_every_steps"},
    {"evaluation", "trainer", "raise evaluation_batch_size, or use longer epochs"},
    {"evaluation", "transformers",
     "raise eval_steps (with eval_strategy=\"steps\"), or the batch size"},
    {"evaluation", "lightning", "raise check_val_every_n_epoch, or set limit_val_batches"},
    {"evaluation", "", "evaluate less often, or in larger batches"},
    {"evaluation on some ranks", "",
     "evaluate less often, or divide the evaluation among all ranks"},
    {"one evaluation", "", "evaluate on fewer samples, or in larger batches"},
    {"checkpoint", "trainer", "raise checkpoint_every_steps, or save to faster storage"},
    {"checkpoint", "transformers",
     "raise save_steps (with save_strategy=\"steps\"), or use a faster disk"},
    {"checkpoint", "", "save less often, or in the background"},
    {"one checkpoint", "", "save to faster storage"},
    {"data_wait", "trainer", "use more loader_threads, with a core for each"},
    {"data_wait", "transformers", "raise dataloader_num_workers, or prepare the data once"},
    {"data_wait", "", "use more num_workers if cores are free, or prepare the data once"},
    {"data_wait on some ranks", "", "load the data of {} faster: check its storage and cores"},
    {"simulated data_wait", "",
     "check start_seconds and the rates in the machine's [loading], and simulation.load_seconds"},
    {"loader has enough cores", "",
     "try larger batches, or faster storage if the data is not in memory"},
    {"loader lacks threads", "", "set loader_threads to about {}"},
    {"loader lacks cores", "", "give each rank about {}"},
    {"loader lacks cores and threads", "", "give each rank about {}, and leave out loader_threads"},
    {"between_steps", "trainer", "use larger batches, with a core for each rank"},
    {"between_steps", "", "look between the steps: logging, an EMA, or your own loading"},
    {"network without overlap", "",
     "set overlap = \"layer\", or use a method that exchanges less often"},
    {"network", "trainer", "exchange less often, or use a faster network"},
    {"network", "tensor_parallel", "use less tensor parallelism, and none between nodes"},
    {"network", "context_parallel", "use less context parallelism, and none between nodes"},
    {"network", "activations", "exchange activations among fewer ranks"},
    {"network", "parajoule", "use larger batches, or let Method exchange less, or less often"},
    {"network", "fsdp2", "use larger batches, reshard_after_forward=False, or HSDP"},
    {"network", "fsdp", "use larger batches, SHARD_GRAD_OP, or HYBRID_SHARD"},
    {"network", "deepspeed", "raise train_micro_batch_size_per_gpu, or lower the ZeRO stage"},
    {"network", "transformers", "raise gradient_accumulation_steps, or exchange less often"},
    {"network", "lightning", "raise accumulate_grad_batches, or exchange less often"},
    {"network", "replicate", "accumulate gradients with set_requires_gradient_sync(False)"},
    {"network", "ddp", "accumulate gradients in no_sync(), or exchange them less often"},
    {"network", "", "use larger batches, or communicate less often"},
    {"pipeline_bubble", "", "use more microbatches, fewer stages, or an interleaved schedule"},
    {"long_stage", "trainer", "set cuts that give {} fewer blocks"},
    {"long_stage", "", "move layers from {} to the other stages"},
    {"uneven batches", "trainer", "give each rank cores of its own"},
    {"uneven batches", "", "give the replicas batches of equal cost, such as by sequence length"},
    {"slow_rank", "trainer", "give {} a faster device, or use a method with load_balancing"},
    {"slow_rank", "", "give {} less work, or a faster device"},
    {"larger batches", "", "give {} batches of the same size as the others"},
    {"fixed shares", "", "set load_balancing = \"dynamic\""},
    {"bounded staleness", "", "allow more staleness, or give the slower ranks faster devices"},
    {"last batches", "", "evaluate and save less often: each time, all wait for the last batch"},
    {"wrong speeds", "", "replace speeds by load_balancing = \"dynamic\""},
    {"uneven_steps", "trainer", "give each rank cores of its own, or exchange less often"},
    {"uneven_steps", "", "no single rank is shown to be slow; try batches of equal cost"},
    {"inference on some ranks", "", "divide that work among all ranks, or do it less often"},
    {"hot_gpu", "", "check the cooling of {}"},
    {"hardware_slowdown", "", "have the power supply and power cables of {} checked"},
    {"power_limit", "", "have the power limit of {} raised to that of the others"},
    {"idle_gpus", "", "reserve fewer GPUs, or start a rank on each"},
    {"hang", "", "find the rank that hangs, and shorten the collectives' timeout"},
    {"hang at a line", "", "find out what blocks at {}, and give it a timeout"},
    {"silent rank", "", "look at the node of {}, and at its stack with `py-spy dump`"},
    {"ended rank", "", "look in the log of {}, and give all ranks equally many batches"},
    {"different collectives", "", "let all ranks call the same collectives, in the same order"},
    {"long pause", "", "divide that work among the ranks, or raise the collectives' timeout"},
    {"all ranks wait", "",
     "check that all ranks call the same collectives, then the network and the GPUs"},

    {"restarting workers", "transformers", "set dataloader_persistent_workers=True"},
    {"restarting workers", "", "give the DataLoader persistent_workers=True"},
    {"restarting loader", "", "make the DataLoader once, and not in each epoch"},
    {"restarting workers of an evaluation", "transformers",
     "set dataloader_persistent_workers=True"},
    {"restarting workers of an evaluation", "",
     "make the evaluation's DataLoader once, with persistent_workers=True"},
    {"too few workers", "transformers",
     "set dataloader_num_workers={} and dataloader_persistent_workers=True"},
    {"too few workers", "", "give the DataLoader num_workers={} and persistent_workers=True"},
    {"too few persistent workers", "transformers", "set dataloader_num_workers={}"},
    {"too few persistent workers", "", "give the DataLoader num_workers={}"},
    {"loader without free cores", "", "prepare the data once, or get more cores for num_workers"},
    {"short epochs", "", "prepare the data once; epochs this short gain nothing from workers"},
    {"quick batches", "", "slice whole batches from tensors, or use larger ones"},
    {"evaluating function", "transformers",
     "raise eval_steps (with eval_strategy=\"steps\"), or make {} cheaper"},
    {"evaluating function", "lightning", "raise check_val_every_n_epoch, or make {} cheaper"},
    {"evaluating function", "", "call {} less often, or on fewer samples"},
    {"logging line", "", "call {} less often"},
    {"own loader", "", "make the loading at {} faster, or let more workers load ahead"},
    {"recomputation", "transformers", "set gradient_checkpointing=False if that still fits"},
    {"recomputation", "", "checkpoint the activations of fewer layers, as far as that fits"},
    {"missing_no_sync", "", "run forward and backward in model.no_sync(), except the last pass"},
    {"network despite no_sync", "", "accumulate more passes in a step, or use a faster network"},
    {"padding", "transformers",
     "set group_by_length (train_sampling_strategy in version 5), or pack"},
    {"padding", "", "group batches by length, or pack the sequences"},
    {"padding to one length", "",
     "pad each batch only to its longest sequence, and group by length"},
    {"padding of a compiled model", "", "pack several sequences into each row"},
    {"recompilation", "", "set TORCH_LOGS=recompiles to see what changes, and keep that constant"},
    {"changing shapes", "", "compile with dynamic=True, or pad {} to a few lengths"},
    {"changing values", "", "pass {} as a tensor, or keep it out of the compiled function"},
    {"anomaly_detection", "lightning", "set detect_anomaly=False"},
    {"anomaly_detection", "", "remove set_detect_anomaly(True) or detect_anomaly()"},
    {"too_many_threads", "", "call torch.set_num_threads({})"},
    {"small batches", "", "use larger batches, with a learning rate to suit them"},
    {"small batches on a GPU", "",
     "use larger batches, or torch.compile(mode=\"reduce-overhead\")"},
    {"synchronisation", "", "keep the result of {} on the GPU, and read it every 100 steps"},
    {"blocking copy", "", "copy with non_blocking=True and pinned memory, or less often"},
    {"synchronising operator", "", "avoid {} in the steps, because it waits for the GPU"},
    {"allocation", "", "set PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True; avoid empty_cache()"},
    {"host_work", "", "shorten the host's work in {}, or do it ahead of time"},
    {"possible warm-up", "", "record several later steps, because this may be only warm-up"},
    {"traces of some ranks", "",
     "import the traces of all ranks, to tell a late rank from the network"},
    {"float32", "transformers", "set bf16=True, or tf32=True"},
    {"float32", "lightning", "set precision=\"bf16-mixed\""},
    {"float32", "", "use autocast with bfloat16, or set_float32_matmul_precision(\"high\")"},
    {"fragmented memory", "", "set PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True"},
    {"memory_full", "", "try the largest batch at the start, so that it cannot end the job late"},
    {"memory_growth", "",
     "unless a cache is filling, look for kept tensors, such as total += loss"},
};

}  // namespace

std::string remedy_for(std::string_view situation, const Run& run, const std::string& detail) {
  const std::string framework = run.training ? run.training->setup.framework : "";
  for (const Remedy& row : remedies)
    if (row.situation == situation && (row.framework.empty() || row.framework == framework))
      return fmt::format(fmt::runtime(row.text), detail);
  return {};
}

}  // namespace parajoule::run

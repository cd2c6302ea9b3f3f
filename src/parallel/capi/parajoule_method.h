/* The training methods for a model that another program trains: what python/parajoule/torch calls.
 * Both are of one release, so nothing here is promised to other programs.
 *
 * A method is not called back. It runs until it wants something that only the program can do, such
 * as a sum over all ranks, and returns the request. The program does it and answers; the method
 * goes on until its next request. No lock or exception crosses the interface, nor any class of the
 * program's: only addresses, lengths and element types.
 *
 *     const parajoule_request* request = parajoule_method_begin(method, PARAJOULE_STEP, &progress);
 *     while (request->kind > PARAJOULE_OVER)
 *       request = parajoule_method_answer(method, what_was_done_for(request));
 */
#ifndef PARAJOULE_METHOD_H
#define PARAJOULE_METHOD_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define PARAJOULE_PUBLIC __attribute__((visibility("default")))

typedef struct parajoule_method parajoule_method;

/* What a method wants. The answer is 0 unless said otherwise. */
enum {
  PARAJOULE_FAILED = -1, /* nothing more: `text` says why */
  PARAJOULE_OVER = 0,    /* nothing more: the task is done */
  PARAJOULE_ALLOCATE,    /* zeroed memory for `count` elements, for good. Answer: its address */
  PARAJOULE_GRADIENTS,   /* a pass over this rank's batch, its gradients in the vector `gradients`.
                            What is final may be told by parajoule_method_ready */
  PARAJOULE_UPDATE,      /* the optimizer's step: moves the elements begin ... end - 1 of the vector
                            `values` by those of `gradients`, with the learning rate `number` */
  PARAJOULE_SUM,         /* start a collective on `values`, in place. Answer: its number.
                            If `operation` is PARAJOULE_ADD, they are 16-bit floats that count
                            `number` times, are added in float32 and rounded once */
  PARAJOULE_MINIMUM,
  PARAJOULE_MAXIMUM,
  PARAJOULE_BROADCAST,  /* from the rank `peer` */
  PARAJOULE_ALL_GATHER, /* of equal parts */
  PARAJOULE_SEND,       /* start a message to or from the rank `peer`. Answer: its number */
  PARAJOULE_RECEIVE,
  PARAJOULE_BARRIER,
  PARAJOULE_DONE,  /* is transfer number `transfer` done? Answer: 1 or 0 */
  PARAJOULE_WAIT,  /* for that transfer, whose number is not used again */
  PARAJOULE_PAUSE, /* nothing: others are waited for, and the program may want to do something */
  PARAJOULE_GROUP, /* a group of the ranks `ranks`, `count` of them; all ranks ask for one at the
                      same time. Answer: its number. Group 0 has all ranks */

  /* Only if vectors lie on a device. */
  PARAJOULE_OPERATE, /* `operation` on `values` and `others`. Answer: the bits of its result, a
                        double */
  PARAJOULE_KERNEL,  /* the kernel `text` of kernels/kernels.h or batched.h, on `count` `operands`.
                        `number` is its factor or rank */
  PARAJOULE_SETTLE,  /* wait until the device has done all that it was given, to look at the
                        clock */

  /* Only if ranks answer each other. */
  PARAJOULE_RELAY /* start threads that carry pieces to and from the `count` ranks `ranks` */
};

/* What is done to vectors of a device; y are `values`, x `others`, a `number`. */
enum {
  PARAJOULE_COPY = 0, /* y = x, whose elements may be of another type; one of them may be on the
                         host */
  PARAJOULE_FILL,     /* y = a */
  PARAJOULE_SCALE,    /* y = a y */
  PARAJOULE_ADD,      /* y = y + a x */
  PARAJOULE_LERP,     /* y = y + a (x - y) */
  PARAJOULE_MULTIPLY, /* y = y x, by element */
  PARAJOULE_DOT,      /* these have a result, formed in double */
  PARAJOULE_TOTAL,
  PARAJOULE_TOTAL_MAGNITUDE,
  PARAJOULE_LARGEST_MAGNITUDE, /* not a number if one of y is not */
  PARAJOULE_FINITE             /* 1 or 0 */
};

/* The columns begin ... end - 1 of a row-major matrix with `count` elements. */
typedef struct parajoule_matrix {
  void* values;
  int32_t element;
  uint64_t count, rows, begin, end;
} parajoule_matrix;

typedef struct parajoule_request {
  int32_t kind;
  int32_t element; /* float32 float64 float16 bfloat16 int64 byte */
  int32_t group;
  int32_t peer; /* among all ranks */
  int32_t tag;
  int32_t sums; /* over the ranks that this one has begun since the pass of this step began */
  int64_t transfer;
  void* values;
  void* gradients;
  uint64_t count; /* elements of `values`, or ranks */
  uint64_t begin, end;
  const int32_t* ranks;
  const char* text;
  int32_t operation, other_element;
  void* others;
  double number;
  const parajoule_matrix* operands;
  const uint64_t* parts; /* kernels::Parts: the begin and end of three ranges for each */
  uint64_t part_count;
} parajoule_request;

/* How and on what a method trains. Strings and arrays are copied. */
typedef struct parajoule_setup {
  size_t size; /* sizeof(parajoule_setup) */
  const char* method;
  const char* const* keys; /* options, as in `--set key=value` */
  const char* const* values;
  int32_t options;
  int32_t rank, ranks;
  const int32_t* node;    /* of each rank, numbered from 0 in the order of their first ranks */
  const int32_t* machine; /* the same of those that may share memory; a node may be simulated */
  const char* shared;     /* a name that only these ranks know, if they may share memory at all */
  int32_t on_device;      /* vectors lie there, unless ranks answer each other: nothing here follows
                             the addresses that the program gives out, which need only differ */
  int32_t knows_epochs;
  double momentum; /* of plain SGD, else not a number */
  int32_t element; /* of weights, gradients and buffers */
  int32_t parameters;
  const char* const* names;
  const uint64_t* ends; /* of each parameter in the vector of the weights */
  const uint64_t* rows; /* of each parameter as a matrix: its first dimension above 1, or 1 */
  uint64_t buffers;     /* elements */
  double timeout;       /* seconds for which a rank waits for another in shared memory */
  int32_t grouped;      /* each rank stands for a group (methods/groups.h). To save memory,
                           PARAJOULE_EVALUATE then overwrites the weights, and there is no vector
                           of gradients under a method with `own_gradients` */
  int32_t sharded;      /* and it has only a shard of its group's weights */
} parajoule_setup;

/* What the program has to know of a method. */
typedef struct parajoule_traits {
  int32_t answers;  /* ranks answer each other while the program computes. Then vectors lie on the
                       host, and the program is asked for no transfer */
  int32_t own_pace; /* ranks may take different numbers of steps */
  int32_t counts_samples;   /* `samples_of_all` has to be the true sum */
  int32_t servers;          /* parameter servers, each a thread of the program */
  int32_t servers_update;   /* they step the optimizer, and the ranks do not */
  int32_t server;           /* the one that this rank runs, or -1 */
  int32_t fences;           /* weights that are not finite stay out of all averages */
  int32_t needs_rates;      /* it must have seen every learning rate since the start of training */
  int32_t gradients_only;   /* as in methods::Traits. It needs no PARAJOULE_EVALUATE */
  int32_t reads_no_weights; /* in a step, and no buffers: it is such a method, perhaps compressed */
  int32_t scratch_gradients;
  int32_t outer_optimizer;
  int32_t
      own_gradients; /* the method has no vector of gradients: an update applies the program's */
  int64_t period;    /* steps after which its communication repeats */
} parajoule_traits;

/* methods::Progress, of the step that begins. */
typedef struct parajoule_progress {
  int64_t step, epoch, epochs, last_of_epoch;
  int64_t samples, samples_of_all, batch;
  double learning_rate, loss;
} parajoule_progress;

/* An entry of a method's saved state. */
typedef struct parajoule_entry {
  const char* name;
  int32_t element;
  int32_t dimensions;
  const int64_t* shape;
  const void* data;
  uint64_t bytes;
} parajoule_entry;

/* Name of the method with this number, from 0; NULL after the last. */
PARAJOULE_PUBLIC const char* parajoule_method_name(int32_t number);

/* Why this cannot be trained, on any of the ranks, in one line; NULL if it can. Asks nobody, so
 * that all ranks can know before any of them waits. Valid until the next call in this thread. */
PARAJOULE_PUBLIC const char* parajoule_method_refusal(const parajoule_setup* setup);

/* The options of a setup that is not refused, as `period=8, ...`: the method's own, and others
 * that differ from their defaults. Valid until the next call in this thread. */
PARAJOULE_PUBLIC const char* parajoule_method_options(const parajoule_setup* setup);

/* A line that the user should read about such a setup, or an empty one. It is valid as long. */
PARAJOULE_PUBLIC const char* parajoule_method_note(const parajoule_setup* setup);

/* Of a setup that is not refused. */
PARAJOULE_PUBLIC void parajoule_method_traits(const parajoule_setup* setup,
                                              parajoule_traits* traits);

PARAJOULE_PUBLIC parajoule_method* parajoule_method_new(const parajoule_setup* setup);
/* After PARAJOULE_MAKE: the server that this rank runs. It is made, used and freed like a method.
 * A thread of its own runs PARAJOULE_SERVE, then the task for which the ranks meet, and so on. */
PARAJOULE_PUBLIC parajoule_method* parajoule_method_server(parajoule_method* method);
/* Any thread may call it. Ends the waiting of all ranks that answer each other; they say `why`
 * after the name of this one. Does nothing if it has finished. */
PARAJOULE_PUBLIC void parajoule_method_fail(parajoule_method* method, const char* why);
PARAJOULE_PUBLIC void parajoule_method_free(parajoule_method* method);

/* PARAJOULE_MAKE comes first, and once. */
enum {
  PARAJOULE_MAKE = 0,
  PARAJOULE_STEP,
  PARAJOULE_EVALUATE, /* fills a copy of the weights to evaluate; all ranks together */
  PARAJOULE_SAVE,     /* then parajoule_method_entry has the state */
  PARAJOULE_LOAD,     /* begins anew from what parajoule_method_put has given */
  PARAJOULE_FINISH,
  PARAJOULE_ENTER, /* from now on this rank answers others, also if it takes no step */
  PARAJOULE_SERVE  /* of a server, until the ranks meet for EVALUATE, SAVE, LOAD or FINISH */
};

/* Begin a task and return the first request. A request is valid until the next call. */
PARAJOULE_PUBLIC const parajoule_request* parajoule_method_begin(
    parajoule_method* method, int32_t task, const parajoule_progress* progress);
PARAJOULE_PUBLIC const parajoule_request* parajoule_method_answer(parajoule_method* method,
                                                                  int64_t answer);
/* While PARAJOULE_GRADIENTS is asked: these elements of the gradients are final. */
PARAJOULE_PUBLIC const parajoule_request* parajoule_method_ready(parajoule_method* method,
                                                                 uint64_t begin, uint64_t end);

/* After PARAJOULE_MAKE: whether the ranks of a machine use shared memory. Then vectors lie there,
 * as long as the method does, and the program is not asked for sums or messages. */
PARAJOULE_PUBLIC int parajoule_method_shares(const parajoule_method* method);

/* For the threads of PARAJOULE_RELAY. One for each peer sends the pieces that `outgoing` waits for,
 * another receives into what `incoming` returns, each until it gets NULL. */
PARAJOULE_PUBLIC void* parajoule_method_outgoing(parajoule_method* method, int32_t peer,
                                                 uint64_t* bytes);
PARAJOULE_PUBLIC void* parajoule_method_incoming(parajoule_method* method, int32_t peer,
                                                 uint64_t* bytes);
/* A piece could not be carried. */
PARAJOULE_PUBLIC void parajoule_method_lost(parajoule_method* method, int32_t peer,
                                            const char* why);
/* When this rank and its server have finished or failed: lets the threads end. */
PARAJOULE_PUBLIC void parajoule_method_close(parajoule_method* method);

/* After PARAJOULE_MAKE: 0 the weights, 1 the gradients, 2 the buffers, 3 the copy of the weights
 * that PARAJOULE_EVALUATE fills. */
PARAJOULE_PUBLIC void* parajoule_method_vector(parajoule_method* method, int32_t which);

/* Between two tasks: whether the ranks may have different weights. */
PARAJOULE_PUBLIC int parajoule_method_apart(const parajoule_method* method);

/* Between two tasks: whether the next step waits for no other rank, and needs no `samples_of_all`.
 */
PARAJOULE_PUBLIC int parajoule_method_local(const parajoule_method* method);

/* Entry `number` of what PARAJOULE_SAVE has saved; 0 if there are no more. */
PARAJOULE_PUBLIC int parajoule_method_entry(parajoule_method* method, uint64_t number,
                                            parajoule_entry* entry);
/* Adds a copy to what the next PARAJOULE_LOAD takes. */
PARAJOULE_PUBLIC void parajoule_method_put(parajoule_method* method, const parajoule_entry* entry);

#ifdef __cplusplus
}
#endif
#endif

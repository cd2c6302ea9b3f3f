/* The energy of named regions of a program, for every device of this node.
 *
 *     #include <parajoule.h>                                  cc program.c -lparajoule_meter
 *
 *     parajoule_region solve = parajoule_begin("solve");
 *     ...
 *     parajoule_end(solve);
 *
 * Under `parajoule measure` that is all: its table and record have the energy of each region and
 * device. With or without it, the library reads the meters itself between `parajoule_start` and
 * `parajoule_stop`, and `parajoule_energy_of` returns the energy of a region.
 *
 * Regions may be nested, may overlap, and may begin in one thread and end in another. Begin and end
 * take microseconds: they read the clock but no meter. All functions are thread-safe. The library
 * installs no signal handlers, prints nothing and never exits. After a fork, the parent continues
 * metering and the child starts without a meter.
 *
 * Functions return PARAJOULE_OK or an error code; `parajoule_error` returns the message. Measured
 * and modelled energies are never added to each other. Licence: Apache 2.0.
 */
#ifndef PARAJOULE_H
#define PARAJOULE_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#if defined(__GNUC__)
#define PARAJOULE_PUBLIC __attribute__((visibility("default")))
#else
#define PARAJOULE_PUBLIC
#endif

/* Version of this interface. Programs built with a lower version run with later libraries. */
#define PARAJOULE_API_VERSION 3

enum {
  PARAJOULE_OK = 0,
  PARAJOULE_USAGE = 2,       /* wrong call */
  PARAJOULE_ENVIRONMENT = 3, /* not possible on this machine */
  PARAJOULE_BUG = 5          /* a bug in this library */
};

/* `parajoule 0.6.0` */
PARAJOULE_PUBLIC const char* parajoule_version(void);

/* One-line message of the last failed call in this thread. Valid until the next failed call. */
PARAJOULE_PUBLIC const char* parajoule_error(void);

/* ---- metering in the program ---- */

typedef struct parajoule_options {
  size_t size;  /* sizeof(parajoule_options) */
  double hertz; /* sampling rate; 0: the default of 10 Hz; at most 1000 */
} parajoule_options;

/* Opens all meters of this node and reads them in a thread. NULL: default options. Call it in one
 * process per node: each process that does reports the energy of the whole node. A second call
 * changes nothing, and gives USAGE unless the program runs under `parajoule measure`. */
PARAJOULE_PUBLIC int parajoule_start(const parajoule_options* options);

/* Reads the meters a last time and ends the thread. The energies of ended regions are still
 * available, and the meter may be started again. Does nothing if the meter is not running. */
PARAJOULE_PUBLIC int parajoule_stop(void);

/* Whether regions are metered: 0 no, 1 by this library, 2 by `parajoule measure`. */
PARAJOULE_PUBLIC int parajoule_active(void);

/* 1 between `parajoule_start` and `parajoule_stop`, also under `parajoule measure`; otherwise 0. */
PARAJOULE_PUBLIC int parajoule_running(void);

/* ---- regions ---- */

/* A region that has begun. 0: none. Ending region 0 does nothing, so a program need not check
 * whether it is metered. */
typedef uint64_t parajoule_region;

/* `name`: any text of 1 to 1000 bytes, not necessarily UTF-8. Returns 0 if there is no meter, and
 * for an invalid name; then `parajoule_error` says why. */
PARAJOULE_PUBLIC parajoule_region parajoule_begin(const char* name);

/* For regions shorter than the time between two readings: also reads the energy counters at both
 * ends of the region, while the caller waits. This takes milliseconds with slow drivers, and longer
 * for the first such region, which opens the counters; `parajoule_result_exact_seconds` returns the
 * time. A device that hangs costs a second once, and has no energy until it answers again. The
 * record of `parajoule measure` has it as an ordinary region. */
PARAJOULE_PUBLIC parajoule_region parajoule_begin_exact(const char* name);

/* USAGE if the region has already ended or was never started. */
PARAJOULE_PUBLIC int parajoule_end(parajoule_region region);

/* Sets a function that waits until devices have finished their work, such as one that calls
 * cudaDeviceSynchronize. Begin and end call it in their thread before they read the clock. NULL:
 * none. It must not call this library. */
PARAJOULE_PUBLIC int parajoule_synchronise_with(void (*synchronise)(void*), void* context);

/* ---- scores ---- */

/* Records how good the model is now, such as its "validation_loss". `name` is as for a region. If
 * several ranks report a name, the lowest counts; a single process has the rank 0. Does nothing
 * outside `parajoule measure`. */
PARAJOULE_PUBLIC int parajoule_score(const char* name, double value, int rank);

/* ---- energies ---- */

typedef struct parajoule_result parajoule_result;

/* The energy of a region that began after `parajoule_start`; while it is open, until now. May wait
 * for two more readings. Free the result with `parajoule_result_free`. */
PARAJOULE_PUBLIC int parajoule_energy_of(parajoule_region region, parajoule_result** result);
PARAJOULE_PUBLIC void parajoule_result_free(parajoule_result* result);

/* Frees an ended region and the readings that only it needs: about 2 MB per hour and source. */
PARAJOULE_PUBLIC int parajoule_forget(parajoule_region region);

typedef enum { PARAJOULE_MEASURED = 1, PARAJOULE_MODELLED = 2 } parajoule_label;

/* The energy from one source. The texts are valid as long as the result. */
typedef struct parajoule_energy {
  const char* device;      /* `package-0`, `GPU 3` */
  const char* device_kind; /* `cpu`, `memory`, `gpu`, `platform`, `node` */
  const char* covers;      /* what the source measures */
  const char* remarks;     /* problems such as gaps, one per line; may be empty */
  parajoule_label label;
  int counts;             /* 1 if included in the total; 0 e.g. for a part of another source */
  double joules;          /* NaN if it was not metered, never 0 */
  double resolution;      /* random error: half width of a 95 % interval, in joules */
  double bias;            /* systematic error of this type of sensor: the same */
  double covered_seconds; /* time of the region with readings */
} parajoule_energy;

PARAJOULE_PUBLIC double parajoule_result_seconds(const parajoule_result* result);
/* Time for reading the counters at both ends of an exact region, not part of its seconds. Otherwise
 * 0. */
PARAJOULE_PUBLIC double parajoule_result_exact_seconds(const parajoule_result* result);
PARAJOULE_PUBLIC size_t parajoule_result_count(const parajoule_result* result);
/* USAGE if `index` is too high. */
PARAJOULE_PUBLIC int parajoule_result_energy(const parajoule_result* result, size_t index,
                                             parajoule_energy* energy);
/* The total of all sources with this label, with the half width of its 95 % interval, in joules.
 * A modelled total has an assumed range instead.
 * NaN if no source with this label has an energy. */
PARAJOULE_PUBLIC int parajoule_result_total(const parajoule_result* result, parajoule_label label,
                                            double* joules, double* half_width);

/* ---- running totals ---- */

/* A meter for programs that ask often and run long: it never waits and keeps no readings. It is
 * independent of regions and of `parajoule_start`, and must not be used in the child of a fork. */
typedef struct parajoule_meter parajoule_meter;

/* `processors`: those whose energy is modelled if no meter covers them; NULL: this process's. */
PARAJOULE_PUBLIC int parajoule_meter_open(const int* processors, size_t count,
                                          parajoule_meter** meter);
/* The energy from opening to the last reading, which is about a tenth of a second old. */
PARAJOULE_PUBLIC int parajoule_meter_read(const parajoule_meter* meter, parajoule_result** result);
/* Reads a last time, gives the result unless `result` is NULL, and frees the meter. */
PARAJOULE_PUBLIC int parajoule_meter_close(parajoule_meter* meter, parajoule_result** result);

/* The meter's job is this process with its descendants. This call adds another process unless
 * `process` is 0, and a GPU that the job computes on unless `gpu_uuid` is NULL. */
PARAJOULE_PUBLIC int parajoule_meter_claim(parajoule_meter* meter, int process,
                                           const char* gpu_uuid);

typedef enum parajoule_gpu_user {
  PARAJOULE_GPU_OF_JOB = 1,
  PARAJOULE_GPU_USER_UNKNOWN = 2,
  PARAJOULE_GPU_IDLE = 3,
  PARAJOULE_GPU_OF_OTHERS = 4
} parajoule_gpu_user;

/* The texts are empty if unknown, and live as long as the result. */
typedef struct parajoule_gpu {
  const char* uuid;
  const char* model;
  parajoule_gpu_user user;
} parajoule_gpu;

/* The GPU behind a source of a meter's result. All is unknown for other sources, and for regions.
 * The result's totals include every GPU, whoever uses it. USAGE if `index` is too high. */
PARAJOULE_PUBLIC int parajoule_result_gpu(const parajoule_result* result, size_t index,
                                          parajoule_gpu* gpu);

#ifdef __cplusplus
}
#endif

#endif

#!/usr/bin/env python3
"""Fits the model of a processor's power to measurements, and tests it: cpu_model.py TABLE.csv

The table has the columns processor, cores (physical ones), utilisation (0 to 1) and rapl_watts.
Each processor is tested with a peak and a range that were fitted to the others alone.
The guess is that a core draws the median power of the other processors' cores, whatever its load.
"""

import argparse
import csv
import math
import statistics
from typing import NamedTuple

from guess import error_summary

COVERAGE = 0.95
STATED_RANGE = 0.6  # that of src/metering/meter/model.h


class Row(NamedTuple):
    processor: str
    utilisation: float
    core_watts: float

    def share_of_peak(self) -> float:
        """The formula is that of docs/measuring.md#the-model."""
        return float(0.25 + 0.75 * self.utilisation**0.7)


def fitted_peak(rows: list[Row]) -> float:
    return statistics.mean(row.core_watts / row.share_of_peak() for row in rows)


def splits(rows: list[Row]) -> list[tuple[list[Row], list[Row]]]:
    """Returns each processor's rows with those of all others."""
    return [([row for row in rows if row.processor == processor],
             [row for row in rows if row.processor != processor])
            for processor in sorted({row.processor for row in rows})]


def measured_over_modelled(rows: list[Row], peak: float) -> list[float]:
    return [row.core_watts / (peak * row.share_of_peak()) for row in rows]


def fitted_range(rows: list[Row]) -> float:
    """Returns the conformal quantile of the deviations of processors that the peak has not seen."""
    deviations = sorted(abs(ratio - 1) for own, others in splits(rows)
                        for ratio in measured_over_modelled(own, fitted_peak(others)))
    return deviations[min(math.ceil(COVERAGE * (len(deviations) + 1)), len(deviations)) - 1]


def count_within(ratios: list[float], half_width: float) -> int:
    return sum(abs(ratio - 1) <= half_width for ratio in ratios)


def main() -> None:
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("table", type=argparse.FileType())
    rows = [Row(row["processor"], float(row["utilisation"]),
                float(row["rapl_watts"]) / int(row["cores"]))
            for row in csv.DictReader(parser.parse_args().table)]
    if len(splits(rows)) < 3:
        parser.error("the table needs measurements of three processors")
    print(f"all: peak {fitted_peak(rows):.2f} W per core, range {fitted_range(rows):.0%}")
    errors, guess_errors = [], []
    for own, others in splits(rows):
        peak, half_width = fitted_peak(others), fitted_range(others)
        ratios = measured_over_modelled(own, peak)
        errors += [1 / ratio - 1 for ratio in ratios]
        guess = statistics.median(row.core_watts for row in others)
        guess_errors += [guess / row.core_watts - 1 for row in own]
        print(f"{own[0].processor}: peak {peak:.2f} W; of {len(own)}, "
              f"{count_within(ratios, half_width)} within the others' {half_width:.0%}, "
              f"{count_within(ratios, STATED_RANGE)} within {STATED_RANGE:.0%}; RAPL / model "
              f"{min(ratios):.2f}, {statistics.median(ratios):.2f}, {max(ratios):.2f}")
    print(f"error of the model: {error_summary(errors)}\nof the guess: {error_summary(guess_errors)}")


if __name__ == "__main__":
    main()

"""Power, energy and emissions of a training, for its logs. docs/logs.md is the manual.

    from parajoule.logs import EnergyLog

    energy = EnergyLog(carbon=380)              # on every rank
    for x, y in loader:
        ...
        energy.step(samples=len(x))
        wandb.log(energy.metrics())             # on rank 0
    energy.finish()

The modules `transformers`, `lightning` and `accelerate` do this for those frameworks.
"""

from parajoule.logs.log import EnergyLog

__all__ = ["EnergyLog"]

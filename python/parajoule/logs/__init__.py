"""Power, energy and emissions of a training, for its logs. docs/logs.md is the manual.

    from parajoule.logs import EnergyLog

    energy = EnergyLog(carbon=380)              # on every rank
    for x, y in loader:
        ...
        energy.step(samples=len(x))
        wandb.log(energy.metrics())             # on rank 0
    energy.finish()

With Transformers, Lightning or Accelerate, use the submodule of that name, which makes these calls
for you.
"""

from parajoule.logs.log import EnergyLog

__all__ = ["EnergyLog"]

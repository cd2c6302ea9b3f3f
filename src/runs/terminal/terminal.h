#pragma once

namespace parajoule::terminal {

/// Whether a person sees what is written to this open file as it comes. `mpirun` gives its ranks a
/// terminal of their own, of no size, and writes what they say to its own output: that counts then.
bool is_terminal(int file);

}  // namespace parajoule::terminal

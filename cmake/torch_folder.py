"""Prints the folder with lib/ and include/ of this Python's PyTorch, or says why it does not fit."""

import sys
from pathlib import Path


def main() -> None:
    try:
        import torch
    except (ImportError, OSError) as error:
        sys.exit(f"{sys.executable} cannot import PyTorch ({error}); run `pip install torch`")
    if not torch.compiled_with_cxx11_abi():
        sys.exit(f"PyTorch {torch.__version__} has the C++ ABI from before C++11; "
                 "run `pip install 'torch>=2.7'`")
    package = Path(torch.__file__).parent
    # In a conda environment, the package has only links to the libraries.
    for folder in (package, (package / "lib/libtorch_cpu.so").resolve().parents[1]):
        if (folder / "include/torch/csrc/api/include/torch/torch.h").exists():
            print(folder)
            return
    sys.exit(f"the PyTorch in {package} has no C++ headers; run `pip install torch` in a virtual "
             "environment")


main()

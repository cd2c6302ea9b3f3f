"""`parajoule models --measure` as a user calls it: measured_profile.py PARAJOULE"""

import re
import subprocess
import sys
import tomllib

MLP = "mlp --set hidden=[8] --input 1x4x4 --classes 3"


def models(words: str, status: int = 0) -> subprocess.CompletedProcess[str]:
    done = subprocess.run([sys.argv[1], "models", *words.split()], capture_output=True, text=True,
                          check=False)
    assert done.returncode == status, done
    return done


def refused(words: str, reason: str, status: int = 2) -> re.Match[str]:
    done = models(words, status)
    found = re.search(reason, done.stderr)
    assert found and not done.stdout, done
    return found


def main() -> None:
    refused("--measure", "--measure needs the name")
    refused("mlp --profile --batch-size 4", "--batch-size.*--measure")
    for flag in ("--batch-size", "--threads", "--ranks"):
        refused(f"mlp --measure {flag} 0", flag)
    refused("mlp --measure --precision float8", "float8 is not known; did you mean 'float64'")
    refused("gpt2 --measure --batch-size 1000000", "each rank needs about", 3)
    ranks = min(2, int(refused("mlp --measure --threads 4096", r"cores: (\d+)")[1]))

    profile = tomllib.loads(models(
        f"{MLP} --measure --batch-size 3 --precision float64 --ranks {ranks} --threads 1").stdout)
    assert f"--ranks {ranks} --threads 1" in profile["source"]
    assert profile["measured"].pop("device")
    assert profile["measured"] == {"kind": "cpu", "precision": "float64", "batch_sizes": [1, 2, 3]}
    for layer in profile["layers"]:
        for times in (layer.pop("forward_seconds"), layer.pop("backward_seconds")):
            assert len(times) == 3 and min(times) > 0, times
        layer["activation_bytes"] /= 2
    assert profile["layers"] == tomllib.loads(models(f"{MLP} --profile").stdout)["layers"]

    explained = models("vgg11").stdout
    assert tomllib.loads(explained).keys() == {"model", "vgg11"}
    assert re.search(r"# features.8 +256x56x56 +256 +3 +1 +winograd", explained), explained
    slim = models("resnet50 --set width=24 --input 1x28x28 --batch-size 16").stdout
    assert "batches of 16" in slim and re.search(r"layer4.1.conv2 +192x1x1 .* gemm", slim), slim
    assert tomllib.loads(slim)["resnet50"]["width"] == 24
    refused("--batch-size 4", "need the name")


if __name__ == "__main__":
    main()

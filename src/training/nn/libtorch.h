#pragma once

// The parts of libtorch that we use: tensors, automatic differentiation and the base class of
// modules. <torch/torch.h> adds every layer, optimizer and data loader, which takes much longer to
// compile.

#include <torch/autograd.h>
#include <torch/nn/module.h>
#include <torch/types.h>
#include <torch/utils.h>
#include <torch/version.h>

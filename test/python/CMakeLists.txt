# The methods in PyTorch programs. Their ranks are forked, so a program loads PyTorch once.
if(PARAJOULE_SANITIZE)
  return()
endif()
set(PARAJOULE_TORCH_PYTHON ${PARAJOULE_PACKAGES}/bin/python3 CACHE FILEPATH "a Python that has PyTorch")

# torch_test(NAME ARGUMENTS...): NAME_test.py.
function(torch_test name)
  add_test(NAME python.torch_${name}
    COMMAND ${PARAJOULE_TORCH_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py ${ARGN})
  set_tests_properties(python.torch_${name} PROPERTIES LABELS python TIMEOUT 300
    ENVIRONMENT "PARAJOULE_LIBRARY=$<TARGET_FILE:parajoule_meter>;PARAJOULE_METHOD_LIBRARY=$<TARGET_FILE:parajoule_method>;PYTHONPATH=${PROJECT_SOURCE_DIR}/python;PYTHONDONTWRITEBYTECODE=1;OMP_NUM_THREADS=1")
endfunction()
torch_test(compression)
torch_test(course)
torch_test(ddp)
torch_test(differential)
torch_test(events)
torch_test(failures)
torch_test(gossip)
torch_test(groups)
torch_test(logs $<TARGET_FILE:nvml_stub>)
torch_test(marks Loops)
torch_test(mistakes)
torch_test(models)
torch_test(pages ${PROJECT_SOURCE_DIR})
torch_test(phases $<TARGET_FILE:parajoule>)
torch_test(profile $<TARGET_FILE:parajoule> Models Program)
torch_test(programs)
torch_test(sampler)
torch_test(sampler_loops)
torch_test(servers $<TARGET_FILE:parajoule>)
torch_test(state)
torch_test(stopped)
torch_test(trace $<TARGET_FILE:parajoule>)
torch_test(unfinished)
message(STATUS "left to the stage pytorch: the Python tests of frameworks, pipelines, torchrun and "
  "torch.compile, which need PyTorch 2")

# What stands for a GPU is loaded by the Python above, so it is built with the libtorch of that one.
if(PARAJOULE_TRAIN)
  add_library(test_device MODULE test_device.cpp)
  target_link_libraries(test_device PRIVATE torch_libraries)
  target_compile_options(test_device PRIVATE -Wall -Wextra -Werror)
  set_target_properties(test_device PROPERTIES
    LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
  torch_test(device $<TARGET_FILE:parajoule> $<TARGET_FILE:test_device>)
endif()

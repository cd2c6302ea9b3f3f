# The toolchain file of the presets that build with clang.
function(ask_llvm variable question)
  execute_process(COMMAND ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../.ci/llvm ${question}
    OUTPUT_VARIABLE ${variable} OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  return(PROPAGATE ${variable})
endfunction()

ask_llvm(CMAKE_C_COMPILER clang)
ask_llvm(CMAKE_CXX_COMPILER clang++)
ask_llvm(CMAKE_CXX_FLAGS_INIT --library)

# What `measure --torch` puts before a Python program is a part of the program itself.
set(phases ${PROJECT_SOURCE_DIR}/python/parajoule/phases)
set(python_files "")
file(GLOB files CONFIGURE_DEPENDS RELATIVE ${phases} ${phases}/*.py ${phases}/*.csv)
foreach(file ${files})
  set(name parajoule_phases/${file})
  if(file STREQUAL "sitecustomize.py")
    set(name ${file})
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${phases}/${file})
  file(READ ${phases}/${file} text)
  string(APPEND python_files "{\"${name}\", R\"PYTHON(${text})PYTHON\"},\n")
endforeach()
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/python/python_files.inc CONTENT "${python_files}")

part(measure
  FILES command.cpp gathering.cpp git.cpp inherited.cpp job.cpp join.cpp keeper.cpp left.cpp
        clocks.cpp lineup.cpp rendezvous.cpp roll_call.cpp
        intake.cpp joined_record.cpp measurement.cpp merge.cpp node_meter.cpp requeue.cpp
        rows.cpp series.cpp signals.cpp slurm_energy.cpp spans.cpp together.cpp
        sharing.cpp training.cpp witness.cpp hidden_torch.cpp python_hook.cpp
        follow.cpp front.cpp link.cpp metering_process.cpp outer_file.cpp progress.cpp relay.cpp
        provenance_search.cpp scores.cpp
  USES base energy lines meter saver store tables
  TESTS gathering_test.cpp inherited_test.cpp job_test.cpp left_test.cpp
        region_files_test.cpp rendezvous_test.cpp requeue_test.cpp roll_call_test.cpp scores_test.cpp
        sharing_test.cpp
  NO_THREADS inherited_test.cpp job_test.cpp left_test.cpp region_files_test.cpp sharing_test.cpp)
target_include_directories(measure PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/python)
fuzz(regions FILE ../testing/regions_fuzz.cpp USES measure)

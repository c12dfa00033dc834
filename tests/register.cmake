# How tests are registered with ctest, and how many of them run at once.
#
# Most tests keep one processor busy. Tests of real processes mostly wait, but their nodes must answer in time. So each
# kind has slots of its own, one for each processor, and the busy kind runs with the lowest priority.
include(ProcessorCount)
ProcessorCount(processors)
file(CONFIGURE OUTPUT ${CTEST_RESOURCE_SPEC_FILE} CONTENT [[
{"version": {"major": 1, "minor": 0},
 "local": [{"processors": [{"id": "0", "slots": ${processors}}], "clusters": [{"id": "0", "slots": ${processors}}]}]}
]])

# The timeout is for tests that hang: the slowest takes some minutes, and several times as long on a busy machine.
set(common_properties TIMEOUT 3600 SKIP_RETURN_CODE 77)
if(VORTEX_SANITIZE MATCHES "address")
  # Recording the whole stack of each allocation takes a tenth of the time. Run a test by hand to see these stacks.
  list(APPEND common_properties ENVIRONMENT ASAN_OPTIONS=malloc_context_size=4)
endif()
set(busy_properties ${common_properties} RESOURCE_GROUPS processors:1)

# vortex_test(LABEL NAME PROGRAM [ARGUMENT…]): LABEL is `cluster` for tests with real nodes. PROGRAM may be a target.
function(vortex_test label name program)
  if(TARGET ${program})
    set(program $<TARGET_FILE:${program}>)
  endif()
  if(label STREQUAL "cluster")
    add_test(NAME ${name} COMMAND ${program} ${ARGN})
    set_tests_properties(${name} PROPERTIES LABELS ${label} ${common_properties} RESOURCE_GROUPS clusters:1)
    if(VORTEX_SANITIZE)
      # Slow nodes answer in time only if no other cluster competes with them.
      set_tests_properties(${name} PROPERTIES RESOURCE_GROUPS clusters:${processors})
    endif()
  else()
    add_test(NAME ${name} COMMAND nice -n 19 ${program} ${ARGN})
    set_tests_properties(${name} PROPERTIES LABELS ${label} ${busy_properties})
  endif()
endfunction()

# vortex_scenario_tests(): a test for each scenario, and one for each line of scenarios/kept_seeds.txt.
function(vortex_scenario_tests)
  # The scenarios are known only when the simulator is built, so ctest asks it. Sanitizers get the seed that the
  # release build has run: what they report is then their own finding.
  set(seeds --seeds 1..1 --twice)
  if(VORTEX_SANITIZE OR VORTEX_COVERAGE)
    set(seeds --seeds 1..1)
  endif()
  set(simulator ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/vortex-sim)
  configure_file(scenarios/tests.cmake.in scenario_tests.cmake @ONLY)
  set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES ${CMAKE_CURRENT_BINARY_DIR}/scenario_tests.cmake)

  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS scenarios/kept_seeds.txt)
  file(STRINGS scenarios/kept_seeds.txt lines REGEX "^[a-z]")
  foreach(line ${lines})
    if(NOT line MATCHES "^([a-z0-9-]+) +([0-9]+)(\\.\\.([0-9]+))? ")
      message(FATAL_ERROR "scenarios/kept_seeds.txt: not a scenario, seeds and a reason: ${line}")
    endif()
    set(last ${CMAKE_MATCH_4} ${CMAKE_MATCH_2})
    list(GET last 0 last)
    vortex_test(kept_seeds seeds_${CMAKE_MATCH_1}_${CMAKE_MATCH_2}
      vortex-sim --scenario ${CMAKE_MATCH_1} --seeds ${CMAKE_MATCH_2}..${last} --jobs 1 --limit 3000)
  endforeach()
endfunction()

# Tests of several builds can run under a single ctest: release.unit_base, asan.unit_base, …
set(prefix "")
if(VORTEX_PRESET)
  set(prefix "${VORTEX_PRESET}.")
endif()
# In seconds, for tests that hang. The slowest one takes four minutes, and busy machines take several times as long.
set(patience 3600)
# Recording the whole stack of each allocation takes a tenth of the time. Run a test by hand to see these stacks.
set(short_traces ASAN_OPTIONS=malloc_context_size=4)
# The unit tests that have the same test cases in the asan build. scripts/test runs them only there.
set(same_under_asan api tools net wal chunker dht node)

# vortex_unity_by_name(TARGET GROUPS): in a unity build, the name of a file decides with which others it is compiled, so
# that a new file does not change the groups of all that follow it.
function(vortex_unity_by_name target groups)
  set_target_properties(${target} PROPERTIES UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    get_filename_component(name ${source} NAME)
    string(MD5 hash ${name})
    string(SUBSTRING ${hash} 0 6 hash)
    math(EXPR group "0x${hash} % ${groups}")
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# vortex_tests_need_build(): when all builds are tested together, the tests of this folder wait until their preset is
# compiled (all_builds.cmake).
function(vortex_tests_need_build)
  get_directory_property(tests TESTS)
  set_tests_properties(${tests} PROPERTIES FIXTURES_REQUIRED "${VORTEX_PRESET}")
endfunction()

# The simulator.
file(GLOB_RECURSE sim_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/sim/*.cc)
list(FILTER sim_sources EXCLUDE REGEX "main\\.cc$")
if(sim_sources)
  add_library(vortex_simulation STATIC ${sim_sources})
  target_link_libraries(vortex_simulation PUBLIC vortex_base PRIVATE OpenSSL::Crypto nlohmann_json::nlohmann_json)
  vortex_precompile(vortex_simulation)
  vortex_compile_O1_inline(vortex_simulation)
else()
  add_library(vortex_simulation INTERFACE)
  target_link_libraries(vortex_simulation INTERFACE vortex_base)
endif()

if(VORTEX_FUZZ)
  add_subdirectory(fuzz)
  return()
endif()

find_package(doctest REQUIRED)

add_library(vortex_test_main OBJECT ${CMAKE_CURRENT_SOURCE_DIR}/unit/main.cc)
target_link_libraries(vortex_test_main PUBLIC vortex_simulation doctest::doctest)
vortex_precompile(vortex_test_main)
vortex_compile_O1(vortex_test_main)

# vortex_unit_tests(MODULE libraries…): builds tests/unit/MODULE/*.cc as one program, test_MODULE, with one ctest entry.
function(vortex_unit_tests module)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unit/${module}/*.cc)
  if(VORTEX_SANITIZE STREQUAL "thread" AND threaded_${module})
    list(FILTER sources INCLUDE REGEX "/(${threaded_${module}})\\.cc$")
  endif()
  add_executable(test_${module} ${sources})
  target_link_libraries(test_${module} PRIVATE vortex_test_main ${ARGN})
  vortex_precompile(test_${module})
  vortex_compile_O0(test_${module})
  vortex_use_jemalloc(test_${module})
  add_test(NAME ${prefix}unit_${module} COMMAND test_${module})
  set_tests_properties(${prefix}unit_${module} PROPERTIES LABELS unit TIMEOUT ${patience} ENVIRONMENT "${short_traces}")
  if(NOT VORTEX_SANITIZE AND module IN_LIST same_under_asan)
    set_property(TEST ${prefix}unit_${module} APPEND PROPERTY LABELS also_asan)
  endif()
  if(VORTEX_SANITIZE STREQUAL "thread")
    # A smaller number of random cases is sufficient to find races.
    set_tests_properties(${prefix}unit_${module} PROPERTIES ENVIRONMENT VORTEX_TEST_CASES=200)
  elseif(VORTEX_SANITIZE)
    # Fewer seeds of the longest random tests, which take five times as long here.
    set_property(TEST ${prefix}unit_${module} APPEND PROPERTY ENVIRONMENT VORTEX_STRESS_SEEDS=60 VORTEX_RAFT_SEEDS=1..20
      VORTEX_POWER_CUTS=210)
  endif()
endfunction()

# The tests of other modules run in the simulator, which has a single thread.
set(modules base net wal chunker dht node)
if(VORTEX_SANITIZE STREQUAL "thread")
  set(modules base wal chunker)
  # Only the files with tests that use threads, and what they need.
  set(threaded_wal ".*_kill_test|value_store_model")
  set(threaded_chunker "pipeline_test|support")
else()
  vortex_unit_tests(sim)
  vortex_unit_tests(api vortex_node)
  vortex_unit_tests(tools vortex_tools_vortex vortex_tools_vortex-node)
endif()
foreach(module ${modules})
  vortex_unit_tests(${module} vortex_${module})
endforeach()
if(TARGET test_node)
  # Mounts are tested with simulated nodes.
  target_sources(test_node PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/full_node.cc)
endif()
set(groups_base 2)
set(groups_net 3)
set(groups_wal 3)
set(groups_dht 6)
set(groups_node 4)
foreach(module base net wal dht node)
  if(TARGET test_${module})
    vortex_unity_by_name(test_${module} ${groups_${module}})
  endif()
endforeach()
foreach(module dht node)
  if(TARGET test_${module})
    target_link_libraries(test_${module} PRIVATE vortex_support)
  endif()
endforeach()

# Code shared by scenarios and unit tests: vortex_wal_support only needs the log, vortex_support also the modules above it.
add_library(vortex_wal_support STATIC ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/wal_model.cc ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/wal_workload.cc)
target_link_libraries(vortex_wal_support PUBLIC vortex_wal vortex_simulation)
vortex_precompile(vortex_wal_support)
target_link_libraries(test_wal PRIVATE vortex_wal_support)

# Includes the replacements for lower modules.
file(GLOB support_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/support/*.cc ${CMAKE_CURRENT_SOURCE_DIR}/checkers/*.cc)
set(shared_sources)
foreach(name raft_node raft_model records_moments records_node records_workload kademlia_swarm kademlia_flood open_handshaker)
  list(APPEND shared_sources ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/${name}.cc)
endforeach()
add_library(vortex_support STATIC ${support_sources} ${shared_sources})
target_link_libraries(vortex_support PUBLIC vortex_dht vortex_simulation)
vortex_precompile(vortex_support)
vortex_compile_O1_inline(vortex_support)
if(VORTEX_SANITIZE STREQUAL "thread")
  set_target_properties(vortex_support PROPERTIES EXCLUDE_FROM_ALL ON)
endif()

# The simulator, with all scenarios.
if(NOT VORTEX_SANITIZE STREQUAL "thread")
  file(GLOB scenario_sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/scenarios/*.cc)
  list(REMOVE_ITEM scenario_sources ${shared_sources})
  list(FILTER scenario_sources EXCLUDE REGEX "/wal_(model|workload)\\.cc$")
  add_executable(vortex-sim ${CMAKE_CURRENT_SOURCE_DIR}/sim/main.cc ${scenario_sources})
  target_link_libraries(vortex-sim PRIVATE vortex_support vortex_wal_support vortex_node vortex_tools_gateway nlohmann_json::nlohmann_json)
  vortex_unity_by_name(vortex-sim 6)
  vortex_use_jemalloc(vortex-sim)
  vortex_compile_O1(vortex-sim)
  vortex_precompile(vortex-sim)
  # A range of seeds uses all processors: at the same time, real nodes might not be scheduled in time.
  include(ProcessorCount)
  ProcessorCount(processors)
  set(simulation LABELS sim TIMEOUT ${patience} ENVIRONMENT ${short_traces})
  # Each scenario runs with two seeds: one shows that it is deterministic, the other runs under the sanitizers.
  set(seeds --seeds 2..2 --twice)
  if(VORTEX_SANITIZE)
    # Except for these, which together take about as long as all others.
    set(large full-disks members-all-benchmarks members-false-deaths members-gossip-burst members-topology-change moments
      moments-moving mounts-keeping old-disks records repair-12-nodes urgent-repair)
    list(TRANSFORM large PREPEND "--except;")
    set(seeds --seeds 1..1 ${large})
  endif()
  add_test(NAME ${prefix}sim_seeds COMMAND vortex-sim ${seeds})
  set_tests_properties(${prefix}sim_seeds PROPERTIES ${simulation} PROCESSORS ${processors})
  if(NOT VORTEX_SANITIZE)
    # Many seeds of the most valuable scenario: linearizability under all faults.
    add_test(NAME ${prefix}sim_records COMMAND vortex-sim --scenario records --seeds 1..50)
    set_tests_properties(${prefix}sim_records PROPERTIES ${simulation} PROCESSORS ${processors})
    # Seeds that once detected a bug.
    foreach(kept store-unknown-outcomes:59 shared-files:29 s3-versions:13 administrators:1987)
      string(REGEX REPLACE "[-:]" "_" name ${kept})
      string(REPLACE ":" ";--seed;" arguments ${kept})
      add_test(NAME ${prefix}sim_${name} COMMAND vortex-sim --scenario ${arguments})
      set_tests_properties(${prefix}sim_${name} PROPERTIES ${simulation})
    endforeach()
  endif()
endif()

# Formats compared with independent readers, and real processes that are killed.
if(NOT VORTEX_SANITIZE STREQUAL "thread")
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  add_executable(wal_sample ${CMAKE_CURRENT_SOURCE_DIR}/formats/wal_sample.cc)
  target_link_libraries(wal_sample PRIVATE vortex_wal)
  add_test(NAME ${prefix}format_wal COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/formats/test_wal.py $<TARGET_FILE:wal_sample>)
  add_executable(wal_kill ${CMAKE_CURRENT_SOURCE_DIR}/kill/wal_kill.cc)
  target_link_libraries(wal_kill PRIVATE vortex_wal_support)
  add_test(NAME ${prefix}kill_wal COMMAND wal_kill ${CMAKE_CURRENT_BINARY_DIR} 12)
  add_executable(value_store_sample ${CMAKE_CURRENT_SOURCE_DIR}/formats/value_store_sample.cc)
  target_link_libraries(value_store_sample PRIVATE vortex_wal)
  add_test(NAME ${prefix}format_value_store COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/formats/test_value_store.py $<TARGET_FILE:value_store_sample>)
  foreach(program wal_sample wal_kill value_store_sample)
    vortex_precompile(${program})
  endforeach()
  set_tests_properties(${prefix}format_wal ${prefix}format_value_store ${prefix}kill_wal PROPERTIES LABELS unit TIMEOUT ${patience})
endif()

# Real processes in network namespaces; skipped with a reason if these or nft are not available.
if(NOT VORTEX_SANITIZE)
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  add_test(NAME ${prefix}netns COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/netns/test_netns.py ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  set_tests_properties(${prefix}netns PROPERTIES LABELS netns TIMEOUT ${patience} SKIP_RETURN_CODE 77 RUN_SERIAL TRUE)
endif()

# Clusters of real processes, used through the command line.
if(NOT VORTEX_SANITIZE STREQUAL "thread")
  set(smoke_tests funny_test wrong_input_test commands_test http_test read_only_key_test console_test s3_test)
  if(NOT VORTEX_SANITIZE)
    # They take long, and one has time limits.
    list(APPEND smoke_tests heal_test grow_test leader_test tour_test membership_test large_directory_test kill_points_test memory_test removal_test old_disk_test full_disk_test vanished_disk_test mount_test outage_test)
    list(APPEND smoke_tests backup_test salvage_test trash_test recover_test quota_test acl_test)
    list(APPEND smoke_tests clients_test zones_test)
    list(APPEND smoke_tests mount_options_test)
    add_library(end_at_point MODULE ${CMAKE_CURRENT_SOURCE_DIR}/kill/end_at_point.cc)
    set(kill_points_test_arguments $<TARGET_FILE:end_at_point>)
  endif()
  foreach(name ${smoke_tests})
    add_test(NAME ${prefix}smoke_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/smoke/${name}.py $<TARGET_FILE_DIR:vortex-node>
      ${${name}_arguments})
    # They use fixed ports.
    set_tests_properties(${prefix}smoke_${name} PROPERTIES LABELS smoke TIMEOUT ${patience} RESOURCE_LOCK smoke SKIP_RETURN_CODE 77)
    if(VORTEX_SANITIZE)
      # Slow nodes need all processors to answer in time.
      set_tests_properties(${prefix}smoke_${name} PROPERTIES RUN_SERIAL TRUE)
    endif()
  endforeach()
endif()

# The console in a browser; skipped without `scripts/setup browser`.
if(NOT VORTEX_SANITIZE)
  add_test(NAME ${prefix}browser COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/browser/run.py $<TARGET_FILE_DIR:vortex-node>)
  set_tests_properties(${prefix}browser PROPERTIES LABELS smoke TIMEOUT ${patience} RESOURCE_LOCK smoke SKIP_RETURN_CODE 77)
endif()

# The public API under many threads, against real nodes. For the thread sanitizer only the code with several threads is built: the API and
# base/. The rest of the client has a single thread and comes from the release build, like the nodes. To check whole nodes (240 more
# objects): scripts/build tsan test_api
set(released ${CMAKE_BINARY_DIR})
set(client_sources ${CMAKE_CURRENT_SOURCE_DIR}/threads/client_threads.cc)
set(client_libraries vortex_node)
if(VORTEX_SANITIZE STREQUAL "thread")
  add_executable(test_api EXCLUDE_FROM_ALL ${CMAKE_CURRENT_SOURCE_DIR}/unit/api/client_test.cc)
  target_link_libraries(test_api PRIVATE vortex_test_main vortex_node)

  set(released ${CMAKE_SOURCE_DIR}/build/release)
  foreach(source client connect convert engine file_client operations program_session quota_client session_client sparse_client stream_client streams)
    list(APPEND client_sources ${CMAKE_SOURCE_DIR}/node/api/${source}.cc)
  endforeach()
  set(client_libraries)
  foreach(module node dht net wal chunker)
    list(APPEND client_libraries ${released}/libvortex_${module}.a)
  endforeach()
  # The objects of the release build contain several source files each (unity build), including parts of the API: the sanitized ones come first.
  list(APPEND client_libraries vortex_base OpenSSL::SSL PkgConfig::LZ4 PkgConfig::ISAL PkgConfig::XXHASH
    -Wl,--allow-multiple-definition)
endif()
if(NOT VORTEX_SANITIZE OR (VORTEX_SANITIZE STREQUAL "thread" AND EXISTS ${released}/libvortex_node.a))
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  add_executable(client_threads ${client_sources})
  set_source_files_properties(threads/client_threads.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  target_link_libraries(client_threads PRIVATE ${client_libraries} doctest::doctest)
  vortex_precompile(client_threads)
  vortex_compile_O1(client_threads)
  add_test(NAME ${prefix}threads COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/threads/threads_test.py
    ${released}/bin $<TARGET_FILE:client_threads>)
  set_tests_properties(${prefix}threads PROPERTIES LABELS smoke TIMEOUT ${patience} RESOURCE_LOCK smoke)
elseif(VORTEX_SANITIZE STREQUAL "thread")
  message(WARNING "The test of the public API is skipped, since there is no release build: scripts/build tsan builds both")
endif()

# For tests/smoke/lease_figures.py, which is run by hand.
add_executable(lease_clients EXCLUDE_FROM_ALL ${CMAKE_CURRENT_SOURCE_DIR}/smoke/lease_clients.cc)
target_link_libraries(lease_clients PRIVATE vortex_node)

# Tests of the installed files.
if(NOT VORTEX_SANITIZE)
  add_test(NAME ${prefix}install COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/install/test_install.py ${CMAKE_BINARY_DIR} ${CMAKE_SOURCE_DIR})
  set_tests_properties(${prefix}install PROPERTIES LABELS install TIMEOUT ${patience} RESOURCE_LOCK smoke)
  add_test(NAME ${prefix}package COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/install/test_package.py ${CMAKE_BINARY_DIR})
  set_tests_properties(${prefix}package PROPERTIES LABELS install TIMEOUT ${patience} RESOURCE_LOCK smoke SKIP_RETURN_CODE 77)
endif()

# Checks of the source, in one build only.
if(VORTEX_PRESET STREQUAL "" OR VORTEX_PRESET STREQUAL "release")
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  function(vortex_check name)
    add_test(NAME ${prefix}check_${name} COMMAND ${Python3_EXECUTABLE} -B ${ARGN} WORKING_DIRECTORY ${CMAKE_SOURCE_DIR}/tests/checks)
    set_tests_properties(${prefix}check_${name} PROPERTIES LABELS check TIMEOUT ${patience})
  endfunction()
  vortex_check(the_checks test_checks.py)
  foreach(check layers coroutines formatting sizes leftovers readmes)
    vortex_check(${check} run.py ${check})
  endforeach()
  # Changed files must compile by themselves. The time is limited, since a change can concern all files.
  add_test(NAME ${prefix}check_compile_alone COMMAND ${CMAKE_SOURCE_DIR}/scripts/compile-alone --seconds 45)
  set_tests_properties(${prefix}check_compile_alone PROPERTIES LABELS check TIMEOUT ${patience} SKIP_RETURN_CODE 77)
endif()

vortex_tests_need_build()

# What scripts/test needs from the release build: everything but the unit tests with the label also_asan.
if(NOT VORTEX_SANITIZE)
  get_directory_property(programs BUILDSYSTEM_TARGETS)
  list(TRANSFORM same_under_asan PREPEND test_ OUTPUT_VARIABLE left_out)
  list(REMOVE_ITEM programs ${left_out} lease_clients)
  add_custom_target(release_tests)
  add_dependencies(release_tests installable ${programs})
endif()

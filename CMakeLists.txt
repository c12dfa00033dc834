cmake_minimum_required(VERSION 4.4)
project(vortex VERSION 0.9.0 LANGUAGES CXX)

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and scanned files cannot join unity files
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

list(APPEND CMAKE_MODULE_PATH ${CMAKE_SOURCE_DIR}/cmake)
include(toolchain)
include(modules)

find_package(Threads REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(nlohmann_json REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)
pkg_check_modules(ZLIB REQUIRED IMPORTED_TARGET zlib)
pkg_check_modules(FUSE3 REQUIRED IMPORTED_TARGET fuse3)
pkg_check_modules(PUGIXML REQUIRED IMPORTED_TARGET pugixml)

# One library per module. The dependencies are those of the table in README.md.
vortex_module(base PUBLIC Threads::Threads OpenSSL::Crypto PRIVATE OpenSSL::SSL PkgConfig::XXHASH nlohmann_json::nlohmann_json)
# Inlined into our code, the implementation of Asio draws warnings about a field of closed sockets.
set_source_files_properties(base/asio_impl.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set_source_files_properties(base/xxh3_avx2.cc PROPERTIES COMPILE_OPTIONS "-mavx2;-O3;-fno-sanitize=all"
                              SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
  set_source_files_properties(base/sha256_lanes.cc PROPERTIES COMPILE_OPTIONS "-mavx2;-O2;-fno-sanitize=all"
                              SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
  set_source_files_properties(base/stitched_blocks.cc PROPERTIES
                              COMPILE_OPTIONS "-msha;-msse4.1;-O2;-fno-tree-vectorize;-fno-sanitize=all"
                              SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
endif()
vortex_module(net PUBLIC vortex_base PRIVATE OpenSSL::SSL UNITS "net messages" "http s3")
vortex_module(wal PUBLIC vortex_base)
vortex_module(chunker PUBLIC vortex_base PRIVATE PkgConfig::LZ4 PkgConfig::XXHASH OpenSSL::Crypto)
# Without optimization, or with a check of every vector, erasure coding would dominate the time of tests.
set_source_files_properties(chunker/galois.cc PROPERTIES COMPILE_OPTIONS "-O2;-fno-sanitize=undefined"
                            SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)
vortex_module(dht PUBLIC vortex_net vortex_wal PRIVATE PkgConfig::LZ4)
vortex_module(node PUBLIC vortex_dht vortex_chunker PRIVATE OpenSSL::SSL nlohmann_json::nlohmann_json
              EXCEPT gateway
              UNITS "api mount remote transfer" "namespace settings quotas references metadata scan" "tiering tiers"
                    "service sessions leases throttle access protocol schema"
                    "node admin disks inventory maintenance recovery removal replication tenants trash")
foreach(module wal dht node)
  vortex_compile_O1_inline(vortex_${module})
endforeach()

# The gateway is a library of its own, so that programs that embed a client need no XML parser.
file(GLOB_RECURSE gateway_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/node/gateway/*.cc)
add_library(vortex_gateway STATIC EXCLUDE_FROM_ALL ${gateway_sources})
target_link_libraries(vortex_gateway PUBLIC vortex_node nlohmann_json::nlohmann_json OpenSSL::SSL OpenSSL::Crypto PkgConfig::PUGIXML PkgConfig::ZLIB)
# The parser of Boost.Beast is slow to compile.
set_source_files_properties(node/gateway/http/http_parser.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
vortex_precompile(vortex_gateway)
vortex_compile_O1_inline(vortex_gateway)

set(CTEST_RESOURCE_SPEC_FILE ${CMAKE_BINARY_DIR}/test_slots.json)  # written by tests/register.cmake
include(CTest)
if(VORTEX_SANITIZE STREQUAL "thread")
  add_subdirectory(tools EXCLUDE_FROM_ALL)
elseif(NOT VORTEX_FUZZ)
  add_subdirectory(tools)
endif()
if(NOT VORTEX_SANITIZE AND NOT VORTEX_FUZZ)
  include(install)
endif()
if(BUILD_TESTING)
  add_subdirectory(tests)
endif()
vortex_separate_edited_sources()

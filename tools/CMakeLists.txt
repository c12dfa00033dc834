# vortex_tool(NAME libraries…): what tools/NAME/*.cc holds, without main.cc, as a library that tests can link to.
function(vortex_tool name)
  file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${name}/*.cc)
  list(FILTER sources EXCLUDE REGEX "/main\\.cc$")
  add_library(vortex_tools_${name} STATIC ${sources})
  target_link_libraries(vortex_tools_${name} PUBLIC vortex_node nlohmann_json::nlohmann_json ${ARGN})
  vortex_precompile(vortex_tools_${name})
endfunction()

vortex_tool(cli)
# The benches set our code beside the bare libraries.
vortex_tool(bench OpenSSL::SSL OpenSSL::Crypto PkgConfig::XXHASH PkgConfig::LZ4 PkgConfig::ISAL)
# Local clusters of real processes.
vortex_tool(dev)
# Commands that talk to a cluster.
vortex_tool(remote vortex_tools_cli)
# Mounting through FUSE.
vortex_tool(mount PkgConfig::FUSE3)
vortex_tool(vortex vortex_tools_cli vortex_tools_bench vortex_tools_dev vortex_tools_remote vortex_tools_mount)
vortex_compile_O1_inline(vortex_tools_bench)
foreach(commands cli dev remote mount vortex)
  vortex_compile_O1(vortex_tools_${commands})
endforeach()
target_compile_definitions(vortex_tools_cli PRIVATE VORTEX_VERSION="${PROJECT_VERSION}" VORTEX_BUILD_TYPE="${CMAKE_BUILD_TYPE}")

add_executable(vortex vortex/main.cc)
target_link_libraries(vortex PRIVATE vortex_tools_vortex)
vortex_use_jemalloc(vortex)
vortex_precompile(vortex)

# S3 and plain HTTP, served by nodes. The parser of Boost.Beast is slow to compile.
vortex_tool(gateway vortex_tools_remote OpenSSL::SSL OpenSSL::Crypto PkgConfig::PUGIXML PkgConfig::ISAL)
set_source_files_properties(gateway/http_parser.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
vortex_compile_O1_inline(vortex_tools_gateway)

vortex_tool(vortex-node vortex_tools_cli vortex_tools_gateway)
add_executable(vortex-node vortex-node/main.cc)
target_link_libraries(vortex-node PRIVATE vortex_tools_vortex-node)
vortex_use_jemalloc(vortex-node)
vortex_precompile(vortex-node)

# Manual pages and completions; run by the build.
add_executable(vortex-pages pages/main.cc)
target_link_libraries(vortex-pages PRIVATE vortex_tools_vortex vortex_tools_vortex-node)
vortex_precompile(vortex-pages)

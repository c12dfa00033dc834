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
vortex_tool(bench vortex_tools_cli OpenSSL::SSL OpenSSL::Crypto PkgConfig::XXHASH PkgConfig::LZ4 PkgConfig::ISAL)
# Local clusters of real processes.
vortex_tool(dev vortex_tools_cli)
# Commands that talk to a cluster.
vortex_tool(remote vortex_tools_cli)
# Commands that `vortex` and the console share.
vortex_tool(commands vortex_tools_remote)
# Backups in local directories, and files from the disks of a dead cluster.
vortex_tool(backup vortex_tools_remote)
vortex_tool(salvage vortex_tools_remote)
# Mounting through FUSE.
vortex_tool(mount PkgConfig::FUSE3)
vortex_tool(vortex vortex_tools_cli vortex_tools_bench vortex_tools_dev vortex_tools_commands vortex_tools_mount)
vortex_compile_O1_inline(vortex_tools_bench)
foreach(tool backup salvage)
  target_link_libraries(vortex_tools_vortex PUBLIC vortex_tools_${tool})
  vortex_compile_O1_inline(vortex_tools_${tool})
endforeach()
foreach(commands cli dev remote commands mount vortex)
  vortex_compile_O1(vortex_tools_${commands})
endforeach()
target_compile_definitions(vortex_tools_cli PRIVATE VORTEX_VERSION="${PROJECT_VERSION}" VORTEX_BUILD_TYPE="${CMAKE_BUILD_TYPE}")

add_executable(vortex vortex/main.cc)
target_link_libraries(vortex PRIVATE vortex_tools_vortex)
vortex_use_jemalloc(vortex)
vortex_precompile(vortex)

# The console. The files of its page become a library of their own, which compiles in a moment.
file(GLOB_RECURSE page_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/console/web/*)
add_custom_command(OUTPUT console_assets.cc DEPENDS ${page_files} console/embed.cmake
  COMMAND ${CMAKE_COMMAND} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/console/web -DOUTPUT=console_assets.cc
          -P ${CMAKE_CURRENT_SOURCE_DIR}/console/embed.cmake)
add_library(vortex_console_assets STATIC console_assets.cc)
target_include_directories(vortex_console_assets PRIVATE ${CMAKE_SOURCE_DIR})
vortex_tool(console vortex_tools_commands vortex_gateway vortex_console_assets)
vortex_compile_O1(vortex_tools_console)

vortex_tool(vortex-node vortex_tools_cli vortex_tools_console vortex_gateway)
add_executable(vortex-node vortex-node/main.cc)
target_link_libraries(vortex-node PRIVATE vortex_tools_vortex-node)
vortex_use_jemalloc(vortex-node)
vortex_precompile(vortex-node)

# Manual pages and completions; run by the build.
add_executable(vortex-pages pages/main.cc)
target_link_libraries(vortex-pages PRIVATE vortex_tools_vortex vortex_tools_vortex-node)
vortex_precompile(vortex-pages)

# vortex_tool(NAME FOLDERS folders… LIBRARIES libraries…): the .cc files of these folders, without main.cc, as a library
# that tests can link to.
function(vortex_tool name)
  cmake_parse_arguments(TOOL "" "" "FOLDERS;LIBRARIES" ${ARGN})
  list(TRANSFORM TOOL_FOLDERS APPEND /*.cc)
  file(GLOB sources CONFIGURE_DEPENDS ${TOOL_FOLDERS})
  list(FILTER sources EXCLUDE REGEX "/main\\.cc$")
  add_library(vortex_tools_${name} STATIC ${sources})
  target_link_libraries(vortex_tools_${name} PUBLIC vortex_node nlohmann_json::nlohmann_json ${TOOL_LIBRARIES})
  vortex_precompile(vortex_tools_${name})
  vortex_compile_O1(vortex_tools_${name})
endfunction()

# What `vortex` and the console share.
vortex_tool(common FOLDERS cli remote commands)
target_compile_definitions(vortex_tools_common PRIVATE VORTEX_VERSION="${PROJECT_VERSION}" VORTEX_BUILD_TYPE="${CMAKE_BUILD_TYPE}")

# Commands that process much data. The benches set our code beside the bare libraries.
vortex_tool(data FOLDERS backup bench salvage
            LIBRARIES vortex_tools_common OpenSSL::SSL OpenSSL::Crypto PkgConfig::XXHASH PkgConfig::LZ4)
vortex_compile_O1_inline(vortex_tools_data)

vortex_tool(import FOLDERS import LIBRARIES vortex_tools_common vortex_gateway)
vortex_compile_O1_inline(vortex_tools_import)

vortex_tool(vortex FOLDERS dev mount vortex LIBRARIES vortex_tools_import vortex_tools_data PkgConfig::FUSE3)
add_executable(vortex vortex/main.cc)
target_link_libraries(vortex PRIVATE vortex_tools_vortex)
vortex_use_jemalloc(vortex)
vortex_precompile(vortex)

# libvortex-preload.so is loaded into any program, so it needs nothing but the C library, and is never instrumented.
add_library(vortex-preload MODULE preload/calls.cc preload/descriptor.cc)
target_include_directories(vortex-preload PRIVATE ${CMAKE_SOURCE_DIR})
set_target_properties(vortex-preload PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}
                      CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON UNITY_BUILD OFF)
if(VORTEX_SANITIZE OR VORTEX_COVERAGE)
  set_target_properties(vortex-preload PROPERTIES COMPILE_OPTIONS "" LINK_OPTIONS "")
endif()
target_compile_options(vortex-preload PRIVATE -fno-exceptions -fno-rtti -U_GLIBCXX_ASSERTIONS)
target_link_options(vortex-preload PRIVATE LINKER:--as-needed,--no-undefined,-z,now)
add_dependencies(vortex vortex-preload)

# The console. The files of its page become a library of their own, which compiles in a moment.
file(GLOB_RECURSE page_files CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/console/web/*)
add_custom_command(OUTPUT console_assets.cc DEPENDS ${page_files} console/openapi.json console/embed.cmake
  COMMAND ${CMAKE_COMMAND} -DFOLDER=${CMAKE_CURRENT_SOURCE_DIR}/console/web -DOUTPUT=console_assets.cc
          -P ${CMAKE_CURRENT_SOURCE_DIR}/console/embed.cmake)
add_library(vortex_console_assets STATIC console_assets.cc)
target_include_directories(vortex_console_assets PRIVATE ${CMAKE_SOURCE_DIR})

vortex_tool(vortex-node FOLDERS console vortex-node LIBRARIES vortex_tools_common vortex_gateway vortex_console_assets)
add_executable(vortex-node vortex-node/main.cc)
target_link_libraries(vortex-node PRIVATE vortex_tools_vortex-node)
vortex_use_jemalloc(vortex-node)
vortex_precompile(vortex-node)

# The headers of its libraries change with a sanitizer, and would not match their binaries.
if(VORTEX_GRPC AND NOT VORTEX_SANITIZE)
  add_subdirectory(grpc)
endif()

if(VORTEX_DIST)
  foreach(program vortex vortex-node vortex-grpc)
    target_sources(${program} PRIVATE static_runtime.cc)
  endforeach()
endif()

# Manual pages and completions; run by the build.
add_executable(vortex-pages pages/main.cc pages/reference.cc)
target_link_libraries(vortex-pages PRIVATE vortex_tools_vortex vortex_tools_vortex-node)
vortex_precompile(vortex-pages)

# vortex-grpc, if its libraries are installed. No other program is linked to them.
pkg_check_modules(GRPC QUIET grpc++ protobuf)
find_program(VORTEX_PROTOC protoc)
find_path(VORTEX_GRPC_PROTO grpc/reflection/v1/reflection.proto PATH_SUFFIXES share/grpc-proto)
if(NOT GRPC_FOUND OR NOT VORTEX_PROTOC OR NOT VORTEX_GRPC_PROTO)
  message(STATUS "Building without gRPC; 'scripts/setup grpc' installs what it needs")
  return()
endif()

set(protos vortex.proto grpc/health/v1/health.proto grpc/reflection/v1/reflection.proto)
list(TRANSFORM protos REPLACE "proto$" pb.cc OUTPUT_VARIABLE generated)
list(TRANSFORM protos REPLACE "proto$" pb.h OUTPUT_VARIABLE generated_headers)
set(protoc ${VORTEX_PROTOC} -I${CMAKE_CURRENT_SOURCE_DIR} -I${VORTEX_GRPC_PROTO} --cpp_out=. ${protos})
add_custom_command(OUTPUT ${generated} ${generated_headers} COMMAND ${protoc} DEPENDS vortex.proto VERBATIM)
# The preset clangd is never built, but needs the headers.
if(NOT CMAKE_UNITY_BUILD)
  execute_process(COMMAND ${protoc} WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
endif()
add_library(vortex_grpc_messages STATIC ${generated})
set_target_properties(vortex_grpc_messages PROPERTIES UNITY_BUILD OFF)
target_include_directories(vortex_grpc_messages SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR} ${GRPC_INCLUDE_DIRS})
# Without their compiler flags, which rule out the precompiled header.
target_link_libraries(vortex_grpc_messages PUBLIC ${GRPC_LINK_LIBRARIES})
target_compile_options(vortex_grpc_messages PRIVATE -w)
vortex_compile_O1(vortex_grpc_messages)

file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_executable(vortex-grpc ${sources})
target_link_libraries(vortex-grpc PRIVATE vortex_gateway vortex_grpc_messages)
target_compile_definitions(vortex-grpc PRIVATE VORTEX_VERSION="${PROJECT_VERSION}")
target_compile_options(vortex-grpc PRIVATE -Wno-cpp)  # Debian's Abseil includes <ciso646>, which draws a warning
vortex_use_jemalloc(vortex-grpc)
vortex_precompile(vortex-grpc)
vortex_compile_O1_inline(vortex-grpc)

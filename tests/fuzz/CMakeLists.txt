# Each NAME_fuzz.cc is one program; the folder NAME beside it, where there is one, holds its seeds.
set(VORTEX_FUZZ_SECONDS 10 CACHE STRING "how long ctest runs each fuzz target")

# Of dht/ and node/, only the parts that parse something: the rest would take longer to compile than everything else.
set_target_properties(vortex_dht vortex_node PROPERTIES EXCLUDE_FROM_ALL ON)
file(GLOB format_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/dht/members/*.cc ${CMAKE_SOURCE_DIR}/dht/partition/*.cc
     ${CMAKE_SOURCE_DIR}/dht/tables/*.cc)
foreach(name cluster/node_state groups/recoveries groups/starts ring/spread)
  list(APPEND format_sources ${CMAKE_SOURCE_DIR}/dht/${name}.cc)
endforeach()
add_library(vortex_dht_formats STATIC ${format_sources})
target_link_libraries(vortex_dht_formats PUBLIC vortex_net vortex_wal PRIVATE PkgConfig::LZ4)
vortex_precompile(vortex_dht_formats)

file(GLOB format_sources CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/node/model/schema/*.cc)
foreach(name model/protocol/edit_request client/transfer/stream)
  list(APPEND format_sources ${CMAKE_SOURCE_DIR}/node/${name}.cc)
endforeach()
add_library(vortex_node_formats STATIC ${format_sources})
target_link_libraries(vortex_node_formats PUBLIC vortex_dht_formats vortex_chunker PRIVATE nlohmann_json::nlohmann_json)
vortex_precompile(vortex_node_formats)

file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_fuzz.cc)
foreach(source ${sources})
  get_filename_component(name ${source} NAME_WE)
  add_executable(${name} ${source})
  target_link_libraries(${name} PRIVATE vortex_node_formats vortex_simulation)
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  vortex_precompile(${name})
  vortex_test(fuzz ${name} ${CMAKE_SOURCE_DIR}/scripts/fuzz --no-build ${VORTEX_FUZZ_SECONDS} ${name})
endforeach()

# The gateway and the tools are not built for fuzzing.
foreach(name aws_chunks cors dates digest encrypted_layout http_message http_parser if_header object_checksum
        object_metadata signature signature_v2 uri xml)
  file(GLOB source ${CMAKE_SOURCE_DIR}/node/gateway/*/${name}.cc)
  target_sources(http_fuzz PRIVATE ${source})
endforeach()
target_link_libraries(http_fuzz PRIVATE PkgConfig::PUGIXML)
foreach(name node/options tools/vortex-node/disk_list tools/vortex-node/disk_setting)
  target_sources(machine_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/${name}.cc)
endforeach()
target_link_libraries(machine_fuzz PRIVATE nlohmann_json::nlohmann_json)
target_sources(handles_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/tools/mount/handle_table.cc)
target_sources(backup_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/tools/backup/format.cc)
foreach(name salvage/checkpoint_remains salvage/partition_replay salvage/sources remote/local_io remote/local_attributes)
  target_sources(salvage_fuzz PRIVATE ${CMAKE_SOURCE_DIR}/tools/${name}.cc)
endforeach()
foreach(name byte_ranges dates digest escaped_name form_parser form_policy http_message lifecycle_rules object_checksum
        encrypted_layout object_metadata object_parts object_path public_policy uri version_label xml)
  file(GLOB source ${CMAKE_SOURCE_DIR}/node/gateway/*/${name}.cc)
  target_sources(s3_fuzz PRIVATE ${source})
endforeach()
target_link_libraries(s3_fuzz PRIVATE PkgConfig::PUGIXML nlohmann_json::nlohmann_json)

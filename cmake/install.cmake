# Installation: programs, the library for programs that embed a client or node, manual pages, shell completions and the
# service.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)

# All modules as one static library. Its dependencies are named in the pkg-config file and the CMake package.
foreach(module base net wal chunker dht node)
  list(APPEND library_objects $<TARGET_OBJECTS:vortex_${module}>)
endforeach()
add_library(libvortex STATIC ${library_objects})
set_target_properties(libvortex PROPERTIES OUTPUT_NAME vortex EXPORT_NAME vortex LINKER_LANGUAGE CXX)
# Function names are enough for stack traces; line numbers would make it four times as large.
add_custom_command(TARGET libvortex POST_BUILD COMMAND ${CMAKE_STRIP} --strip-debug $<TARGET_FILE:libvortex> VERBATIM)
target_compile_features(libvortex INTERFACE cxx_std_23)
target_include_directories(libvortex INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(libvortex INTERFACE OpenSSL::SSL OpenSSL::Crypto PkgConfig::XXHASH PkgConfig::LZ4 Threads::Threads)

install(TARGETS vortex vortex-node RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(PROGRAMS ${CMAKE_SOURCE_DIR}/tools/mount/mount.vortex DESTINATION ${CMAKE_INSTALL_SBINDIR})
# The kernel shows mounts with the type fuse.vortex, so that 'mount -o remount' looks for this name.
install(PROGRAMS ${CMAKE_SOURCE_DIR}/tools/mount/mount.vortex DESTINATION ${CMAKE_INSTALL_SBINDIR} RENAME mount.fuse.vortex)
install(TARGETS libvortex EXPORT vortex ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(TARGETS vortex-preload LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(DIRECTORY ${CMAKE_SOURCE_DIR}/node/api/vortex DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})

set(package_dir ${CMAKE_INSTALL_LIBDIR}/cmake/vortex)
install(EXPORT vortex NAMESPACE vortex:: FILE vortex-targets.cmake DESTINATION ${package_dir})
configure_package_config_file(${CMAKE_SOURCE_DIR}/cmake/vortex-config.cmake.in ${CMAKE_BINARY_DIR}/package/vortex-config.cmake
  INSTALL_DESTINATION ${package_dir})
write_basic_package_version_file(${CMAKE_BINARY_DIR}/package/vortex-config-version.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${CMAKE_BINARY_DIR}/package/vortex-config.cmake ${CMAKE_BINARY_DIR}/package/vortex-config-version.cmake
  DESTINATION ${package_dir})

# The prefix is relative to this file, so that an installed tree can be moved.
file(RELATIVE_PATH prefix_from_pkgconfig /${CMAKE_INSTALL_LIBDIR}/pkgconfig /)
configure_file(${CMAKE_SOURCE_DIR}/cmake/vortex.pc.in ${CMAKE_BINARY_DIR}/package/vortex.pc @ONLY)
install(FILES ${CMAKE_BINARY_DIR}/package/vortex.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)

# Manual pages and completions, generated from the declared commands and settings.
set(pages_dir ${CMAKE_BINARY_DIR}/pages)
add_custom_command(OUTPUT ${pages_dir}/vortex.1 ${pages_dir}/vortex-node.8 ${pages_dir}/vortex-config.5
  ${pages_dir}/vortex.bash ${pages_dir}/_vortex
  COMMAND ${CMAKE_COMMAND} -E make_directory ${pages_dir}
  COMMAND vortex-pages ${pages_dir}
  DEPENDS vortex-pages VERBATIM)
add_custom_target(pages ALL DEPENDS ${pages_dir}/vortex.1)
# Everything that `cmake --install` needs.
add_custom_target(installable DEPENDS vortex vortex-node libvortex vortex-preload pages)
if(TARGET vortex-grpc)
  add_dependencies(installable vortex-grpc)
  install(TARGETS vortex-grpc RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
  install(FILES ${CMAKE_SOURCE_DIR}/tools/grpc/vortex.proto DESTINATION ${CMAKE_INSTALL_DATADIR}/vortex)
endif()
if(VORTEX_DIST)
  include(shared_library)
  install(FILES ${CMAKE_BINARY_DIR}/third-party DESTINATION ${CMAKE_INSTALL_DOCDIR})  # written by scripts/release
endif()
install(FILES ${CMAKE_SOURCE_DIR}/CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${pages_dir}/vortex.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
install(FILES ${pages_dir}/vortex-config.5 DESTINATION ${CMAKE_INSTALL_MANDIR}/man5)
install(FILES ${pages_dir}/vortex-node.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES ${CMAKE_SOURCE_DIR}/tools/mount/mount.vortex.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8)
install(FILES ${pages_dir}/vortex.bash DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions RENAME vortex)
install(FILES ${pages_dir}/_vortex DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/vendor-completions)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/tools/examples DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(FILES ${CMAKE_SOURCE_DIR}/LICENSE DESTINATION ${CMAKE_INSTALL_DOCDIR} RENAME copyright)
install(FILES ${CMAKE_SOURCE_DIR}/scripts/package.d/vortex-node.service DESTINATION lib/systemd/system)
install(FILES ${CMAKE_SOURCE_DIR}/scripts/package.d/mnt-vortex.mount DESTINATION lib/systemd/system)
install(FILES ${CMAKE_SOURCE_DIR}/scripts/package.d/node.json DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY ${CMAKE_SOURCE_DIR}/scripts/package.d/monitoring DESTINATION ${CMAKE_INSTALL_DATADIR}/vortex)
install(DIRECTORY ${CMAKE_SOURCE_DIR}/scripts/package.d/shares DESTINATION ${CMAKE_INSTALL_DATADIR}/vortex)
include(package)

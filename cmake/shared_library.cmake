# libvortex.so. It uses the libraries of the system, so that a program has only one OpenSSL. But it contains the C++
# library, since that of the system may be older.
add_library(libvortex_shared SHARED ${library_objects})
# The name follows the binary interface of the C API, which is stable. That of C++ may change with every minor version,
# so its symbols have that version, and the loader refuses a C++ program that was built for another one.
set_target_properties(libvortex_shared PROPERTIES OUTPUT_NAME vortex EXPORT_NAME shared LINKER_LANGUAGE CXX
  VERSION ${PROJECT_VERSION} SOVERSION 0)
target_compile_features(libvortex_shared INTERFACE cxx_std_23)
target_include_directories(libvortex_shared INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_libraries(libvortex_shared PRIVATE ssl crypto xxhash lz4)

# Hidden visibility leaves the templates of the standard library and the nested private classes. These patterns of
# mangled names match only what is public: constructors, destructors, operators, and names in lower case.
file(GLOB headers CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/node/api/vortex/*.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${headers})
foreach(header ${headers})
  file(STRINGS ${header} declared REGEX "^class [A-Za-z]+ {")
  list(APPEND classes ${declared})
endforeach()
list(TRANSFORM classes REPLACE "^class ([A-Za-z]+) .*" "\\1")
set(scopes _ZN6vortex)
foreach(class ${classes})
  string(LENGTH ${class} length)
  list(APPEND scopes _ZN6vortex${length}${class} _ZNK6vortex${length}${class})
endforeach()
foreach(scope ${scopes})
  string(APPEND exported "  ${scope}[CDa-z]*; ${scope}[1-9][a-z]*; ${scope}[1-9][0-9][a-z]*;\n")
endforeach()
file(CONFIGURE OUTPUT libvortex.map CONTENT "VORTEX_C {\nglobal: vortex_*;\n};
VORTEX_CXX_${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR} {\nglobal:\n${exported}local: *;\n};\n")
target_link_options(libvortex_shared PRIVATE -static-libstdc++
                    LINKER:--no-undefined,--version-script=${CMAKE_BINARY_DIR}/libvortex.map)
set_property(TARGET libvortex_shared PROPERTY LINK_DEPENDS ${CMAKE_BINARY_DIR}/libvortex.map)

install(TARGETS libvortex_shared EXPORT vortex LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
add_dependencies(installable libvortex_shared)

# The toolchain for arm64: a cross compiler of GCC 15 or later, and the libraries that scripts/release unpacks.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
find_program(CMAKE_CXX_COMPILER NAMES aarch64-conda-linux-gnu-g++ aarch64-linux-gnu-g++ REQUIRED)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64-static)

get_filename_component(libraries_root ${CMAKE_CURRENT_LIST_DIR}/../build/libraries-arm64 ABSOLUTE)
set(CMAKE_FIND_ROOT_PATH ${libraries_root})
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_CXX_FLAGS_INIT "-isystem ${libraries_root}/usr/include/aarch64-linux-gnu -isystem ${libraries_root}/usr/include")
string(APPEND CMAKE_CXX_FLAGS_INIT " -idirafter /usr/include")  # for the libraries that have only headers
# The specs of conda-forge's compiler add a run path, with which a static program crashes. The built-in ones do not.
set(specs ${libraries_root}/built-in.specs)
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -dumpspecs OUTPUT_FILE ${specs} COMMAND_ERROR_IS_FATAL ANY)
foreach(kind EXE SHARED MODULE)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT -specs=${specs})
endforeach()
# The C library of the cross compiler gets no security updates, so programs contain that of Debian for arm64.
string(APPEND CMAKE_EXE_LINKER_FLAGS_INIT " -static-pie -B${libraries_root}/libc/usr/lib/aarch64-linux-gnu")
string(APPEND CMAKE_SHARED_LINKER_FLAGS_INIT " -L${libraries_root}/usr/lib/aarch64-linux-gnu")
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${libraries_root})
set(ENV{PKG_CONFIG_LIBDIR} ${libraries_root}/usr/lib/aarch64-linux-gnu/pkgconfig)
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)

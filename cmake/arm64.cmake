# The toolchain for arm64: Debian's cross compiler, and the libraries that scripts/release unpacks.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++)
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64-static)

get_filename_component(libraries_root ${CMAKE_CURRENT_LIST_DIR}/../build/libraries-arm64 ABSOLUTE)
set(CMAKE_FIND_ROOT_PATH ${libraries_root})
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_CXX_FLAGS_INIT "-isystem ${libraries_root}/usr/include/aarch64-linux-gnu -isystem ${libraries_root}/usr/include")
# The C library of the cross compiler gets no security updates, so programs contain that of Debian for arm64.
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static-pie -B${libraries_root}/libc/usr/lib/aarch64-linux-gnu")
set(CMAKE_SHARED_LINKER_FLAGS_INIT -L${libraries_root}/usr/lib/aarch64-linux-gnu)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${libraries_root})
set(ENV{PKG_CONFIG_LIBDIR} ${libraries_root}/usr/lib/aarch64-linux-gnu/pkgconfig)
set(CPACK_DEBIAN_PACKAGE_ARCHITECTURE arm64)

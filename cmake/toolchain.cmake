# Compiler settings for all targets.
set(gcc_version_min 16)
if(CMAKE_CROSSCOMPILING)
  set(gcc_version_min 15)  # cross compilers are packaged later
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS gcc_version_min)
  message(FATAL_ERROR "${CMAKE_CXX_COMPILER} is GCC ${CMAKE_CXX_COMPILER_VERSION}, but ${gcc_version_min} or later is "
                      "required. Put it first in the PATH, or name it in CXX, and remove ${CMAKE_BINARY_DIR}.")
endif()

if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release CACHE STRING "" FORCE)
endif()

option(VORTEX_WERROR "treat the warnings of g++ as errors" OFF)
set(VORTEX_SANITIZE "" CACHE STRING "value of -fsanitize, for example address,undefined")
option(VORTEX_CHECK_POINTERS "with -fsanitize=undefined: also check every pointer for null, alignment and overflow" ON)
option(VORTEX_COVERAGE "count how often each line runs; needs clang" OFF)
option(VORTEX_FUZZ "build the fuzz targets and nothing else; needs clang" OFF)
option(VORTEX_QUICK_BUILD "optimize most of a release build less, so that it compiles faster" OFF)
option(VORTEX_DIST "build static programs and the shared library, for scripts/release" OFF)
option(VORTEX_GRPC "build vortex-grpc if its libraries are installed" ON)
option(VORTEX_PCH "precompile cmake/precompiled.h" OFF)

# A designated initializer names only the fields that differ from their defaults.
add_compile_options(-Wall -Wextra -Wshadow -Wconversion -Wno-missing-field-initializers)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  add_compile_options(-Wno-sign-conversion)
elseif(VORTEX_WERROR)
  add_compile_options(-Werror)
endif()
add_compile_options(-fno-omit-frame-pointer)
if(CMAKE_UNITY_BUILD)
  # In a unity build the files are included, and g++ warns about types without linkage in coroutine frames as if they
  # were in a header.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
endif()
# With the default settings, garbage collection takes a tenth of the compile time.
add_compile_options("$<$<CXX_COMPILER_ID:GNU>:SHELL:--param ggc-min-heapsize=600000 --param ggc-min-expand=200>")
# Asio detects aligned_alloc depending on the headers included before it, so it is set explicitly.
add_compile_definitions(ASIO_STANDALONE ASIO_NO_DEPRECATED ASIO_SEPARATE_COMPILATION ASIO_HAS_STD_ALIGNED_ALLOC=1)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  add_compile_definitions(ASIO_HAS_CO_AWAIT ASIO_HAS_STD_COROUTINE)
endif()
# No NDEBUG: assertions are active in every build. -g1 is enough for stack traces and halves the link time.
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -g1")
set(CMAKE_CXX_FLAGS_DEBUG "-Og -g1 -D_GLIBCXX_ASSERTIONS")
# The stack traces of a quick build have the names of functions, but no line numbers.
add_compile_options($<$<BOOL:${VORTEX_QUICK_BUILD}>:-g0>)

if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  # -O2 implies these, and g++ uses a precompiled header at lower levels only if they have the same settings.
  add_compile_options("$<$<CXX_COMPILER_ID:GNU>:-munroll-only-small-loops;-mvzeroupper>")
else()
  # Nodes of all architectures must compute the same: char has a sign, and products are rounded before they are added.
  add_compile_options(-fsigned-char -ffp-contract=off -Wno-psabi)
endif()
if(VORTEX_DIST)
  include(dist)
endif()

if(VORTEX_SANITIZE)
  add_compile_options(-fsanitize=${VORTEX_SANITIZE} -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${VORTEX_SANITIZE})
  # The sanitizers describe each check with pointers, which a position-independent program relocates at every start.
  add_compile_options(-fno-pie)
  add_link_options(-no-pie)
endif()
if(VORTEX_SANITIZE MATCHES "undefined" AND NOT VORTEX_CHECK_POINTERS)
  # These three double the size of the code. The address sanitizer reports accesses through null and stray pointers.
  add_compile_options(-fno-sanitize=null,alignment,pointer-overflow)
endif()
if(VORTEX_SANITIZE STREQUAL "thread")
  # Asio uses fences in addition to its locks; the sanitizer understands the locks.
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-tsan>)
endif()
if(VORTEX_COVERAGE)
  # Relocation lets the counters live in a mapped file.
  add_compile_options(-fprofile-instr-generate -fcoverage-mapping "SHELL:-mllvm -runtime-counter-relocation")
  add_link_options(-fprofile-instr-generate)
  # Counters make the code large. Less inlining and the quick code generator save a third of the compile time.
  add_compile_options(-g0 "SHELL:-mllvm -inline-threshold=25 -mllvm -fast-isel -mllvm -optimize-regalloc=0")
endif()
if(VORTEX_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()

find_program(VORTEX_CCACHE ccache)
if(VORTEX_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # These settings let ccache trust the precompiled header, take dependencies from the compiler instead of running the
  # preprocessor, and keep the hashes of headers.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_DEPEND=1 CCACHE_INODECACHE=1
                                  CCACHE_SLOPPINESS=pch_defines,time_macros ${VORTEX_CCACHE})
endif()
find_program(VORTEX_MOLD mold)
if(VORTEX_MOLD AND NOT VORTEX_DIST)
  add_link_options(-fuse-ld=mold)
endif()

# vortex_precompile(TARGET): uses the precompiled header, which all targets share.
function(vortex_precompile target)
  if(VORTEX_PCH)
    target_precompile_headers(${target} REUSE_FROM vortex_precompiled)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
      target_compile_options(${target} PRIVATE -fpch-preprocess)
    endif()
  endif()
endfunction()
if(VORTEX_PCH)
  file(CONFIGURE OUTPUT precompiled.cc CONTENT "")
  add_library(vortex_precompiled OBJECT ${CMAKE_BINARY_DIR}/precompiled.cc)
  target_precompile_headers(vortex_precompiled PRIVATE ${CMAKE_SOURCE_DIR}/cmake/precompiled.h)
  target_include_directories(vortex_precompiled PRIVATE ${CMAKE_SOURCE_DIR})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(vortex_precompiled PRIVATE -fpch-preprocess)
  endif()
endif()

# vortex_use_jemalloc(TARGET): for programs that allocate many small objects, and for nodes, which return unused memory
# to the system. Sanitizers use their own allocator.
if(NOT VORTEX_SANITIZE)
  find_library(VORTEX_JEMALLOC libjemalloc_pic.a REQUIRED)
endif()
function(vortex_use_jemalloc target)
  if(NOT VORTEX_SANITIZE)
    target_link_libraries(${target} PRIVATE ${VORTEX_JEMALLOC})
  endif()
endfunction()

# vortex_compile_O1(TARGET): in a quick build, for code that takes no noticeable run time.
function(vortex_compile_O1 target)
  target_compile_options(${target} PRIVATE $<$<BOOL:${VORTEX_QUICK_BUILD}>:-O1>)
endfunction()

# vortex_compile_O1_inline(TARGET): in a quick build, for code that mostly calls other code. Small functions are inlined;
# the rest of -O2 takes a third of the compile time and is left out. With these flags g++ reports some optional values as
# uninitialized; the other presets keep that warning.
function(vortex_compile_O1_inline target)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    target_compile_options(${target} PRIVATE $<$<BOOL:${VORTEX_QUICK_BUILD}>:-O1 -finline-small-functions
                                             -findirect-inlining -finline-functions -Wno-maybe-uninitialized>)
  endif()
endfunction()

# vortex_compile_O0(TARGET): for tests, which spend their time in the tested code. The precompiled header was
# compiled with optimisation; g++ only checks these two macros.
function(vortex_compile_O0 target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O0 -D__OPTIMIZE__=1 -U__NO_INLINE__>)
endfunction()

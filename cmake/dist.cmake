# The presets dist-amd64 and dist-arm64: static programs and a shared library from the same objects.
add_compile_options(-fPIC -fvisibility=hidden -fvisibility-inlines-hidden -fno-semantic-interposition
                    -ffunction-sections -fdata-sections -fstack-protector-strong)
# The private parts of public classes have members of hidden types.
add_compile_options(-Wno-attributes)
# The result must not depend on the place of the source.
add_compile_options(-g0 -ffile-prefix-map=${CMAKE_SOURCE_DIR}/=)
add_link_options(LINKER:--gc-sections,-z,relro,-z,now)
string(APPEND CMAKE_EXE_LINKER_FLAGS " -static-pie")
set(CMAKE_FIND_LIBRARY_SUFFIXES .a)
set(CMAKE_SKIP_RPATH ON)

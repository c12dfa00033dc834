name: toolchain
description: Installs GCC 16, CMake 4.4 and Node.js 26, which are newer than Debian's, and the cross compiler for arm64
runs:
  using: composite
  steps:
    - run: apt-get install -y bzip2 libc6-dev
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - name: Install the tools, and let the compilers use the libraries of the system
      shell: bash
      run: |
        # Apart, since the compiler would find the libraries that the other tools come with.
        micromamba create -y -p /opt/gcc -c conda-forge gxx_impl_linux-64=16
        micromamba create -y -p /opt/arm64 -c conda-forge gxx_impl_linux-aarch64
        micromamba create -y -p /opt/tools -c conda-forge cmake=4.4 nodejs=26
        system="--sysroot=/ -B/usr/lib/x86_64-linux-gnu -idirafter /usr/include/x86_64-linux-gnu"
        for name in cc gcc c++ g++; do
          printf '#!/bin/sh\nexec %s "$@"\n' "/opt/gcc/bin/x86_64-conda-linux-gnu-$name $system" >"/usr/local/bin/$name"
          chmod +x "/usr/local/bin/$name"
        done
        ln -s /opt/tools/bin/{cmake,ctest,cpack,node,npm} /opt/arm64/bin/aarch64-* /usr/local/bin
        cp -P /opt/gcc/lib/lib{stdc++,gcc_s,asan,ubsan,tsan}.so.* /usr/local/lib
        ldconfig
        gcc=$(echo /opt/gcc/lib/gcc/x86_64-conda-linux-gnu/16.*)
        # Its specs would add a run path with the other libraries of conda-forge.
        g++ -dumpspecs >"$gcc/specs"
        mkdir -p /usr/lib/llvm-22/bin
        echo "--gcc-install-dir=$gcc" >/usr/lib/llvm-22/bin/x86_64-pc-linux-gnu.cfg

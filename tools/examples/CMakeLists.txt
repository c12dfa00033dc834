cmake_minimum_required(VERSION 4.4)
project(vortex_examples LANGUAGES C CXX)

find_package(vortex REQUIRED)
foreach(source hello.cc pipe.cc journal.cc embedded.cc backend.cc publish.c)
  cmake_path(GET source STEM example)
  add_executable(${example} ${source})
  target_link_libraries(${example} PRIVATE vortex::vortex)
endforeach()

cmake_minimum_required(VERSION 3.25)
project(vortex_examples LANGUAGES CXX)

find_package(vortex REQUIRED)
foreach(example hello pipe journal embedded backend)
  add_executable(${example} ${example}.cc)
  target_link_libraries(${example} PRIVATE vortex::vortex)
endforeach()

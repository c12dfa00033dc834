// vortex-node-next: vortex-node with one more format level.
#include <iostream>

#include "tests/next/next_level.h"
#include "tools/vortex-node/program.h"

int main(int argc, char** argv) {
  return vnetfs::run_node_program({argv + 1, argv + argc}, std::cout, std::cerr, vnetfs::next_level::formats());
}

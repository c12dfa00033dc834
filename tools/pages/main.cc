// Generates manual pages, shell completions and reference tables from the declarations of commands and settings.
#include <fstream>
#include <iostream>

#include "tools/cli/help.h"
#include "tools/cli/version.h"
#include "tools/pages/reference.h"
#include "tools/vortex/commands.h"

namespace {

using vnetfs::cli::roff;

std::string heading(const std::string& name, const std::string& section) {
  return ".TH " + name + " " + section + " \"\" \"VortexNetFS " + vnetfs::cli::version().version + "\"\n";
}

std::string node_option_lines() {
  std::string out;
  for (const auto& flag : vnetfs::node_flags())
    out += ".TP\n\\fB" + roff(flag.name + (flag.value.empty() ? "" : " " + flag.value)) + "\\fR\n" + roff(flag.help) +
           "\n";
  return out;
}

std::string node_page() {
  return heading("VORTEX\\-NODE", "8") +
         ".SH NAME\nvortex\\-node \\- run a node of a VortexNetFS cluster\n"
         ".SH SYNOPSIS\n"
         "\\fBvortex\\-node\\fR \\-\\-data \\fIDIR\\fR (\\-\\-create | \\-\\-join \\fITOKEN\\fR) "
         "[\\fIOPTIONS\\fR]\n.br\n"
         "\\fBvortex\\-node\\fR \\-\\-data \\fIDIR\\fR [\\fIOPTIONS\\fR]\n"
         ".br\n\\fBvortex\\-node setup\\fR \\fIOPTIONS\\fR\n.br\n\\fBvortex\\-node format\\fR \\fIDEVICE\\fR\n"
         ".SH DESCRIPTION\n"
         "With several \\fB\\-\\-data\\fR, a supervisor runs a node for each disk, on consecutive ports. It restarts "
         "nodes that fail, and lets new disks join.\n.PP\n"
         "\\fBsetup\\fR writes its options to \\fI/etc/vortex/node.json\\fR for the packaged service, whose state "
         "directory is \\fI/var/lib/vortex\\fR. \\fBformat\\fR prepares a raw device.\n.PP\n"
         "The first start creates a cluster or joins one. Later starts need the data directory, and the options of "
         "this machine.\n"
         ".PP\n"
         "\\fB\\-\\-create\\fR writes the root access key to \\fIDIR/root.key\\fR and a join token to "
         "\\fIDIR/join.token\\fR, and copies both to the state directory. Other nodes join with the token; clients "
         "connect with the key.\n"
         ".PP\n"
         "When the node is ready to serve requests, it prints one line, \\fBready id=\\fIID\\fB "
         "listen=\\fIADDRESS\\fR, "
         "and notifies systemd.\n"
         ".SH OPTIONS\n"
         "All options can also be set in the configuration file; see \\fBvortex\\-config\\fR(5).\n" +
         node_option_lines() +
         ".SH SIGNALS\n"
         ".TP\n\\fBSIGTERM\\fR, \\fBSIGINT\\fR\n"
         "Finish running requests, hand over partition leaderships and exit with status 0. A second signal exits "
         "immediately.\n"
         ".TP\n\\fBSIGHUP\\fR\nReopen the log files, and read the certificate for HTTP again. A supervisor also adds "
         "and removes disks as the configuration file says.\n"
         ".SH ENVIRONMENT\n"
         ".TP\n\\fBVORTEX_NODE_\\fINAME\\fR\nA setting, such as VORTEX_NODE_LOG_LEVEL. Options override variables, and "
         "these the configuration file. Semicolons separate the disks in VORTEX_NODE_DATA.\n"
         ".TP\n\\fBVORTEX_ROOT_ACCESS_KEY\\fR, \\fBVORTEX_ROOT_SECRET_KEY\\fR\nThe root key of a new cluster for S3, "
         "WebDAV and the console. With the suffix _FILE, they name files.\n"
         ".TP\n\\fBVORTEX_BUCKETS\\fR\nThe buckets of a new cluster, separated by commas.\n"
         ".SH EXIT STATUS\n"
         "0 after a signal, 2 if an option or setting is invalid, 70 if the disk failed in a way that endangers stored "
         "data. \\fBvortex\\fR(1) lists the others.\n"
         ".SH EXAMPLES\n"
         "Create a cluster:\n.PP\n.nf\n    vortex\\-node \\-\\-data /srv/vortex \\-\\-create\n.fi\n.PP\n"
         "Join it from another machine, with the token in a file:\n.PP\n.nf\n"
         "    vortex\\-node \\-\\-data /srv/vortex \\-\\-join /etc/vortex/join.token\n.fi\n"
         ".SH SEE ALSO\n\\fBvortex\\fR(1), \\fBvortex\\-config\\fR(5)\n";
}

std::string config_page() {
  return heading("VORTEX\\-CONFIG", "5") +
         ".SH NAME\nvortex\\-config \\- configuration files of VortexNetFS\n"
         ".SH DESCRIPTION\n"
         "\\fBvortex\\fR(1) and \\fBvortex\\-node\\fR(8) read their settings from JSON files. Each file contains one "
         "object. Unknown settings are errors.\n"
         ".SH CLIENT CONFIGURATION\n"
         "\\fBvortex\\fR reads the file given with \\-\\-config or VORTEX_CONFIG, or else "
         "\\fI~/.config/vortex/client.json\\fR, or else \\fI/etc/vortex/client.json\\fR. Options and environment "
         "variables take precedence.\n"
         ".TP\n\\fBconnect\\fR\nnodes to connect to: a list of HOST:PORT strings, or one string with commas\n"
         ".TP\n\\fBkey\\fR\naccess key, or a file that contains it\n"
         ".TP\n\\fBtransport\\fR\n\"tls\" or \"plain\" (default: \"tls\")\n"
         ".PP\n.nf\n"
         "    {\n"
         "      \"connect\": [\"alpha:7400\", \"beta:7400\"],\n"
         "      \"key\": \"/home/ada/photos.key\"\n"
         "    }\n.fi\n"
         ".SH NODE CONFIGURATION\n"
         "\\fBvortex\\-node\\fR reads the file given with \\-\\-config. Settings have the names of the options in "
         "\\fBvortex\\-node\\fR(8), without the dashes. \\fBdata\\fR may be a list. Options take precedence.\n"
         ".PP\n.nf\n"
         "    {\n"
         "      \"data\": \"/var/lib/vortex\",\n"
         "      \"join\": \"/etc/vortex/join.token\",\n"
         "      \"zone\": \"rack\\-7\",\n"
         "      \"rereplicate\\-after\": \"30m\"\n"
         "    }\n.fi\n"
         ".SH UNITS\n"
         "Durations are strings such as \"300ms\", \"10s\", \"5m\", \"1h30m\" or \"2d\". Sizes are numbers of bytes or "
         "strings such as \"64KiB\", \"1.5GiB\" or \"2TB\".\n"
         ".SH SEE ALSO\n\\fBvortex\\fR(1), \\fBvortex\\-node\\fR(8)\n";
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "Usage: vortex-pages DIRECTORY\n";
    return 2;
  }
  auto write = [directory = std::string(argv[1])](const std::string& name, const std::string& text) {
    std::ofstream file(directory + "/" + name, std::ios::binary);
    file << text;
    return file.flush().good();
  };
  auto commands = vnetfs::commands();
  bool done = write("vortex.1", vnetfs::cli::man_page(commands)) && write("vortex-node.8", node_page()) &&
              write("vortex-config.5", config_page()) && write("vortex.bash", vnetfs::cli::bash_completion(commands)) &&
              write("_vortex", vnetfs::cli::zsh_completion(commands));
  for (const auto& [name, text] : vnetfs::reference_parts(commands)) done = done && write(name + ".md", text);
  if (!done) std::cerr << "vortex-pages: cannot write to " << argv[1] << "\n";
  return done ? 0 : 1;
}

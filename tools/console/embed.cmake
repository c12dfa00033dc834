# cmake -DFOLDER=… -DOUTPUT=… -P embed.cmake: writes the definition of assets() (assets.h), with all files of the folder.
file(GLOB_RECURSE names RELATIVE ${FOLDER} ${FOLDER}/*)
set(rows "")
foreach(name ${names})
  file(READ ${FOLDER}/${name} bytes HEX)
  file(SHA1 ${FOLDER}/${name} digest)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${bytes}")
  string(APPEND rows "    {\"${name}\", \"${digest}\", \"${bytes}\"sv},\n")
endforeach()
file(WRITE ${OUTPUT} "#include \"tools/console/assets.h\"
using namespace std::string_view_literals;
std::span<const vnetfs::console::Asset> vnetfs::console::assets() {
  static constexpr Asset kAll[] = {
${rows}  };
  return kAll;
}
")

import io.grpc.TlsChannelCredentials;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import vortexnetfs.*;
import vortexnetfs.VortexClient.Condition;
import vortexnetfs.v1.*;

/** The commands of sdk_cases.py, through the Java SDK. */
public class Driver {
  static final HexFormat HEX = HexFormat.of();
  static VortexClient client;
  static Closeable lock;

  static String text(String word) {
    return new String(HEX.parseHex(word), StandardCharsets.UTF_8);
  }

  static FileInfo store(String path, File local, String word) throws IOException {
    Condition condition = switch (word) {
      case "any" -> target -> {};
      case "absent" -> Condition.ifAbsent();
      default -> Condition.ifVersion(Long.parseUnsignedLong(word));
    };
    if (local.isFile()) return client.store(path, () -> new FileInputStream(local), condition);
    try (var in = new FileInputStream(local); var out = client.newOutputStream(path, condition)) {
      in.transferTo(out);
    }
    return client.stat(path);
  }

  static void execute(String[] words, StringJoiner answer) throws IOException {
    String path = words.length > 1 ? text(words[1]) : "";
    switch (words[0]) {
      case "store" -> answer.add(Long.toUnsignedString(store(path, new File(text(words[2])), words[3]).getVersion()));
      case "storeonce" -> {
        var stream = new FileInputStream(text(words[2])) {
          @Override
          public void close() {}
        };
        client.store(path, () -> stream);
      }
      case "fetch" -> {
        try (var in = client.newInputStream(path); var out = new FileOutputStream(text(words[2]))) {
          in.transferTo(out);
        }
      }
      case "read" -> {
        try (var in = client.newInputStream(path)) {
          in.seek(Long.parseLong(words[2]));
          answer.add(HEX.formatHex(in.readNBytes(Integer.parseInt(words[3]))));
        }
      }
      case "stat" -> {
        FileInfo info = client.stat(path);
        answer.add(info.getType() == FileType.FILE_TYPE_DIRECTORY ? "directory" : "file");
        answer.add(info.getSize() + " " + Long.toUnsignedString(info.getVersion()));
      }
      case "list" -> client.list(path).forEach(entry -> answer.add(HEX.formatHex(entry.getNameBytes().toByteArray())));
      case "append" -> client.append(path, HEX.parseHex(words[2]));
      case "write" -> client.writeAt(path, Long.parseLong(words[2]), HEX.parseHex(words[3]));
      case "resize" -> client.resize(path, Long.parseLong(words[2]));
      case "mkdir" -> client.createDirectory(path);
      case "rename" -> client.rename(path, text(words[2]), RenameMode.valueOf("RENAME_MODE_" + words[3].toUpperCase()));
      case "copy" -> client.copy(path, text(words[2]));
      case "remove" -> client.remove(path);
      case "rmdir" -> client.removeDirectory(path);
      case "rmtree" -> client.removeTree(path);
      case "snapshot" -> client.call(FilesGrpc.getCreateSnapshotMethod(),
          SnapshotRequest.newBuilder().setPath(path).setName(text(words[2])).build());
      case "trylock" -> lock = client.tryLock(path, false);
      case "unlock" -> lock.close();
      default -> throw new IllegalArgumentException(words[0]);
    }
  }

  public static void main(String[] arguments) throws IOException {
    var builder = VortexClient.builder(List.of(System.getenv("VORTEX_ADDRESSES").split(",")), System.getenv("VORTEX_ACCESS_KEY"));
    String certificate = System.getenv("VORTEX_TLS");
    client = (certificate == null ? builder.plaintext()
        : builder.credentials(TlsChannelCredentials.newBuilder().trustManager(new File(certificate)).build())).build();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      try {
        var answer = new StringJoiner(" ").add("ok");
        execute(line.split(" "), answer);
        System.out.println(answer);
      } catch (VortexException error) {
        System.out.println("error " + error.code().name().toLowerCase(Locale.ROOT));
      }
    }
  }
}

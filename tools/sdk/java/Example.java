import java.util.List;
import vortexnetfs.VortexClient;

public class Example {
  public static void main(String[] arguments) throws Exception {
    var addresses = List.of(System.getenv("VORTEX_ADDRESSES").split(","));
    try (var client = VortexClient.builder(addresses, System.getenv("VORTEX_ACCESS_KEY")).plaintext().build()) {
      client.store("/draft.txt", "hello".getBytes());
      client.rename("/draft.txt", "/hello.txt");
      System.out.println(new String(client.fetch("/hello.txt")));
    }
  }
}

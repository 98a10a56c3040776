import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.security.MessageDigest;

/** Answers each request with a chain of hashes. */
public class Server {
    public static void main(String[] arguments) throws Exception {
        System.setProperty("sun.net.httpserver.nodelay", "true");
        var digest = MessageDigest.getInstance("SHA-256");
        var address = new InetSocketAddress(System.getenv("HOST"), Integer.parseInt(System.getenv("PORT")));
        var server = HttpServer.create(address, 1024);
        server.createContext("/", exchange -> {
            var sum = new byte[32];
            for (int round = 0; round < 8000; round++) {
                sum = digest.digest(sum);
            }
            exchange.sendResponseHeaders(200, 2);
            exchange.getResponseBody().write(sum, 0, 2);
            exchange.close();
        });
        server.start();
    }
}

// Counts visits in Redis, with a lost update.
package shop;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.concurrent.Executors;

class Visits {
    static void count() throws IOException {
        int count = Integer.parseInt("0" + Driver.call("GET", "visits"));
        Driver.call("SET", "visits", Integer.toString(count + 1));
    }

    public static void main(String[] arguments) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(8000), 0);
        server.createContext("/visits", exchange -> {
            count();
            exchange.sendResponseHeaders(200, -1);
            exchange.close();
        });
        server.setExecutor(Executors.newCachedThreadPool());
        server.start();
    }
}

package shop;

import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;

public class Shop {
    static String name = "NEW";

    static String price(String path) {
        if (path.length() > 20) {
            return "NEW";
        }
        return String.join(
            "NEW",
            "<a href='/refund'>", "</a>");
    }

    static String refund() {
        return "NEW";
    }

    public static void main(String[] arguments) throws Exception {
        HttpServer server = HttpServer.create(new InetSocketAddress(8000), 0);
        server.createContext("/", exchange -> {
            String path = exchange.getRequestURI().getPath();
            String page = path.equals("/refund") ? refund() : path.matches("/price|/total") ? price(path) : "ok";
            exchange.sendResponseHeaders(200, page.length());
            exchange.getResponseBody().write(page.getBytes());
            exchange.close();
        });
        server.start();
    }
}

// Stands for an installed driver.
package shop;

import java.io.IOException;
import java.net.Socket;

class Driver {
    static String call(String... words) throws IOException {
        StringBuilder command = new StringBuilder("*" + words.length + "\r\n");
        for (String word : words) {
            command.append("$" + word.length() + "\r\n" + word + "\r\n");
        }
        try (Socket redis = new Socket("redis", 6379)) {
            redis.getOutputStream().write(command.toString().getBytes());
            byte[] answer = new byte[4096];
            return new String(answer, 0, redis.getInputStream().read(answer)).split("\r\n", -1)[1];
        }
    }
}

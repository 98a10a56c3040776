import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** What Kafka's own clients do for the recording `kafka-java`. */
public class Clients {
    static String servers;

    static KafkaProducer<String, String> producer(String name, String value) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "linger.ms", 100, name, value);
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    public static void main(String[] arguments) {
        servers = arguments[0];
        for (String codec : List.of("gzip", "snappy", "lz4", "zstd")) {
            try (var producer = producer("compression.type", codec)) {
                producer.send(new ProducerRecord<>("events", codec + ".".repeat(40_000)));
                producer.flush();
            }
        }
        var left = producer("transactional.id", "java");
        left.initTransactions();
        left.beginTransaction();
        left.send(new ProducerRecord<>("events", "left open"));
        left.flush();
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", "audit", "group.protocol", "consumer",
            "isolation.level", "read_committed", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
                var producer = producer("transactional.id", "java")) {
            producer.initTransactions();
            consumer.subscribe(List.of("events"));
            for (int count = 0; count < 4;) count += consumer.poll(Duration.ofSeconds(1)).count();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("events", "k", "committed"));
            producer.flush();
            producer.sendOffsetsToTransaction(Map.of(new TopicPartition("events", 0), new OffsetAndMetadata(4)), consumer.groupMetadata());
            producer.commitTransaction();
            while (consumer.poll(Duration.ofSeconds(1)).isEmpty()) {}
        }
        left.close(Duration.ZERO);
    }
}

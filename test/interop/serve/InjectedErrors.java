import java.io.*;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.protocol.*;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.common.utils.Utils;

/**
 * The Java side of injected-errors.test.ts.
 *
 *   client ADDRESS   makes one call for each API, with the API as its client id, and prints the code of its error
 *   responses FILE   prints Kafka's error response to each line "KEY VERSION BASE64", or "-" if it refuses the request
 */
public final class InjectedErrors {
  public static void main(String[] args) throws Exception {
    PrintStream out = System.out;
    System.setOut(System.err);
    if (args[0].equals("responses")) {
      for (String line : java.nio.file.Files.readAllLines(java.nio.file.Path.of(args[1]))) out.println(errorResponse(line.split(" ", -1)));
      return;
    }
    for (String api : List.of("Produce", "Fetch", "Metadata", "OffsetCommit", "retry")) {
      try {
        call(api, Map.of("bootstrap.servers", args[1], "client.id", api, "group.id", "shop", "enable.auto.commit", "false"));
        out.println(0);
      } catch (Exception e) {
        out.println(Errors.forException(e).code());
      }
    }
  }

  static void call(String api, Map<String, Object> config) throws Exception {
    if (api.equals("Produce") || api.equals("retry")) {
      try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
        producer.send(new ProducerRecord<>("orders", "pear")).get();
      }
      return;
    }
    var partition = new TopicPartition("orders", 0);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      switch (api) {
        case "Metadata" -> consumer.partitionsFor("orders");
        case "OffsetCommit" -> consumer.commitSync(Map.of(partition, new OffsetAndMetadata(0)));
        default -> {
          consumer.assign(List.of(partition));
          consumer.seek(partition, 0);
          consumer.poll(Duration.ofSeconds(60));
        }
      }
    }
  }

  static String errorResponse(String[] words) {
    ApiKeys api = ApiKeys.forId(Integer.parseInt(words[0]));
    short version = Short.parseShort(words[1]);
    if (version > api.latestVersion(false)) return "-";
    var body = new ByteBufferAccessor(ByteBuffer.wrap(Base64.getDecoder().decode(words[2])));
    try {
      var response = AbstractRequest.parseRequest(api, version, body).request.getErrorResponse(0, Errors.NOT_COORDINATOR.exception());
      return Base64.getEncoder().encodeToString(Utils.toArray(MessageUtil.toByteBufferAccessor(response.data(), version).buffer()));
    } catch (IllegalArgumentException e) {
      // The fields of the request are random, and some are enums.
      return "-";
    }
  }
}

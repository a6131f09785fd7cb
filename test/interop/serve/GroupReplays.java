import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.coordinator.group.*;
import org.apache.kafka.coordinator.group.metrics.GroupCoordinatorMetrics;
import org.apache.kafka.timeline.SnapshotRegistry;

/**
 * Replays logs with Kafka's group coordinator, and prints "ok" or the exception for each.
 * A line of the file is a log: KEY:VALUE in hex, or KEY for a tombstone, with blanks between.
 * Constructors differ between releases, so arguments are chosen by their types.
 */
public class GroupReplays {
    static final GroupCoordinatorConfig CONFIG = GroupCoordinatorConfig.fromProps(Map.of());
    static final GroupCoordinatorMetrics METRICS = new GroupCoordinatorMetrics();

    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of(args[0]))) System.out.println(replay(line));
        System.exit(0);
    }

    static String replay(String line) throws Exception {
        GroupCoordinatorShard shard = newShard();
        var serde = new GroupCoordinatorRecordSerde();
        long offset = 0;
        for (String record : line.split(" ")) {
            if (record.isEmpty()) continue;
            var parts = Arrays.stream(record.split(":")).map(HexFormat.of()::parseHex).map(ByteBuffer::wrap).toList();
            try {
                shard.replay(offset++, -1, (short) -1, serde.deserialize(parts.get(0), parts.size() > 1 ? parts.get(1) : null));
            } catch (RuntimeException error) {
                return error.toString();
            }
        }
        return "ok";
    }

    static GroupCoordinatorShard newShard() throws Exception {
        var ofRegistry = SnapshotRegistry.class.getConstructors()[0];
        Object logContext = ofRegistry.getParameterTypes()[0].getConstructor().newInstance();
        var registry = (SnapshotRegistry) ofRegistry.newInstance(logContext);
        var parts = new ArrayList<Object>(List.of(logContext, registry, CONFIG, METRICS));
        parts.add(METRICS.newMetricsShard(registry, new TopicPartition("__consumer_offsets", 0)));
        parts.add(build(new GroupMetadataManager.Builder(), parts));
        parts.add(build(new OffsetMetadataManager.Builder(), parts));
        var ofShard = GroupCoordinatorShard.class.getDeclaredConstructors()[0];
        ofShard.setAccessible(true);
        var arguments = new ArrayList<Object>();
        for (var type : ofShard.getParameterTypes()) arguments.add(argument(type, parts));
        return (GroupCoordinatorShard) ofShard.newInstance(arguments.toArray());
    }

    static Object build(Object builder, List<Object> parts) throws Exception {
        for (var method : builder.getClass().getDeclaredMethods()) {
            if (!method.getName().startsWith("with")) continue;
            Object value = argument(method.getParameterTypes()[0], parts);
            method.setAccessible(true);
            if (value != null) method.invoke(builder, value);
        }
        var build = builder.getClass().getDeclaredMethod("build");
        build.setAccessible(true);
        return build.invoke(builder);
    }

    /** A replay uses no timer, executor or settings of groups, but the builders ask for them. */
    static Object argument(Class<?> type, List<Object> parts) throws Exception {
        for (Object part : parts) if (type.isInstance(part)) return part;
        if (type.getSimpleName().matches("CoordinatorTimer|CoordinatorExecutor")) {
            return Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, args) -> null);
        }
        if (type != GroupConfigManager.class) return null;
        var unsafe = sun.misc.Unsafe.class.getDeclaredField("theUnsafe");
        unsafe.setAccessible(true);
        return ((sun.misc.Unsafe) unsafe.get(null)).allocateInstance(type);
    }
}

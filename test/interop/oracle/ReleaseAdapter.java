import org.apache.kafka.common.record.MemoryRecords;
import org.apache.kafka.storage.internals.log.*;

/** The calls of KafkaOracle that differ between releases, as Kafka 4.1.0 has them. */
final class ReleaseAdapter {
  static int epoch(EpochEntry entry) { return entry.epoch; }
  static long startOffset(EpochEntry entry) { return entry.startOffset; }
  static void close(UnifiedLog log) throws Exception { log.close(); }

  static LogAppendInfo appendAsLeader(UnifiedLog log, MemoryRecords records, int epoch, AppendOrigin origin, short transactionVersion) throws Exception {
    return log.appendAsLeader(records, epoch, origin);
  }

  /** Prints to the current System.out. */
  static void dumpLog(String[] args) throws Exception {
    scala.Console$.MODULE$.withOut(System.out, () -> { kafka.tools.DumpLogSegments.main(args); return null; });
  }
}

import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.server.common.RequestLocal;
import org.apache.kafka.storage.internals.log.*;

/** The calls of KafkaOracle that differ between releases, as Kafka 4.4.0 has them. */
final class ReleaseAdapter {
  static int epoch(EpochEntry entry) { return entry.epoch(); }
  static long startOffset(EpochEntry entry) { return entry.startOffset(); }
  static void close(UnifiedLog log) throws Exception { log.prepareActiveSegmentForClose(); log.close(); }

  static LogAppendInfo appendAsLeader(UnifiedLog log, MemoryRecords records, int epoch, AppendOrigin origin, short transactionVersion) throws Exception {
    return log.appendAsLeader(records, epoch, origin, RequestLocal.noCaching(), VerificationGuard.SENTINEL, transactionVersion);
  }

  /** Prints to the current System.out. */
  static void dumpLog(String[] args) throws Exception {
    org.apache.kafka.tools.DumpLogSegments.main(args);
  }
}

/** The options of a `LogManager`, and the types with which it describes its partitions. */
import type { ConfigProperties } from '../config/log-config.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { LockProbe } from '../locks/log-dir-guard.ts'
import type { VerifiedLogs } from '../segments/verified-logs.ts'
import type { LossOptions } from '../opening/options.ts'
import type { Permit } from '../opening/permit.ts'
import type { Log } from '../log/log.ts'
import type { ClockSkew } from '../config/clock-skew.ts'

/** The topic and number that identify a partition. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** A partition, with the id of the topic that its directory belongs to. */
export interface IdentifiedPartition extends TopicPartition {
  /** The id in `partition.metadata`, or undefined if there is none. */
  readonly topicId: string | undefined
}

/** A served partition: its log, and what its directory records about its topic. */
export interface ManagedLog extends IdentifiedPartition {
  readonly log: Log
  /**
   * The reason why only this log is read-only while the others are written, such as a full disk.
   */
  readonly writeFailure?: unknown
}

/**
 * A partition directory whose log could not be opened, or has failed. The other partitions are not
 * affected.
 */
export interface OfflineLog extends TopicPartition {
  readonly dir: string
  /** The topic id. It is known if the log was open before, or has failed only for lack of space. */
  readonly topicId?: string | undefined
  readonly error: unknown
}

/** The options for creating a partition. */
export interface PartitionCreationOptions {
  /**
   * Whether the new log makes its syncs in other threads, provided that the manager has this option
   * too. A failed sync leaves the log unusable.
   */
  readonly backgroundSync?: boolean | undefined
  /**
   * The id of the log directory to use. If that is unknown or has failed, the one with the fewest
   * partitions is used.
   */
  readonly directoryId?: string | undefined
}

/** A log directory of a broker. */
export interface ManagedLogDir {
  readonly path: string
  /** The directory's logs, by `topic-partition`. */
  readonly logs: ReadonlyMap<string, ManagedLog>
  /** The reason why the log directory is no longer used, or undefined if it is online. */
  readonly failure: unknown
}

/** Without `acceptLoss`, a log that would lose valid records stays as it is, and is in `LogManager.offline`. */
export interface LogManagerOptions extends LossOptions {
  /** Returns the configs of a topic, by Kafka's names. */
  readonly configOf: (topic: string) => ConfigProperties
  /**
   * Whether the logs are only read, as far as they are intact. Nothing is then written, locked or
   * repaired.
   */
  readonly readOnly?: boolean | undefined
  /**
   * @internal With `readOnly`, returns true for a partition whose high watermark is its log end,
   * whatever the checkpoint has.
   */
  readonly toEnd?: ((partition: TopicPartition) => boolean) | undefined
  /**
   * Whether the logs are replicas of a cluster's partitions. A high watermark then begins where the
   * checkpoint has it, and rises only with `Log.updateHighWatermark`.
   * @internal
   */
  readonly areReplicas?: boolean | undefined
  /**
   * @internal Whether syncs run in other threads wherever the caller need not wait for them, as a
   * broker needs. Steps may then yield promises that must be awaited.
   */
  readonly backgroundSync?: boolean | undefined
  /**
   * @internal A callback that also turns on the limit on the number of segments (see
   * `LogOptions.hasTooManySegments`). It is called for the first log that reaches the limit.
   */
  readonly onSegmentLimit?: ((notice: Error) => void) | undefined
  readonly fs?: FileSystem | undefined
  /**
   * Returns the time in milliseconds since 1970.
   * @internal
   */
  readonly now?: (() => bigint) | undefined
  /**
   * Returns how far the clocks of the writers are off, for each append.
   * @internal
   */
  readonly clockSkew?: (() => ClockSkew | undefined) | undefined
  /**
   * The system calls with which the OS lock of the log directory is examined and taken, which tests
   * replace.
   * @internal
   */
  readonly lockProbe?: LockProbe | undefined
  /** Whether the caller has made sure that no broker runs on the log directory. */
  readonly brokerIsStopped?: boolean | undefined
  /**
   * Returns true for a topic that neither retention nor the cleaner may change, whatever its
   * configs are.
   * @internal
   */
  readonly keepsTopic?: ((topic: string) => boolean) | undefined
  /**
   * Whether the lock names a mirror as its holder.
   * @internal
   */
  readonly isMirror?: boolean | undefined
  /**
   * Whether the caller handles lost offsets itself. Without `acceptLoss`, only the removal of valid
   * records is then refused.
   * @internal
   */
  readonly ignoresLostOffsets?: boolean | undefined
  /**
   * @internal The truncations that recovery may make at startup, from a trial of the whole log
   * directory (storage/opening/permit.ts). Without it, and after the startup, each log gets a trial
   * of its own.
   */
  readonly permit?: Permit | undefined
  /**
   * @internal A callback that is called when the log directory is locked, before anything else in
   * it changes.
   */
  readonly onLocked?: (() => void) | undefined
  /**
   * @internal The ranges whose checksums a trial has just checked, so that they are not checked
   * again.
   */
  readonly verifiedLogs?: VerifiedLogs | undefined
  /**
   * @internal The logs that a trial has just failed to open. They go offline without another
   * attempt.
   */
  readonly knownOffline?: ReadonlyMap<string, OfflineLog> | undefined
  /**
   * @internal The logs that were {@link LogManager.waiting} in a trial just before. They wait again
   * without another check.
   */
  readonly knownWaiting?: ReadonlyMap<string, IdentifiedPartition> | undefined
  /**
   * @internal The file system through which the partitions of a large log directory are examined,
   * so that logs with nothing to repair can wait for their first use. Without it, all are opened at
   * once.
   */
  readonly ahead?: FileSystem | undefined
  /**
   * A callback for a log that is opened after the startup, and cannot be opened or can only be
   * read. It is also called when a sync in another thread has failed. The failures of the startup
   * are in `LogManager.offline` and `ManagedLog.writeFailure` instead.
   * @internal
   */
  readonly onLateFailure?: ((name: string, failure: unknown) => void) | undefined
  /** @internal The `log.cleaner.dedupe.buffer.size` of one pass of the cleaner, in bytes. */
  readonly dedupeBufferBytes?: number | undefined
  /** @internal Returns the present `producer.id.expiration.ms`, which is a day by default. */
  readonly producerIdExpirationMs?: (() => bigint) | undefined
  /**
   * Whether a log is also replayed where Kafka skips that and is left with a wrong state.
   * `LogOptions.alwaysRebuilds` lists the cases.
   * @internal
   */
  readonly alwaysRebuilds?: boolean | undefined
  /**
   * Whether the segments were just copied and synced, so that a recovery need not write their end
   * again.
   * @internal
   */
  readonly isSynced?: boolean | undefined
  /**
   * The most files of all logs that may be open at once. By default it is half of what the process
   * may open.
   */
  readonly maxOpenFiles?: number | undefined
}

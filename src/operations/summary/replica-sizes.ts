/**
 * Sums the sizes of replicas by topic and by broker for the `topics` command, both for a running
 * cluster and for log directories.
 *
 * A size is the one that DescribeLogDirs reports: the bytes of the batches in the local segments. A
 * future replica counts, because it takes space while it moves between two disks. Indexes, remote
 * segments, stray and deleted partitions, and the metadata log do not.
 *
 * Kafka: core/server/ReplicaManager.scala, describeLogDirs
 */
import { partitionDirName, type TopicPartition } from '../../storage/index.ts'
import {
  brokerOmissions,
  type ObstructedBroker,
  type SizeOmission,
  topicNotes,
  type UnmeasuredReplica,
} from './replica-size-notes.ts'

/** The size of a topic with all its replicas. */
export interface ReplicatedSize {
  /**
   * The bytes of the local segments of all replicas, including those that move between disks. Null
   * if that is unknown.
   */
  readonly replicatedBytes: number | null
  /** False if `replicatedBytes` is null, or may lack a replica. */
  readonly isReplicatedBytesComplete: boolean
  /** The brokers with a replica that `replicatedBytes` lacks. */
  readonly unmeasuredBrokers: readonly number[]
}

/**
 * The replicas that a broker holds: of all topics, including Kafka's internal ones, or of the
 * selected topic.
 */
export interface BrokerSummary {
  /** The node id, or null for a directory that names none or belongs to a mirror. */
  readonly broker: number | null
  /**
   * The number of replicas that the broker holds or that are assigned to it. A replica that moves
   * between its disks counts once.
   */
  readonly replicas: number
  /** The number of `replicas` that are not included in `bytes`. */
  readonly unmeasuredReplicas: number
  /**
   * The number of partitions that the broker leads, or led at the end of the metadata log. Null
   * without that log.
   */
  readonly leaders: number | null
  /** The sum of the bytes of `logDirs`, or null if none of them was measured. */
  readonly bytes: number | null
  /** False if `bytes` is null, or may lack a replica or a log directory. */
  readonly isComplete: boolean
  /** The log directories that the broker has reported, or that were named. */
  readonly logDirs: readonly LogDirSummary[]
}

export interface LogDirSummary extends DiskSpace {
  readonly path: string
  /**
   * Kafka's name of the error if the broker cannot describe the directory, such as
   * KAFKA_STORAGE_ERROR for an offline one.
   */
  readonly error: string | null
  /** The number of replicas, without future ones. Null after an error. */
  readonly replicas: number | null
  /**
   * The bytes of the replicas' local segments, including those of future replicas. Null after an
   * error.
   */
  readonly bytes: number | null
  /**
   * The part of `bytes` in future replicas, which are moving here from another log directory of the
   * broker.
   */
  readonly futureBytes: number | null
}

interface DiskSpace {
  /**
   * The size of the directory's file system, which other log directories may share. Null unless a
   * running broker reports it.
   */
  readonly totalBytes: bigint | null
  /** The free space of that file system. Null like `totalBytes`. */
  readonly usableBytes: bigint | null
}

export interface SizedReplica extends TopicPartition {
  readonly bytes: number
  readonly isFuture: boolean
}

export interface SizedLogDir extends DiskSpace, Pick<LogDirSummary, 'path' | 'error'> {
  readonly replicas: readonly SizedReplica[]
}

export interface SizedBroker extends ObstructedBroker {
  readonly logDirs: readonly SizedLogDir[]
}

export interface ReplicaAssignment extends TopicPartition {
  readonly replicas: readonly number[]
  /** The leader's id, or -1 if there is none. */
  readonly leader: number
}

/** The measured replicas of the selected partitions, on each broker. */
export interface ReplicaSizes {
  /** The brokers, including all that an assignment names. */
  readonly brokers: readonly SizedBroker[]
  /** The assignments of the partitions, or undefined if there is no metadata. */
  readonly assignments: readonly ReplicaAssignment[] | undefined
}

/** Returns a lookup of each topic's size, and sentences on the replicas that were not measured. */
export function sumByTopic(sizes: ReplicaSizes): {
  readonly sizeOf: (topic: string) => ReplicatedSize
  readonly notes: readonly string[]
} {
  const { brokers, assignments } = sizes
  const replicas = Map.groupBy(brokers.flatMap(replicasOn), ({ topic }) => topic)
  const assigned = new Set(assignments?.map(({ topic }) => topic))
  const unmeasured = withoutAnonymous(unmeasuredIn(sizes), brokers)
  const lacking = Map.groupBy(unmeasured, ({ topic }) => topic)
  // Without metadata, the sum of one node says nothing about the other replicas.
  const hasSum = (topic: string): boolean =>
    replicas.has(topic) && (assignments === undefined ? brokers.length > 1 : assigned.has(topic))
  const sizeOf = (topic: string): ReplicatedSize => ({
    replicatedBytes: hasSum(topic) ? bytesOf(replicas.get(topic) ?? []) : null,
    isReplicatedBytesComplete: assigned.has(topic) && !lacking.has(topic),
    unmeasuredBrokers: [...new Set(lacking.get(topic)?.map(({ broker }) => broker))].sort(
      (a, b) => a - b,
    ),
  })
  const ids = new Set<number | null>(unmeasured.map(({ broker }) => broker))
  const concerned = brokers.filter(({ id }) => ids.has(id)).sort(byId)
  return { sizeOf, notes: topicNotes(concerned, unmeasured) }
}

/**
 * Returns a row for each broker, and notes on what the rows lack.
 * @param isAllTopics false if a topic is selected. A broker then lacks nothing if its replicas of
 * that topic were measured.
 */
export function sumByBroker(
  sizes: ReplicaSizes,
  isAllTopics: boolean,
): { readonly brokers: readonly BrokerSummary[]; readonly omissions: readonly SizeOmission[] } {
  const { assignments } = sizes
  const unmeasured = unmeasuredIn(sizes)
  const lacking = Map.groupBy(unmeasured, ({ broker }): number | null => broker)
  const led = Map.groupBy(assignments ?? [], ({ leader }): number | null => leader)
  const isIncomplete = ({ id, obstacles }: SizedBroker): boolean =>
    lacking.has(id) || (obstacles.length > 0 && (isAllTopics || assignments === undefined))
  const sorted = sizes.brokers.toSorted(byId)
  const brokers = sorted.map((broker): BrokerSummary => {
    const { id, logDirs } = broker
    const held = replicasOn(broker)
    const unmeasuredReplicas = lacking.get(id)?.length ?? 0
    const isKnown = assignments !== undefined && id !== null
    const isComplete = isKnown && !isIncomplete(broker)
    return {
      broker: id,
      replicas: held.filter(isCurrent).length + unmeasuredReplicas,
      unmeasuredReplicas,
      leaders: isKnown ? (led.get(id)?.length ?? 0) : null,
      bytes: isComplete || logDirs.some(({ error }) => error === null) ? bytesOf(held) : null,
      isComplete,
      logDirs: logDirs.map(summaryOf),
    }
  })
  const [short, others] = [
    sorted.filter(isIncomplete),
    sorted.filter((each) => !isIncomplete(each)),
  ]
  return { brokers, omissions: brokerOmissions({ short, others }, unmeasured) }
}

/** Returns the assigned replicas that their brokers do not report. */
function unmeasuredIn({ brokers, assignments = [] }: ReplicaSizes): readonly UnmeasuredReplica[] {
  const held = new Map(
    brokers.map((each) => [each.id, new Set(replicasOn(each).filter(isCurrent).map(nameOf))]),
  )
  return assignments.flatMap((assignment) => {
    const { topic, partition, replicas } = assignment
    const name = nameOf(assignment)
    return replicas
      .filter((id) => held.get(id)?.has(name) !== true)
      .map((broker) => ({ topic, partition, broker }))
  })
}

/**
 * Drops the unmeasured replicas of a partition if directories without a node id hold at least as
 * many replicas of it, because those are taken to be the missing ones.
 */
function withoutAnonymous(
  unmeasured: readonly UnmeasuredReplica[],
  brokers: readonly SizedBroker[],
): readonly UnmeasuredReplica[] {
  const anonymous = brokers.filter(({ id }) => id === null).flatMap(replicasOn)
  const held = Map.groupBy(anonymous.filter(isCurrent), nameOf)
  return [...Map.groupBy(unmeasured, nameOf)].flatMap(([name, own]) =>
    own.length > (held.get(name)?.length ?? 0) ? own : [],
  )
}

function summaryOf({ path, error, replicas, totalBytes, usableBytes }: SizedLogDir): LogDirSummary {
  const ifKnown = (value: number): number | null => (error === null ? value : null)
  return {
    path,
    error,
    replicas: ifKnown(replicas.filter(isCurrent).length),
    bytes: ifKnown(bytesOf(replicas)),
    futureBytes: ifKnown(bytesOf(replicas.filter(({ isFuture }) => isFuture))),
    totalBytes,
    usableBytes,
  }
}

export function replicasOn({ logDirs }: SizedBroker): readonly SizedReplica[] {
  return logDirs.flatMap(({ replicas }) => replicas)
}

function bytesOf(replicas: readonly SizedReplica[]): number {
  return replicas.reduce((sum, { bytes }) => sum + bytes, 0)
}

function isCurrent({ isFuture }: SizedReplica): boolean {
  return !isFuture
}

function nameOf({ topic, partition }: TopicPartition): string {
  return partitionDirName(topic, partition)
}

function byId(a: SizedBroker, b: SizedBroker): number {
  return (a.id ?? Number.MAX_SAFE_INTEGER) - (b.id ?? Number.MAX_SAFE_INTEGER)
}

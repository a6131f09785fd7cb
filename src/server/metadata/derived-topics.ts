/**
 * Derives topics from the partition directories of a log directory that has no metadata log. A
 * read-only broker serves the result from memory, and a writable one begins its new metadata log
 * with it.
 */
import { join } from 'node:path'
import { CorruptCheckpointError, InvalidArgumentError } from '../../base/errors.ts'
import { readTransactionRecord } from '../../kafka/protocol/coordinator-record.ts'
import { randomUuid, ZERO_UUID } from '../../base/bytes/uuid.ts'
import {
  type BrokerLogs,
  corruptionOf,
  readFailureOf,
  diskFileSystem,
  type FileSystem,
  isValidTopicName,
  type Log,
  type LogManager,
  parsePartitionDir,
  PARTITION_METADATA_NAME,
  partitionDirName,
  readPartitionMetadata,
  writePartitionMetadata,
} from '../../storage/index.ts'
import { MapCopies, emptyImage, withTopic } from './apply-change.ts'
import { inferPartitionCount } from './infer-partition-count.ts'
import type { ConfigValues, MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  cleanedTopics,
  type Compaction,
  compactionOf,
} from '../../kafka/internal-topics/placement/compaction.ts'
import { MAX_PARTITION } from '../../kafka/internal-topics/placement/auto-registration.ts'

/** Kafka: server-common/ProducerIdsBlock.PRODUCER_ID_BLOCK_SIZE */
const PRODUCER_ID_BLOCK = 1000n

/** A topic as its partition directories describe it. */
export interface DerivedTopic {
  readonly name: string
  readonly topicId: string
  /**
   * The latest leader epoch in each partition's log, or −1 if it has none. The index is the
   * partition, and partitions without a directory are included.
   */
  readonly leaderEpochs: readonly number[]
  /** See {@link carefulConfig}. */
  readonly configs: ConfigValues
}

/**
 * Returns safe configs for a topic whose real configs are unknown: retention deletes nothing, and
 * the topic is compacted only if it is known to have been compacted before.
 */
export function carefulConfig(compaction: Compaction | undefined): ConfigValues {
  return compaction !== undefined && compaction.isGuess !== true
    ? new Map([['cleanup.policy', compaction.policy]])
    : new Map([
        ['retention.ms', '-1'],
        ['retention.bytes', '-1'],
      ])
}

/** The metadata that can be derived from the partition directories of a log directory. */
export interface DerivedTopics {
  readonly topics: readonly DerivedTopic[]
  /** The start of the first block of producer ids above every id in the logs. */
  readonly nextProducerId: bigint
}

/**
 * Builds an image from the partition directories, for a read-only broker, and changes nothing.
 * Where directories contradict each other, the first one wins, so that the broker serves as much as
 * it can.
 */
export function imageOfPartitionDirs(logs: BrokerLogs, fs: FileSystem): MetadataImage {
  let image = emptyImage(randomUuid(), 1)
  const copies = new MapCopies()
  for (const { name, topicId, leaderEpochs } of topicsIn(fs, logs, 'first').values()) {
    const partitions = leaderEpochs.map((epoch) => ({
      leaderEpoch: Math.max(epoch, 0),
      partitionEpoch: 0,
    }))
    const topic = { name, topicId: topicId ?? randomUuid(), partitions }
    image = withTopic(image, topic, copies)
  }
  return image
}

/**
 * Makes topics of partition directories that no metadata log describes. It writes the topic's id
 * into each directory that has none, because a broker renames a directory to `-stray` if its id is
 * not the topic's.
 * @throws InvalidArgumentError for directories that contradict each other
 */
export function adoptPartitionDirs(
  logs: LogManager,
  fs: FileSystem = diskFileSystem,
): DerivedTopics {
  const topics: DerivedTopic[] = []
  const cleaned = cleanedTopics(fs, logs.root)
  for (const { name, topicId = randomUuid(), leaderEpochs, withoutId } of topicsIn(
    fs,
    logs,
  ).values()) {
    ensureTopicName(logs.root, name, leaderEpochs.length)
    for (const dir of withoutId) {
      // A partition whose directory is a symbolic link is offline, and nothing may be written
      // outside the log directory.
      if (fs.stat(dir)?.isSymbolicLink === true) continue
      writePartitionMetadata(fs, join(dir, PARTITION_METADATA_NAME), { version: 0, topicId })
    }
    const compaction = compactionOf(name, { wasCleaned: cleaned.has(name) })
    topics.push({ name, topicId, leaderEpochs, configs: carefulConfig(compaction) })
  }
  return { topics, nextProducerId: producerIdAbove(logs) }
}

interface FoundTopic {
  readonly name: string
  topicId: string | undefined
  readonly leaderEpochs: number[]
  /** The topic's partition directories that have no topic id. */
  readonly withoutId: string[]
}

/**
 * Checks, from their names and topic ids alone, that the partition directories of a log directory
 * can become topics. Changes nothing.
 * @throws CorruptCheckpointError for two topics with one id, and InvalidArgumentError as
 * {@link adoptPartitionDirs} does
 */
export function ensureAdoptable(fs: FileSystem, logDir: string): void {
  if (fs.stat(logDir)?.isDirectory !== true) return
  const topics = new FoundTopics(logDir)
  /** One directory of each topic, for the error message. */
  const dirByTopic = new Map<string, string>()
  for (const dirName of fs.list(logDir)) {
    const parsed = parsePartitionDir(dirName)
    if (parsed === undefined || parsed.suffix !== undefined) continue
    if (fs.stat(join(logDir, dirName))?.isDirectory !== true) continue
    const { topic, partition } = parsed
    if (topic === METADATA_TOPIC) continue
    if (!dirByTopic.has(topic)) dirByTopic.set(topic, join(logDir, dirName))
    topics.add(topic, partition, topicIdOf(fs, join(logDir, dirName)), undefined)
  }
  const names = new Map<string, string>()
  for (const { name, topicId, leaderEpochs } of topics.byName.values()) {
    ensureTopicName(logDir, name, leaderEpochs.length)
    if (topicId === undefined) continue
    const other = names.get(topicId)
    if (other !== undefined) {
      throw new CorruptCheckpointError(
        `the topics ${other} and ${name} have the same id ${topicId}: ${dirByTopic.get(other)} and ${dirByTopic.get(name)}`,
        {
          file: logDir,
          hint: `if one is a copy, remove ${PARTITION_METADATA_NAME} from its directories: it then gets a new id`,
        },
      )
    }
    names.set(topicId, name)
  }
}

function ensureTopicName(logDir: string, name: string, partitions: number): void {
  if (isValidTopicName(name)) return
  throw new InvalidArgumentError(`${JSON.stringify(name)} is not a valid topic name`, {
    file: join(logDir, `${name}-${partitions - 1}`),
    hint: 'move the directory out of the log directory',
  })
}

function topicIdOf(fs: FileSystem, dir: string): string | undefined {
  const path = join(dir, PARTITION_METADATA_NAME)
  const damage = corruptionOf(fs, path, readPartitionMetadata)
  if (damage === undefined) {
    return fs.exists(path) ? readPartitionMetadata(fs, path).topicId : undefined
  }
  throw new CorruptCheckpointError(`${PARTITION_METADATA_NAME} cannot be read: ${damage}`, {
    file: path,
    hint: 'remove the file: its partition gets the id of the topic, or a new one; --read-only serves the directory as it is',
  })
}

/** Collects partition directories by topic. */
class FoundTopics {
  readonly byName = new Map<string, FoundTopic>()
  readonly #logDir: string
  /**
   * What happens when directories contradict each other: with `first` the first one wins, and with
   * `refused` the second causes an error.
   */
  readonly #contradictions: 'first' | 'refused'

  constructor(logDir: string, contradictions: 'first' | 'refused' = 'refused') {
    this.#logDir = logDir
    this.#contradictions = contradictions
  }

  /** @throws InvalidArgumentError for a directory whose id is not that of the topic's other directories */
  add(name: string, partition: number, topicId: string | undefined, log: Log | undefined): void {
    const dir = join(this.#logDir, partitionDirName(name, partition))
    if (partition > MAX_PARTITION) {
      if (this.#contradictions === 'first') return
      throw new InvalidArgumentError(
        `${dir} would give topic ${name} more than ${MAX_PARTITION} partitions`,
        { file: dir, hint: 'move the directory out of the log directory' },
      )
    }
    const topic = this.byName.get(name) ?? { name, topicId, leaderEpochs: [], withoutId: [] }
    this.byName.set(name, topic)
    if (topicId === undefined || topicId === ZERO_UUID) topic.withoutId.push(dir)
    else if (topic.topicId === undefined) topic.topicId = topicId
    else if (topic.topicId !== topicId && this.#contradictions === 'refused') {
      throw new InvalidArgumentError(
        `${dir} has topic id ${topicId}, but other directories of ${name} have ${topic.topicId}`,
        { file: dir, hint: 'keep the directories of one of the two topics' },
      )
    }
    while (topic.leaderEpochs.length <= partition) topic.leaderEpochs.push(-1)
    topic.leaderEpochs[partition] = log?.leaderEpochs.latestEpoch ?? -1
  }
}

/** Collects the topics of the open and the offline logs. See `FoundTopics` for `contradictions`. */
function topicsIn(
  fs: FileSystem,
  logs: BrokerLogs,
  contradictions: 'first' | 'refused' = 'refused',
): ReadonlyMap<string, FoundTopic> {
  const found = new FoundTopics(logs.root, contradictions)
  for (const { topic, partition, topicId, log } of logs.logs.values()) {
    found.add(topic, partition, topicId, log)
  }
  for (const { topic, partition, dir } of logs.offline.values()) {
    const path = join(dir, PARTITION_METADATA_NAME)
    // A read-only broker (`first`) ignores an unreadable `partition.metadata`, for which
    // `topicIdOf` would throw.
    const isLeftOut =
      contradictions === 'first' && readFailureOf(fs, path, readPartitionMetadata) !== undefined
    const topicId = isLeftOut ? undefined : topicIdOf(fs, dir)
    found.add(topic, partition, topicId, undefined)
  }
  for (const { name, leaderEpochs } of found.byName.values()) {
    const count = inferPartitionCount(name, logs)
    while (leaderEpochs.length < count) leaderEpochs.push(-1)
  }
  return found.byName
}

/**
 * Returns the start of the first block of producer ids above every id in the producer state of the
 * logs and in `__transaction_state`, or 0 if there is no id.
 */
export function producerIdAbove(logs: LogManager): bigint {
  let greatest = -1n
  for (const { topic, log } of logs.logs.values()) {
    for (const { producerId } of log.producerState.producers()) {
      if (producerId > greatest) greatest = producerId
    }
    if (topic !== '__transaction_state') continue
    for (const batch of log.uncheckedBatches()) {
      if (batch.isControl) continue
      for (const { key, value } of batch.records()) {
        const producerId =
          key === null ? undefined : readTransactionRecord({ key, value }).value?.producerId
        if (producerId !== undefined && producerId > greatest) greatest = producerId
      }
    }
  }
  // Round up to the start of the next block. The last factor makes the result 0 if no id was found.
  return (greatest / PRODUCER_ID_BLOCK + 1n) * PRODUCER_ID_BLOCK * (greatest < 0n ? 0n : 1n)
}

/**
 * Moves a mirror's copy of a topic into a log directory of its own, inside the mirror, when the
 * cluster's records cannot be appended to that copy. That happens if the topic was deleted and
 * created again, if a restore has written its records back to the cluster (a refill), or if the
 * copy has missed tombstones.
 */
import { basename, dirname, join } from 'node:path'
import type { CatalogTopic } from '../kafka/client/catalog.ts'
import type { Cluster } from '../kafka/client/cluster.ts'
import { listOffsets, LOG_START } from '../kafka/client/list-offsets.ts'
import { nameOfPartition } from '../kafka/client/partition-id.ts'
import { runToCompletion } from '../base/concurrency/steps.ts'
import type { TopicImage } from '../kafka/internal-topics/metadata/image.ts'
import {
  earlierRestoreCommand,
  UNFINISHED_TOPIC,
} from '../kafka/internal-topics/placement/mirror-retired-records.ts'
import type {
  LeasedTopic,
  RefilledPartition,
} from '../kafka/internal-topics/placement/mirror-leases.ts'
import { copyFiles } from '../server/adopt/copy-partition.ts'
import {
  diskFileSystem as fs,
  type Log,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
  removeTree,
  REPLACED_TOPICS_DIR,
  writeOffsetCheckpoint,
} from '../storage/index.ts'
import { writeMirrorState } from './state-file.ts'
import type { GroupOffsetCopier } from './group-offset-copier.ts'
import type { Completeness } from './completeness.ts'
import { MirrorDir } from './mirror-dir.ts'
import { MirroredOffsets } from './mirrored-offsets.ts'

interface EarlierCopiesOptions {
  readonly mirrorDir: MirrorDir
  readonly commits: GroupOffsetCopier | undefined
  readonly completeness: Completeness
  readonly now: () => number
  readonly onNote: (text: string) => void
}

/**
 * Returns whether the cluster is known to have deleted the restored records of a partition already.
 */
type IsDeleted = (topic: string, refilled: RefilledPartition) => boolean

/**
 * Retires the copies of topics, so that the mirror can copy those topics afresh and still keeps the
 * earlier records.
 */
export class EarlierCopies {
  readonly #options: EarlierCopiesOptions
  /**
   * The end offset of restored records that follow the copy and that the cluster has deleted again,
   * by partition name. The copy has these records at their earlier offsets, so skipping them leaves
   * no gap.
   */
  readonly restoredEnds = new Map<string, bigint>()

  constructor(options: EarlierCopiesOptions) {
    this.#options = options
  }

  /** Retires the copies of the topics whose names belong to new topics in the cluster. */
  retireReplaced(topics: readonly CatalogTopic[]): void {
    const { mirrorDir, commits, completeness, onNote } = this.#options
    const replaced = new Set<string>()
    for (const topic of mirrorDir.replacedBy(topics)) {
      const { name } = topic
      completeness.leave(name, 'deleted')
      const dir = this.#saveEarlierCopy(topic)
      mirrorDir.remove(topic)
      replaced.add(name)
      onNote(
        `${name} was deleted and created again; ${earlierRestoreCommand(fs, dir, name)} restores the earlier topic`,
      )
    }
    commits?.forget(({ topic }) => replaced.has(topic))
    // A run that was killed here may have left committed offsets of topics that it had already
    // removed.
    commits?.stored.removeDurably(({ topic }) => !mirrorDir.image.topics.has(topic))
  }

  /**
   * Asks the cluster for the log start offsets of the refilled partitions, to find out whether it
   * still has the restored records.
   */
  async findDeleted(
    cluster: Cluster,
    topics: readonly CatalogTopic[],
    refills: readonly LeasedTopic[],
  ): Promise<IsDeleted> {
    const ids = new Set(topics.map(({ topicId }) => topicId))
    const places = refills
      .filter(({ topicId }) => ids.has(topicId))
      .flatMap(({ targetName: topic, refilled }) =>
        refilled.map(({ partition }) => ({ topic, partition })),
      )
    if (places.length === 0) return () => false
    const listed = await listOffsets(cluster, places, [LOG_START])
    return (topic, { partition, endOffset }) => {
      const at = listed.get(nameOfPartition({ topic, partition }))
      // `listOffsets` gives a function that looks up a partition's offsets, or an error. After an
      // error, the records do not count as deleted.
      return typeof at === 'function' && at(LOG_START).offset >= BigInt(endOffset)
    }
  }

  /**
   * Retires the copy of a topic that a restore has refilled. Its refilled partitions then begin
   * with the restored records, so that no record is in the copy twice.
   */
  retireRefilled({ targetName: name, topicId, refilled }: LeasedTopic, isDeleted: IsDeleted): void {
    const { mirrorDir, commits, completeness, onNote } = this.#options
    const topic = mirrorDir.image.topics.get(name)
    if (topic?.topicId !== topicId) return
    // Where the cluster has deleted the restored records again, the copy stays, and will skip their
    // offsets.
    for (const { partition, baseOffset, endOffset } of refilled.filter((it) =>
      isDeleted(name, it),
    )) {
      if (BigInt(baseOffset) <= mirrorDir.log(name, partition).logEndOffset)
        this.restoredEnds.set(nameOfPartition({ topic: name, partition }), BigInt(endOffset))
    }
    // The other partitions must begin at their first restored record, unless they already do.
    const starts = new Map(
      refilled
        .filter((each) => !isDeleted(name, each))
        .map(({ partition, baseOffset }) => [partition, BigInt(baseOffset)] as const)
        .filter(([partition, start]) => mirrorDir.log(name, partition).logStartOffset < start),
    )
    if (starts.size === 0) return
    completeness.leave(name, 'deleted')
    const dir = this.#saveEarlierCopy(topic)
    commits?.forget((each) => each.topic === name && starts.has(each.partition))
    for (const [partition, start] of starts)
      mirrorDir.log(name, partition).truncateFullyAndStartAt(start)
    onNote(
      `a restore has filled ${name} again, so the mirror begins with the restored records; the earlier copy is in ${dir}, and ${earlierRestoreCommand(fs, dir, name)} restores it`,
    )
  }

  /**
   * Retires and empties the copy of a topic that has missed tombstones. The topic's offsets stay
   * valid, so the committed offsets are kept.
   */
  retireStale(topic: TopicImage): void {
    const { mirrorDir, completeness, onNote } = this.#options
    const { name, partitions } = topic
    completeness.markStale(name)
    const dir = this.#saveEarlierCopy(topic)
    completeness.renew(name, () => {
      for (const partition of partitions.keys())
        mirrorDir.log(name, partition).truncateFullyAndStartAt(0n)
    })
    onNote(
      `the cluster has removed tombstones or transaction markers of ${name} before they were copied, so the topic is copied anew; the earlier copy is in ${dir}`,
    )
  }

  /**
   * Copies a topic, with its configs, log start offsets and committed offsets, into a log directory
   * of its own inside the mirror. That directory is complete before the mirror removes anything, so
   * a crash leaves at worst a second copy.
   * @returns the path of the new log directory
   */
  #saveEarlierCopy(topic: TopicImage): string {
    const { mirrorDir, commits, completeness, now } = this.#options
    const parent = join(mirrorDir.logDir, REPLACED_TOPICS_DIR, topic.name)
    const staged = join(parent, UNFINISHED_TOPIC)
    if (fs.exists(staged)) removeTree(fs, staged)
    const logs = topic.partitions.map((_, partition) => mirrorDir.log(topic.name, partition))
    linkLogs(logs, staged, topic.topicId)
    const own = MirrorDir.openAround(staged, topic, mirrorDir.image.topicConfigs.get(topic.name))
    try {
      new MirroredOffsets(own.offsetsLog()).commit(
        commits?.stored.commits.filter((each) => each.topic === topic.name) ?? [],
      )
    } finally {
      own.close()
    }
    writeMirrorState(staged, completeness.stateOfSingleTopic(topic.name))
    const dir = unusedPath(parent, now())
    fs.rename(staged, dir)
    for (const each of [parent, dirname(parent), mirrorDir.logDir]) fs.syncDirectory(each)
    return dir
  }
}

function linkLogs(logs: readonly Log[], logDir: string, topicId: string): void {
  for (const log of logs) {
    // Only closed segments are hard-linked, which takes no space, so the active one is rolled
    // first.
    if (log.segments.at(-1)?.size !== 0) log.roll()
    runToCompletion(
      copyFiles(fs, log.dir, join(logDir, basename(log.dir)), { topicId, link: true }),
    )
  }
  const write = (name: string, offsetOf: (log: Log) => bigint): void => {
    const offsets = new Map(logs.map((log) => [basename(log.dir), offsetOf(log)]))
    writeOffsetCheckpoint(fs, join(logDir, name), offsets)
  }
  write(LOG_START_OFFSET_CHECKPOINT_NAME, (log) => log.logStartOffset)
  write(RECOVERY_POINT_CHECKPOINT_NAME, (log) => log.logEndOffset)
}

/**
 * Returns a path in `parent` that does not exist, with a name such as `20260131T120000Z`, so that
 * names sort by age.
 */
function unusedPath(parent: string, ms: number): string {
  const path = join(parent, new Date(ms).toISOString().replace(/[-:]|\.\d+/g, ''))
  return fs.exists(path) ? unusedPath(parent, ms + 1000) : path
}

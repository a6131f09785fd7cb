/**
 * The work of the `topics` command on log directories: a row for each topic, with its partitions,
 * records, size and settings.
 */
import { isDeepStrictEqual } from 'node:util'
import { ifIntact } from '../../base/machine-failure.ts'
import { isKafkaInternalTopic } from '../../kafka/internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../kafka/internal-topics/metadata/image.ts'
import { KafkatsError } from '../../base/errors.ts'
import { type Log, parseLogConfig } from '../../storage/index.ts'
import { openToInspect } from '../../sources/locate/partition/inspect-log.ts'
import { type PartitionPath, sideFilesOf } from '../../sources/locate/resolve-path.ts'
import { livePartitions, type NodePaths } from '../../sources/locate/cluster/nodes.ts'
import { placementNotes } from '../../kafka/internal-topics/placement/notes.ts'
import { isTiered, remoteOffsetsOf } from '../../kafka/internal-topics/placement/tiering.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { isChosen, type Source } from '../../sources/locate/source.ts'
import { countedAfter, type SummaryOptions, walkToEnd } from '../../sources/operation.ts'
import { walkSegment } from '../../sources/scan/segment-walk.ts'
import { RecordCount, TimeSpan } from './record-count.ts'
import { type ReplicatedSize, sumByTopic } from './replica-sizes.ts'
import { measureReplicas } from './measure-replicas.ts'
import { openSoundLog } from './sound-log.ts'
import { unlessDeleted, walkOnListing } from '../../sources/locate/partition/live-partition.ts'
import type { Absence } from '../../sources/losses/absence.ts'
import { addRate, newRate, type RateSums } from './record-rate.ts'
import { TOPIC_CONFIGS } from '../../kafka/internal-topics/configs/topic-config-table.ts'
import { reportAbsences } from '../../sources/losses/loss-report.ts'
import { omissionOf, type Omissions, readOrOmit } from '../../sources/omission.ts'
import { surveyedNodeOf, survey } from '../../sources/locate/survey.ts'

export interface TopicSummary {
  readonly topic: string
  /** The topic id, or null for a topic of an old Kafka that assigned none. */
  readonly topicId: string | null
  /** Whether it is one of Kafka's internal topics. */
  readonly internal: boolean
  /** The number of partitions in these log directories. */
  readonly partitions: number
  /** The number of partitions in the cluster, or null if there is no metadata on the topic. */
  readonly partitionsOfCluster: number | null
  /**
   * The number of records from the log start on, without those that are only in remote storage.
   * Null if they were not counted.
   */
  readonly records: bigint | null
  /**
   * The number of offsets that are only in remote storage. Absent for a topic without tiered
   * storage.
   */
  readonly remoteOffsets?: bigint
  readonly bytes: number
  readonly segments: number
  /**
   * The timestamp of the first record in milliseconds, and in `lastTimestamp` that of the latest.
   * Both are null if no record has one, or if records were not counted.
   */
  readonly firstTimestamp: bigint | null
  readonly lastTimestamp: bigint | null
  /** The highest leader epoch of the topic's partitions, or −1 if there is none. */
  readonly leaderEpoch: number
  /** The settings that were set and differ from Kafka's defaults. Null if there is no metadata. */
  readonly settings: Readonly<Record<string, string>> | null
}

export interface ReplicatedTopic extends TopicSummary, ReplicatedSize {}

/** A topic of a log directory or of a running cluster, whose brokers do not report every figure. */
export interface ListedTopic extends Omit<ReplicatedTopic, 'bytes' | 'segments'> {
  /** The size in bytes. This and `segments` are null if the cluster does not report them. */
  readonly bytes: number | null
  readonly segments: number | null
  /**
   * Set if `records` is the number of offsets, which is too high where transaction markers or
   * compaction leave offsets without a record.
   */
  readonly recordsAreEstimated?: true
}

export interface NodeTopics {
  readonly topics: readonly TopicSummary[]
  /** The errors for what could not be read. The rows cover the rest. */
  readonly errors: readonly KafkatsError[]
  /** The number of Kafka's internal topics that are present but not listed. */
  readonly leftOut: number
  /** Notes on the partitions that are absent or stray, one sentence each. */
  readonly notes: readonly string[]
}

export interface ListTopicsOptions extends SummaryOptions {
  /** Whether to list Kafka's internal topics too. */
  readonly internal?: boolean | undefined
  /** Whether to skip counting the records. */
  readonly fast?: boolean | undefined
}

/**
 * Returns the selected topics of one node. One of Kafka's internal topics is listed if it is named.
 */
export async function listTopics(
  source: Source,
  options: ListTopicsOptions,
): Promise<{ readonly topics: readonly ReplicatedTopic[]; readonly leftOut: number }> {
  const { fast = false, internal = false, onNote } = options
  const isAll = source.topics === undefined
  surveyedNodeOf(source)
  survey(source, isAll ? 'logs' : 'partitions')
  const knownBytes = new Map<string, number>()
  const walk = summarizeTopics(source.chosenNode(), {
    count: !fast,
    internal: internal || !isAll,
    omissions: source.omissions,
    onSoundLog: (dir, bytes) => knownBytes.set(dir, bytes),
  })
  if (!fast)
    source
      .lostLogs(
        (each) =>
          isChosen(source, each) && (internal || !isAll || !isKafkaInternalTopic(each.topic)),
      )
      .forEach(source.omissions.add)
  const found = await walkToEnd(walk, options)
  const listed = new Set(found.topics.map(({ topic }) => topic))
  const measuring = measureReplicas(source, {
    isWanted: (each) => listed.has(each.topic) && isChosen(source, each),
    knownBytes,
    ranked: source.cluster && source.replicas().flatMap(({ replicas }) => replicas),
  })
  const stored = await walkToEnd(measuring, { signal: options.signal })
  const { sizeOf, notes } = sumByTopic(stored)
  const guesses = source.cluster === undefined ? [] : stored.guesses
  for (const text of [...(isAll ? found.notes : []), ...guesses, ...notes])
    onNote?.(source.toDisplayText(text))
  for (const error of found.errors) source.omissions.add(omissionOf(error))
  const topics = found.topics.map((each) => ({ ...each, ...sizeOf(each.topic) }))
  return { topics, leftOut: found.leftOut }
}

/** The result of a {@link RecordCount} over a whole partition. */
export interface KnownCount {
  readonly records: number
  readonly span: TimeSpan
  /** The records over time, by the largest timestamp of each batch. */
  readonly rate: RateSums | undefined
}

/** One partition's contribution to the row of its topic. */
interface PartitionSums extends KnownCount, Pick<PartitionPath, 'node' | 'dir'> {
  readonly bytes: number
  /** Whether the fast path of operations/summary/sound-log.ts could open the log. */
  readonly isSound: boolean
  readonly segments: number
  readonly leaderEpoch: number
  readonly firstBase: bigint | undefined
  readonly errors: readonly KafkatsError[]
  /** The ranges of offsets that are missing from the log. */
  readonly absences: readonly Absence[]
}

interface CountOptions {
  /**
   * Whether to count records, which reads the headers of all batches. Otherwise the logs are only
   * opened.
   */
  readonly count: boolean
  /** Whether to list Kafka's internal topics too. */
  readonly internal: boolean
  readonly omissions?: Omissions
  /** Returns a count that the caller has already, so that the partition need not be walked. */
  readonly knownCount?: (partition: PartitionPath, logStartOffset: bigint) => KnownCount | undefined
  /** Receives the records over time of each partition that is counted. */
  readonly onRate?: (topic: string, rate: RateSums) => void
  /** Receives the size of each log that is all on this disk and ends with a whole batch. */
  readonly onSoundLog?: (dir: string, bytes: number) => void
}

/**
 * Returns a row for each topic that has partitions in a node's log directories, sorted by name.
 * Yields the number of bytes of logs read so far.
 */
export function* summarizeTopics(
  named: NodePaths,
  options: CountOptions,
): Generator<number, NodeTopics, void> {
  const { found, error } = named.node.metadata
  const errors = error === undefined ? [] : [error]
  const byTopic = new Map<string, PartitionPath[]>()
  const leftOut = new Set<string>()
  for (const partition of livePartitions(named)) {
    if (isKafkaInternalTopic(partition.topic) && !options.internal) {
      leftOut.add(partition.topic)
      continue
    }
    const own = byTopic.get(partition.topic)
    if (own === undefined) byTopic.set(partition.topic, [partition])
    else own.push(partition)
  }
  const topics: TopicSummary[] = []
  let doneBytes = 0
  const notes = [...placementNotes(named.node)]
  for (const [topic, partitions] of byTopic) {
    const all: PartitionSums[] = []
    const remaining: PartitionPath[] = []
    for (const partition of partitions) {
      try {
        const walk = walkOnListing(
          partition,
          (listed) => sumsOf(listed, options),
          (sums) => sums.errors[0]?.message,
        )
        const sums = yield* countedAfter(
          doneBytes,
          unlessDeleted(walk, (text) => notes.push(text)),
        )
        if (sums === undefined) continue
        all.push(sums)
        errors.push(...sums.errors)
        if (options.omissions !== undefined)
          reportAbsences(options.omissions, partition, sums.absences)
        if (sums.rate !== undefined) options.onRate?.(topic, sums.rate)
        if (sums.isSound) options.onSoundLog?.(partition.dir, sums.bytes)
        doneBytes += sums.bytes
      } catch (problem) {
        if (!(problem instanceof KafkatsError)) throw problem
        errors.push(problem)
      }
      // A partition that cannot be read still counts in its topic's row. Only one that was deleted
      // meanwhile does not.
      remaining.push(partition)
    }
    if (remaining.length > 0)
      topics.push(summaryOf(topic, remaining, all, { image: found?.image, ...options }))
  }
  return { topics, errors, leftOut: leftOut.size, notes }
}

interface CountedLog extends Pick<Log, 'segments' | 'logStartOffset' | 'close'> {
  readonly leaderEpochs: { readonly latestEpoch: number | undefined }
  /** Present only if the fast path of operations/summary/sound-log.ts has opened the log. */
  readonly missing?: MissingOffsets
}

/**
 * Opens a log by the fast path if it can. A damaged side file rules that out, because only a `Log`
 * takes the leader epochs from the batches if their checkpoint is damaged.
 */
function openToCount(partition: PartitionPath): CountedLog {
  const { latestEpoch, damageOfFile } = sideFilesOf(partition)
  const log = damageOfFile.length === 0 ? openSoundLog(partition) : undefined
  return log === undefined ? openToInspect(partition) : { ...log, leaderEpochs: { latestEpoch } }
}

function* sumsOf(
  partition: PartitionPath,
  options: CountOptions,
): Generator<number, PartitionSums, void> {
  const log = openToCount(partition)
  try {
    const { segments, logStartOffset } = log
    const known = options.knownCount?.(partition, logStartOffset)
    const span = new TimeSpan()
    const rate = options.onRate && newRate()
    const counted = new RecordCount(logStartOffset, span)
    const errors: KafkatsError[] = []
    const ends = new Map<bigint, bigint>()
    let bytes = 0
    for (const segment of options.count && known === undefined ? segments : []) {
      const isFollowed = (): boolean => segment !== segments.at(-1)
      let lastOffset = segment.baseOffset - 1n
      const walk = walkSegment(
        segment.file,
        { read: 'headers', end: segment.size, isFollowed },
        (at) => {
          lastOffset = at.batch.lastOffset
          const records = counted.add(at.batch, at)
          if (rate !== undefined && records > 0) addRate(rate, at.batch.maxTimestamp, records)
        },
      )
      const end = yield* countedAfter(bytes, walk)
      if (end?.kind === 'damage') errors.push(end.error)
      else ends.set(segment.baseOffset, lastOffset + 1n)
      yield (bytes += segment.size)
    }
    const omissions = options.count ? options.omissions : undefined
    const judge = (): Absence[] => (log.missing ?? new MissingOffsets(partition)).within({}, ends)
    return {
      ...(known ?? { records: counted.records, span, rate }),
      dir: partition.dir,
      node: partition.node,
      bytes: segments.reduce((sum, { size }) => sum + size, 0),
      isSound: log.missing !== undefined,
      segments: segments.length,
      leaderEpoch: log.leaderEpochs.latestEpoch ?? -1,
      firstBase: segments[0]?.baseOffset,
      errors,
      absences: (omissions && readOrOmit(omissions.add, judge)) ?? [],
    }
  } finally {
    log.close()
  }
}

function summaryOf(
  topic: string,
  partitions: readonly PartitionPath[],
  all: readonly PartitionSums[],
  context: {
    readonly image: MetadataImage | undefined
    readonly count: boolean
  },
): TopicSummary {
  const { image, count } = context
  const known = image?.topics.get(topic)
  const remote = all.flatMap(
    ({ node, dir, firstBase }) => remoteOffsetsOf(node, dir, firstBase) ?? [],
  )
  const total = (name: 'records' | 'bytes' | 'segments'): number =>
    all.reduce((sum, each) => sum + each[name], 0)
  const span = new TimeSpan()
  for (const each of all)
    for (const time of [each.span.first, each.span.last]) span.add(time ?? -1n)
  const remoteOffsets = remote.reduce(
    (sum, it) => sum + it.localLogStartOffset - it.logStartOffset,
    0n,
  )
  return {
    topic,
    topicId: known?.topicId ?? topicIdOfPartitions(partitions),
    internal: isKafkaInternalTopic(topic),
    partitions: partitions.length,
    partitionsOfCluster: known?.partitions.length ?? null,
    records: count ? BigInt(total('records')) : null,
    bytes: total('bytes'),
    segments: total('segments'),
    firstTimestamp: span.first,
    lastTimestamp: span.last,
    leaderEpoch: all.reduce((most, each) => Math.max(most, each.leaderEpoch), -1),
    ...((remote.length > 0 || isTiered(image?.topicConfigs.get(topic))) && { remoteOffsets }),
    settings: image === undefined ? null : differingSettings(image.topicConfigs.get(topic)),
  }
}

/** Returns the first topic id that can be read in the partition directories, or null. */
function topicIdOfPartitions(partitions: readonly PartitionPath[]): string | null {
  for (const partition of partitions) {
    const { topicId } = sideFilesOf(partition)
    if (topicId !== undefined) return topicId
  }
  return null
}

/** Returns the settings whose values are not Kafka's defaults. */
export function differingSettings(
  settings: ReadonlyMap<string, string> | undefined,
): Readonly<Record<string, string>> {
  const differing = [...(settings ?? [])].filter(([name, value]) => {
    if (!LOG_SETTINGS.test(name)) return value !== defaultOf(name)
    const config = ifIntact(() => parseLogConfig({ [name]: value }))
    return !isDeepStrictEqual(config, LOG_DEFAULTS)
  })
  return Object.fromEntries(differing.sort(([a], [b]) => (a < b ? -1 : 1)))
}

const LOG_DEFAULTS = parseLogConfig()

/** The settings that are compared as {@link parseLogConfig} reads them. The others are compared as text. */
const LOG_SETTINGS =
  /^(segment|index|flush|retention|max\.message|file\.delete|delete\.retention|min\.c|max\.c|cleanup|compression\.type|preallocate|message\.timestamp|internal\.segment)/

function defaultOf(name: string): string | null | undefined {
  // Kafka 4.0 has removed this config, so the table lacks it.
  return name === 'message.downconversion.enable' ? 'true' : TOPIC_CONFIGS.get(name)?.defaultValue
}

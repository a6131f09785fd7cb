import { isDeepStrictEqual } from 'node:util'
import { ifIntact } from '../../base/machine-failure.ts'
import { isKafkasOwn } from '../../internal-topics/internal-topics.ts'
import type { MetadataImage } from '../../internal-topics/metadata/image.ts'
import { KafkatsError } from '../../base/errors.ts'
import { type Log, parseLogConfig } from '../../storage/index.ts'
import { openToInspect } from '../../sources/locate/partition-log.ts'
import { type PartitionPath, sideFilesOf } from '../../sources/locate/resolve-path.ts'
import { livePartitions, type NodePaths } from '../../sources/locate/nodes.ts'
import { placementNotes } from '../../internal-topics/placement/notes.ts'
import { isTiered, remoteOffsetsOf } from '../../internal-topics/placement/tiering.ts'
import { MissingOffsets } from '../../sources/losses/missing-offsets.ts'
import { isChosen, type Source } from '../../sources/locate/source.ts'
import { countedAfter, type SummaryOptions, walkToEnd } from '../../sources/operation.ts'
import { walkSegment } from '../../sources/scan/segment-walk.ts'
import { RecordCount, TimeSpan } from './record-count.ts'
import { type ReplicatedSize, sumByTopic } from './replica-sizes.ts'
import { measureReplicas } from './stored-replicas.ts'
import { openSoundLog } from './sound-log.ts'
import { unlessDeleted, walkOnListing } from '../../sources/locate/live-partition.ts'
import type { Absence } from '../../sources/losses/absence.ts'
import { addRate, newRate, type RateSums } from './stats-rate.ts'
import { TOPIC_CONFIGS } from '../../internal-topics/configs/topic-config-table.ts'
import { reportAbsences } from '../../sources/losses/loss-report.ts'
import { omissionOf, type Omissions, readOrOmit } from '../../sources/omission.ts'
import { notedNodeOf, survey } from '../../sources/locate/survey.ts'

export interface TopicSummary {
  readonly topic: string
  /** Null for a topic of a Kafka that gave none. */
  readonly topicId: string | null
  /** Kafka keeps its own state in it. */
  readonly internal: boolean
  /** In this root. */
  readonly partitions: number
  /** In the cluster; null if the root does not say. */
  readonly partitionsOfCluster: number | null
  /** From the log start on, without those that are only in remote storage; null if they were not counted. */
  readonly records: bigint | null
  /** How many offsets are only in remote storage; absent for a topic without tiered storage. */
  readonly remoteOffsets?: bigint
  readonly bytes: number
  readonly segments: number
  /** Of the first and the latest record, in milliseconds; null without a time, and if records were not counted. */
  readonly firstTimestamp: bigint | null
  readonly lastTimestamp: bigint | null
  /** The latest of its partitions, −1 for none. */
  readonly leaderEpoch: number
  /** What was set and differs from Kafka's default; null if the root does not say. */
  readonly settings: Readonly<Record<string, string>> | null
}

export interface ReplicatedTopic extends TopicSummary, ReplicatedSize {}

/** A topic of a log directory or of a running cluster, whose brokers do not tell everything. */
export interface ListedTopic extends Omit<ReplicatedTopic, 'bytes' | 'segments'> {
  /** Null if the cluster does not tell. */
  readonly bytes: number | null
  readonly segments: number | null
  /** `records` is the number of offsets, of which transaction markers and compaction leave some without a record. */
  readonly recordsAreEstimated?: true
}

export interface TopicsOfRoot {
  readonly topics: readonly TopicSummary[]
  /** What could not be read; the rows hold the rest. */
  readonly errors: readonly KafkatsError[]
  /** How many topics that Kafka keeps for itself are there and not listed. */
  readonly leftOut: number
  /** Which partitions are absent or stray, one sentence each. */
  readonly notes: readonly string[]
}

export interface ListTopicsOptions extends SummaryOptions {
  /** List Kafka's own topics too. */
  readonly internal?: boolean | undefined
  /** Do not count records. */
  readonly fast?: boolean | undefined
}

/** The chosen topics of one node. One of Kafka's own is listed if it is named. */
export async function listTopics(
  source: Source,
  options: ListTopicsOptions,
): Promise<{ readonly topics: readonly ReplicatedTopic[]; readonly leftOut: number }> {
  const { fast = false, internal = false, onNote } = options
  const isAll = source.topics === undefined
  notedNodeOf(source)
  survey(source, isAll ? 'logs' : 'partitions')
  const knownBytes = new Map<string, number>()
  const walk = topicsOf(source.chosenNode(), {
    count: !fast,
    internal: internal || !isAll,
    omissions: source.omissions,
    onSoundLog: (dir, bytes) => knownBytes.set(dir, bytes),
  })
  if (!fast)
    source
      .lostLogs(
        (each) => isChosen(source, each) && (internal || !isAll || !isKafkasOwn(each.topic)),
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
    onNote?.(source.shown(text))
  for (const error of found.errors) source.omissions.add(omissionOf(error))
  const topics = found.topics.map((each) => ({ ...each, ...sizeOf(each.topic) }))
  return { topics, leftOut: found.leftOut }
}

/** What a {@link RecordCount} has found in a whole partition. */
export interface KnownCount {
  readonly records: number
  readonly span: TimeSpan
  /** By the greatest time of each batch. */
  readonly rate: RateSums | undefined
}

/** What one partition adds to the row of its topic. */
interface PartitionSums extends KnownCount, Pick<PartitionPath, 'node' | 'dir'> {
  readonly bytes: number
  readonly isSound: boolean
  readonly segments: number
  readonly leaderEpoch: number
  readonly firstBase: bigint | undefined
  readonly errors: readonly KafkatsError[]
  readonly absences: readonly Absence[]
}

interface CountOptions {
  /** Reads the headers of all batches to count records; otherwise logs are only opened. */
  readonly count: boolean
  /** Lists the topics that Kafka keeps for itself too. */
  readonly internal: boolean
  readonly omissions?: Omissions
  /** A partition is not walked if there is one. */
  readonly knownCount?: (partition: PartitionPath, logStartOffset: bigint) => KnownCount | undefined
  /** Takes the records over time of each partition that is counted. */
  readonly onRate?: (topic: string, rate: RateSums) => void
  /** Takes the size of each log that is all on this disk, and ends with a whole batch. */
  readonly onSoundLog?: (dir: string, bytes: number) => void
}

/** A row for each topic with partitions in the log directories of a node, by name. Yields how many bytes of logs it has passed. */
export function* topicsOf(
  named: NodePaths,
  options: CountOptions,
): Generator<number, TopicsOfRoot, void> {
  const { found, error } = named.node.metadata
  const errors = error === undefined ? [] : [error]
  const byTopic = new Map<string, PartitionPath[]>()
  const leftOut = new Set<string>()
  for (const partition of livePartitions(named)) {
    if (isKafkasOwn(partition.topic) && !options.internal) {
      leftOut.add(partition.topic)
      continue
    }
    const own = byTopic.get(partition.topic)
    if (own === undefined) byTopic.set(partition.topic, [partition])
    else own.push(partition)
  }
  const topics: TopicSummary[] = []
  let done = 0
  const notes = [...placementNotes(named.node)]
  for (const [topic, partitions] of byTopic) {
    const all: PartitionSums[] = []
    const left: PartitionPath[] = []
    for (const partition of partitions) {
      try {
        const walk = walkOnListing(
          partition,
          (listed) => sumsOf(listed, options),
          (sums) => sums.errors[0]?.message,
        )
        const sums = yield* countedAfter(
          done,
          unlessDeleted(walk, (text) => notes.push(text)),
        )
        if (sums === undefined) continue
        all.push(sums)
        errors.push(...sums.errors)
        if (options.omissions !== undefined)
          reportAbsences(options.omissions, partition, sums.absences)
        if (sums.rate !== undefined) options.onRate?.(topic, sums.rate)
        if (sums.isSound) options.onSoundLog?.(partition.dir, sums.bytes)
        done += sums.bytes
      } catch (problem) {
        if (!(problem instanceof KafkatsError)) throw problem
        errors.push(problem)
      }
      left.push(partition)
    }
    if (left.length > 0)
      topics.push(summaryOf(topic, left, all, { image: found?.image, ...options }))
  }
  return { topics, errors, leftOut: leftOut.size, notes }
}

interface CountedLog extends Pick<Log, 'segments' | 'logStartOffset' | 'close'> {
  readonly leaderEpochs: { readonly latestEpoch: number | undefined }
  /** Only a sound log has it. */
  readonly missing?: MissingOffsets
}

/** The engine takes the leader epochs from the batches if their checkpoint is damaged. */
function openToCount(partition: PartitionPath): CountedLog {
  const { latestEpoch, damaged } = sideFilesOf(partition)
  const log = damaged.length === 0 ? openSoundLog(partition) : undefined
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
    topicId: known?.topicId ?? idInFolders(partitions),
    internal: isKafkasOwn(topic),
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

/** The first that can be read. */
function idInFolders(partitions: readonly PartitionPath[]): string | null {
  for (const partition of partitions) {
    const { topicId } = sideFilesOf(partition)
    if (topicId !== undefined) return topicId
  }
  return null
}

/** The settings whose values are not Kafka's defaults. */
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

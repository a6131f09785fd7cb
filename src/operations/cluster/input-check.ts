/**
 * Checks the input of a command against a topic of a running cluster before any record is sent, by
 * running a leader's validation locally. A preview is a second reading of the input, and the survey
 * is a summary with its extreme records (operations/cluster/input-survey.ts).
 */
import type { Cluster } from '../../kafka/client/cluster.ts'
import { partitionsOfTopic } from '../../kafka/client/cluster-partition.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { RecordTooLargeError } from '../../base/errors.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { withInputPlace } from '../../records/input-place.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import {
  type ConfigProperties,
  ensureFitsSegment,
  type LogConfig,
  parseLogConfig,
  planLeaderAppend,
} from '../../storage/index.ts'
import type { PartitionChooser, Placing } from '../append/partition-chooser.ts'
import { DEFAULT_BATCH_BYTES } from '../append/batch-growth.ts'
import { originFinder } from '../append/row-origins.ts'
import { type FeedPreview, walkFeed } from '../append/sink.ts'
import { recompressedToFit } from './batch-size.ts'
import type { OnPlaced } from './destination-topic.ts'
import { type InputSurvey, keptRecordAt, type KeptRecord } from './input-survey.ts'
import type { TopicAppenderOptions } from './topic-appender.ts'
import { topicFactsOf } from './topic-keys.ts'

/** The configs by which a leader refuses a batch. */
const LIMITS = [
  'cleanup.policy',
  'compression.type',
  'max.message.bytes',
  'message.timestamp.type',
  'message.timestamp.before.max.ms',
  'message.timestamp.after.max.ms',
]
/**
 * The most bytes that the header of a batch and the fields before the key of its only record take.
 */
const BATCH_OVERHEAD_BYTES = RECORD_BATCH_OVERHEAD + 8
const SIZE_HINT = 'max.message.bytes counts the bytes after compression: try --compression zstd'

export interface InputCheck {
  readonly topic: string
  /** The effective configs of the topic; undefined if the user may not see them. */
  readonly configs: ConfigProperties | undefined
  /** The partition count that the topic would get, if it is still missing. */
  readonly plannedPartitions?: number | undefined
  readonly nowMs: bigint
  /**
   * The input, with a survey of all its records. It is undefined for an input that is not checked,
   * such as a pipe.
   */
  readonly input: { readonly preview: FeedPreview; readonly survey: InputSurvey } | undefined
}

/**
 * Throws the error with which the topic, or the chooser of its partitions, would refuse a record of
 * the input. The input is read once more only if that depends on compression.
 *
 * @returns the options with which the whole input is accepted, which may have a smaller batch size
 */
export async function checkInput<
  Options extends TopicAppenderOptions & { readonly chooser?: PartitionChooser | undefined },
>(cluster: Cluster, check: InputCheck, options: Options): Promise<Options> {
  const { topic, configs, input, plannedPartitions } = check
  const { partition, chooser, batchBytes } = options
  if (partition === undefined) {
    const partitions = plannedPartitions ?? (await partitionsOfTopic(cluster, topic)).length
    await chooser?.check(
      { topic, partitions },
      topicFactsOf(cluster, plannedPartitions !== undefined),
    )
  }
  if (input === undefined) return options
  const { preview, survey } = input
  const limits = configs && new TopicLimits(configs, check, options)
  for (const record of survey.records) limits?.ensureAccepts(record)
  const safeBytes = limits?.safeBytes ?? Infinity
  const safeFieldBytes = safeBytes - BATCH_OVERHEAD_BYTES
  if (survey.largestBytes > safeFieldBytes) {
    await walkFeed(await preview(), ({ table, start, end }) => {
      for (let row = start; row < end; row++) {
        if (table.fieldsSize(row) > safeFieldBytes) limits?.ensureAccepts(keptRecordAt(table, row))
      }
    })
  }
  if (batchBytes === undefined) return options
  return { ...options, batchBytes: Math.min(batchBytes, safeBytes) }
}

/**
 * Reads an input, and reports the partition that each record would go to.
 * @param placing the partitioner's factory; undefined if the user has named the partition
 */
export async function placeInput(
  preview: FeedPreview,
  placing: Placing | undefined,
  {
    batchBytes = DEFAULT_BATCH_BYTES,
    ...to
  }: {
    readonly topic: string
    readonly partitions: number
    readonly batchBytes: number | undefined
  },
  onPlaced: OnPlaced,
): Promise<void> {
  // One partitioner always draws the first partition, and the other the last. They agree only on
  // records whose partition is not random.
  const [low, high] = [0, 1 - Number.EPSILON].map((drawn) =>
    placing?.partitioner({ ...to, batchBytes, random: () => drawn }),
  )
  const hasRoom = (): boolean => true
  const feed = await preview()
  await walkFeed(
    (sink) => feed(placing?.guard(sink) ?? sink),
    ({ table, start, end }) => {
      for (let row = start; row < end; row++) {
        const first = low?.partitionFor(table, row, hasRoom) ?? 0
        const last = high?.partitionFor(table, row, hasRoom) ?? 0
        onPlaced(table, row, first === last ? first : undefined)
      }
    },
  )
}

/** Whether every record of a copy would go to the partition that it comes from. The input is read up to the first that would not. */
export async function isPlacedAsInSource(
  preview: FeedPreview,
  placing: Placing,
  to: { readonly topic: string; readonly partitions: number },
): Promise<boolean> {
  const originOf = originFinder()
  const moved = new Error('a record changes its partition')
  try {
    await placeInput(
      preview,
      placing,
      { ...to, batchBytes: undefined },
      (table, row, partition) => {
        if (partition === undefined || partition !== originOf(table, row)?.partition) throw moved
      },
    )
    return true
  } catch (error) {
    if (error !== moved) throw error
    return false
  }
}

/** Runs a leader's validation on single records, with a topic's configs. */
class TopicLimits {
  /** The size before compression up to which a batch is certain to be accepted. */
  readonly safeBytes: number
  readonly #config: LogConfig
  readonly #check: InputCheck
  readonly #options: TopicAppenderOptions

  constructor(configs: ConfigProperties, check: InputCheck, options: TopicAppenderOptions) {
    // Before Kafka 3.6 one config was the limit for both directions.
    const difference = configs['message.timestamp.difference.max.ms'] ?? String(MAX_INT64)
    const config = parseLogConfig({
      'message.timestamp.before.max.ms': difference,
      'message.timestamp.after.max.ms': difference,
      ...Object.fromEntries(Object.entries(configs).filter(([name]) => LIMITS.includes(name))),
    })
    const segmentBytes = Number(configs['segment.bytes'] ?? Infinity)
    const maxBytes = Math.min(config.maxMessageBytes, segmentBytes)
    const isPlain =
      options.compressionType === 'none' && ['producer', 'none'].includes(config.compressionType)
    // A codec makes random bytes a little longer.
    this.safeBytes = isPlain ? maxBytes : maxBytes - (maxBytes >> 4) - 64
    this.#config = { ...config, segmentBytes }
    this.#check = check
    this.#options = options
  }

  ensureAccepts(record: KeptRecord): void {
    const { compressionType, compressAboveBytes = Infinity } = this.#options
    const builder = new BatchBuilder({ compressionType, allowsBefore1970: true })
    builder.append(record.timestamp, record)
    try {
      const plan = planLeaderAppend(
        recompressedToFit(builder.build() ?? Buffer.alloc(0), compressAboveBytes),
        {
          config: this.#config,
          origin: 'client',
          leaderEpoch: 0,
          logEndOffset: 0n,
          now: this.#check.nowMs,
          maxDecompressedBytes: undefined,
          topicPartition: this.#check.topic,
        },
      )
      if (plan !== undefined) ensureFitsSegment({ config: this.#config }, plan)
    } catch (error) {
      const named = withInputPlace(error, () => record.place, 1)
      if (!(named instanceof RecordTooLargeError)) throw named
      // The hint does not suggest raising the limit of an existing topic, because its consumers may
      // rely on it.
      const topic = this.#check.plannedPartitions === undefined ? 'a new topic' : 'the topic'
      const hint = `${SIZE_HINT}, or create ${topic} with --config max.message.bytes=…`
      throw Object.assign(named, { hint })
    }
  }
}

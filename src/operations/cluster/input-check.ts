import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../client/list-offsets.ts'
import type { Cluster } from '../../client/cluster.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { RecordTooLargeError } from '../../base/errors.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { namingInput } from '../../records/input-place.ts'
import { RECORD_BATCH_OVERHEAD } from '../../records/layout.ts'
import {
  type ConfigProperties,
  ensureFitsSegment,
  type LogConfig,
  parseLogConfig,
  planLeaderAppend,
} from '../../storage/index.ts'
import { defaultPartitioner } from '../append/partitioner.ts'
import { DEFAULT_BATCH_BYTES, type FeedPreview, walkFeed } from '../append/sink.ts'
import type { OnPlaced } from './destination-topic.ts'
import { type InputSurvey, keep, type KeptRecord } from './input-survey.ts'
import { fitted, type TopicAppenderOptions } from './topic-appender.ts'

/** The configs by which a leader refuses a batch. */
const LIMITS = [
  'cleanup.policy',
  'compression.type',
  'max.message.bytes',
  'message.timestamp.type',
  'message.timestamp.before.max.ms',
  'message.timestamp.after.max.ms',
]
/** The header of a batch and the numbers before the key of its only record take at most so many bytes. */
const BATCH_OVERHEAD_BYTES = RECORD_BATCH_OVERHEAD + 8
const SIZE_HINT = 'max.message.bytes counts the bytes after compression: try --compression zstd'

export interface InputCheck {
  readonly topic: string
  /** The effective configs of the topic; undefined if the user may not see them. */
  readonly configs: ConfigProperties | undefined
  /** The topic is still missing, and would get so many. */
  readonly plannedPartitions?: number | undefined
  readonly nowMs: bigint
  /** The survey has seen all records of the preview. Undefined for an input that is not checked, such as a pipe. */
  readonly input: { readonly preview: FeedPreview; readonly survey: InputSurvey } | undefined
}

/**
 * Throws what the topic or the partitioner would refuse a record of the input with. The input is read once more only if that
 * depends on compression or on the key of each row.
 *
 * @returns the options with which all of it is accepted
 */
export async function checkInput<Options extends TopicAppenderOptions>(
  cluster: Cluster,
  check: InputCheck,
  given: Options,
): Promise<Options> {
  const { topic, configs, input, plannedPartitions } = check
  const { partition, partitioner: create = defaultPartitioner } = given
  const { batchBytes = DEFAULT_BATCH_BYTES } = given
  const partitions =
    plannedPartitions === undefined ? await partitionsOfTopic(cluster, topic, { partition }) : []
  const listed = await listOffsets(cluster, partitions, [LOG_START, HIGH_WATERMARK])
  const isEmpty = [...listed.values()].every(
    (at) => typeof at === 'function' && at(HIGH_WATERMARK).offset <= at(LOG_START).offset,
  )
  const options = {
    ...given,
    partitioner: (each) => create({ ...each, isEmpty: () => isEmpty }),
  } satisfies TopicAppenderOptions
  if (input === undefined) return options
  const { preview, survey } = input
  const limits = configs && new TopicLimits(configs, check, options)
  for (const record of survey.records) limits?.ensureAccepts(record)
  const safeBytes = limits?.safeBytes ?? Infinity
  const safeFieldBytes = safeBytes - BATCH_OVERHEAD_BYTES
  const trial = options.partitioner({
    topic,
    partitions: plannedPartitions ?? partitions.length,
    batchBytes,
  })
  const mayRefuse = partition === undefined && trial.mayRefuse === true
  if (mayRefuse || survey.largestBytes > safeFieldBytes) {
    await walkFeed(await preview(), ({ table, start, end }) => {
      for (let row = start; row < end; row++) {
        if (mayRefuse) trial.partitionFor(table, row, () => true)
        if (table.fieldsSize(row) > safeFieldBytes) limits?.ensureAccepts(keep(table, row))
      }
    })
  }
  if (given.batchBytes === undefined) return options
  return { ...options, batchBytes: Math.min(batchBytes, safeBytes) }
}

/** Reads an input, and tells where each record would go. */
export async function placeInput(
  preview: FeedPreview,
  options: TopicAppenderOptions,
  { topic, partitions }: { readonly topic: string; readonly partitions: number },
  onPlaced: OnPlaced,
): Promise<void> {
  const { partitioner: create = defaultPartitioner, batchBytes = DEFAULT_BATCH_BYTES } = options
  // Two partitioners that draw the first and the last partition agree only where chance has no part.
  const [low, high] = [0, 1 - Number.EPSILON].map((drawn) =>
    options.partition === undefined
      ? create({ topic, partitions, batchBytes, random: () => drawn })
      : undefined,
  )
  const hasRoom = (): boolean => true
  await walkFeed(await preview(), ({ table, start, end }) => {
    for (let row = start; row < end; row++) {
      const to = low?.partitionFor(table, row, hasRoom) ?? 0
      onPlaced(table, row, to === (high?.partitionFor(table, row, hasRoom) ?? 0) ? to : undefined)
    }
  })
}

/** Asks the checks of a leader about single records. */
class TopicLimits {
  /** A batch that is no larger before compression is accepted. */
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
        fitted(builder.build() ?? Buffer.alloc(0), compressAboveBytes),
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
      const named = namingInput(error, record.place, 1)
      if (!(named instanceof RecordTooLargeError)) throw named
      // The consumers of an existing topic may rely on its limit.
      const topic = this.#check.plannedPartitions === undefined ? 'a new topic' : 'the topic'
      const hint = `${SIZE_HINT}, or create ${topic} with --config max.message.bytes=…`
      throw Object.assign(named, { hint })
    }
  }
}

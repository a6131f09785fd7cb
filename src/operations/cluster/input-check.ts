import { HIGH_WATERMARK, listOffsets, LOG_START } from '../../client/list-offsets.ts'
import type { Cluster } from '../../client/cluster.ts'
import { partitionsOfTopic } from '../../client/topic-partition.ts'
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { RecordTooLargeError } from '../../base/errors.ts'
import { NO_TIMESTAMP } from '../../records/batch.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import { type InputPlace, namingInput } from '../../records/input-place.ts'
import type { InputRecord, InputRows, InputTable } from '../../records/input-table.ts'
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
const SIZE_HINT =
  'the limit counts the bytes after compression: raise it with --config max.message.bytes=…, or try --compression zstd'

interface KeptRecord extends InputRecord {
  readonly timestamp: bigint
  readonly place: InputPlace
}

/** Keeps those records of an input that a topic would refuse first, whatever its configs are. */
export class InputSurvey {
  /** Of the key, value and headers of the largest record. */
  largestBytes = -1
  #largest: KeptRecord | undefined
  #keyless: KeptRecord | undefined
  #oldest: KeptRecord | undefined
  #newest: KeptRecord | undefined

  readonly add = ({ table, start, end }: InputRows): void => {
    let [largest, oldest, newest] = [-1, -1, -1]
    let [least, most] = [
      this.#oldest?.timestamp ?? MAX_INT64,
      this.#newest?.timestamp ?? NO_TIMESTAMP,
    ]
    for (let row = start; row < end; row++) {
      if (!table.hasKey(row)) this.#keyless ??= keep(table, row)
      const bytes = table.fieldsSize(row)
      if (bytes > this.largestBytes) [this.largestBytes, largest] = [bytes, row]
      const timestamp = table.timestampOf(row) ?? table.defaultTimestamp
      if (timestamp < least && timestamp !== NO_TIMESTAMP) [least, oldest] = [timestamp, row]
      if (timestamp > most) [most, newest] = [timestamp, row]
    }
    if (largest >= 0) this.#largest = keep(table, largest)
    if (oldest >= 0) this.#oldest = keep(table, oldest)
    if (newest >= 0) this.#newest = keep(table, newest)
  }

  get records(): readonly KeptRecord[] {
    return [this.#keyless, this.#oldest, this.#newest, this.#largest].flatMap((it) => it ?? [])
  }
}

function keep(table: InputTable, row: number): KeptRecord {
  const timestamp = table.timestampOf(row) ?? table.defaultTimestamp
  return { ...table.recordAt(row), timestamp, place: table.placeOf(row) }
}

export interface InputCheck {
  readonly topic: string
  /** The effective configs of the topic; undefined if the user may not see them. */
  readonly configs: ConfigProperties | undefined
  readonly nowMs: bigint
  /** Undefined for a pipe, which is not checked. */
  readonly preview: FeedPreview | undefined
  /** It has seen all records of the preview. */
  readonly survey: InputSurvey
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
  const { topic, configs, preview, survey } = check
  const { partition, partitioner: create = defaultPartitioner } = given
  const { batchBytes = DEFAULT_BATCH_BYTES } = given
  const partitions = await partitionsOfTopic(cluster, topic, { partition })
  const listed = await listOffsets(cluster, partitions, [LOG_START, HIGH_WATERMARK])
  const isEmpty = [...listed.values()].every(
    (at) => typeof at === 'function' && at(HIGH_WATERMARK).offset <= at(LOG_START).offset,
  )
  const options = {
    ...given,
    partitioner: (each) => create({ ...each, isEmpty: () => isEmpty }),
  } satisfies TopicAppenderOptions
  if (preview === undefined) return options
  const limits = configs && new TopicLimits(configs, check, options)
  for (const record of survey.records) limits?.ensureAccepts(record)
  const safeBytes = limits?.safeBytes ?? Infinity
  const safeFieldBytes = safeBytes - BATCH_OVERHEAD_BYTES
  const trial = options.partitioner({ topic, partitions: partitions.length, batchBytes })
  const mayRefuse = partition === undefined && trial.mayRefuse === true
  if (mayRefuse || survey.largestBytes > safeFieldBytes) {
    await walkFeed(await preview(), ({ table, start, end }) => {
      for (let row = start; row < end; row++) {
        if (mayRefuse) trial.partitionFor(table, row, () => true)
        if (table.fieldsSize(row) > safeFieldBytes) limits?.ensureAccepts(keep(table, row))
      }
    })
  }
  return { ...options, batchBytes: Math.min(batchBytes, safeBytes) }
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
      throw named instanceof RecordTooLargeError ? Object.assign(named, { hint: SIZE_HINT }) : named
    }
  }
}

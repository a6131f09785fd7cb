/** The rule by which `append`, `import` and `copy` judge whether a topic keeps what arrives, in a cluster and in a log directory. */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  hasPolicy,
  isSameConfig,
  RETENTION,
} from '../../internal-topics/placement/destination-configs.ts'
import type { InputRows } from '../../records/input-table.ts'
import { timestampText } from '../../sources/scan/segment-age.ts'
import type { ConfigProperties } from '../../storage/index.ts'

const DAY_MS = 86_400_000n
/** A user who may not see the configs of a topic must expect the shortest retention that `log.retention.hours` can set. */
const SHORTEST_RETENTION_MS = 3_600_000n

/** What retention asks about some records. */
export interface Extent {
  /** Only a record's own timestamp counts, and not the present or the time that the user has named. */
  readonly oldestTime: bigint
  /** The size of the keys, values and headers. */
  readonly bytes: number
}

export function extentOf({ table, start, end }: InputRows): Extent {
  let [oldestTime, bytes] = [MAX_INT64, 0]
  for (let row = start; row < end; row++) {
    const time = table.timestampOf(row)
    if (time !== undefined && time < oldestTime && time >= 0n) oldestTime = time
    bytes += table.fieldsSize(row)
  }
  return { oldestTime, bytes }
}

/** A limit of retention that records are beyond. */
export interface Excess {
  readonly name: 'retention.ms' | 'retention.bytes'
  readonly value: string
  /** The reason follows "because". */
  readonly reason: string
}

/** The retention of the topic that a copy reads. A record that the source deletes no later than the destination is no loss. */
export interface SourceRetention {
  /** The configs of the source as far as they are known; undefined if its cluster hides them. */
  readonly configs: ConfigProperties | undefined
  /** The source may keep a record with an earlier timestamp beyond its `retention.ms`. */
  readonly expiresFrom: bigint
}

export interface LimitOptions {
  /** The limits of these names are not judged. */
  readonly ignored?: readonly string[]
  /** How many partitions share the bytes. By default the size is not judged. */
  readonly partitions?: number
  readonly sourceRetention?: SourceRetention | undefined
  readonly now: () => bigint
}

/** Finds the records of one input that the retention of a topic would delete as soon as they have arrived. */
export class RetentionLimits {
  /** Whether a recent record keeps the old ones behind it. A compaction could remove the recent one. */
  readonly letsOldFollow: boolean
  /** Negative for no limit. */
  readonly #retentionMs: bigint
  readonly #retentionBytes: number
  /** Records from this time on expire in the source no later than here. */
  readonly #excusedFrom: bigint | undefined
  readonly #now: () => bigint
  #bytesLeft: number

  /** @param all the configs of the topic, as far as they are known */
  constructor(all: ConfigProperties, options: LimitOptions) {
    const { ignored = [], partitions = Infinity, sourceRetention: source } = options
    const configs = { ...all, ...Object.fromEntries(ignored.map((name) => [name, '-1'])) }
    const deletes = hasPolicy(configs, 'delete')
    const keepsTimestamps = configs['message.timestamp.type'] !== 'LogAppendTime'
    const retentionMs = BigInt(configs['retention.ms'] ?? SHORTEST_RETENTION_MS)
    this.letsOldFollow = !hasPolicy(configs, 'compact')
    this.#retentionMs = deletes && keepsTimestamps ? retentionMs : -1n
    this.#retentionBytes = deletes ? Number(configs['retention.bytes'] ?? -1) : -1
    this.#now = options.now

    const ofSource = retentionIn(source?.configs)
    const isLooser = (name: string, own: bigint | number): boolean =>
      Number(ofSource[name]) >= 0 && Number(ofSource[name]) <= own
    this.#excusedFrom = isLooser('retention.ms', retentionMs) ? source?.expiresFrom : undefined
    // A broker deletes whole segments, so a partition of the source may be one segment above its limit.
    const sourceBytes = isLooser('retention.bytes', this.#retentionBytes)
      ? Number(ofSource['retention.bytes']) + Number(source?.configs?.['segment.bytes'] ?? 0)
      : 0
    this.#bytesLeft =
      this.#retentionBytes < 0 || partitions === Infinity
        ? Infinity
        : Math.max(this.#retentionBytes, sourceBytes) * partitions
  }

  /** A record is old if it has expired, or will within this time: a day, and at most a tenth of the limit. */
  get marginMs(): bigint {
    return lowest(this.#retentionMs / 10n, DAY_MS)
  }

  /** Earlier timestamps are old. The time is not positive if retention ignores the age. */
  get oldBefore(): bigint {
    if (this.#retentionMs < 0n) return 0n
    return lowest(this.#now() - this.#retentionMs + this.marginMs, this.#excusedFrom)
  }

  get judgesSize(): boolean {
    return this.#bytesLeft !== Infinity
  }

  /** Takes each record once. */
  findExcess({ oldestTime, bytes }: Extent): Excess | undefined {
    return oldestTime < this.oldBefore ? this.excessOfOld(oldestTime) : this.findTooMany(bytes)
  }

  /** @param partition the name of the partition in which no recent record precedes the old one */
  excessOfOld(timestamp: bigint, partition?: string): Excess {
    const where = partition === undefined ? '' : `, with no recent record before it in ${partition}`
    const reason = `a record is from ${timestampText(timestamp)}${where}`
    return { name: 'retention.ms', value: String(this.#retentionMs), reason }
  }

  /** Takes each record once. */
  findTooMany(bytes: number): Excess | undefined {
    this.#bytesLeft -= bytes
    if (this.#bytesLeft >= 0) return undefined
    const value = String(this.#retentionBytes)
    return { name: 'retention.bytes', value, reason: 'the records take more bytes' }
  }
}

/** The limits of retention among the configs of a topic. A topic that is only compacted has none. */
export function retentionIn(configs: ConfigProperties = {}): ConfigProperties {
  const names = hasPolicy(configs, 'delete') ? RETENTION : []
  return Object.fromEntries(Object.entries(configs).filter(([name]) => names.includes(name)))
}

/** The names of the limits that `--config` repeats or chooses. The user has accepted what those delete. */
export function acceptedLimits(given: ConfigProperties, configs: ConfigProperties): string[] {
  return Object.entries(given)
    .filter(
      ([name, value]) => RETENTION.includes(name) && isSameConfig(value, configs[name] ?? value),
    )
    .map(([name]) => name)
}

/** The size of compressed batches is not known before they are written. */
export function isStoredUncompressed(codec: string, configs: ConfigProperties): boolean {
  return (
    codec === 'none' &&
    ['producer', 'uncompressed'].includes(configs['compression.type'] ?? 'producer')
  )
}

/** @param configs those of the topic, as far as they are known */
export function excessText(topic: string, configs: ConfigProperties, excess: Excess): string {
  const { name, value, reason } = excess
  return name in configs
    ? `${topic} has ${name}=${value} and ${reason}`
    : `${topic} hides its ${name}, which may be as low as ${value}, and ${reason}`
}

/** The refusal of records that their topic would not keep. */
export class RetentionError extends InvalidArgumentError {
  override readonly name = 'InvalidArgumentError'

  /** @param refused.remedies the ways on that neither lose nor change a record, which come first */
  constructor(
    excess: Excess,
    refused: {
      readonly outcome: string
      readonly topic: string
      readonly configs: ConfigProperties
      readonly remedies: readonly string[]
    },
  ) {
    const { outcome, topic, configs, remedies } = refused
    const would = excess.name in configs ? 'would' : 'could'
    const hints = [...remedies, '--accept-loss writes them as they are']
    if (excess.name === 'retention.ms')
      hints.push('--new-timestamps replaces their timestamps with the present time')
    super(
      `${outcome}, because retention ${would} soon delete records: ${excessText(topic, configs, excess)}`,
      { hint: hints.join('; ') },
    )
  }
}

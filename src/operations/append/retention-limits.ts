/**
 * Decides whether a topic's retention would soon delete the records that `append`, `import` or
 * `copy` writes to it, because they are too old for `retention.ms` or too many for
 * `retention.bytes`. The commands refuse such records unless the user accepts the loss. The same
 * rule serves a cluster and a log directory (operations/append/stored-retention.ts).
 */
import { MAX_INT64 } from '../../base/bytes/limits.ts'
import { lowest } from '../../base/collections/highest.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  hasPolicy,
  isSameConfig,
  RETENTION_CONFIGS,
} from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { InputRows } from '../../records/input-table.ts'
import { timestampText } from '../../sources/scan/segment-age.ts'
import type { ConfigProperties } from '../../storage/index.ts'

const DAY_MS = 86_400_000n
/**
 * The retention that is assumed if the user may not see a topic's configs. It is one hour, the
 * shortest that `log.retention.hours` can set.
 */
const SHORTEST_RETENTION_MS = 3_600_000n

/** The two properties of some records by which retention deletes them: their age and their size. */
export interface AgeAndSize {
  /**
   * The oldest timestamp among the records, or `MAX_INT64` if none has one. Only a record's own
   * timestamp counts, and not the default one, which is the present or a time that the user has
   * named.
   */
  readonly oldestTime: bigint
  /** The total size of the keys, values and headers. */
  readonly bytes: number
}

export function ageAndSizeOf({ table, start, end }: InputRows): AgeAndSize {
  let [oldestTime, bytes] = [MAX_INT64, 0]
  for (let row = start; row < end; row++) {
    const time = table.timestampOf(row)
    if (time !== undefined && time < oldestTime && time >= 0n) oldestTime = time
    bytes += table.fieldsSize(row)
  }
  return { oldestTime, bytes }
}

/** A retention limit that the records exceed, with its configured value. */
export interface Excess {
  readonly name: 'retention.ms' | 'retention.bytes'
  readonly value: string
  /**
   * A clause for the error message that says how the records exceed the limit, such as "the records
   * take more bytes".
   */
  readonly reason: string
}

/**
 * The retention of the topic that a copy reads. A record that the source would delete no later than
 * the destination does not count as a loss.
 */
export interface SourceRetention {
  /**
   * The source's configs as far as they are known, or undefined if its cluster does not show them.
   */
  readonly configs: ConfigProperties | undefined
  /**
   * The earliest timestamp from which records expire in the source by its `retention.ms`. The
   * source may keep an earlier record beyond that limit, as a backup does.
   */
  readonly expiresFrom: bigint
}

export interface LimitOptions {
  /** The names of the limits that are not checked, because the user has accepted them. */
  readonly ignored?: readonly string[]
  /**
   * The number of partitions that share the records' bytes. By default their size is not checked.
   */
  readonly partitions?: number
  readonly sourceRetention?: SourceRetention | undefined
  readonly now: () => bigint
}

/**
 * Finds the records of one input that a topic's retention would delete soon after their arrival. It
 * counts down the bytes that still fit, so each input needs its own instance.
 */
export class RetentionLimits {
  /**
   * Whether an old record is safe if a recent one precedes it in its partition
   * (operations/append/preceding-records.ts). That is false for a compacted topic, where compaction
   * could remove the recent one.
   */
  readonly letsOldFollow: boolean
  /**
   * The limit by age, or a negative value if there is none. The same goes for the limit by size
   * below.
   */
  readonly #retentionMs: bigint
  readonly #retentionBytes: number
  /**
   * Records with this timestamp or a later one expire in the source no later than in the
   * destination, and so never count as old. It is undefined if the source keeps records longer, or
   * is unknown.
   */
  readonly #excusedFrom: bigint | undefined
  readonly #now: () => bigint
  #bytesLeft: number

  /** @param all the topic's configs, as far as they are known */
  constructor(all: ConfigProperties, options: LimitOptions) {
    const { ignored = [], partitions = Infinity, sourceRetention: source } = options
    const configs = { ...all, ...Object.fromEntries(ignored.map((name) => [name, '-1'])) }
    const deletes = hasPolicy(configs, 'delete')
    const keepsTimestamps = configs['message.timestamp.type'] !== 'LogAppendTime'
    const retentionMs = BigInt(configs['retention.ms'] ?? SHORTEST_RETENTION_MS)
    this.letsOldFollow = !hasPolicy(configs, 'compact')
    // With LogAppendTime the log replaces every timestamp by the present, so no record arrives old.
    this.#retentionMs = deletes && keepsTimestamps ? retentionMs : -1n
    this.#retentionBytes = deletes ? Number(configs['retention.bytes'] ?? -1) : -1
    this.#now = options.now

    const ofSource = retentionIn(source?.configs)
    // This tests whether the source has the limit too, and the destination's is no tighter.
    const isLooser = (name: string, own: bigint | number): boolean =>
      Number(ofSource[name]) >= 0 && Number(ofSource[name]) <= own
    this.#excusedFrom = isLooser('retention.ms', retentionMs) ? source?.expiresFrom : undefined
    // A broker deletes only whole segments, so a partition of the source may exceed its limit by
    // one segment.
    const sourceBytes = isLooser('retention.bytes', this.#retentionBytes)
      ? Number(ofSource['retention.bytes']) + Number(source?.configs?.['segment.bytes'] ?? 0)
      : 0
    this.#bytesLeft =
      this.#retentionBytes < 0 || partitions === Infinity
        ? Infinity
        : Math.max(this.#retentionBytes, sourceBytes) * partitions
  }

  /**
   * A record counts as old if it has expired, or will within this time. That is a day, but at most
   * a tenth of `retention.ms`.
   */
  get marginMs(): bigint {
    return lowest(this.#retentionMs / 10n, DAY_MS)
  }

  /**
   * The timestamp below which a record is old. It is not positive if retention ignores the age of
   * records.
   */
  get oldBefore(): bigint {
    if (this.#retentionMs < 0n) return 0n
    return lowest(this.#now() - this.#retentionMs + this.marginMs, this.#excusedFrom)
  }

  get judgesSize(): boolean {
    return this.#bytesLeft !== Infinity
  }

  /**
   * Returns the limit by age or by size that the records exceed, or undefined. Pass each record
   * only once, because its bytes are counted.
   */
  findExcess({ oldestTime, bytes }: AgeAndSize): Excess | undefined {
    return oldestTime < this.oldBefore ? this.excessOfOld(oldestTime) : this.findTooMany(bytes)
  }

  /**
   * Describes the excess of an old record.
   * @param partition the name of the partition in which no recent record precedes it, if that is
   * part of the reason
   */
  excessOfOld(timestamp: bigint, partition?: string): Excess {
    const where = partition === undefined ? '' : `, with no recent record before it in ${partition}`
    const reason = `a record is from ${timestampText(timestamp)}${where}`
    return { name: 'retention.ms', value: String(this.#retentionMs), reason }
  }

  /**
   * Counts `bytes` against `retention.bytes`, and returns the excess once the total is above it.
   * Pass each record only once.
   */
  findTooMany(bytes: number): Excess | undefined {
    this.#bytesLeft -= bytes
    if (this.#bytesLeft >= 0) return undefined
    const value = String(this.#retentionBytes)
    return { name: 'retention.bytes', value, reason: 'the records take more bytes' }
  }
}

/**
 * Returns the retention limits among a topic's configs. A topic that is only compacted has none.
 */
export function retentionIn(configs: ConfigProperties = {}): ConfigProperties {
  const names = hasPolicy(configs, 'delete') ? RETENTION_CONFIGS : []
  return Object.fromEntries(Object.entries(configs).filter(([name]) => names.includes(name)))
}

/**
 * Returns the names of the retention limits for which `--config` gives the topic's own value, or a
 * value where the topic has none. By giving such a limit, the user has accepted what it deletes.
 */
export function acceptedLimits(given: ConfigProperties, configs: ConfigProperties): string[] {
  return Object.entries(given)
    .filter(
      ([name, value]) =>
        RETENTION_CONFIGS.includes(name) && isSameConfig(value, configs[name] ?? value),
    )
    .map(([name]) => name)
}

/**
 * Returns whether neither the producer nor the topic compresses the batches. Only then can the
 * limit by size be checked, because the size of compressed batches is not known before they are
 * written.
 */
export function isStoredUncompressed(codec: string, configs: ConfigProperties): boolean {
  return (
    codec === 'none' &&
    ['producer', 'uncompressed'].includes(configs['compression.type'] ?? 'producer')
  )
}

/**
 * Describes an exceeded limit for a message.
 * @param configs the topic's configs, as far as they are known
 */
export function excessText(topic: string, configs: ConfigProperties, excess: Excess): string {
  const { name, value, reason } = excess
  return name in configs
    ? `${topic} has ${name}=${value} and ${reason}`
    : `${topic} hides its ${name}, which may be as low as ${value}, and ${reason}`
}

/**
 * The error for records that are refused because their topic's retention would soon delete them.
 */
export class RetentionError extends InvalidArgumentError {
  override readonly name = 'InvalidArgumentError'

  /**
   * @param refused.outcome the start of the message, such as "the input is refused"
   * @param refused.remedies the hints that neither lose nor change a record, which are listed first
   */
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

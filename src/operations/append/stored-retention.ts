/**
 * Keeps an append to a log directory from writing records that the topic's retention would soon
 * delete. It applies the rule of operations/append/retention-limits.ts with the limits that the
 * directory's metadata log has.
 */
import { basename, join } from 'node:path'
import { CLEANUP_POLICY } from '../../kafka/internal-topics/placement/destination-configs.ts'
import type { NodeLayout } from '../../kafka/internal-topics/placement/node-layout.ts'
import { batchAt } from '../../records/batches.ts'
import type { InputRows } from '../../records/input-table.ts'
import { nodeLayoutOf } from '../../sources/locate/resolve-path.ts'
import type { PartitionSource } from '../../read/partition-source.ts'
import {
  BatchAppender,
  type ConfigProperties,
  diskFileSystem,
  type Log,
  parsePartitionDir,
  partitionDirName,
} from '../../storage/index.ts'
import { PrecedingRecords, type RowTimes } from './preceding-records.ts'
import {
  acceptedLimits,
  type Excess,
  ageAndSizeOf,
  isStoredUncompressed,
  RetentionError,
  retentionIn,
  RetentionLimits,
  type SourceRetention,
} from './retention-limits.ts'

export interface StoredRetentionOptions {
  /**
   * The configs of `--config`. They apply to this append, but are not stored, so the broker never
   * learns them.
   */
  readonly config: ConfigProperties
  readonly compressionType: string
  readonly acceptLoss?: boolean | undefined
  /**
   * Whether to check `retention.bytes` too. The caller sets it if the input is finite, and a
   * refusal leaves none of its records.
   */
  readonly judgesSize?: boolean | undefined
  readonly sourceRetention?: SourceRetention | undefined
  readonly now: () => bigint
}

type AppenderOptions = ConstructorParameters<typeof BatchAppender>[1]

/**
 * Returns the configs that a broker would apply to a topic. Those of its `server.properties` are
 * missing, because no log directory has them.
 */
function storedConfigs(node: NodeLayout | undefined, topic: string): ConfigProperties {
  const known = node?.effectiveConfigsOf(topic).from('topic', 'broker', 'cluster') ?? []
  const configs = Object.fromEntries(known.map(({ name, value }) => [name, value]))
  const policy = node?.compactionOf(topic)?.policy
  return policy === undefined ? configs : { [CLEANUP_POLICY]: policy, ...configs }
}

function hasLimit(configs: ConfigProperties): boolean {
  return Object.values(retentionIn(configs)).some((limit) => Number(limit) >= 0)
}

/**
 * Returns whether the metadata log has a retention limit for the topic of a partition directory, or
 * for a topic of a log directory.
 */
export function hasStoredLimit(
  place: { readonly dir: string } | { readonly logDir: string; readonly topic: string | undefined },
): boolean {
  const dir =
    'dir' in place ? place.dir : join(place.logDir, partitionDirName(place.topic ?? '', 0))
  const topic = parsePartitionDir(basename(dir))?.topic
  return topic !== undefined && hasLimit(storedConfigs(nodeLayoutOf(diskFileSystem, dir), topic))
}

/**
 * Returns the retention of the topic that a copy reads from files. Those may be a backup, which
 * keeps its expired records, so the deletion of such records in the destination counts as a loss.
 */
export function storedRetentionOf(
  sources: readonly PartitionSource[],
  now: bigint,
): SourceRetention {
  const configs = storedConfigs(sources[0]?.partitionDir?.node, sources[0]?.topic ?? '')
  return { configs, expiresFrom: now - BigInt(configs['retention.ms'] ?? 0) }
}

/**
 * Creates the appender for a log. If the topic has a retention limit and the user has not accepted
 * a loss, the appender throws {@link RetentionError} for records that the broker's next retention
 * check could delete.
 */
export function appenderOf(
  log: Log,
  node: NodeLayout | undefined,
  appending: AppenderOptions,
  options: StoredRetentionOptions,
): BatchAppender {
  const configs = storedConfigs(node, log.topic)
  return options.acceptLoss !== true && hasLimit(configs)
    ? new CheckingAppender(log, configs, appending, options)
    : new BatchAppender(log, appending)
}

class CheckingAppender extends BatchAppender {
  readonly #log: Log
  readonly #configs: ConfigProperties
  readonly #limits: RetentionLimits
  readonly #preceding: PrecedingRecords

  constructor(
    log: Log,
    stored: ConfigProperties,
    appending: AppenderOptions,
    options: StoredRetentionOptions,
  ) {
    super(log, appending)
    const { config: given, compressionType, judgesSize = false } = options
    const hasSize = judgesSize && isStoredUncompressed(compressionType, { ...stored, ...given })
    this.#log = log
    this.#configs = {
      // A limit that the metadata log lacks counts as none. `RetentionLimits` would otherwise
      // assume the shortest, as for a cluster that hides its configs.
      'retention.ms': '-1',
      ...stored,
      'message.timestamp.type': log.config.messageTimestampType,
    }
    this.#limits = new RetentionLimits(this.#configs, {
      ...options,
      ignored: acceptedLimits(given, stored),
      partitions: hasSize ? 1 : Infinity,
    })
    const { oldBefore } = this.#limits
    const recent = log.segments.findLast((it) => it.size > 0 && it.largestTimestamp >= oldBefore)
    this.#preceding = new PrecedingRecords(oldBefore, [recent !== undefined])
  }

  override add(rows: InputRows): void {
    for (let row = rows.start; row < rows.end; row++) this.#checkAge(rows.table, row)
    const excess = this.#limits.judgesSize && this.#limits.findTooMany(ageAndSizeOf(rows).bytes)
    if (excess) throw this.#refusal(excess)
    super.add(rows)
  }

  /**
   * Checks an encoded batch by its largest timestamp. A follower's batches are not checked, because
   * its leader has the same ones, and both delete them at the same age.
   */
  override appendBatch(...[bytes, as, explain]: Parameters<BatchAppender['appendBatch']>): void {
    const time = as === 'follower' ? undefined : batchAt(bytes).maxTimestamp
    if (time !== undefined) this.#checkAge({ timestampOf: () => time, defaultTimestamp: time }, 0)
    super.appendBatch(bytes, as, explain)
  }

  #checkAge(table: RowTimes, row: number): void {
    const { letsOldFollow } = this.#limits
    const preceding = this.#preceding
    // An old record is safe behind a recent one, except in a compacted topic, where every old
    // record is refused.
    if (!(letsOldFollow ? preceding.isLost(table, row, 0) : preceding.isOld(table, row))) return
    const partition = letsOldFollow ? basename(this.#log.dir) : undefined
    throw this.#refusal(this.#limits.excessOfOld(table.timestampOf(row) ?? 0n, partition))
  }

  #refusal(excess: Excess): RetentionError {
    return new RetentionError(excess, {
      outcome: 'the input is refused',
      topic: this.#log.topic,
      configs: this.#configs,
      remedies: [`raise ${excess.name} of the topic on the running broker first`],
    })
  }
}

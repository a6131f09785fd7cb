/**
 * The work of the `compact` command: one pass of Kafka's log cleaner over a partition. Like every
 * repair it runs twice (operations/repair/run-repair.ts). The first run is in memory and gathers the
 * counts for the result, and the second changes the disk.
 */
import { basename } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { SHARE_STATE_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { METADATA_TOPIC } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { CleanerOutputCounter } from '../repair/cleaner-output-counter.ts'
import {
  cleanableRange,
  type CleanableRange,
  type ConfigProperties,
  type Log,
  type LogSegment,
  markPass,
  parseLogConfig,
  parsePartitionDir,
  type Permitted,
} from '../../storage/index.ts'
import type { RepairResult, RepairTarget } from '../repair/result.ts'
import { runRepair, type RepairOptions, type RepairOutcome } from '../repair/run-repair.ts'
import { restoreHighWatermark, withWriter } from '../repair/with-writer.ts'
import { takesKeptRecords } from '../repair/mirror-protection.ts'
import { refuseTiered } from '../repair/tiered.ts'

/** The size of the cleaned part of a log, before and after a pass of the cleaner. */
export interface CleanedRecords {
  /** The first offset that the pass did not read, at which the next pass starts. */
  readonly endOffset: bigint
  readonly segmentsBefore: number
  readonly segmentsAfter: number
  readonly bytesBefore: number
  readonly bytesAfter: number
  readonly batchesBefore: number
  readonly batchesAfter: number
  readonly recordsBefore: number
  readonly recordsAfter: number
}

export interface CompactionPass extends RepairResult {
  /** The topic configs that governed the pass, by their names in Kafka. */
  readonly settings: ConfigProperties
  readonly cleanable: CleanableRange
  /** The counts before and after the pass, or null if nothing could be cleaned. */
  readonly cleaned: CleanedRecords | null
  /** The reason why the pass ends where it does. */
  readonly heldBy: CleanerBound
  /** The number of records without a key, which a pass removes. */
  readonly recordsWithoutKey: number
}

/**
 * Returns the topic configs that govern a pass of the cleaner, with the defaults filled in.
 *
 * Throws InvalidArgumentError unless `cleanup.policy` includes `compact`, and InvalidConfigError
 * for an invalid config.
 */
export function compactionSettings(config: ConfigProperties): ConfigProperties {
  const policy = config['cleanup.policy']
  const parsed = parseLogConfig(config)
  if (!parsed.compact && !parsed.delete) {
    throw new InvalidArgumentError(
      "the topic's cleanup.policy is empty, which keeps every record, so nothing may be removed",
    )
  }
  if (policy === undefined || !parsed.compact) {
    const policyText = policy === undefined ? 'is not known' : `is ${policy}`
    throw new InvalidArgumentError(
      `the topic's cleanup.policy ${policyText}, so nothing may be compacted`,
      {
        hint: 'give --config cleanup.policy=compact; the metadata log has no such config for the topic',
      },
    )
  }
  return {
    'cleanup.policy': policy,
    'segment.bytes': String(parsed.segmentBytes),
    'delete.retention.ms': String(parsed.deleteRetentionMs),
    'min.compaction.lag.ms': String(parsed.minCompactionLagMs),
    'min.cleanable.dirty.ratio': String(parsed.minCleanableDirtyRatio),
  }
}

/** Throws InvalidArgumentError for a partition that no config makes safe to compact. */
export function refuseUncompactable(target: RepairTarget, options: RepairOptions): void {
  const topic = parsePartitionDir(basename(target.dir))?.topic
  if (topic === SHARE_STATE_TOPIC || topic === METADATA_TOPIC) {
    throw new InvalidArgumentError(
      `${topic} is never compacted, because its records are changes that need the earlier ones`,
      {
        file: target.displayPath,
        hint: 'a running broker deletes the records that its snapshots replace',
      },
    )
  }
  refuseTiered(target, options, 'Kafka does not compact such a topic')
}

/**
 * Runs one pass of the log cleaner over everything that can be cleaned, however low the dirty ratio
 * is.
 */
export function compactPartition(target: RepairTarget, options: RepairOptions): CompactionPass {
  refuseUncompactable(target, options)
  const settings = compactionSettings(options.config)
  let cleanable: CleanableRange | undefined
  let cleaned: CleanedRecords | null = null
  let heldBy: CleanerBound = { kind: 'active-segment' }
  let recordsWithoutKey = 0
  // Only the run in memory gets a `counter`, and only that run sets the variables above.
  const compact = ({ fs, permit }: Permitted, counter?: CleanerOutputCounter): RepairOutcome =>
    withWriter({ fs: counter ?? fs, permit }, target, options, (writer) => {
      const { log } = writer
      restoreHighWatermark(fs, target, log)
      const range = cleanableRange(log, {
        checkpoint: writer.offsets.cleanerOffset,
        now: options.now,
      })
      const outcome = {
        logStartOffset: log.logStartOffset,
        loaded: log.loadFindings,
        findings: [],
      }
      if (counter !== undefined) {
        cleanable = range
        heldBy = cleanerBound(log, options.now)
      }
      if (range.cleanableBytes === 0) return outcome
      const { firstUncleanableOffset } = range
      const before =
        counter === undefined
          ? []
          : log.segments
              .filter(({ baseOffset }) => baseOffset < firstUncleanableOffset)
              .map(countSegment)
      writer.offsets.beforeRewrite()
      counter?.begin()
      // Until the cleaner offset is checkpointed, the mark lets readers distinguish the gaps of
      // this pass from lost segments.
      const unmark = markPass(log, firstUncleanableOffset)
      const result = log.clean(range)
      writer.offsets.set({ cleanerOffset: result.endOffset })
      unmark()
      if (counter !== undefined) {
        const cleanedSegments = before.filter(({ baseOffset }) => baseOffset < result.endOffset)
        recordsWithoutKey = cleanedSegments.reduce((sum, { withoutKey }) => sum + withoutKey, 0)
        cleaned = {
          ...result,
          batchesBefore: cleanedSegments.reduce((sum, { batches }) => sum + batches, 0),
          batchesAfter: counter.batches,
          recordsBefore: cleanedSegments.reduce((sum, { records }) => sum + records, 0),
          recordsAfter: counter.records,
        }
      }
      // The run on the disk reuses the counts from the run in memory. `takesKept` says that the
      // pass removes records which a mirror is meant to keep.
      const removes = cleaned !== null && cleaned.recordsAfter < cleaned.recordsBefore
      return {
        ...outcome,
        takesKept: removes && takesKeptRecords(target, options, ['cleanup.policy']),
      }
    })
  const result = runRepair(target, options, {
    command: 'compact',
    plan: (trial) => compact(trial, new CleanerOutputCounter(trial.fs)),
    act: (disk) => compact(disk),
  })
  return {
    ...result,
    settings,
    cleanable: cleanable ?? EMPTY_RANGE,
    cleaned,
    heldBy,
    recordsWithoutKey,
  }
}

/** The limit at which the cleaner stops. If several apply, it is the one with the lowest offset. */
export type CleanerBound =
  | { readonly kind: 'active-segment' }
  /**
   * A transaction that is still open, or whose marker is not below the high watermark. `producerId`
   * is the producer of the oldest open transaction.
   */
  | {
      readonly kind: 'transaction'
      readonly offset: bigint
      readonly producerId: bigint | undefined
    }
  /** A segment that is younger than `min.compaction.lag.ms`. `newest` is its largest timestamp. */
  | { readonly kind: 'young-segment'; readonly offset: bigint; readonly newest: bigint }

/**
 * Finds the limit at which the cleaner stops.
 *
 * Kafka: LogCleanerManager.cleanableOffsets
 */
function cleanerBound(log: Log, now: bigint): CleanerBound {
  const { segments, lastStableOffset, logEndOffset, config } = log
  const active = segments.at(-1)?.baseOffset ?? logEndOffset
  const lag = config.minCompactionLagMs
  const young = segments
    .slice(0, -1)
    .find(({ largestTimestamp }) => lag > 0n && largestTimestamp > now - lag)
  const youngBase = young?.baseOffset ?? active
  if (lastStableOffset < active && lastStableOffset <= youngBase) {
    const [oldest] = log.producerState.ongoingTransactions()
    return { kind: 'transaction', offset: lastStableOffset, producerId: oldest?.producerId }
  }
  return young === undefined
    ? { kind: 'active-segment' }
    : { kind: 'young-segment', offset: young.baseOffset, newest: young.largestTimestamp }
}

const EMPTY_RANGE: CleanableRange = {
  firstDirtyOffset: 0n,
  firstUncleanableOffset: 0n,
  cleanBytes: 0,
  cleanableBytes: 0,
  dirtyRatio: 0,
}

interface SegmentCount {
  readonly baseOffset: bigint
  readonly batches: number
  readonly records: number
  readonly withoutKey: number
}

/**
 * Counts the batches and records of a segment. Each checksum is checked first, because damaged
 * records would fail with a less clear error.
 */
function countSegment(segment: LogSegment): SegmentCount {
  let batches = 0
  let records = 0
  let withoutKey = 0
  using scanner = segment.scanner({ read: 'whole' })
  for (let batch = scanner.nextLazy(); batch !== undefined; batch = scanner.nextLazy()) {
    batch.ensureValid()
    batches++
    for (const { key } of batch.records()) {
      records++
      if (key === null && !batch.isControl) withoutKey++
    }
  }
  return { baseOffset: segment.baseOffset, batches, records, withoutKey }
}

import { basename, join } from 'node:path'
import { InvalidArgumentError } from '../../errors.ts'
import { METADATA_FOLDER } from '../../internal-topics/metadata/log.ts'
import { namesText } from '../../internal-topics/placement/notes.ts'
import {
  BACKUP_FOLDER_PREFIX,
  type Erasure,
  type FileSystem,
  LOG_SUFFIX,
  parseFileName,
  parseLogConfig,
  parsePartitionFolder,
} from '../../storage/index.ts'
import { shellQuoted } from '../../text/shell-quoted.ts'
import type { RecordFilter } from '../read/filter.ts'
import { knownEpochs } from '../scan/header-check.ts'
import { CleanedTally } from './cleaned-tally.ts'
import type { RepairResult, RepairTarget } from './result.ts'
import { type RepairOptions, type RepairOutcome, runRepair } from './run.ts'
import { refuseTiered } from './tiered.ts'
import { withWriter } from './writer-pass.ts'

/** Both ends are included. */
export interface OffsetRange {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
}

/** The records to erase: those that lie in one of the ranges, if there are any, and pass the filter, if there is one. */
export interface EraseSelection {
  readonly offsets: readonly OffsetRange[]
  readonly filter: RecordFilter | undefined
}

export interface EraseResult extends RepairResult {
  readonly recordsErased: number
  /** Where they were: the first {@link MAX_LISTED_RANGES} runs of offsets. */
  readonly erasedOffsets: readonly OffsetRange[]
  /** How many runs follow those. */
  readonly moreRanges: number
  /** Where the records may still be, and what follows from their absence, one sentence each. */
  readonly notes: readonly string[]
}

export const MAX_LISTED_RANGES = 1000

/** No producer expires while the log is open, so its state stays as it is. */
const NEVER_MS = 2n ** 62n

/** Throws InvalidArgumentError for a partition from which no record may be erased. */
export function refuseErasure(target: RepairTarget, options: RepairOptions): void {
  if (basename(target.dir) === METADATA_FOLDER) {
    throw new InvalidArgumentError(
      `${target.shown} is the metadata log, so nothing was changed: a broker needs every record of it`,
      { file: target.shown },
    )
  }
  refuseTiered(target, options, 'the records may be in remote storage too, where they would stay')
}

/**
 * Removes the selected records from all segments of a partition, also aborted ones and those below the log start. All other
 * records keep their offsets. If none is selected, nothing is changed.
 *
 * Throws InvalidArgumentError for an empty selection and as {@link refuseErasure}, and CorruptBatchError for a damaged segment.
 */
export function erasePartition(
  target: RepairTarget,
  selection: EraseSelection,
  options: RepairOptions,
): EraseResult {
  if (selection.offsets.length === 0 && selection.filter === undefined) {
    throw new InvalidArgumentError('nothing was changed, because no records are selected', {
      hint: 'select them with --offset, --key, --header or --where',
    })
  }
  refuseErasure(target, options)
  const erased = new ErasedOffsets()
  const epochs = knownEpochs(options.fs, target.dir)
  const copies = oldCopies(options.fs, target)
  const erase = (fs: FileSystem, tally: ErasedOffsets): RepairOutcome =>
    withWriter(
      fs,
      target,
      options,
      ({ log }) => {
        const { logStartOffset, logEndOffset, loadFindings: loaded } = log
        // Opening the log has dropped the epoch of a leader that wrote nothing.
        const last = epochs.at(-1)
        if (last?.startOffset === logEndOffset) log.assignEpochStartOffset(last.epoch, logEndOffset)
        log.erase(erasureOf(selection, tally))
        const state = { logStartOffset, logEndOffset, segments: log.segments.length }
        return { logStartOffset, loaded, findings: [], state }
      },
      { producerIdExpirationMs: NEVER_MS },
    )
  const result = runRepair(target, options, {
    command: 'erase',
    plan: (overlay) => {
      const sizesOnly = new CleanedTally(overlay)
      sizesOnly.begin()
      const outcome = erase(sizesOnly, erased)
      return erased.records > 0 ? outcome : { logStartOffset: outcome.logStartOffset, findings: [] }
    },
    concerns: () => erased.records > 0,
    act: (fs) => erase(fs, new ErasedOffsets()),
  })
  const notes = erased.records > 0 ? consequences(target, options) : leftovers(options.fs, target)
  return {
    ...result,
    recordsErased: erased.records,
    erasedOffsets: erased.ranges,
    moreRanges: erased.moreRanges,
    notes: [...notes, ...copies],
  }
}

function erasureOf({ offsets, filter }: EraseSelection, erased: ErasedOffsets): Erasure {
  const reaches = (first: bigint, last: bigint): boolean =>
    offsets.length === 0 ||
    offsets.some(({ firstOffset, lastOffset }) => firstOffset <= last && first <= lastOffset)
  return {
    reaches,
    takesWhole: (batch) =>
      filter === undefined &&
      offsets.some((it) => it.firstOffset <= batch.baseOffset && batch.lastOffset <= it.lastOffset),
    takes: (batch, record) =>
      reaches(record.offset, record.offset) &&
      (filter === undefined || (filter.acceptsHeader(batch) && filter.accepts(record))),
    onErased: (first, last, count) => erased.add(first, last, count),
  }
}

/** Counts erased records, and keeps the first runs of their offsets. */
class ErasedOffsets {
  readonly ranges: OffsetRange[] = []
  records = 0
  moreRanges = 0
  #next = -1n

  add(firstOffset: bigint, lastOffset: bigint, count: number): void {
    this.records += count
    const before = firstOffset === this.#next
    this.#next = lastOffset + 1n
    if (before) {
      const run = this.moreRanges === 0 ? this.ranges.pop() : undefined
      if (run !== undefined) this.ranges.push({ ...run, lastOffset })
    } else if (this.ranges.length < MAX_LISTED_RANGES) this.ranges.push({ firstOffset, lastOffset })
    else this.moreRanges++
  }
}

function consequences({ dir, node }: RepairTarget, { backup, config }: RepairOptions): string[] {
  const { topic = '', partition = 0 } = parsePartitionFolder(basename(dir)) ?? {}
  const replicas = node?.topic(topic)?.partitions.get(partition)?.replicas
  const others = replicas?.filter((id) => id !== node?.nodeId).map(String)
  const known =
    others === undefined
      ? ''
      : others.length === 0
        ? ' (the metadata log has no other)'
        : ` (also on ${others.length === 1 ? 'broker' : 'brokers'} ${namesText(others)})`
  return [
    ...(backup
      ? [
          'the backup still holds the records: delete it when they must be gone, or erase with --no-backup',
        ]
      : []),
    `each replica of the partition needs the same command${known}, because brokers do not replicate an erasure`,
    ...(parseLogConfig(config).compact
      ? [
          'the topic is compacted: if the newest record of a key is erased, an older record of that key becomes current again',
        ]
      : []),
  ]
}

/** Segments that an interrupted command has left beside the log. A run that changes anything removes them. */
function leftovers(fs: FileSystem, { dir, shown }: RepairTarget): string[] {
  const names = fs
    .list(dir)
    .filter((name) => parseFileName(name)?.kind === 'log' && !name.endsWith(LOG_SUFFIX))
  if (names.length === 0) return []
  return [
    `such records may still be in ${namesText(names)}, which "kafkats recover ${shellQuoted(shown)} --no-backup" clears away`,
  ]
}

/** Backups of earlier commands, and directories of the same partition that a broker has set aside or is moving. */
function oldCopies(fs: FileSystem, { dir, shown, node }: RepairTarget): string[] {
  const backups = fs.list(dir).filter((name) => name.startsWith(BACKUP_FOLDER_PREFIX))
  const beside = node === undefined ? [] : fs.list(join(dir, '..'))
  const paths = [
    ...backups.map((name) => join(shown, name)),
    ...beside
      .filter(
        (name) =>
          name.startsWith(`${basename(dir)}.`) && parsePartitionFolder(name)?.suffix !== undefined,
      )
      .map((name) => join(shown, '..', name)),
  ]
  if (paths.length === 0) return []
  return [`older copies of the partition's segments were not searched: ${namesText(paths)}`]
}

/**
 * The work of the `erase` command, which removes selected records from a log and leaves all other
 * records at their offsets. `prepareErasures` first searches every partition and checks the
 * filters, so that a mistake is found before anything changes. `erasePartition` then rewrites the
 * segments of one partition as a repair: once in memory, and once on disk
 * (operations/repair/run-repair.ts).
 */
import { basename, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { METADATA_DIR_NAME } from '../../kafka/internal-topics/metadata/metadata-log.ts'
import {
  type Erasure,
  knownEpochs,
  type Permitted,
  segmentBases,
  SwapView,
} from '../../storage/index.ts'
import { CleanerOutputCounter } from '../repair/cleaner-output-counter.ts'
import type { RepairResult, RepairTarget } from '../repair/result.ts'
import { type RepairOptions, type RepairOutcome, runRepair } from '../repair/run-repair.ts'
import { refuseTiered } from '../repair/tiered.ts'
import { withWriter } from '../repair/with-writer.ts'
import {
  partitionDirSource,
  type PartitionSource,
  type SourcesWrapper,
} from '../../read/partition-source.ts'
import type { Decoding } from '../../read/decoding.ts'
import { PartitionSourcePipeline } from '../../read/partition-source-pipeline.ts'
import { targetCompaction } from '../repair/target-compaction.ts'
import { checkFilters } from './filter-checks.ts'
import { findRemainingCopies, type RemainingCopy } from './remaining-copies.ts'
import {
  emptyBatchNotes,
  leftoverNotes,
  remainingCopyNotes,
  revivedKeyNotes,
  unsearchedCopyNotes,
} from './notes.ts'
import { isClearedByRecovery } from './copy-files.ts'
import {
  type EraseSelection,
  findMatches,
  type Matches,
  requireSelection,
  revivedKeys,
} from './search.ts'
import { retiredDirsOf } from './retired-dirs.ts'
import { OffsetSet } from '../repair/offset-set.ts'
import type { PartitionPath } from '../../sources/locate/resolve-path.ts'
import { topicSettings } from '../../sources/locate/partition/topic-settings.ts'
import type { LogRecord } from '../../records/record.ts'
import type { Batch } from '../../records/batch.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import { refuse } from '../../sources/omission.ts'
import type { OffsetRange } from '../offset-range.ts'

export interface EraseResult extends RepairResult {
  readonly recordsErased: number
  /** The offsets of the erased records, as the first {@link MAX_LISTED_RANGES} ranges. */
  readonly erasedOffsets: readonly OffsetRange[]
  /** The number of further ranges that `erasedOffsets` leaves out. */
  readonly moreRanges: number
  /**
   * Present if the conditions could not match because no value of this partition is JSON, unlike in
   * other partitions of its topic.
   */
  readonly isUnparsed?: true
  /**
   * The files that still have selected records, or may have: in older backups, among leftover
   * files, and in the partition's stray, future or deleted directories. They are searched only with
   * `--no-backup`.
   */
  readonly remainingCopies?: readonly RemainingCopy[]
  /**
   * Sentences for the user about where the records may still be, and what follows from their
   * removal.
   */
  readonly notes: readonly string[]
}

export const MAX_LISTED_RANGES = 1000

/**
 * A producer id expiration so long that no producer expires while the log is open, and the producer
 * state stays as it is.
 */
const NEVER_MS = 2n ** 62n

/** Throws InvalidArgumentError for a partition from which no record may be erased. */
function refuseErasure(target: RepairTarget, options: RepairOptions): void {
  if (basename(target.dir) === METADATA_DIR_NAME) {
    throw new InvalidArgumentError(
      `${target.displayPath} is the metadata log, so nothing was changed: a broker needs every record of it`,
      { file: target.displayPath },
    )
  }
  refuseTiered(target, options, 'the records may be in remote storage too, where they would stay')
}

/** The result of the search in one partition, from which its erasure is made. */
export interface PreparedErasure extends Matches {
  /** The keys of a compacted topic for which the erasure makes an older value current again. */
  readonly revivedKeys: readonly Buffer[]
  /**
   * Whether the partition has values to which the conditions should apply, but none of them is
   * JSON.
   */
  readonly isUnparsed: boolean
  /**
   * The stray, future and deleted directories of the partition that the command does not erase
   * from.
   */
  readonly retiredDirs?: readonly string[]
  /**
   * The files outside the log that have or may have selected records. They are searched only if no
   * backup is made.
   */
  readonly remaining?: readonly RemainingCopy[]
}

/** A partition that has been searched, with the function that erases its selected records. */
export interface PartitionErasure extends PartitionPath {
  readonly erase: (options: { readonly dryRun: boolean }) => EraseResult
}

interface ErasureSearchOptions {
  /** The decoders that the filter needs. */
  readonly decoding: Decoding
  readonly onNote: (text: string) => void
  /**
   * Further stray, future and deleted directories to search with each target, besides those of its
   * own partition.
   */
  readonly retiredDirs: ReadonlyMap<PartitionPath | undefined, readonly string[]>
}

/**
 * Finds the selected records of all partitions, and changes nothing.
 *
 * Throws InvalidArgumentError for an empty selection, a mistake in a condition, values that cannot
 * be read, the metadata log and a tiered partition.
 */
export async function prepareErasures(
  targets: readonly PartitionPath[],
  selection: EraseSelection,
  givenOptions: RepairOptions,
  searchOptions: ErasureSearchOptions,
): Promise<readonly PartitionErasure[]> {
  requireSelection(selection)
  const settingsOf = topicSettings(givenOptions.fs)
  const { filter } = selection
  const { decoding, onNote } = searchOptions
  const search = new PartitionSourcePipeline({
    decoding,
    selection: { filter, includesDeleted: true },
    skipDamaged: false,
    checksConditions: false,
    onNote,
    onOmission: refuse,
  })
  const logs = targets.filter(
    ({ dir }) => segmentBases(SwapView.over(givenOptions.fs, dir), dir).length > 0,
  )
  const sources = search.sourcesOf(logs.map((target) => partitionDirSource(target)))
  const sourcesByTarget = new Map(logs.map((target, i) => [target, sources[i]]))
  const partitions = []
  const selected = new Map<PartitionSource, OffsetSet>()
  for (const target of targets) {
    await yieldToEventLoop()
    const options = { ...givenOptions, config: settingsOf(target.dir, givenOptions.config).applied }
    refuseErasure(target, options)
    const searched = sourcesByTarget.get(target)
    const prepared = await prepare(target, searched, selection, options, onNote)
    if (searched !== undefined) selected.set(searched, prepared.offsets)
    partitions.push({ target, options, searched, prepared })
  }
  const { unparsed, notes } = await checkFilters(selected, selection, decoding)
  await search.noteFindings()
  for (const note of notes) onNote(note)
  const erasures: PartitionErasure[] = []
  const dirs = new Set(targets.map(({ dir }) => dir))
  const decoded: SourcesWrapper = (stored) => search.sourcesOf(stored)
  for (const { target, options, searched, prepared } of partitions) {
    const isDamaged = prepared.damage.length > 0
    const retiredDirs = [
      ...retiredDirsOf(target),
      ...(searchOptions.retiredDirs.get(target) ?? []),
    ].filter((path) => !dirs.has(resolve(path)))
    const copySearch = { selection, decoding, decoded, isDamaged, retiredDirs }
    const found = {
      ...prepared,
      retiredDirs,
      isUnparsed: searched !== undefined && unparsed.has(searched),
      remaining: givenOptions.backup ? [] : await findRemainingCopies(target, copySearch),
    }
    erasures.push({
      ...target,
      erase: ({ dryRun }) => erasePartition(target, found, { ...options, dryRun }),
    })
  }
  return erasures
}

/**
 * Searches one partition.
 * @param searched the partition's records with the filter's decoders, or undefined if it has no
 * segments
 */
async function prepare(
  target: PartitionPath,
  searched: PartitionSource | undefined,
  selection: EraseSelection,
  options: RepairOptions,
  onNote: ErasureSearchOptions['onNote'],
): Promise<Omit<PreparedErasure, 'isUnparsed'>> {
  const nothing = { offsets: new OffsetSet(), damage: [], revivedKeys: [] }
  if (searched === undefined) return nothing
  const source = partitionDirSource(target)
  const matches = await findMatches(searched, selection, onNote)
  const mayRevive = matches.offsets.runCount > 0 && targetCompaction(target, options) !== undefined
  return { ...matches, revivedKeys: mayRevive ? await revivedKeys(source, matches.offsets) : [] }
}

/**
 * Removes the selected records from all segments of a partition. All other records keep their
 * offsets. If no record is selected, nothing is changed.
 *
 * Throws CorruptBatchError for a damaged segment.
 */
export function erasePartition(
  target: RepairTarget,
  prepared: PreparedErasure,
  options: RepairOptions,
): EraseResult {
  const erased = new CountedErasure(prepared.offsets)
  const epochs = knownEpochs(options.fs, target.dir)
  const copies = unsearchedCopyNotes(target, options, prepared.retiredDirs ?? [])
  const erase = (files: Permitted, erasure: Erasure): RepairOutcome =>
    withWriter(
      files,
      target,
      options,
      ({ log, offsets }) => {
        const { logStartOffset, logEndOffset, loadFindings: loaded } = log
        // Damage that the search skipped may hide a selected record, unless recovery has just
        // removed it.
        const unsearched = prepared.damage.find(
          (error) => !loaded.some(({ file, isLoss }) => isLoss && file === error.file),
        )
        if (unsearched !== undefined) throw unsearched
        // Opening the log drops the epoch of a leader that wrote nothing, so that epoch is put
        // back.
        const last = epochs.at(-1)
        if (last?.startOffset === logEndOffset) log.assignEpochStartOffset(last.epoch, logEndOffset)
        const active = log.segments.at(-1)?.baseOffset
        offsets.beforeRewrite()
        log.erase(erasure)
        // The erasure has changed which segment is the active one, so the cleaner's checkpoint may
        // have to be lowered.
        if (log.segments.at(-1)?.baseOffset !== active) offsets.lowerCleanerOffset()
        const state = { logStartOffset, logEndOffset, segments: log.segments.length }
        return { logStartOffset, loaded, findings: [], state }
      },
      { producerIdExpirationMs: NEVER_MS },
    )
  const result = runRepair(target, options, {
    command: 'erase',
    plan: ({ fs, permit }) => {
      // The run in memory needs only the sizes of the rewritten segments. If it erases nothing, its
      // changes are discarded (`concerns`), and so is what it found while opening the log.
      const sizesOnly = new CleanerOutputCounter(fs)
      sizesOnly.begin()
      const outcome = erase({ fs: sizesOnly, permit }, erased)
      return erased.records > 0 ? outcome : { logStartOffset: outcome.logStartOffset, findings: [] }
    },
    concerns: () => erased.records > 0,
    act: (disk) => erase(disk, new CountedErasure(prepared.offsets)),
  })
  const notes =
    erased.records === 0
      ? leftoverNotes(target, options)
      : [
          ...remainingCopyNotes(target, options),
          ...revivedKeyNotes(prepared.revivedKeys),
          ...emptyBatchNotes(target, erased.emptyBatches, result.logEndOffset),
        ]
  // If anything was erased, the log was opened, and its recovery has removed the leftover files.
  const remaining =
    prepared.remaining?.filter(
      ({ directory, backup, file }) =>
        directory !== undefined ||
        backup !== null ||
        !isClearedByRecovery(file) ||
        erased.records === 0,
    ) ?? []
  const erasedOffsets = erased.offsets.ranges(MAX_LISTED_RANGES)
  return {
    ...result,
    recordsErased: erased.records,
    erasedOffsets,
    moreRanges: erased.offsets.runCount - erasedOffsets.length,
    ...(prepared.isUnparsed && { isUnparsed: true }),
    ...(remaining.length > 0 && { remainingCopies: remaining }),
    notes: [...notes, ...copies],
  }
}

/**
 * Tells `Log.erase` which offsets to remove, and collects what it reports: the erased offsets,
 * their count, and the batches that stay without records.
 */
class CountedErasure implements Erasure {
  readonly offsets = new OffsetSet()
  readonly emptyBatches: bigint[] = []
  records = 0
  readonly #selected: OffsetSet

  constructor(selected: OffsetSet) {
    this.#selected = selected
  }

  reaches(first: bigint, last: bigint): boolean {
    return this.#selected.reaches(first, last)
  }

  takesWhole({ baseOffset, lastOffset }: Batch): boolean {
    return this.#selected.covers(baseOffset, lastOffset)
  }

  takes(_: Batch, { offset }: LogRecord): boolean {
    return this.#selected.covers(offset, offset)
  }

  onErased(first: bigint, last: bigint, count: number): void {
    this.records += count
    this.offsets.add(first, last)
  }

  onEmptyBatch(last: bigint): void {
    this.emptyBatches.push(last)
  }
}

/**
 * Checks the indexes of a single segment for the commands `dump` and `dump-index`. It runs the same
 * checks as `verify`, and sorts the findings by index and entry, so that they can be shown beside
 * the entries.
 */
import { closeAfter } from '../../base/close-after.ts'
import type { IndexType, SegmentIndex } from '../../sources/locate/files/segment-index.ts'
import { memoized, weaklyMemoized } from '../../base/collections/memoized.ts'
import { HeaderCheck } from '../../sources/scan/header-check.ts'
import { PartitionListing } from '../../sources/scan/partition-listing.ts'
import { join } from 'node:path'
import type { SegmentPaths } from '../../sources/locate/files/segment-paths.ts'
import {
  ABORTED_TXN_BYTES,
  type FileSystem,
  OFFSET_INDEX_ENTRY_BYTES,
  snapshotFileName,
  TIME_INDEX_ENTRY_BYTES,
} from '../../storage/index.ts'
import {
  type Finding,
  type FindingCode,
  FindingReporter,
  isAtLeast,
} from '../../sources/finding.ts'
import { ProducerReplay } from './producer-replay.ts'
import { verifySegment } from './segment.ts'
import { verifySnapshot } from './snapshot.ts'

/**
 * A problem with an index, with one of its entries, or with the `.log` file that they are checked
 * against.
 */
export interface IndexProblem {
  readonly code: FindingCode
  readonly type: IndexType | 'log'
  readonly file: string
  /**
   * The number of the entry, counted from 0. It is absent if the problem concerns the whole file.
   */
  readonly entry?: number
  readonly message: string
}

export interface IndexCheck {
  readonly problems: readonly IndexProblem[]
  readonly problemCount: number
  /**
   * Messages about things that are legal but worth knowing, such as entries in the form of older
   * brokers.
   */
  readonly notes: readonly string[]
  /** The number of entries that were compared with the log. */
  readonly checkedEntries: number
  /**
   * For each index with too many problems to list, the first entry whose problems may have been
   * left out.
   */
  readonly unlistedFrom: Readonly<Partial<Record<IndexType, number>>>
}

/** The maximum number of problems of one kind that are listed for one index. */
const MAX_PER_KIND = 10_000

const ENTRY_BYTES: Readonly<Record<IndexType, number>> = {
  offset: OFFSET_INDEX_ENTRY_BYTES,
  time: TIME_INDEX_ENTRY_BYTES,
  txn: ABORTED_TXN_BYTES,
}

/**
 * Checks the indexes of one segment against its `.log` file. The problems are the warnings and
 * errors about these indexes, and the errors about the `.log` file. The producer snapshot is read
 * to learn which transactions were open when the segment began.
 */
export function checkIndexes(
  fs: FileSystem,
  segment: SegmentPaths,
  indexes: readonly SegmentIndex[],
): IndexCheck {
  const collected = new IndexFindings(segment, indexes)
  const reporter = new FindingReporter((finding) => collected.add(finding), MAX_PER_KIND)
  const first = indexes.find(({ exists, use }) => exists && use.used > 0)
  let checkedEntries = 0
  if (fs.exists(segment.log)) {
    walk(fs, segment, reporter)
    for (const { use } of indexes) checkedEntries += use.used
  } else if (first !== undefined) {
    reporter.report(
      'I1-log-missing',
      { file: first.target.path, offset: segment.baseOffset },
      `the log is missing: ${segment.log}`,
    )
  }
  reporter.flush()
  return { ...collected.result(), checkedEntries }
}

function walk(fs: FileSystem, segment: SegmentPaths, reporter: FindingReporter): void {
  const { baseOffset } = segment
  const replay = replayFrom(fs, segment)
  closeAfter(headerCheckOf(fs, segment), (headers) => {
    const task = {
      files: {
        ...segment,
        hasOffsetIndex: fs.exists(segment.offsetIndex),
        hasTimeIndex: fs.exists(segment.timeIndex),
        hasTxnIndex: fs.exists(segment.txnIndex),
      },
      nextBaseOffset: headers.baseAfter(baseOffset),
      expectedOffset: baseOffset,
      wasClosed: false,
      mayLackTimeIndex: false,
      deep: false,
      headers,
      ahead: undefined,
    }
    const follower = { batch: replay.apply.bind(replay), damaged: () => undefined }
    const steps = verifySegment(fs, task, follower, reporter)
    while (steps.next().done !== true);
  })
}

/**
 * Returns the state of producers and transactions at the start of the segment. Its findings are
 * discarded, because faults of producers do not concern the indexes.
 */
function replayFrom(
  fs: FileSystem,
  { partitionDir, baseOffset, suffix }: SegmentPaths,
): ProducerReplay {
  const silent = new FindingReporter(() => undefined)
  const replay = new ProducerReplay({
    startOffset: baseOffset,
    checkSequences: false,
    reporter: silent,
  })
  const snapshot = join(partitionDir, snapshotFileName(baseOffset))
  if (suffix !== '' || !fs.exists(snapshot)) return replay
  const entries = verifySnapshot(fs, snapshot, baseOffset, silent)
  if (entries !== undefined) replay.seed(entries)
  return replay
}

/**
 * The header check of each partition directory in a listing. All its segments share what the check
 * reads of the directory.
 */
const checkOfListing = weaklyMemoized((fs: PartitionListing) =>
  memoized((partitionDir: string) => HeaderCheck.ofPartition(fs, partitionDir)),
)

function headerCheckOf(
  fs: FileSystem,
  { partitionDir, log, baseOffset, suffix }: SegmentPaths,
): HeaderCheck {
  if (suffix !== '') return HeaderCheck.ofLog(fs, log, baseOffset)
  return fs instanceof PartitionListing
    ? checkOfListing(fs)(partitionDir).forNewWalk()
    : HeaderCheck.ofPartition(fs, partitionDir)
}

/** Collects the findings about one segment, and sorts them into problems and notes. */
class IndexFindings {
  readonly #types: ReadonlyMap<string, IndexType | 'log'>
  readonly #problems: IndexProblem[] = []
  readonly #notes: string[] = []
  readonly #counts = new Map<string, number>()
  readonly #unlistedFrom: Partial<Record<IndexType, number>> = {}
  #problemCount = 0

  constructor(segment: SegmentPaths, indexes: readonly SegmentIndex[]) {
    this.#types = new Map<string, IndexType | 'log'>([
      ...indexes.map(({ type, target }) => [target.path, type] as const),
      [segment.log, 'log'],
    ])
  }

  add({ code, severity, file, position, message, repeated }: Finding): void {
    const type = this.#types.get(file)
    if (type === undefined) return
    if (!isAtLeast(severity, type === 'log' ? 'error' : 'warning')) {
      if (type !== 'log' && position === undefined) this.#notes.push(message)
      return
    }
    this.#problemCount += repeated ?? 1
    const isOfEntry = type !== 'log' && position !== undefined && !WHOLE_FILE_CODES.includes(code)
    const entry = isOfEntry ? Math.floor(position / ENTRY_BYTES[type]) : undefined
    this.#problems.push({ code, type, file, ...(entry !== undefined && { entry }), message })
    if (type === 'log' || entry === undefined) return
    const count = (this.#counts.get(`${type} ${code}`) ?? 0) + 1
    this.#counts.set(`${type} ${code}`, count)
    if (count < MAX_PER_KIND) return
    this.#unlistedFrom[type] = Math.min(this.#unlistedFrom[type] ?? Infinity, entry + 1)
  }

  result(): Omit<IndexCheck, 'checkedEntries'> {
    return {
      problems: this.#problems,
      problemCount: this.#problemCount,
      notes: this.#notes,
      unlistedFrom: this.#unlistedFrom,
    }
  }
}

/**
 * The findings that concern a whole index, although they have a position. That position is where
 * the entries end.
 */
const WHOLE_FILE_CODES: readonly FindingCode[] = ['I2-partial-entry', 'I3-zero-tail']

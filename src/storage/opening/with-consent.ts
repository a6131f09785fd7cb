/** How `Log.open` and `LogManager` get their permit. */
import { lowest } from '../../base/collections/highest.ts'
import type { Steps } from '../../base/concurrency/steps.ts'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { diskFileSystem } from '../files/disk.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  LOG_SUFFIX,
  OFFSET_INDEX_SUFFIX,
  offsetIndexFileName,
  offsetsOfFiles,
  SNAPSHOT_SUFFIX,
  PARTITION_LOCK_NAME,
  SWAP_SUFFIX,
  timeIndexFileName,
  TXN_INDEX_SUFFIX,
} from '../files/names.ts'
import { pathIn } from '../files/path-in.ts'
import { endsInZeroSlot } from '../files/zeros.ts'
import { type ProvenLoss, provingFilesIn } from '../segments/loss-proof.ts'
import { TIME_INDEX_ENTRY_BYTES } from '../segments/time-index.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'
import { type ConsentHint, permitFor, permitForAnyLoss, permitWithoutCuts } from './consent.ts'
import type { LoadOptions, LogOptions } from './options.ts'
import { findLostOffsets, findUnreadableEnd, programHint } from './own-evidence.ts'
import type { LoadedLog } from './permit.ts'
import { completeEnd, findDamagedEnd, wasClosedCleanly } from './shutdown-state.ts'
import { Trial, type TrialResult } from './trial.ts'

type OpenLog = LoadedLog & { abandon(): void }
type Load<L> = (dir: string, options: LoadOptions) => Steps<L>

const START_HINT =
  'Log.open with logStartOffset: 0n keeps the records, and acceptLoss: true does without them'

const PROGRAM_HINT: ConsentHint = ({ dir, startBeyondEnd }) => ({
  hint: startBeyondEnd === undefined ? programHint(dir) : START_HINT,
})

/** The refusal of a log that is only read, and of which no record would show. */
export function startBeyondEnd(dir: string, logStartOffset: bigint): LossNotAcceptedError {
  return new LossNotAcceptedError(
    `the log start ${logStartOffset} lies beyond the end of ${dir}, so all its records would count as deleted; nothing was changed`,
    { file: dir, offset: logStartOffset, hint: START_HINT },
  )
}

/**
 * Opens a log as `load` does, unless that would remove valid records or reuse their offsets, and the options do not
 * accept it. A refusal leaves every file as it is. Throws LossNotAcceptedError.
 */
export function* openWithConsent<L extends OpenLog>(
  dir: string,
  given: LogOptions,
  load: Load<L>,
): Steps<L> {
  const { fs = diskFileSystem, readOnly, acceptLoss = false, onLoss } = given
  if (readOnly === true) return yield* load(dir, { ...given, readOnly })
  const options = { ...given, readOnly, ...recoveryOfDamagedEnd(fs, dir, given) }
  if (acceptLoss && onLoss === undefined)
    return yield* load(dir, { ...options, permit: permitForAnyLoss() })
  if (!fs.exists(dir)) return yield* load(dir, { ...options, permit: permitWithoutCuts() })
  if (bestEffort(() => isTakenAsItIs(fs, dir, options)) === true)
    return yield* load(dir, { ...options, looksClosed: true, permit: permitWithoutCuts() })
  // The second opening knows the batches that the first has checked.
  const known = { ...options, verifiedLogs: options.verifiedLogs ?? new VerifiedLogs() }
  const { result, lostSegments } = yield* tryOpening(fs, dir, known, load)
  const permit = permitFor(result, { acceptLoss }, PROGRAM_HINT)
  try {
    return yield* load(dir, { ...known, lostSegments, permit })
  } finally {
    for (const { records, cuts } of result.logs)
      if (records > 0) onLoss?.({ dir, records, findings: cuts })
  }
}

/** @returns also the lost segments whose indexes are to stay */
function* tryOpening(
  fs: FileSystem,
  dir: string,
  options: LogOptions,
  load: Load<OpenLog>,
): Steps<{ readonly result: TrialResult; readonly lostSegments?: readonly bigint[] }> {
  const trial = new Trial(fs)
  const log = yield* load(dir, {
    ...options,
    ...trial,
    readOnly: false,
    beforeLoad: undefined,
    beforeTruncation: undefined,
    backgroundSync: undefined,
    updateLogStart: undefined,
  })
  try {
    const names =
      options.acceptLoss === true || options.ignoresLostOffsets === true ? undefined : fs.list(dir)
    const unreadable = (): ProvenLoss[] =>
      options.cleanShutdown === true ? [] : findUnreadableEnd(log)
    const result = trial.judge({
      // Valid records that go are refused already, and their offsets are not lost yet.
      lostOffsets: ([tried]) =>
        names === undefined || tried?.records !== 0
          ? []
          : [{ dir, lost: [...findLostOffsets(fs, log, names), ...unreadable()] }],
    })
    const proven = provingFilesIn(names ?? [], options.logStartOffset).lostSegments
    return { result, lostSegments: proven.filter((base) => base < log.logEndOffset) }
  } finally {
    log.abandon()
  }
}

/**
 * Kafka trusts a log that was closed, but no walk would get past a damaged last batch to the new ones. A caller that
 * says whether the log was closed, as `LogManager` does, is believed.
 */
function recoveryOfDamagedEnd(
  fs: FileSystem,
  dir: string,
  { cleanShutdown, recoveryPoint }: LogOptions,
): Pick<LogOptions, 'cleanShutdown' | 'recoveryPoint'> {
  const base = cleanShutdown === undefined ? ifIntact(() => findDamagedEnd(fs, dir)) : undefined
  return base === undefined
    ? {}
    : { cleanShutdown: false, recoveryPoint: lowest(base, recoveryPoint) }
}

/**
 * Whether a log was closed, and has all its files and none that would make opening recover a part
 * of it. A trial would double the time to open such a log.
 */
function isTakenAsItIs(fs: FileSystem, dir: string, options: LogOptions): boolean {
  const names = fs.list(dir)
  const bases = offsetsOfFiles(names, LOG_SUFFIX)
  const last = bases.at(-1)
  const indexes = new Set(names.filter((name) => name.endsWith(OFFSET_INDEX_SUFFIX)))
  const isPlain = (name: string): boolean =>
    !name.startsWith(PARTITION_LOCK_NAME) &&
    !name.endsWith(SWAP_SUFFIX) &&
    !name.endsWith(TXN_INDEX_SUFFIX)
  if (last === undefined || options.cleanShutdown === false || !names.every(isPlain)) return false
  if (indexes.size > bases.length || !bases.every((base) => indexes.has(offsetIndexFileName(base))))
    return false
  const end = completeEnd(fs, dir, last)
  if (end?.fitsIndex !== true || end.offset < (options.logStartOffset ?? 0n)) return false
  // `openAsLeft` recovers a log that contradicts the clean marker of its log directory.
  const { cleanShutdown, recoveryPoint = end.offset } = options
  const isUntrimmed = (): boolean =>
    endsInZeroSlot(fs, pathIn(dir, timeIndexFileName(last)), TIME_INDEX_ENTRY_BYTES)
  if (cleanShutdown === true && (recoveryPoint !== end.offset || isUntrimmed())) return false
  const newestSnapshot = offsetsOfFiles(names, SNAPSHOT_SUFFIX).at(-1) ?? 0n
  return newestSnapshot === end.offset && wasClosedCleanly(fs, dir, names)
}

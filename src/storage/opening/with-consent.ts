/**
 * Opens a single log for `Log.open`, for a `LogManager`, or as the metadata log, and first gets its
 * permit, which says what recovery may truncate (storage/opening/permit.ts). Unless a shortcut
 * shows that nothing is at risk, the log is loaded twice: in a trial in memory
 * (storage/opening/trial.ts), and then on the disk.
 */
import type { Steps } from '../../base/concurrency/steps.ts'
import { LossNotAcceptedError } from '../../base/errors.ts'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { diskFileSystem } from '../files/disk.ts'
import { lossEvidenceIn } from '../segments/loss-proof.ts'
import { VerifiedLogs } from '../segments/verified-logs.ts'
import { type ConsentHint, permitFor, permitForAnyLoss, permitWithoutCuts } from './consent.ts'
import { type EndCheck, findDamagedEnd } from './damaged-end.ts'
import { isClosedIntact } from './intact-log.ts'
import type { LoadOptions, LogOptions } from './options.ts'
import { findLostOffsets } from './lost-offsets.ts'
import type { LoadedLog, Permit } from './permit.ts'
import { Trial, type TrialResult } from './trial.ts'

type OpenLog = LoadedLog & { abandon(): void }
type Load<L> = (dir: string, options: LoadOptions) => Steps<L>

const START_HINT =
  'Log.open with logStartOffset: 0n keeps the records, and acceptLoss: true does without them'

const PROGRAM_HINT: ConsentHint = ({ dir, startBeyondEnd }) => ({
  hint:
    startBeyondEnd === undefined
      ? `"kafkats verify ${shellQuoted(dir)}" names the repair; readOnly: true reads what is left, and acceptLoss: true continues without the records`
      : START_HINT,
})

/**
 * Makes the error for a read-only log whose stored start lies beyond its end, so that none of its
 * records would be visible.
 */
export function startBeyondEnd(dir: string, logStartOffset: bigint): LossNotAcceptedError {
  return new LossNotAcceptedError(
    `the log start ${logStartOffset} lies beyond the end of ${dir}, so all its records would count as deleted; nothing was changed`,
    { file: dir, offset: logStartOffset, hint: START_HINT },
  )
}

/**
 * Opens a log with `load`, unless that would remove valid records or reuse their offsets, and the
 * options do not accept it. A refusal leaves every file as it is.
 * @param given.permit the permit of a caller that has made the trial already
 * @throws LossNotAcceptedError
 */
export function* openWithConsent<L extends OpenLog>(
  dir: string,
  given: LogOptions & { readonly permit?: Permit | undefined },
  load: Load<L>,
  endCheck: EndCheck,
): Steps<L> {
  const { permit: known, ...rest } = given
  const { fs = diskFileSystem, readOnly, acceptLoss = false, onLoss } = rest
  if (readOnly === true) return yield* load(dir, { ...rest, readOnly })
  const options = { ...rest, readOnly }
  if (known !== undefined) return yield* load(dir, { ...options, permit: known })
  if (!fs.exists(dir)) return yield* load(dir, { ...options, permit: permitWithoutCuts() })
  const names = ifIntact(() => fs.list(dir)) ?? []
  const hasGoodEnd = (): boolean => findDamagedEnd(fs, dir, endCheck, names) === undefined
  // No trial is needed if the user has accepted any loss, and does not ask what is lost.
  if (acceptLoss && onLoss === undefined && hasGoodEnd())
    return yield* load(dir, { ...options, permit: permitForAnyLoss() })
  if (bestEffort(() => isClosedIntact(fs, dir, names, options)) === true && hasGoodEnd())
    return yield* load(dir, { ...options, looksClosed: true, permit: permitWithoutCuts() })
  // The two loads share a cache, so that the second does not check the same batches again.
  const twice = { ...options, verifiedLogs: options.verifiedLogs ?? new VerifiedLogs() }
  const { result, lostSegments } = yield* tryOpening(new Trial(fs, { endCheck }), dir, twice, load)
  const permit = permitFor(result, { acceptLoss }, PROGRAM_HINT)
  try {
    return yield* load(dir, { ...twice, lostSegments, permit })
  } finally {
    for (const { records, cuts } of result.logs)
      if (records > 0) onLoss?.({ dir, records, findings: cuts })
  }
}

/**
 * Loads the log in a trial. Returns the trial's result, and the base offsets of the lost segments
 * whose indexes must stay as proof.
 */
function* tryOpening(
  trial: Trial,
  dir: string,
  options: LogOptions,
  load: Load<OpenLog>,
): Steps<{ readonly result: TrialResult; readonly lostSegments?: readonly bigint[] }> {
  const { fs = diskFileSystem } = options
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
    const result = trial.judge({
      // Lost offsets are not searched if valid records would be removed. That is refused already,
      // and their offsets are not lost yet.
      lostOffsets: ([tried]) =>
        names === undefined || tried?.records !== 0 || tried.lost.length > 0
          ? []
          : [{ dir, lost: findLostOffsets(fs, log, names) }],
    })
    const proven = lossEvidenceIn(names ?? [], options.logStartOffset).lostSegments
    return { result, lostSegments: proven.filter((base) => base < log.logEndOffset) }
  } finally {
    log.abandon()
  }
}

import { LossNotAcceptedError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { LoadFinding } from './loader.ts'
import { type LostRecords, lostRecords } from './lost-records.ts'

/** The valid records that the recovery of a log removes. A torn last batch is not among them. */
export interface RecoveryLoss {
  /** The partition directory. */
  readonly dir: string
  readonly records: number
  /** The files that are truncated or removed, each with its reason. */
  readonly findings: readonly LoadFinding[]
}

/** What happens when the recovery of a log would remove valid records. */
export interface LossOptions {
  /**
   * Recovers as Kafka does, which truncates a log at its first damaged batch, and empties one that
   * ends below its start. No backup is kept. Without it, a log that would lose valid records, or
   * whose end is lost, is refused with LossNotAcceptedError, and nothing changes.
   */
  readonly acceptLoss?: boolean | undefined
  /** With `acceptLoss`, it is called after valid records were removed. */
  readonly onLoss?: ((loss: RecoveryLoss) => void) | undefined
}

interface ReportOptions extends LossOptions {
  readonly logStartOffset?: bigint | undefined
  readonly isTrial?: boolean | undefined
}

/** Counts the valid records that one opening of a log removes, and refuses that unless it is accepted. */
export class LossReport {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #options: ReportOptions
  readonly #findings: LoadFinding[] = []
  #records = 0
  /** The log reached up to its start before recovery cut it, so the records below were deleted on purpose. */
  #hasReachedStart = false
  #endsBelowStart = false

  constructor(fs: FileSystem, dir: string, options: ReportOptions) {
    this.#fs = fs
    this.#dir = dir
    this.#options = options
  }

  /**
   * Reads the bytes of the finding, so it must be called before they go.
   * @param isBelowStart they go because the log ends below its start
   */
  add(finding: LoadFinding, isBelowStart: boolean): void {
    const { logStartOffset: start = 0n, acceptLoss, onLoss, isTrial } = this.#options
    if (acceptLoss === true && onLoss === undefined) return
    const lostFrom = (from: bigint): LostRecords => lostRecords(this.#fs, [finding], from)
    this.#endsBelowStart = isBelowStart && !this.#hasReachedStart
    if (start > 0n && lostFrom(start - 1n).endOffset !== undefined) this.#hasReachedStart = true
    this.#findings.push(finding)
    this.#records += lostFrom(this.#endsBelowStart ? 0n : start).records
    if (acceptLoss !== true && isTrial !== true) this.conclude()
  }

  /** Calls `onLoss` if valid records are gone, or throws LossNotAcceptedError. */
  conclude(): void {
    const [dir, records, findings] = [this.#dir, this.#records, this.#findings]
    const { acceptLoss, onLoss, logStartOffset = 0n } = this.#options
    if (records === 0) return
    if (acceptLoss === true) return onLoss?.({ dir, records, findings })
    if (this.#endsBelowStart) throw startBeyondEnd(dir, logStartOffset)
    const what = records === 1 ? '1 valid record' : `${records} valid records`
    throw new LossNotAcceptedError(
      `recovery would remove ${what} after damage in ${dir}; nothing was changed`,
      {
        file: findings[0]?.file,
        position: findings[0]?.position,
        hint: `"kafkats verify ${shellQuoted(dir)}" names the repair; readOnly: true reads up to the damage, and acceptLoss: true removes the records`,
      },
    )
  }
}

export function startBeyondEnd(dir: string, logStartOffset: bigint): LossNotAcceptedError {
  return new LossNotAcceptedError(
    `the log start ${logStartOffset} lies beyond the end of ${dir}, so all its records would count as deleted; nothing was changed`,
    {
      file: dir,
      offset: logStartOffset,
      hint: 'Log.open with logStartOffset: 0n keeps the records, and acceptLoss: true does without them',
    },
  )
}

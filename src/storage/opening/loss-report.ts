import { LossNotAcceptedError } from '../../base/errors.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { FileSystem } from '../files/file-system.ts'
import type { LoadFinding } from './loader.ts'
import { lostRecords } from './lost-records.ts'

/** The valid records that the recovery of a log removes, because they follow damage. A torn last batch is not among them. */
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
   * Kafka truncates a log at its first damaged batch, and the valid records after it go too. By default kafkats does the same
   * and reports it to {@link onLoss}, or else as a process warning with the code `KAFKATS_RECORDS_LOST`. `false` throws
   * LossNotAcceptedError instead and changes nothing. `true` leaves out the warning.
   */
  readonly acceptLoss?: boolean | undefined
  /** Called instead of the process warning, after the records were removed. */
  readonly onLoss?: ((loss: RecoveryLoss) => void) | undefined
}

/** Counts the valid records that one opening of a log removes. */
export class LossReport {
  readonly #fs: FileSystem
  readonly #dir: string
  readonly #logStartOffset: bigint | undefined
  readonly #findings: LoadFinding[] = []
  #records = 0

  /** @param logStartOffset the records below it were deleted before, and do not count */
  constructor(fs: FileSystem, dir: string, logStartOffset: bigint | undefined) {
    this.#fs = fs
    this.#dir = dir
    this.#logStartOffset = logStartOffset
  }

  /** Reads the bytes of the finding, so it must be called before they go. */
  add(finding: LoadFinding): void {
    this.#findings.push(finding)
    this.#records += lostRecords(this.#fs, [finding], this.#logStartOffset).records
  }

  /** @throws LossNotAcceptedError if there are any */
  refuse(): void {
    const [first] = this.#findings
    if (first === undefined || this.#records === 0) return
    throw new LossNotAcceptedError(`recovery would remove ${this.#what}; nothing was changed`, {
      file: first.file,
      position: first.position,
      hint: `readOnly opens the log as it is, and "kafkats recover ${shellQuoted(this.#dir)} --salvage DIR" copies the records`,
    })
  }

  deliver(onLoss: LossOptions['onLoss']): void {
    if (this.#records === 0) return
    if (onLoss !== undefined) {
      onLoss({ dir: this.#dir, records: this.#records, findings: this.#findings })
      return
    }
    process.emitWarning(`recovery has removed ${this.#what}, as Kafka would`, {
      type: 'KafkatsWarning',
      code: 'KAFKATS_RECORDS_LOST',
      detail:
        'With { acceptLoss: false } or { readOnly: true }, opening a log removes no valid record.',
    })
  }

  get #what(): string {
    const records = this.#records === 1 ? '1 valid record' : `${this.#records} valid records`
    return `${records} after damage in ${this.#dir}`
  }
}

/**
 * The permit keeps recovery from destroying records behind the user's back. Kafka's loader
 * truncates a log at its first damaged batch, and removes the later segments, however many valid
 * records they hold. Our loader calls such a truncation or removal a cut, and makes it only if its
 * {@link Permit} lists it. No log is loaded for writing without a permit.
 *
 * Every writer gets its permit in the same three steps:
 *
 * 1. It loads its logs in a trial, which keeps all changes in memory and records the cuts
 *    (storage/opening/trial.ts).
 * 2. `permitFor` refuses the losses that the user has not accepted, and otherwise issues a permit
 *    for exactly those cuts (storage/opening/consent.ts).
 * 3. The writer loads the logs on the disk with that permit. If the files have changed since the
 *    trial, so that another cut is needed, the loader throws LossNotAcceptedError.
 *
 * A log that is new or known to be intact needs no trial, and gets a permit without cuts.
 */
import { basename, dirname } from 'node:path'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import type { DamagedEnd } from './damaged-end.ts'

/** A change that the loader has made to a file, and the reason. */
export interface LoadFinding {
  readonly file: string
  readonly message: string
  /** The byte position at which the file was truncated. */
  readonly position?: number
  /** The number of bytes that were truncated or removed. */
  readonly bytes?: number
  /** Set if the bytes belonged to a segment, so that records may be lost with them. */
  readonly isLoss?: true
}

/** A log that was just loaded, with the changes that the loader has made. */
export interface LoadedLog extends CheckpointedLog {
  readonly loadFindings: readonly LoadFinding[]
}

/**
 * The cuts that the loader may make. Only storage/opening/consent.ts makes a permit for the disk. A
 * `Trial` has one that allows any cut, for its files in memory.
 */
export class Permit {
  readonly #cuts: ReadonlySet<string> | 'any'
  /**
   * Returns the damage at the end of a partition's log that the loader must cut, even where Kafka
   * would keep it (storage/opening/damaged-end.ts).
   */
  readonly damagedEndOf: (dir: string) => DamagedEnd | undefined
  /**
   * A callback for each log that was loaded with this permit, by which a trial collects its
   * results.
   */
  readonly onLoaded: ((log: LoadedLog) => void) | undefined

  constructor(
    cuts: readonly LoadFinding[] | 'any',
    damagedEndOf: Permit['damagedEndOf'] = () => undefined,
    onLoaded?: Permit['onLoaded'],
  ) {
    this.#cuts = cuts === 'any' ? cuts : new Set(cuts.map(keyOf))
    this.damagedEndOf = damagedEndOf
    this.onLoaded = onLoaded
  }

  allows(cut: LoadFinding): boolean {
    return this.#cuts === 'any' || this.#cuts.has(keyOf(cut))
  }
}

/**
 * Identifies a cut by partition, file and position. The log directory is left out, so that the
 * trial of a partition also holds for its copy.
 */
function keyOf({ file, position }: LoadFinding): string {
  return `${basename(dirname(file))}/${basename(file)}:${position}`
}

import { basename, dirname } from 'node:path'
import type { CheckpointedLog } from '../checkpoints/checkpointed-log.ts'
import type { DamagedEnd } from './damaged-end.ts'

/** Something the loader changed, and why. */
export interface LoadFinding {
  readonly file: string
  readonly message: string
  /** Where the file was cut. */
  readonly position?: number
  /** Bytes cut or removed. */
  readonly bytes?: number
  /** The bytes belonged to the log: records may be lost with them. */
  readonly isLoss?: true
}

export interface LoadedLog extends CheckpointedLog {
  readonly loadFindings: readonly LoadFinding[]
}

/**
 * Says which bytes the loader may take from logs. No log is loaded for writing without one. Only `consent.ts` makes a
 * permit for the disk, and a `Trial` has one for its files in memory.
 */
export class Permit {
  readonly #cuts: ReadonlySet<string> | 'any'
  /** The damage at the end of a log that the loader must cut, even where Kafka would keep it. */
  readonly damagedEndOf: (dir: string) => DamagedEnd | undefined
  /** Is told of each log that was loaded with this permit. */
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

/** The log directory is left out, so that the trial of a partition also holds for its copy. */
function keyOf({ file, position }: LoadFinding): string {
  return `${basename(dirname(file))}/${basename(file)}:${position}`
}

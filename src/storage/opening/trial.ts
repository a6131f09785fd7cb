import { resolve } from 'node:path'
import type { FileSystem } from '../files/file-system.ts'
import { type FileChange, OverlayFileSystem } from '../files/overlay-file-system.ts'
import { type DamagedEnd, type EndCheck, findDamagedEnd } from './damaged-end.ts'
import { type LostRecords, lostRecords } from './lost-records.ts'
import { type LoadedLog, type LoadFinding, Permit } from './permit.ts'

/** Offsets that a log is proven to have had, and lacks. Both ends are included. */
export interface LostOffsets {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** Names them, and says what proves the loss. */
  readonly message: string
}

/** What a writer would take from a log beyond what its user has named. A torn tail is not part of it. */
export interface PlannedLoss {
  /** The partition directory. */
  readonly dir: string
  /** The valid records that recovery removes, because they follow damage. */
  readonly records: number
  /** The records go for another reason: the log ends below this stored start. */
  readonly startBeyondEnd?: bigint | undefined
  /** Writing removes their proof, and gives those at the log end to new records. */
  readonly lost?: readonly LostOffsets[] | undefined
  /** The log is a mirror's, and the configs of its cluster remove records that it keeps. */
  readonly takesKeptRecords?: boolean | undefined
}

/** A log as the loader has left it in a trial. */
export interface TriedLog extends LostRecords {
  /** Absolute. */
  readonly dir: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** The findings that take bytes from the log. */
  readonly cuts: readonly LoadFinding[]
  readonly damagedEnd: DamagedEnd | undefined
  /** The offsets of a last batch that is cut although its checksum is right. */
  readonly lost: readonly LostOffsets[]
}

/** What a writer knows of its logs beyond what their loader sees. */
export interface LossEvidence {
  /** The offsets that are lost already, given the logs as the trial has left them. */
  readonly lostOffsets: (logs: readonly TriedLog[]) => readonly Pick<PlannedLoss, 'dir' | 'lost'>[]
  /** A snapshot holds the records below this offset, so they are no loss. */
  readonly heldBelow?: bigint | undefined
  /** The user has named all that the loader removes. */
  readonly isCutWanted?: boolean | undefined
}

/** For logs whose lost offsets are nobody's concern here, such as replicas that fetch them again. */
export const NO_EVIDENCE: LossEvidence = { lostOffsets: () => [] }

/** What the same loads would do on the disk. `permitFor` turns it into a permit. */
export interface TrialResult {
  readonly logs: readonly TriedLog[]
  readonly plannedLosses: readonly PlannedLoss[]
}

/** The files that a writer may change, and the permit with which it loads the logs among them. */
export interface Permitted<Files extends FileSystem = FileSystem> {
  readonly fs: Files
  readonly permit: Permit
}

type Load = Pick<LoadedLog, 'loadFindings' | 'logStartOffset' | 'logEndOffset'>

/**
 * The one way to learn what a writer puts at stake. The writer does its work on {@link fs}, which keeps all changes in
 * memory, and loads its logs with {@link permit}, which checks the end of each and notes it. {@link judge} then gives the result.
 */
export class Trial implements Permitted<OverlayFileSystem> {
  readonly fs: OverlayFileSystem
  readonly permit: Permit = new Permit(
    'any',
    (dir) => this.#damagedEndOf(dir),
    (log) => this.#note(log),
  )
  readonly #below: FileSystem
  readonly #endCheck: EndCheck
  readonly #ends = new Map<string, DamagedEnd | undefined>()
  readonly #loads = new Map<string, Load>()

  constructor(
    below: FileSystem,
    { endCheck, overlay }: { readonly endCheck: EndCheck; readonly overlay?: OverlayFileSystem },
  ) {
    this.#below = below
    this.#endCheck = endCheck
    this.fs = overlay ?? new OverlayFileSystem(below)
  }

  #damagedEndOf(dir: string): DamagedEnd | undefined {
    const path = resolve(dir)
    if (!this.#ends.has(path))
      this.#ends.set(path, findDamagedEnd(this.#below, dir, this.#endCheck))
    return this.#ends.get(path)
  }

  /** A log that does not look closed is loaded a second time, and both loads may cut it. */
  #note({ dir, loadFindings, logStartOffset, logEndOffset }: LoadedLog): void {
    const path = resolve(dir)
    const all = [...(this.#loads.get(path)?.loadFindings ?? []), ...loadFindings]
    this.#loads.set(path, { loadFindings: all, logStartOffset, logEndOffset })
  }

  /** Reads the bytes that would go, so it must be called before the disk changes. */
  judge(evidence: LossEvidence): TrialResult {
    const { heldBelow = 0n, isCutWanted } = evidence
    const logs = Array.from(this.#loads, ([dir, { loadFindings, ...offsets }]): TriedLog => {
      const unnamed = isCutWanted === true ? [] : loadFindings
      const cuts = loadFindings.filter(({ isLoss }) => isLoss === true)
      const { logStartOffset } = offsets
      const removed = lostRecords(this.#below, unnamed, { heldBelow, logStartOffset })
      const damagedEnd = this.#ends.get(dir)
      // If recovery has met earlier damage, the last batch is one of many that go.
      const isCutThere = cuts.some(({ position }) => position === damagedEnd?.position)
      const lost = isCutThere && damagedEnd?.lost !== undefined ? [damagedEnd.lost] : []
      return { dir, ...offsets, cuts, damagedEnd, lost, ...removed }
    })
    const plannedLosses = [
      ...logs,
      ...evidence.lostOffsets(logs).map((each) => ({ ...each, records: 0 })),
    ]
    return { logs, plannedLosses }
  }

  /** The changes of files that the cuts of these logs come to. */
  changesOf(logs: readonly TriedLog[]): readonly FileChange[] {
    const files = new Set(logs.flatMap(({ cuts }) => cuts.map(({ file }) => resolve(file))))
    return files.size === 0 ? [] : this.fs.changes().filter(({ path }) => files.has(path))
  }
}

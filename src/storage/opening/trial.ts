/**
 * A trial is a rehearsal in memory that shows what opening some logs for writing would destroy.
 * Recovery truncates a log at its first damaged batch, and removes the later segments. Those
 * changes are called cuts, and may take valid records with them. Recovery also rebuilds the side
 * files, which may be the only proof that offsets were lost earlier.
 *
 * The writer therefore first does its work with the real loader on an overlay, which keeps all
 * changes in memory (storage/files/overlay-file-system.ts). {@link Trial.judge} then counts the
 * valid records in the cuts, and adds the lost offsets that the writer has found.
 * storage/opening/consent.ts refuses those losses unless the user has accepted them, and issues the
 * permit with which the same cuts are made on the disk (storage/opening/permit.ts). A refusal thus
 * leaves every file as it was.
 */
import { resolve } from 'node:path'
import type { FileSystem } from '../files/file-system.ts'
import { type FileChange, OverlayFileSystem } from '../files/overlay-file-system.ts'
import { type DamagedEnd, type EndCheck, findDamagedEnd } from './damaged-end.ts'
import { type LostRecords, lostRecords } from './lost-records.ts'
import { type LoadedLog, type LoadFinding, Permit } from './permit.ts'

/** Offsets that a log is proven to have had, and now lacks. Both ends are included. */
export interface ProvenLostOffsets {
  readonly firstOffset: bigint
  readonly lastOffset: bigint
  /** A sentence that names the offsets, and says what proves their loss. */
  readonly message: string
}

/**
 * The harm that a writer would do to a log beyond what its user has asked for. Removing a torn last
 * batch is not counted.
 */
export interface PlannedLoss {
  /** The partition directory. */
  readonly dir: string
  /** The number of valid records that recovery removes because they follow damage. */
  readonly records: number
  /** The stored log start, if the records are instead removed because the log ends below it. */
  readonly startBeyondEnd?: bigint | undefined
  /**
   * The offsets that are lost already. Writing removes their proof, and gives those at the log end
   * to new records.
   */
  readonly lost?: readonly ProvenLostOffsets[] | undefined
  /**
   * Whether the log is a mirror's, and the configs of the mirrored cluster would remove records
   * that the mirror keeps.
   */
  readonly takesKeptRecords?: boolean | undefined
}

/** A log as the loader has left it in a trial. */
export interface TriedLog extends LostRecords {
  /** The absolute path of the partition directory. */
  readonly dir: string
  readonly logStartOffset: bigint
  readonly logEndOffset: bigint
  /** The loader's findings that take bytes from the log. */
  readonly cuts: readonly LoadFinding[]
  readonly damagedEnd: DamagedEnd | undefined
  /** The offsets of a last batch that is cut although its checksum is right. */
  readonly lost: readonly ProvenLostOffsets[]
}

/** The facts that a writer knows of its logs, and that the loader cannot see. */
export interface LossEvidence {
  /** Returns the offsets that are lost already, given the logs as the trial has left them. */
  readonly lostOffsets: (logs: readonly TriedLog[]) => readonly Pick<PlannedLoss, 'dir' | 'lost'>[]
  /** The offset below which a snapshot holds the records, so that removing them is no loss. */
  readonly snapshotEndOffset?: bigint | undefined
  /**
   * Whether the user has asked for all that the loader removes, so that no removed record counts as
   * a loss.
   */
  readonly isCutWanted?: boolean | undefined
}

/**
 * The evidence for logs whose lost offsets do not matter here, such as replicas that fetch them
 * again.
 */
export const NO_EVIDENCE: LossEvidence = { lostOffsets: () => [] }

/** The effect that the trial's loads would have on the disk. `permitFor` turns it into a permit. */
export interface TrialResult {
  readonly logs: readonly TriedLog[]
  readonly plannedLosses: readonly PlannedLoss[]
}

/** The file system that a writer may change, and the permit with which it loads the logs there. */
export interface Permitted<Files extends FileSystem = FileSystem> {
  readonly fs: Files
  readonly permit: Permit
}

type Load = Pick<LoadedLog, 'loadFindings' | 'logStartOffset' | 'logEndOffset'>

/**
 * One trial. The writer does its work on {@link fs}, and loads its logs with {@link permit}, which
 * allows any cut, checks the end of each log, and records the load. {@link judge} then gives the
 * result.
 */
export class Trial implements Permitted<OverlayFileSystem> {
  readonly fs: OverlayFileSystem
  readonly permit: Permit = new Permit(
    'any',
    (dir) => this.#damagedEndOf(dir),
    (log) => this.#recordLoad(log),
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

  /**
   * Records a load. The findings add up, because a log that does not look closed is loaded a second
   * time, and both loads may cut it.
   */
  #recordLoad({ dir, loadFindings, logStartOffset, logEndOffset }: LoadedLog): void {
    const path = resolve(dir)
    const all = [...(this.#loads.get(path)?.loadFindings ?? []), ...loadFindings]
    this.#loads.set(path, { loadFindings: all, logStartOffset, logEndOffset })
  }

  /**
   * Returns the result of the trial. It reads the bytes that would be removed, so it must be called
   * before the disk changes.
   */
  judge(evidence: LossEvidence): TrialResult {
    const { snapshotEndOffset = 0n, isCutWanted } = evidence
    const logs = Array.from(this.#loads, ([dir, { loadFindings, ...offsets }]): TriedLog => {
      const unwanted = isCutWanted === true ? [] : loadFindings
      const cuts = loadFindings.filter(({ isLoss }) => isLoss === true)
      const { logStartOffset } = offsets
      const removed = lostRecords(this.#below, unwanted, { snapshotEndOffset, logStartOffset })
      const damagedEnd = this.#ends.get(dir)
      // If recovery has cut the log at earlier damage, the last batch is one of many that go, and
      // is not reported by itself.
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

  /**
   * Returns the changes of the segments that the cuts of these logs concern, from which a backup is
   * made.
   */
  changesOf(logs: readonly TriedLog[]): readonly FileChange[] {
    const files = new Set(logs.flatMap(({ cuts }) => cuts.map(({ file }) => resolve(file))))
    return files.size === 0 ? [] : this.fs.changes().filter(({ path }) => files.has(path))
  }
}

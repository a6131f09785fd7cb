import { dirname } from 'node:path'
import { CorruptBatchError, type KafkatsError } from '../../../base/errors.ts'
import {
  METADATA_TOPIC,
  type MetadataLog,
} from '../../../kafka/internal-topics/metadata/metadata-log.ts'
import { NewerMetadataError } from '../../../kafka/internal-topics/metadata/newer-records.ts'
import { readMergedCopies } from '../../../kafka/internal-topics/metadata/merged-copies.ts'
import { readMetadataLeniently } from '../../../kafka/internal-topics/metadata/read-metadata-image.ts'
import type { ChosenMetadata } from '../../../kafka/internal-topics/placement/cluster-layout.ts'
import { bestEffort, isFailedRead } from '../../../base/machine-failure.ts'
import { unlessRolledBack } from '../../../kafka/internal-topics/placement/zookeeper.ts'
import { topicIdIn } from '../../../storage/index.ts'
import { MetadataCopy, newestFirst } from './metadata-copy.ts'
import { findConflict, findDivergence } from './metadata-history.ts'
import { ranked } from '../cluster/replicas.ts'
import type { LogDirPath, PartitionPath } from '../resolve-path.ts'

/**
 * Chooses which copy of a cluster's metadata log a command uses, when the log directories of
 * several nodes are named. The copy with the highest last epoch and end offset wins, as in a Raft
 * election, unless it belongs to a controller that came back with an empty disk. An older copy
 * never takes the place of a damaged newer one, although its records may be used to complete it.
 */
export class MetadataChoice {
  /** All copies, with the best one first. */
  readonly copies: readonly MetadataCopy[]
  /**
   * The copies whose history differs from that of the best copy, each with a sentence that gives
   * the evidence.
   */
  readonly conflicts: ReadonlyMap<MetadataCopy, string>
  /**
   * The contents of the best copy. Undefined if it is empty, or has lost records that no other copy
   * has.
   */
  readonly log: MetadataLog | undefined
  readonly #logDirs: readonly LogDirPath[]
  #topicIds: ReadonlySet<string> | undefined

  /**
   * @param paths the directories of the copies of the metadata log
   * @param logDirs the available log directories of the cluster
   */
  constructor(paths: readonly PartitionPath[], logDirs: readonly LogDirPath[]) {
    this.#logDirs = logDirs
    const byEnd = withLostEnds(newestFirst(paths.map((path) => new MetadataCopy(path))))
    const conflictsWith = (best: MetadataCopy): Map<MetadataCopy, string> => {
      const conflicts = new Map<MetadataCopy, string>()
      for (const copy of byEnd.filter((each) => each !== best)) {
        const [newer, older] =
          byEnd.indexOf(best) < byEnd.indexOf(copy) ? [best, copy] : [copy, best]
        const why = findConflict(newer, older, (id) => this.isOnDisk(id))
        if (why !== undefined) conflicts.set(copy, why)
      }
      return conflicts
    }
    const newest = firstIntactOfEqual(byEnd)
    const rivals = newest === undefined ? new Map<MetadataCopy, string>() : conflictsWith(newest)
    // A controller that came back with an empty disk soon has the highest epoch. Its copy loses to
    // a conflicting one that has the topics which are on the disks.
    const isWiped =
      rivals.size > 0 && newest?.contents.log !== undefined && !this.hasTopicOnDisk(newest)
    const rival = isWiped ? [...rivals.keys()].find((copy) => this.hasTopicOnDisk(copy)) : undefined
    const best = rival ?? newest
    this.conflicts = rival === undefined ? rivals : conflictsWith(rival)
    this.copies = ranked(byEnd, [
      (copy) => Number(copy === best),
      (copy) => Number(!this.conflicts.has(copy)),
    ])
    this.log = best?.contents.error === undefined ? best?.contents.log : this.#reconstruct(best)
  }

  /** Whether any partition directory has this topic id. */
  isOnDisk(topicId: string): boolean {
    return this.#idsOnDisk().has(topicId)
  }

  /**
   * Whether a copy has the topic of at least one partition directory. If no directory has a topic
   * id, any topic in the copy is enough.
   */
  hasTopicOnDisk({ contents }: MetadataCopy): boolean {
    const ids = this.#idsOnDisk()
    return [...(contents.log?.state.topics.keys() ?? [])].some(
      (id) => ids.size === 0 || ids.has(id),
    )
  }

  /**
   * Returns the topic ids of all partition directories. An unreadable partition is skipped, so that
   * it does not fail commands on other topics.
   */
  #idsOnDisk(): ReadonlySet<string> {
    this.#topicIds ??= new Set(
      this.#logDirs
        .flatMap(({ partitions }) => partitions.filter(({ topic }) => topic !== METADATA_TOPIC))
        .flatMap(({ fs, dir }) => bestEffort(() => topicIdIn(fs, dir)) ?? []),
    )
    return this.#topicIds
  }

  /**
   * The error that explains why {@link log} is undefined although an older copy can be read.
   * Undefined in any other situation.
   */
  get loss(): KafkatsError | undefined {
    const [best] = this.copies
    if (best?.contents.error === undefined || this.log !== undefined) return undefined
    const older = this.copies.find(({ contents }) => contents.log !== undefined)
    if (older === undefined) return undefined
    const { error } = best.contents
    if (error instanceof NewerMetadataError || isFailedRead(error)) return error
    const { message, file, position, offset } = best.contents.error
    return new CorruptBatchError(`the newest metadata cannot be read: ${message}`, {
      file,
      position,
      offset,
      hint: `name a node with an intact copy too; to use the older metadata of ${older.path.displayPath}, which ends at offset ${older.endOffset} instead of ${best.endOffset}, move ${best.path.displayPath} away`,
    })
  }

  get notes(): readonly string[] {
    const [best] = this.copies
    if (best === undefined) return []
    const { displayPath } = best.path
    const notes = Array.from(
      this.conflicts,
      ([{ path }, why]) =>
        `the metadata of ${displayPath} is taken, and ${path.displayPath} has another history: ${why}`,
    )
    const { error } = best.contents
    if (error === undefined) return notes
    const outcome =
      this.log === undefined ? 'no older copy is taken' : 'other files hold the same records'
    const isDamaged = !(error instanceof NewerMetadataError || isFailedRead(error))
    const state = isDamaged ? 'is damaged' : 'cannot be read'
    return [
      ...notes,
      `the newest metadata, in ${displayPath}, ${state} (${error.message}); ${outcome}`,
    ]
  }

  /** Returns the chosen metadata with the notes on the choice, or undefined if there is no copy. */
  chosen(): ChosenMetadata | undefined {
    const [best] = this.copies
    if (best === undefined) return undefined
    const { fs } = best.path
    const dir = dirname(best.path.dir)
    const logDirs = this.#logDirs.map((logDir) => logDir.dir)
    const metadata = unlessRolledBack(readMetadataLeniently(dir, fs, this.log), fs, logDirs)
    return { dir, metadata, notes: this.notes }
  }

  /**
   * Reconstructs the contents of a damaged copy from the newest intact snapshot and the intact
   * batches of all copies that agree with it. Returns undefined if those do not reach its end.
   */
  #reconstruct(best: MetadataCopy): MetadataLog | undefined {
    const related = this.copies.filter((copy) => !this.conflicts.has(copy))
    // Snapshots contain only committed records. The log of an older epoch, however, may end in
    // uncommitted records just where the best copy is damaged, so it is used only if its last batch
    // can be compared.
    const dirs = related
      .slice(1)
      .filter(
        (copy) =>
          copy.lastEpoch === best.lastEpoch || best.findBatch(copy.logEndOffset - 1n) !== undefined,
      )
      .filter((copy) => findDivergence(best, copy) === undefined)
      .map(({ path }) => path.dir)
    const { fs, dir } = best.path
    const snapshots = ranked(
      related.flatMap((copy) => copy.snapshots),
      [({ offset }) => offset],
    )
    // Any combination of files is good enough if its records reach the end of the best copy.
    for (const snapshot of [...snapshots, undefined]) {
      const log = bestEffort(() => readMergedCopies(fs, [dir, ...dirs], snapshot, best.endOffset))
      if (log !== undefined)
        return log.endOffset > 0n && log.endOffset >= best.endOffset ? log : undefined
    }
    return undefined
  }
}

/**
 * Ranks the copies again by the ends that they had before any loss, so that a copy stays first if
 * it is behind only because it has lost its end. If that does not change the first copy, `copies`
 * is returned unchanged.
 */
function withLostEnds(copies: readonly MetadataCopy[]): readonly MetadataCopy[] {
  const beforeLoss = newestFirst(copies.map((copy) => copy.withLostEnd()))
  return beforeLoss[0]?.path === copies[0]?.path ? copies : beforeLoss
}

/**
 * Returns the first intact copy that has the same end as the first copy, or else the first copy.
 */
function firstIntactOfEqual(copies: readonly MetadataCopy[]): MetadataCopy | undefined {
  const [first] = copies
  const equal = copies.filter(
    ({ lastEpoch, endOffset }) => lastEpoch === first?.lastEpoch && endOffset === first.endOffset,
  )
  return equal.find(({ contents }) => contents.error === undefined) ?? first
}

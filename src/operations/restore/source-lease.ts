/**
 * Protects the source of a restore if it is the log directory of a mirror, the running copy of a
 * cluster that the `mirror` command keeps. The restore writes a lease into that directory: a file
 * that tells the mirror to remove nothing from the topics, or not to copy them
 * (kafka/internal-topics/placement/mirror-leases.ts). Otherwise the mirror could replace the source with
 * the half-restored topic.
 */
import { randomUUID } from 'node:crypto'
import { dirname, join } from 'node:path'
import { StorageIoError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import {
  earlierTopics,
  isStaleCopy,
} from '../../kafka/internal-topics/placement/mirror-retired-records.ts'
import { readMirrorFile } from '../../kafka/internal-topics/placement/mirror-state.ts'
import {
  hasLapsed,
  type LeasedTopic,
  LEASE_DAYS,
  leasePath,
  type MirrorLease,
  readLeases,
  releaseTopics,
  writeLease,
} from '../../kafka/internal-topics/placement/mirror-leases.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import {
  diskFileSystem,
  hasLiveWriter,
  isOwnerAlive,
  MIRROR_NAME,
  thisProcess,
} from '../../storage/index.ts'
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import type { Source } from '../../sources/locate/source.ts'
import type { RestoredOffset } from './result.ts'
import type { SourceTopic } from './source-topics.ts'
import { isIncomplete, type TopicPlan } from './topic-plan.ts'

interface LeasedMirror {
  readonly logDir: string
  /** Whether the mirror follows the cluster that the restore writes to. */
  readonly followsTarget: boolean
  /**
   * Whether the mirror has `--keep`, and so would have the records of a refilled partition twice.
   */
  readonly keeps: boolean
  lease: MirrorLease
}

/**
 * The leases on all mirrors that a restore reads. They last from the plan until this run or a later
 * one has finished.
 */
export class SourceLease {
  readonly #source: Source
  readonly #dryRun: boolean
  readonly #mirrors: LeasedMirror[] = []

  constructor(source: Source, dryRun: boolean) {
    this.#source = source
    this.#dryRun = dryRun
  }

  /**
   * Writes a lease into each mirror. Call this before the records are read. A dry run writes
   * nothing, and only gets the notes.
   */
  take(topics: readonly SourceTopic[], clusterId: string): void {
    for (const [logDir, own] of Map.groupBy(topics, ({ partitions }) => partitions[0]?.logDir)) {
      // The mirror's file is looked for only on the disk, because no mirror runs in an archive or a
      // bucket.
      const origin =
        logDir === undefined ? undefined : readMirrorFile(diskFileSystem, join(logDir, MIRROR_NAME))
      if (logDir === undefined || origin === undefined) continue
      const followsTarget = origin['clusterId'] === clusterId
      const renamed = own.filter(({ name, targetName }) => name !== targetName)
      if (followsTarget && renamed.length > 0) {
        this.#source.note(
          `a mirror of all topics will copy ${namesText(renamed.map(({ targetName }) => targetName))} too, and then has those records twice`,
        )
      }
      if (this.#dryRun) continue
      const lease: MirrorLease = {
        path: leasePath(logDir, randomUUID()),
        stage: 'planning',
        owner: thisProcess(),
        clusterId,
        topics: own.map(({ topicId = '', targetName }) => ({
          topicId,
          targetName,
          isInPlace: false,
          refilled: [],
        })),
      }
      try {
        writeLease(lease)
        this.#mirrors.push({ logDir, followsTarget, keeps: (origin['keepMs'] ?? 0) !== 0, lease })
      } catch (error) {
        throwIfMachineFailure(error)
        if (!(error instanceof StorageIoError)) throw error
        // The lease could not be written. That needs no warning if the mirror follows another
        // cluster and is not running.
        if (!followsTarget && !hasLiveWriter(diskFileSystem, logDir, logDir)) continue
        this.#source.note(
          `do not run the mirror until this restore has finished, because it cannot be told to keep the source in place: ${error.message}`,
        )
      }
    }
  }

  /**
   * Moves the leases to the stage `writing`, in which they outlast the process. Call this before
   * the first write to the cluster.
   */
  beginWriting(plans: readonly TopicPlan[]): void {
    const byName = new Map(plans.map((plan) => [plan.target.name, plan]))
    for (const mirror of this.#mirrors) {
      const topics = mirror.lease.topics.map((topic): LeasedTopic => {
        const plan = byName.get(topic.targetName)
        if (!mirror.followsTarget || plan?.source.name !== topic.targetName) return topic
        const refilled = refilledBy(plan)
        return {
          ...topic,
          refilled,
          isInPlace: refilled.length > 0 || plan.partitions.some(isIncomplete),
        }
      })
      writeLease({ ...mirror.lease, stage: 'writing', topics })
      mirror.lease = { ...mirror.lease, stage: 'writing', topics }
    }
  }

  /**
   * Releases the topics, also from the leases of interrupted earlier runs, which a run with
   * `--rename` may have replaced. A topic whose offsets are not all committed needs another run,
   * and stays leased.
   */
  finish(offsets: readonly RestoredOffset[]): void {
    const open = new Set(
      offsets
        .filter(({ outcome }) => outcome === 'has-members' || outcome === 'failed')
        .map(({ topic }) => topic),
    )
    for (const { logDir, keeps, lease } of this.#mirrors) {
      const ids = new Set(lease.topics.map(({ topicId }) => topicId))
      const isDone = ({ targetName }: LeasedTopic): boolean => !open.has(targetName)
      // A mirror with `--keep` gets a lease of the stage `finished`, which tells it the offsets of
      // the refilled partitions (see {@link refilledBy}).
      const topics = lease.topics.filter(
        (each) => keeps && isDone(each) && each.refilled.length > 0,
      )
      writeLease({ ...lease, path: leasePath(logDir, randomUUID()), stage: 'finished', topics })
      for (const other of readLeases(logDir).leases) {
        if (hasLapsed(other)) releaseTopics(other, () => true)
        else if (other.path === lease.path) releaseTopics(other, isDone)
        else if (other.clusterId === lease.clusterId && wasInterrupted(other))
          releaseTopics(other, ({ topicId }) => ids.has(topicId))
      }
    }
  }

  /**
   * Ends the lease of a run that has written nothing, and tells the user about any lease that
   * stays.
   */
  close(): void {
    for (const { lease } of this.#mirrors) {
      if (lease.stage === 'planning') releaseTopics(lease, () => true)
      else if (diskFileSystem.exists(lease.path)) {
        const effect = lease.topics.some(({ isInPlace }) => isInPlace)
          ? 'does not copy'
          : 'removes nothing from'
        this.#source.note(
          `the mirror ${effect} the unfinished topics until this restore is repeated, or for ${LEASE_DAYS} days; to give the restore up, remove ${lease.path}`,
        )
      }
    }
  }
}

function wasInterrupted({ stage, owner, path }: MirrorLease): boolean {
  return stage !== 'finished' && (owner.pid === process.pid || isOwnerAlive(owner, path) !== true)
}

/**
 * Returns the refilled partitions: those of the very topic that the source was copied from which
 * get records again that they once had at lower offsets.
 */
function refilledBy({ target, partitions }: TopicPlan): LeasedTopic['refilled'] {
  return partitions
    .filter(({ log, baseOffset }) => target.isOriginal && log.recordsBelow(baseOffset) > 0)
    .map(({ partition, baseOffset, records }) => ({
      partition,
      baseOffset: String(baseOffset),
      endOffset: String(baseOffset + BigInt(records)),
    }))
}

/**
 * Returns a warning for each topic that seems complete only because the mirror has copied it from
 * the target. Without a lease, a mirror copies a topic that is half restored, and that copy then
 * equals the cluster.
 */
export function selfComparisonNotes(plans: readonly TopicPlan[]): string[] {
  return plans.flatMap(
    ({
      source: {
        name,
        partitions: [first],
      },
      target,
      partitions,
    }) => {
      if (first?.logDir === undefined || !target.isOriginal || partitions.some(isIncomplete))
        return []
      const { fs, logDir } = first
      const last = earlierTopics(fs, logDir, name).findLast(
        (each) => !isStaleCopy(fs, join(logDir, each)),
      )
      if (last === undefined) return []
      return `${name} in the mirror is a copy of the topic that the cluster has now, so nothing is sent; if that topic is empty or half restored, "kafkats restore ${shellQuoted(join(dirname(first.displayPath), last))} --bootstrap-server HOST:PORT" fills it from the earlier one`
    },
  )
}

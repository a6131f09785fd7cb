/**
 * Leases on a mirror, which is a log directory in which the `mirror` command keeps a copy of a
 * cluster.
 *
 * A restore and a running mirror share no lock. Before `restore` changes a cluster, it therefore
 * writes a lease, a JSON file, into the mirror that it reads. The mirror reads the leases before it
 * acts on each response, and keeps its copy of the leased topics as it is. File names and messages
 * call a lease a "hold".
 */
import { dirname, join } from 'node:path'
import {
  diskFileSystem as fs,
  isMirrorLeaseName,
  isOwnerAlive,
  type LockOwner,
  mirrorLeaseName,
  replaceFile,
} from '../../../storage/index.ts'
import { readMirrorFile } from './mirror-state.ts'

/**
 * The number of days after its last write at which the lease of a restore that is not known to run
 * lapses.
 */
export const LEASE_DAYS = 7
const LEASE_MS = LEASE_DAYS * 86_400_000

/**
 * The offsets at which a restore has written records into a partition that had them before. They
 * are decimal strings, because they are stored as JSON.
 */
export interface RefilledPartition {
  readonly partition: number
  readonly baseOffset: string
  readonly endOffset: string
}

export interface LeasedTopic {
  /** The id of the topic in the mirror. */
  readonly topicId: string
  readonly targetName: string
  /** Whether the restore writes to the very topic that the mirror copies under this name. */
  readonly isInPlace: boolean
  readonly refilled: readonly RefilledPartition[]
}

/** The lease of one run of `restore`, as its file stores it. */
export interface MirrorLease {
  readonly path: string
  /**
   * The restore's progress:
   * - `planning`: the lease ends with the restore's process.
   * - `writing`: the lease lasts until this run or a later one has finished, or until it lapses.
   * - `finished`: the file only reports the refilled partitions to the mirror, which then removes
   *   it.
   */
  readonly stage: 'planning' | 'writing' | 'finished'
  readonly owner: LockOwner
  /** The cluster that the restore writes to. */
  readonly clusterId: string
  readonly topics: readonly LeasedTopic[]
}

export function leasePath(logDir: string, id: string): string {
  return join(logDir, mirrorLeaseName(id))
}

/** Returns the leases on a mirror, and the paths of the lease files that cannot be read. */
export function readLeases(logDir: string): { leases: MirrorLease[]; unreadable: string[] } {
  const leases: MirrorLease[] = []
  const unreadable: string[] = []
  for (const name of fs.list(logDir).filter(isMirrorLeaseName)) {
    const path = join(logDir, name)
    const found = { ...readMirrorFile(fs, path), path }
    if (isLease(found)) leases.push(found)
    else if (fs.exists(path)) unreadable.push(path)
  }
  return { leases, unreadable }
}

function isLease(found: Partial<MirrorLease>): found is MirrorLease {
  const isTopic = (each: Partial<LeasedTopic> | null): boolean => Array.isArray(each?.refilled)
  return (
    typeof found.owner?.pid === 'number' &&
    Array.isArray(found.topics) &&
    found.topics.every(isTopic)
  )
}

/**
 * Returns whether a lease has lapsed: its restore died before it wrote anything, or has been
 * abandoned for {@link LEASE_DAYS}. The time limit is needed because a rehearsal whose cluster is
 * gone is never finished, and the death of a process in another container cannot be seen.
 */
export function hasLapsed({ stage, owner, path }: MirrorLease): boolean {
  const isAlive = isOwnerAlive(owner, path)
  if (stage === 'finished' || isAlive === true) return false
  if (stage === 'planning' && isAlive === false) return true
  return Date.now() - (fs.stat(path)?.mtimeMs ?? Infinity) > LEASE_MS
}

/** Writes a lease, or removes its file if it has no topics. */
export function writeLease({ path, ...lease }: MirrorLease): void {
  if (lease.topics.length === 0) {
    fs.remove(path)
    fs.syncDirectory(dirname(path))
  } else replaceFile(fs, path, Buffer.from(`${JSON.stringify(lease)}\n`))
}

/** Removes the matching topics from a lease. */
export function releaseTopics(
  lease: MirrorLease,
  isReleased: (topic: LeasedTopic) => boolean,
): void {
  const topics = lease.topics.filter((each) => !isReleased(each))
  if (topics.length < lease.topics.length) writeLease({ ...lease, topics })
}

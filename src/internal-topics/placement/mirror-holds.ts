import { dirname, join } from 'node:path'
import {
  diskFileSystem as fs,
  isMirrorHoldName,
  isOwnerAlive,
  type LockOwner,
  mirrorHoldName,
  replaceFile,
} from '../../storage/index.ts'
import { readMirrorFile } from './mirror-state.ts'

export const HOLD_DAYS = 7
const HOLD_MS = HOLD_DAYS * 86_400_000

/** The offsets at which a restore has put records into a partition that had them before. They are decimal, for JSON. */
export interface RefilledPartition {
  readonly partition: number
  readonly baseOffset: string
  readonly endOffset: string
}

export interface HeldTopic {
  /** The id of the topic in the mirror. */
  readonly topicId: string
  readonly targetName: string
  /** The restore writes to the topic that the mirror follows under this name. */
  readonly isInPlace: boolean
  readonly refilled: readonly RefilledPartition[]
}

/** A file in a mirror by which one run of `restore` keeps its source in place. */
export interface MirrorHold {
  readonly path: string
  /**
   * `planning` ends with its process. `writing` lasts until this run or a later one has finished, or it lapses.
   * `finished` tells the mirror of refilled partitions, and the mirror removes it.
   */
  readonly stage: 'planning' | 'writing' | 'finished'
  readonly owner: LockOwner
  /** The cluster that the restore writes to. */
  readonly clusterId: string
  readonly topics: readonly HeldTopic[]
}

export function holdPath(root: string, id: string): string {
  return join(root, mirrorHoldName(id))
}

/** The holds on a mirror, and the paths of those that cannot be read. */
export function readHolds(root: string): { holds: MirrorHold[]; unreadable: string[] } {
  const holds: MirrorHold[] = []
  const unreadable: string[] = []
  for (const name of fs.list(root).filter(isMirrorHoldName)) {
    const path = join(root, name)
    const found = { ...readMirrorFile(fs, path), path }
    if (isHold(found)) holds.push(found)
    else if (fs.exists(path)) unreadable.push(path)
  }
  return { holds, unreadable }
}

function isHold(found: Partial<MirrorHold>): found is MirrorHold {
  const isTopic = (each: Partial<HeldTopic> | null): boolean => Array.isArray(each?.refilled)
  return (
    typeof found.owner?.pid === 'number' &&
    Array.isArray(found.topics) &&
    found.topics.every(isTopic)
  )
}

/**
 * Whether the restore has died before it wrote anything, or was abandoned. Nobody repeats a drill whose cluster is gone,
 * and the death of a process in another container cannot be seen.
 */
export function hasLapsed({ stage, owner, path }: MirrorHold): boolean {
  const isAlive = isOwnerAlive(owner, path)
  if (stage === 'finished' || isAlive === true) return false
  if (stage === 'planning' && isAlive === false) return true
  return Date.now() - (fs.stat(path)?.mtimeMs ?? Infinity) > HOLD_MS
}

/** A hold without topics is removed. */
export function writeHold({ path, ...hold }: MirrorHold): void {
  if (hold.topics.length === 0) {
    fs.remove(path)
    fs.syncDirectory(dirname(path))
  } else replaceFile(fs, path, Buffer.from(`${JSON.stringify(hold)}\n`))
}

/** Takes topics out of a hold. */
export function releaseTopics(hold: MirrorHold, isReleased: (topic: HeldTopic) => boolean): void {
  const topics = hold.topics.filter((each) => !isReleased(each))
  if (topics.length < hold.topics.length) writeHold({ ...hold, topics })
}

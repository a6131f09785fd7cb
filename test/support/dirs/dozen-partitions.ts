/** A log directory on a disk in memory, with enough partitions for a sync of the whole disk. */
import { basename, join } from 'node:path'
import {
  readOffsetCheckpoint,
  RECOVERY_POINT_CHECKPOINT_NAME,
  replaceFile,
  writeOffsetCheckpoint,
} from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../fault-file-system.ts'
import { CLEAN_MARKER } from './repair-disk.ts'
import { flip, logsOf, nth, storedBatches, writeReplica } from './written-replicas.ts'

export const ROOT = '/data'
export const POINTS = join(ROOT, RECOVERY_POINT_CHECKPOINT_NAME)
export const DIRS = Array.from({ length: 12 }, (_, n) => join(ROOT, `events-${n}`))

type Damage = (fs: FaultFileSystem, dir: string) => void

const beside = (log: string, suffix: string): string => log.replace(/log$/, suffix)

/** What a partition may have besides a recovery point that lags. */
export const DAMAGES = {
  'a torn end': (fs, dir) => {
    const log = nth(logsOf(dir, fs), -1)
    replaceFile(fs, log, fs.readFile(log, Infinity).subarray(0, -5))
  },
  'a wrong checksum': (fs, dir) => flip(nth(storedBatches(dir, fs), -2), 70, 0, fs),
  'a lost end': (fs, dir) => {
    const { path, position, offset } = nth(storedBatches(dir, fs), -1)
    replaceFile(fs, path, fs.readFile(path, Infinity).subarray(0, position))
    setPoint(fs, dir, offset + 1n)
  },
  'no indexes': (fs, dir) => {
    for (const name of fs.list(dir)) if (name.endsWith('index')) fs.remove(join(dir, name))
  },
  'a wrong index': (fs, dir) => {
    const log = nth(logsOf(dir, fs), -1)
    replaceFile(fs, beside(log, 'timeindex'), Buffer.alloc(12, 1))
    // Unlike the time index, this one gets a backup after a crash too.
    replaceFile(fs, beside(log, 'txnindex'), Buffer.alloc(34).fill(1, 2))
  },
} satisfies Record<string, Damage>

export function pointsOf(fs: FaultFileSystem): Map<string, bigint> {
  return readOffsetCheckpoint(fs, POINTS)
}

function setPoint(fs: FaultFileSystem, dir: string, offset: bigint): void {
  writeOffsetCheckpoint(fs, POINTS, pointsOf(fs).set(basename(dir), offset))
}

let closed: FaultFileSystem | undefined

/** Each partition has two segments and an aborted transaction. */
export function closedDozen(damages: Record<number, Damage> = {}): FaultFileSystem {
  if (closed === undefined) {
    closed = new FaultFileSystem()
    closed.syncsWholeDisk = true
    for (const [seed, dir] of DIRS.entries())
      writeReplica(dir, { fs: closed, seed, segmentBytes: 1100, batches: 9 })
  }
  const fs = closed.processDeath()
  for (const [n, damage] of Object.entries(damages)) damage(fs, nth(DIRS, Number(n)))
  return fs.processDeath()
}

/**
 * What a killed broker leaves: the recovery points are at the active segments, whose indexes are
 * preallocated and whose batches are only in the page cache.
 */
export function killedDozen(damages: Record<number, Damage> = {}): FaultFileSystem {
  const fs = closedDozen()
  fs.remove(CLEAN_MARKER)
  for (const dir of DIRS) {
    const log = nth(logsOf(dir, fs), -1)
    setPoint(fs, dir, BigInt(basename(log, '.log')))
    fs.remove(
      join(
        dir,
        nth(
          fs.list(dir).filter((name) => name.endsWith('.snapshot')),
          -1,
        ),
      ),
    )
    for (const suffix of ['index', 'timeindex'])
      replaceFile(fs, beside(log, suffix), Buffer.alloc(0), 1200)
  }
  for (const [n, damage] of Object.entries(damages)) damage(fs, nth(DIRS, Number(n)))
  const killed = fs.processDeath()
  for (const dir of DIRS.filter((_, n) => damages[n] === undefined)) {
    const log = nth(logsOf(dir, killed), -1)
    const [bytes, file] = [killed.readFile(log, Infinity), killed.open(log, 'read-write')]
    file.truncate(0)
    file.sync()
    file.write(bytes, 0)
    file.close()
  }
  return killed
}

/** Gives up the locks that a power loss has left, because their owner is this process. */
export function rebooted(fs: FaultFileSystem, dirs = DIRS): FaultFileSystem {
  fs.remove(join(ROOT, '.lock'))
  for (const lock of dirs.map((dir) => join(dir, '.lock')))
    if (fs.exists(lock)) replaceFile(fs, lock, Buffer.alloc(0))
  return fs
}

import { workerData } from 'node:worker_threads'
import { wallClockMs } from '../../base/platform/timers.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { writeSnapshot } from './write-snapshot.ts'

export interface SnapshotOrder {
  readonly root: string
  readonly offset: bigint
}

// Entry of the thread that writes one snapshot, and ends.
const { root, offset } = workerData as SnapshotOrder
writeSnapshot(diskFileSystem, root, offset, BigInt(wallClockMs()))

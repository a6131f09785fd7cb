/**
 * The entry point of a worker thread that writes one snapshot of the metadata log, and then exits.
 * server/metadata/snapshots.ts starts it.
 */
import { workerData } from 'node:worker_threads'
import { wallClockMs } from '../../base/platform/timers.ts'
import { diskFileSystem } from '../../storage/index.ts'
import { writeSnapshot } from './write-snapshot.ts'

export interface SnapshotWorkerData {
  readonly logDir: string
  /** The offset at which the snapshot ends, exclusive. */
  readonly offset: bigint
}

const { logDir, offset } = workerData as SnapshotWorkerData
writeSnapshot(diskFileSystem, logDir, offset, BigInt(wallClockMs()))

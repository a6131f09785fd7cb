import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { diskFileSystem, updateCheckpoint } from '../../../src/storage/index.ts'
import { nth, storedBatches } from './written-replicas.ts'

/**
 * Makes a closed partition of a log directory look as after a power cut in its last append. The
 * high watermark stays, because Kafka stores it without syncing the log.
 */
export function tearLastBatch(dir: string): void {
  const { path, position, size } = nth(storedBatches(dir), -1)
  truncateSync(path, position + (size >> 1))
  const snapshots = readdirSync(dir).filter((name) => name.endsWith('.snapshot'))
  rmSync(join(dir, nth(snapshots.sort(), -1)))
  const points = join(dirname(dir), 'recovery-point-offset-checkpoint')
  updateCheckpoint(diskFileSystem, points, basename(dir), () => BigInt(basename(path, '.log')))
  rmSync(join(dirname(dir), '.kafka_cleanshutdown'), { force: true })
}

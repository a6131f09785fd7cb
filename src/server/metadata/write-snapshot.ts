import { strict as assert } from 'node:assert'
import { join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { snapshotBatches } from '../../kafka/internal-topics/metadata/kraft-control.ts'
import {
  METADATA_DIR_NAME,
  type MetadataLog,
  readMetadataLog,
} from '../../kafka/internal-topics/metadata/metadata-log.ts'
import { encodeMetadataRecord } from '../../kafka/internal-topics/metadata/record-version.ts'
import { metadataLevel } from '../../kafka/internal-topics/metadata/releases.ts'
import { snapshotsIn } from '../../kafka/internal-topics/metadata/snapshot-files.ts'
import { snapshotRecords } from '../../kafka/internal-topics/metadata/snapshot-records.ts'
import {
  type FileSystem,
  KRAFT_SNAPSHOT_SUFFIX,
  kraftSnapshotFileName,
  PART_SUFFIX,
} from '../../storage/index.ts'
import { groupIntoBatches } from './write-batches.ts'

/**
 * The number of snapshots that are kept. If the newest is damaged, the previous one and the log
 * after it still hold everything.
 */
export const KEPT_SNAPSHOTS = 2

/**
 * Durably writes a snapshot of the metadata log in a log directory, and removes all but the last
 * two snapshots. It reads the files and not an open `Log`, so the log may be appended to meanwhile.
 * A crash leaves either the whole snapshot, or a `.part` file that is never read.
 *
 * Kafka: image/publisher/SnapshotEmitter.java, snapshot/FileRawSnapshotWriter.java
 * @param offset the exclusive end of the snapshot, which must be a segment's base offset outside
 * any transaction
 * @param now the time in milliseconds since 1970
 * @throws StorageIoError, and the errors of {@link readMetadataLog}
 */
export function writeSnapshot(fs: FileSystem, logDir: string, offset: bigint, now: bigint): void {
  const log = readMetadataLog(fs, logDir, { before: offset })
  assert(log?.endOffset === offset, `the metadata log has a segment that ends at offset ${offset}`)
  assert(!log.hasOpenTransaction, 'a snapshot does not end inside a transaction')
  const { dir, lastEpoch: epoch } = log
  const path = join(dir, kraftSnapshotFileName(offset, epoch))
  const part = join(dir, kraftSnapshotFileName(offset, epoch, PART_SUFFIX))
  removePartialSnapshots(fs, logDir)
  closeAfter(fs.open(part, 'create-new'), (file) => {
    let position = 0
    const groups = groupIntoBatches(valuesOf(log))
    for (const batch of snapshotBatches({ epoch, timestamp: now }, groups, log.snapshotStart)) {
      file.write(batch, position)
      position += batch.length
    }
    file.sync()
  })
  fs.rename(part, path)
  fs.syncDirectory(dir)
  for (const old of snapshotsIn(fs, dir).slice(0, -KEPT_SNAPSHOTS)) fs.remove(old.file)
}

/** Removes the `.part` files of unfinished snapshots. */
export function removePartialSnapshots(fs: FileSystem, logDir: string): void {
  const dir = join(logDir, METADATA_DIR_NAME)
  for (const name of fs.list(dir)) {
    if (name.endsWith(KRAFT_SNAPSHOT_SUFFIX + PART_SUFFIX)) fs.remove(join(dir, name))
  }
}

function* valuesOf({ state }: MetadataLog): Generator<Buffer, void, void> {
  const level = metadataLevel(state.features)
  for (const record of snapshotRecords(state)) yield encodeMetadataRecord(record, level)
}

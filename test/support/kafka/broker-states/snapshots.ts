import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { walkMetadataFile } from '../../../../src/kafka/internal-topics/metadata/walk-metadata-file.ts'
import { metadataBatch } from '../../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { LOG_OVERHEAD_BYTES, SIZE_POSITION } from '../../../../src/records/layout.ts'
import { diskFileSystem, kraftSnapshotFileName } from '../../../../src/storage/index.ts'
import {
  type BrokerState,
  METADATA,
  type Change,
  all,
  write,
  nul,
  metadataLog,
  yes,
  no,
} from './changes.ts'

/** Gives the metadata log a snapshot of its first records. */
export const snapshot =
  (change: (bytes: Buffer) => Buffer = (bytes) => bytes): Change =>
  (logDir) => {
    const place = { epoch: 1, timestamp: 0n }
    const other = readFileSync(join(logDir, 'bootstrap.checkpoint'))
    const header = other.subarray(0, LOG_OVERHEAD_BYTES + other.readInt32BE(SIZE_POSITION))
    const batches: Buffer[] = [header]
    let offset = 0n
    walkMetadataFile(diskFileSystem, join(logDir, metadataLog), 0n, (batch) => {
      if (offset >= SNAPSHOT_FROM) return
      offset = batch.lastOffset + 1n
      const values = [...batch.records()].flatMap(({ value }) =>
        batch.isControl || value === null || OF_TRANSACTIONS.includes(value.readUInt8(1))
          ? []
          : [Buffer.from(value)],
      )
      if (values.length > 0) {
        batches.push(metadataBatch({ ...place, baseOffset: batch.baseOffset }, values))
      }
    })
    const name = kraftSnapshotFileName(offset, 1)
    writeFileSync(join(logDir, METADATA, name), change(Buffer.concat(batches)))
  }
const SNAPSHOT_FROM = 60n
/** Types of the metadata records around others that belong together: a snapshot has none. */
const OF_TRANSACTIONS = [23, 24, 25]

export const SNAPSHOTS: readonly BrokerState[] = [
  yes('a snapshot of the metadata log without its last batch', snapshot()),
  yes(
    'a snapshot of the metadata log that is cut within a batch',
    snapshot((bytes) => bytes.subarray(0, bytes.length - 5)),
  ),
  no(
    'a snapshot of the metadata log that is cut in its first batch',
    snapshot((bytes) => bytes.subarray(0, 70)),
  ),
  no(
    'a snapshot of the metadata log with a flipped bit',
    snapshot((bytes) => {
      const changed = Buffer.from(bytes)
      changed.writeUInt8(changed.readUInt8(bytes.length - 9) ^ 1, bytes.length - 9)
      return changed
    }),
  ),
  no(
    'a snapshot of the metadata log with zeros after it',
    snapshot((bytes) => Buffer.concat([bytes, nul(100)])),
  ),
  no(
    'an empty snapshot of the metadata log',
    snapshot(() => nul(0)),
  ),
  no(
    'a snapshot of the metadata log of NULs',
    snapshot((bytes) => nul(bytes.length)),
  ),
  yes(
    'a snapshot of NULs before the newest',
    all(snapshot(), write(`${METADATA}/00000000000000000009-0000000001.checkpoint`, nul(50))),
  ),
  yes(
    'a snapshot that was being written',
    write(`${METADATA}/00000000000000000009-0000000001.checkpoint.part`, nul(50)),
  ),
  yes(
    'a copy of a snapshot with more in its name',
    all(
      snapshot(),
      write(`${METADATA}/00000000000000000009-0000000001 (copy).checkpoint`, nul(50)),
    ),
  ),
  no('a snapshot with few digits', write(`${METADATA}/9-1.checkpoint`, nul(50))),
  no('a snapshot with a word for its name', write(`${METADATA}/backup.checkpoint`, '')),
  no('the rest of a snapshot with a word for its name', write(`${METADATA}/x.checkpoint.part`, '')),
]

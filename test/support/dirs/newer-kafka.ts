import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32c } from '../../../src/base/bytes/checksum.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { metadataRecordName } from '../../../src/kafka/protocol/metadata-record.ts'
import type { Batch } from '../../../src/records/batch.ts'
import { batchesIn } from '../../../src/records/batches.ts'

/** Makes log directories look as if a later Kafka had written them. No size changes, so the indexes stay right. */

const NEWER_LEVEL = 99

/** Lets a function change the bytes of each batch in the segments and snapshots of a directory, and renews the checksums. */
export function editBatches(dir: string, edit: (batch: Batch) => void): void {
  for (const name of readdirSync(dir).filter((each) => /\.(log|checkpoint)$/.test(each))) {
    const bytes = readFileSync(join(dir, name))
    for (const batch of batchesIn(bytes)) {
      edit(batch)
      batch.buffer.writeUInt32BE(crc32c(batch.buffer.subarray(21)) >>> 0, 17)
    }
    writeFileSync(join(dir, name), bytes)
  }
}

/** The same for the value of each metadata record. The one that sets metadata.version has that name as its type. */
export function editMetadata(logDir: string, edit: (type: string, value: Buffer) => void): void {
  editBatches(join(logDir, METADATA_DIR_NAME), (batch) => {
    for (const { value } of batch.isControl ? [] : batch.records()) {
      if (value === null) continue
      const name = metadataRecordName(value) ?? ''
      const isLevel = name === 'FeatureLevelRecord' && value.includes('metadata.version')
      edit(isLevel ? 'metadata.version' : name, value)
    }
  })
}

export function raiseMetadataVersion(logDir: string): void {
  editMetadata(logDir, (type, value) => {
    if (type === 'metadata.version') value.writeInt16BE(NEWER_LEVEL, value.length - 3)
  })
}

/** The ways in which the value of a metadata record can be unknown. */
const UNKNOWN_RECORDS = {
  /** With other fields than the known versions. */
  version: (value: Buffer) => value.fill(9, 2, 3).fill(0x7f, 3),
  type: (value: Buffer) => value.fill(120, 1, 2),
  frame: (value: Buffer) => value.fill(2, 0, 1),
}

export function makeUnknown(logDir: string, type: string, way: keyof typeof UNKNOWN_RECORDS): void {
  editMetadata(logDir, (each, value) => {
    if (each === type) UNKNOWN_RECORDS[way](value)
  })
}

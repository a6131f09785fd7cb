import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { walkMetadataFile } from '../../../../src/internal-topics/metadata/file.ts'
import { readMetadataRecord } from '../../../../src/protocol/metadata-record.ts'
import type { Batch } from '../../../../src/records/batch.ts'
import { diskFileSystem } from '../../../../src/storage/index.ts'
import {
  all,
  type BrokerState,
  type Change,
  METADATA,
  metadataLog,
  no,
  remove,
  SMALL,
  yes,
} from './changes.ts'
import { snapshot } from './snapshots.ts'

/** Takes the first batch with a record of a type out of the metadata log: its offsets are missing then. */
export const without =
  (type: string): Change =>
  (root) => {
    const path = join(root, metadataLog)
    const bytes = readFileSync(path)
    let position = 0
    let rest: Buffer | undefined
    walkMetadataFile(diskFileSystem, path, 0n, (batch) => {
      const end = position + batch.sizeInBytes
      if (rest === undefined && typesIn(batch).includes(type)) {
        rest = Buffer.concat([bytes.subarray(0, position), bytes.subarray(end)])
      }
      position = end
    })
    if (rest === undefined) throw new Error(`no batch has a ${type}`)
    writeFileSync(path, rest)
  }

function typesIn(batch: Batch): readonly string[] {
  if (batch.isControl) return ['control']
  return Array.from(batch.records(), ({ value }) =>
    value === null ? '' : readMetadataRecord(value).type,
  )
}

/** A broker does not look for missing offsets, but at what it can apply. */
export const METADATA_LOGS: readonly BrokerState[] = [
  yes('no metadata log', remove(METADATA)),
  yes('a partition without its directory', remove(SMALL)),
  yes('a metadata log without its first batch', without('control')),
  yes('a metadata log without a batch of producer ids', without('ProducerIdsRecord')),
  yes('a metadata log without the change of a broker', without('BrokerRegistrationChangeRecord')),
  no('a metadata log without its version', without('FeatureLevelRecord')),
  no('a metadata log without the registration of its broker', without('RegisterBrokerRecord')),
  no('a metadata log without a topic that changes later', without('TopicRecord')),
  yes(
    'a metadata log without a batch that its snapshot holds',
    all(snapshot(), without('RegisterBrokerRecord')),
  ),
]

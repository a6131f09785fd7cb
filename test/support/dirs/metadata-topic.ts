import { appendFileSync, existsSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { walkMetadataFile } from '../../../src/kafka/internal-topics/metadata/walk-metadata-file.ts'
import { metadataBatch } from '../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import type { MetadataRecord } from '../../../src/kafka/protocol/messages/metadata-records.ts'
import { writeMetadataRecord } from '../../../src/kafka/protocol/metadata-record.ts'
import { readMetadataRecord } from '../one-record.ts'
import { diskFileSystem, logFileName, snapshotFileName } from '../../../src/storage/index.ts'

type VersionedRecord = MetadataRecord & { readonly version: number }

/** Appends to the metadata log of a stopped node. */
export function appendRecords(logDir: string, records: readonly VersionedRecord[]): void {
  const dir = join(logDir, METADATA_DIR_NAME)
  const log = join(dir, logFileName(0n))
  let place = { baseOffset: 0n, epoch: 0, timestamp: 0n }
  walkMetadataFile(diskFileSystem, log, 0n, (batch) => {
    const { lastOffset, partitionLeaderEpoch: epoch, maxTimestamp: timestamp } = batch
    place = { baseOffset: lastOffset + 1n, epoch, timestamp }
  })
  const values = records.map((each) => Buffer.from(writeMetadataRecord(each, each.version)))
  appendFileSync(log, metadataBatch(place, values))
  const end = place.baseOffset + BigInt(values.length)
  const snapshot = join(dir, snapshotFileName(place.baseOffset))
  if (existsSync(snapshot)) renameSync(snapshot, join(dir, snapshotFileName(end)))
}

/** Appends to the metadata log of a stopped node: the records that `copyOf` makes of others. */
export function appendCopies(
  logDir: string,
  copyOf: (record: MetadataRecord) => MetadataRecord | undefined,
): void {
  const copies: VersionedRecord[] = []
  walkMetadataFile(
    diskFileSystem,
    join(logDir, METADATA_DIR_NAME, logFileName(0n)),
    0n,
    (batch) => {
      for (const { value } of batch.isControl ? [] : batch.records()) {
        const { version, ...record } = readMetadataRecord(value ?? Buffer.alloc(0))
        const copy = copyOf(record)
        if (copy !== undefined) copies.push({ ...copy, version })
      }
    },
  )
  appendRecords(logDir, copies)
}

/** Lets the metadata log of a log directory that was closed in order have a topic with the partitions of another. */
export function copyTopicInMetadata(
  logDir: string,
  from: string,
  to: { readonly name: string; readonly topicId: string },
): void {
  const { name, topicId } = to
  let fromId: string | undefined
  appendCopies(logDir, ({ type, value }) => {
    if (type === 'TopicRecord' && value.name === from) {
      fromId = value.topicId
      return { type, value: { ...value, name, topicId } }
    }
    return type === 'PartitionRecord' && value.topicId === fromId
      ? { type, value: { ...value, topicId } }
      : undefined
  })
}

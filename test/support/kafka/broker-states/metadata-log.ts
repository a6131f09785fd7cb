import { appendFileSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { walkMetadataFile } from '../../../../src/kafka/internal-topics/metadata/walk-metadata-file.ts'
import { writeMetadataRecord } from '../../../../src/kafka/protocol/metadata-record.ts'
import { readMetadataRecord } from '../../one-record.ts'
import type { Batch } from '../../../../src/records/batch.ts'
import { diskFileSystem, logFileName, segmentBases } from '../../../../src/storage/index.ts'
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
import { metadataBatch } from '../../../../src/kafka/internal-topics/metadata/kraft-control.ts'
import { readMetadataLog } from '../../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import type { MetadataRecord } from '../../../../src/kafka/protocol/messages/metadata-records.ts'

/** Takes the first batch with a record of a type out of the metadata log: its offsets are missing then. */
export const without =
  (type: string): Change =>
  (logDir) => {
    const path = join(logDir, metadataLog)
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

/** Appends one batch to the metadata log, in its last epoch unless another is given. */
export const appended =
  (records: readonly MetadataRecord[], epoch?: number): Change =>
  (logDir) => {
    const log = readMetadataLog(diskFileSystem, logDir)
    if (log === undefined) throw new Error(`${logDir} has no metadata log`)
    const place = {
      baseOffset: log.endOffset,
      epoch: epoch ?? log.lastEpoch,
      timestamp: log.snapshotStart.lastTimestamp ?? 0n,
    }
    const values = records.map((record) =>
      writeMetadataRecord(record, record.type === 'PartitionRecord' ? 1 : 0),
    )
    const active = logFileName(segmentBases(diskFileSystem, log.dir).at(-1) ?? 0n)
    appendFileSync(join(log.dir, active), metadataBatch(place, values))
  }

export const NEW_ID = 'bmV3LXRvcGljLWlkLTAwMA'
export const topicRecord = (name: string): MetadataRecord => ({
  type: 'TopicRecord',
  value: { name, topicId: NEW_ID },
})
export const config = (
  name: string,
  value: string,
  resourceName = 'keyed',
  resourceType = 2,
): Change =>
  appended([{ type: 'ConfigRecord', value: { resourceType, resourceName, name, value } }])
const BEGIN: MetadataRecord = { type: 'BeginTransactionRecord', value: { name: null } }
const END: MetadataRecord = { type: 'EndTransactionRecord', value: {} }
export const partitionRecord = (directories: readonly string[]): MetadataRecord => ({
  type: 'PartitionRecord',
  value: {
    ...{ topicId: NEW_ID, partitionId: 0, replicas: [1], isr: [1], leader: 1, directories },
    ...{ leaderEpoch: 0, partitionEpoch: 0, leaderRecoveryState: 0, addingReplicas: [] },
    ...{ removingReplicas: [], eligibleLeaderReplicas: null, lastKnownElr: null },
  },
})

/** Intact batches with records that Kafka may refuse. */
export const METADATA_RECORDS: readonly BrokerState[] = [
  no('metadata with a second topic of one name', appended([topicRecord('keyed')])),
  no('metadata with that topic in a transaction', appended([BEGIN, topicRecord('keyed'), END])),
  no(
    'metadata with two directories for a replica',
    appended([topicRecord('new'), partitionRecord([NEW_ID, NEW_ID])]),
  ),
  no('metadata with nested transactions', appended([BEGIN, BEGIN, END])),
  no('metadata with the end of no transaction', appended([END])),
  yes('metadata with an open transaction', appended([BEGIN])),
  no(
    'metadata with the removal of an unknown ACL',
    appended([{ type: 'RemoveAccessControlEntryRecord', value: { id: NEW_ID } }]),
  ),
  no(
    'metadata with the removal of an unknown user',
    appended([{ type: 'RemoveUserScramCredentialRecord', value: { name: 'u', mechanism: 1 } }]),
  ),
  no(
    'metadata with the removal of an unknown broker',
    appended([{ type: 'UnregisterBrokerRecord', value: { brokerId: 7, brokerEpoch: 1n } }]),
  ),
  no(
    'metadata with producer ids that fall',
    appended([
      { type: 'ProducerIdsRecord', value: { brokerId: 1, brokerEpoch: 1n, nextProducerId: 5n } },
    ]),
  ),
  no('metadata with a small segment.bytes', config('segment.bytes', '10000')),
  no('metadata with a word for retention.ms', config('retention.ms', 'long')),
  no('metadata with an unknown cleanup.policy', config('cleanup.policy', 'never')),
  yes('metadata with a config that Kafka has dropped', config('message.format.version', '2.8')),
  yes('metadata with a bad config of no topic', config('segment.bytes', '10000', 'absent')),
  yes('metadata with a small log.segment.bytes', config('log.segment.bytes', '10000', '', 4)),
  yes(
    'metadata with compaction lags that contradict each other',
    all(config('min.compaction.lag.ms', '9'), config('max.compaction.lag.ms', '5')),
  ),
]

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

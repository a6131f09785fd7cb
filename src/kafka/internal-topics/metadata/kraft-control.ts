import { zeroedBuffer } from '../../../base/platform/allocation.ts'
import type { Batch } from '../../../records/batch.ts'
import { BatchBuilder } from '../../../records/batch-builder.ts'
import type { LogRecord } from '../../../records/record.ts'
import { readControlRecordType } from '../../../records/control-record.ts'
import type { Place } from '../../../base/errors.ts'
import {
  LEADER_CHANGE_MESSAGE,
  type LeaderChangeMessage,
} from '../../protocol/messages/leader-change-message.ts'
import { KRAFT_VERSION_RECORD } from '../../protocol/messages/kraft-version-record.ts'
import { type Voter, VOTERS_RECORD } from '../../protocol/messages/voters-record.ts'
import { ProtocolReader } from '../../protocol/reader.ts'
import { ProtocolWriter } from '../../protocol/writer.ts'
import { ZERO_UUID } from '../../../base/bytes/uuid.ts'

/**
 * The types of the control records in the metadata log and its snapshots. The key is an int16
 * version 0 and an int16 type. The value is the type's message in version 0, which every Kafka up
 * to 4.1 writes.
 *
 *    2 LEADER_CHANGE     the first record of each epoch
 *    3 SNAPSHOT_HEADER   the first record of a snapshot
 *    4 SNAPSHOT_FOOTER   the last record of a snapshot
 *    5 KRAFT_VERSION     with version 1, the log names the voters
 *    6 KRAFT_VOTERS      the voters
 *
 * Kafka: common/record/ControlRecordUtils.java, ControlRecordType.java
 */
const TYPE = {
  leaderChange: 2,
  snapshotHeader: 3,
  snapshotFooter: 4,
  kraftVersion: 5,
  voters: 6,
} as const
const MESSAGE_VERSION = 0

/** The facts about the quorum that a control record can carry. */
export interface KraftControl {
  readonly kraftVersion?: number
  /** The node ids of the voters. */
  readonly voters?: readonly number[]
  /**
   * The encoded value of a KRAFT_VOTERS record, which also has the voters' directories and
   * addresses.
   */
  readonly votersValue?: Buffer
}

/**
 * Reads the facts about the quorum from a control record. Returns an empty object for a type that
 * has none, such as a snapshot's header.
 */
export function readKraftControl(record: LogRecord, place: Place): KraftControl {
  const { value } = record
  if (value === null) return {}
  const reader = new ProtocolReader(value)
  switch (readControlRecordType(record.key, place)) {
    case 'LEADER_CHANGE':
      return {
        voters: LEADER_CHANGE_MESSAGE.read(reader, MESSAGE_VERSION).voters.map(
          ({ voterId }) => voterId,
        ),
      }
    case 'KRAFT_VERSION':
      return { kraftVersion: KRAFT_VERSION_RECORD.read(reader, MESSAGE_VERSION).kRaftVersion }
    case 'KRAFT_VOTERS':
      return {
        voters: VOTERS_RECORD.read(reader, MESSAGE_VERSION).voters.map(({ voterId }) => voterId),
        votersValue: Buffer.from(value),
      }
    default:
      return {}
  }
}

/** Whether a batch is the first one of a snapshot. */
export function isSnapshotHeader(batch: Batch): boolean {
  return beginsWith(batch, 'SNAPSHOT_HEADER')
}

/** Whether a batch is the last one of a snapshot. */
export function isSnapshotFooter(batch: Batch): boolean {
  return beginsWith(batch, 'SNAPSHOT_FOOTER')
}

function beginsWith(batch: Batch, type: 'SNAPSHOT_HEADER' | 'SNAPSHOT_FOOTER'): boolean {
  if (!batch.isControl) return false
  const [record] = batch.records()
  return record !== undefined && readControlRecordType(record.key, batch.place) === type
}

/** The header fields of a metadata batch that is to be written. */
export interface MetadataBatchHeader {
  readonly baseOffset: bigint
  readonly epoch: number
  /** The timestamp of all its records, in milliseconds since 1970. */
  readonly timestamp: bigint
}

function controlBatch(
  place: MetadataBatchHeader,
  records: readonly (readonly [type: number, value: Buffer])[],
): Buffer {
  const keyed = records.map(([type, value]) => {
    const key = zeroedBuffer(4)
    key.writeInt16BE(type, 2)
    return { key, value }
  })
  return batchOf(place, keyed, true)
}

/** Encodes a batch of metadata records, as KRaft's accumulator does. */
export function metadataBatch(place: MetadataBatchHeader, values: readonly Buffer[]): Buffer {
  return batchOf(
    place,
    values.map((value) => ({ key: null, value })),
    false,
  )
}

function batchOf(
  { baseOffset, epoch, timestamp }: MetadataBatchHeader,
  records: readonly { readonly key: Buffer | null; readonly value: Buffer }[],
  isControl: boolean,
): Buffer {
  const builder = new BatchBuilder({ baseOffset, partitionLeaderEpoch: epoch, isControl })
  for (const record of records) builder.append(timestamp, record)
  const batch = builder.build()
  if (batch === undefined) throw new Error('a batch of metadata has no record')
  return batch
}

/** Encodes the batch with which the only voter of a quorum begins its epoch. */
export function leaderChangeBatch(place: MetadataBatchHeader, leaderId: number): Buffer {
  const voters = [{ voterId: leaderId, voterDirectoryId: ZERO_UUID }]
  const message: LeaderChangeMessage = { version: 0, leaderId, voters, grantingVoters: voters }
  const writer = new ProtocolWriter()
  LEADER_CHANGE_MESSAGE.write(writer, message, MESSAGE_VERSION)
  return controlBatch(place, [[TYPE.leaderChange, Buffer.from(writer.view())]])
}

/** Encodes the batch that makes one node the only voter of a dynamic quorum. */
export function onlyVoterBatch(
  place: MetadataBatchHeader,
  voter: Omit<Voter, 'kRaftVersionFeature'>,
): Buffer {
  const kRaftVersionFeature = { minSupportedVersion: 0, maxSupportedVersion: 1 }
  const writer = new ProtocolWriter()
  VOTERS_RECORD.write(
    writer,
    { version: 0, voters: [{ ...voter, kRaftVersionFeature }] },
    MESSAGE_VERSION,
  )
  return controlBatch(place, [[TYPE.voters, Buffer.from(writer.view())]])
}

/** The contents of a snapshot's first batch. */
export interface SnapshotStart {
  /** The timestamp of the last record that the snapshot covers. The default is 0. */
  readonly lastTimestamp?: bigint
  /** The KRaft version and the voters, which a snapshot names from kraft.version 1 on. */
  readonly quorum?: Required<Pick<KraftControl, 'kraftVersion' | 'votersValue'>> | undefined
}

/**
 * Encodes the batches of a snapshot: the header, one batch for each group of records, and the
 * footer.
 *
 * Kafka: snapshot/RecordsSnapshotWriter.java
 */
export function* snapshotBatches(
  place: Omit<MetadataBatchHeader, 'baseOffset'>,
  groups: Iterable<readonly Buffer[]>,
  { lastTimestamp = 0n, quorum }: SnapshotStart = {},
): Generator<Buffer, void, void> {
  const header = zeroedBuffer(11) // version 0, lastContainedLogTimestamp, no tags
  header.writeBigInt64BE(lastTimestamp, 2)
  const first: [number, Buffer][] = [[TYPE.snapshotHeader, header]]
  if (quorum !== undefined) {
    const writer = new ProtocolWriter()
    KRAFT_VERSION_RECORD.write(
      writer,
      { version: 0, kRaftVersion: quorum.kraftVersion },
      MESSAGE_VERSION,
    )
    first.push([TYPE.kraftVersion, Buffer.from(writer.view())], [TYPE.voters, quorum.votersValue])
  }
  yield controlBatch({ ...place, baseOffset: 0n }, first)
  let baseOffset = BigInt(first.length)
  for (const values of groups) {
    yield metadataBatch({ ...place, baseOffset }, values)
    baseOffset += BigInt(values.length)
  }
  const footer = zeroedBuffer(3) // version 0, no tags
  yield controlBatch({ ...place, baseOffset }, [[TYPE.snapshotFooter, footer]])
}

/** Encodes a whole snapshot whose records fit into one batch. */
export function snapshotBytes(
  place: Omit<MetadataBatchHeader, 'baseOffset'>,
  values: readonly Buffer[],
): Buffer {
  return Buffer.concat([...snapshotBatches(place, [values])])
}

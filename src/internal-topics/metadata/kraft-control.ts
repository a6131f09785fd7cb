import { zeroedBuffer } from '../../base/platform/allocation.ts'
import type { Batch } from '../../records/batch.ts'
import { BatchBuilder } from '../../records/batch-builder.ts'
import type { LogRecord } from '../../records/record.ts'
import { readControlRecordType } from '../../records/control-record.ts'
import type { Place } from '../../base/errors.ts'
import {
  LEADER_CHANGE_MESSAGE,
  type LeaderChangeMessage,
} from '../../protocol/messages/leader-change-message.ts'
import { KRAFT_VERSION_RECORD } from '../../protocol/messages/kraft-version-record.ts'
import { type Voter, VOTERS_RECORD } from '../../protocol/messages/voters-record.ts'
import { ProtocolReader } from '../../protocol/reader.ts'
import { ProtocolWriter } from '../../protocol/writer.ts'
import { ZERO_UUID } from '../../base/bytes/uuid.ts'

/**
 * Control records of the metadata log and its snapshots: key int16 version 0, int16 type; the value is the message of
 * that type in version 0, which every Kafka up to 4.1 writes.
 *
 *   2 LEADER_CHANGE     first record of each epoch
 *   3 SNAPSHOT_HEADER   first of a snapshot
 *   4 SNAPSHOT_FOOTER   last of a snapshot
 *   5 KRAFT_VERSION     1: the log names the voters
 *   6 KRAFT_VOTERS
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

/** What control records state about the quorum. */
export interface KraftControl {
  readonly kraftVersion?: number
  /** Ids. */
  readonly voters?: readonly number[]
  /** The value of a KRAFT_VOTERS record, which also has their directories and addresses. */
  readonly votersValue?: Buffer
}

/** What a control record states about the quorum; the others are there for readers of the log itself. */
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

/** The place of a batch of metadata. */
export interface BatchPlace {
  readonly baseOffset: bigint
  readonly epoch: number
  /** Milliseconds since 1970, of all its records. */
  readonly timestamp: bigint
}

function controlBatch(
  place: BatchPlace,
  records: readonly (readonly [type: number, value: Buffer])[],
): Buffer {
  const keyed = records.map(([type, value]) => {
    const key = zeroedBuffer(4)
    key.writeInt16BE(type, 2)
    return { key, value }
  })
  return batchOf(place, keyed, true)
}

/** A batch of metadata records, as KRaft's accumulator makes it. */
export function metadataBatch(place: BatchPlace, values: readonly Buffer[]): Buffer {
  return batchOf(
    place,
    values.map((value) => ({ key: null, value })),
    false,
  )
}

function batchOf(
  { baseOffset, epoch, timestamp }: BatchPlace,
  records: readonly { readonly key: Buffer | null; readonly value: Buffer }[],
  isControl: boolean,
): Buffer {
  const builder = new BatchBuilder({ baseOffset, partitionLeaderEpoch: epoch, isControl })
  for (const record of records) builder.append(timestamp, record)
  const batch = builder.build()
  if (batch === undefined) throw new Error('a batch of metadata has no record')
  return batch
}

/** The batch with which the only voter begins its epoch. */
export function leaderChangeBatch(place: BatchPlace, leaderId: number): Buffer {
  const voters = [{ voterId: leaderId, voterDirectoryId: ZERO_UUID }]
  const message: LeaderChangeMessage = { version: 0, leaderId, voters, grantingVoters: voters }
  const writer = new ProtocolWriter()
  LEADER_CHANGE_MESSAGE.write(writer, message, MESSAGE_VERSION)
  return controlBatch(place, [[TYPE.leaderChange, Buffer.from(writer.view())]])
}

/** The batch that makes one node the whole dynamic quorum. */
export function onlyVoterBatch(
  place: BatchPlace,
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

/** What the first batch of a snapshot says. */
export interface SnapshotStart {
  /** Of the last record that the snapshot stands for; 0 by default. */
  readonly lastTimestamp?: bigint
  /** With kraft.version 1 or above, the snapshot names the voters. */
  readonly quorum?: Required<Pick<KraftControl, 'kraftVersion' | 'votersValue'>> | undefined
}

/**
 * The batches of a snapshot: header, a batch for each group of records, footer.
 *
 * Kafka: snapshot/RecordsSnapshotWriter.java
 */
export function* snapshotBatches(
  place: Omit<BatchPlace, 'baseOffset'>,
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

/** The bytes of a snapshot with few records. */
export function snapshotBytes(
  place: Omit<BatchPlace, 'baseOffset'>,
  values: readonly Buffer[],
): Buffer {
  return Buffer.concat([...snapshotBatches(place, [values])])
}

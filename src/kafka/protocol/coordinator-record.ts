import { checkVersion, type MessageShape } from './message-shape.ts'
import type { Message } from './message.ts'
import { GROUP_RECORDS, type GroupRecord } from './messages/group-records.ts'
import { TRANSACTION_LOG_KEY, type TransactionLogKey } from './messages/transaction-log-key.ts'
import {
  TRANSACTION_LOG_VALUE,
  type TransactionLogValue,
} from './messages/transaction-log-value.ts'
import { SHARE_SNAPSHOT_KEY, type ShareSnapshotKey } from './messages/share-snapshot-key.ts'
import { SHARE_SNAPSHOT_VALUE, type ShareSnapshotValue } from './messages/share-snapshot-value.ts'
import { SHARE_UPDATE_KEY } from './messages/share-update-key.ts'
import { SHARE_UPDATE_VALUE, type ShareUpdateValue } from './messages/share-update-value.ts'
import { ProtocolReader } from './reader.ts'
import { ProtocolWriter } from './writer.ts'

/**
 * Records of the coordinators' topics: `__consumer_offsets`, `__transaction_state` and `__share_group_state`.
 *
 *   key     type int16, then the key's message in version 0
 *   value   version int16, then the value's message in that version; a null value deletes what the key names
 *
 * In `__transaction_state` the number before a key is called a version, and is 0 for the one key there is.
 *
 * Kafka: coordinator/common/runtime/CoordinatorRecordSerde.java, coordinator/group/generated/CoordinatorRecordType.java
 */
const KEY_VERSION = 0
/**
 * The initial size of the buffer for one record. Most keys fit into it together with their values.
 */
const RECORD_CAPACITY = 128

/** A record as stored in a topic. */
export interface CoordinatorRecord {
  readonly key: Buffer
  readonly value: Buffer | null
}

interface Codecs {
  readonly name: string
  readonly key: Message<unknown>
  readonly value: Message<unknown>
}

/** The codecs of a topic's records, by the type in front of their keys. */
export type CoordinatorCodecs = ReadonlyMap<number, Codecs>

function codecsOf(
  records: Readonly<Record<string, { readonly key: unknown; readonly value: unknown }>>,
): CoordinatorCodecs {
  return new Map(
    Object.entries(records).map(([name, { key, value }]) => {
      const codecs = { name, key: key as Message<unknown>, value: value as Message<unknown> }
      return [codecs.key.apiKey, codecs]
    }),
  )
}

export const GROUP_CODECS = codecsOf(GROUP_RECORDS)
export const TRANSACTION_CODECS = codecsOf({
  TransactionLog: { key: TRANSACTION_LOG_KEY, value: TRANSACTION_LOG_VALUE },
})
export const SHARE_GROUP_CODECS = codecsOf({
  ShareSnapshot: { key: SHARE_SNAPSHOT_KEY, value: SHARE_SNAPSHOT_VALUE },
  ShareUpdate: { key: SHARE_UPDATE_KEY, value: SHARE_UPDATE_VALUE },
})

/** A message and the version in which it was written. */
export interface VersionedMessage {
  readonly message: MessageShape
  readonly version: number
  readonly value: unknown
}

/** A decoded record of any coordinator. A null value is a tombstone for the key. */
export interface CoordinatorMessages {
  /** The name in front of `Key` and `Value`, such as `OffsetCommit`. */
  readonly type: string
  readonly key: VersionedMessage
  readonly value: VersionedMessage | null
}

/**
 * Decodes a coordinator's record. Returns undefined for an unknown type, which a coordinator skips.
 *
 * @throws MalformedMessageError, UnsupportedVersionError for a value that a newer Kafka wrote
 */
export function readCoordinatorRecord(
  codecs: CoordinatorCodecs,
  record: CoordinatorRecord,
): CoordinatorMessages | undefined {
  const reader = new ProtocolReader(record.key)
  const found = codecs.get(reader.int16())
  if (found === undefined) return undefined
  const key = {
    message: found.key,
    version: KEY_VERSION,
    value: found.key.read(reader, KEY_VERSION),
  }
  if (record.value === null) return { type: found.name, key, value: null }
  const rest = new ProtocolReader(record.value)
  const version = rest.int16()
  const value = found.value.read(rest, version)
  return { type: found.name, key, value: { message: found.value, version, value } }
}

function write(
  codecs: Codecs,
  record: { readonly key: unknown; readonly value: unknown },
  version: number,
): CoordinatorRecord {
  const writer = new ProtocolWriter(RECORD_CAPACITY).int16(codecs.key.apiKey)
  codecs.key.write(writer, record.key, KEY_VERSION)
  if (record.value === null) return { key: writer.view(), value: null }
  const keyBytes = writer.length
  writer.int16(version)
  codecs.value.write(writer, record.value, version)
  const both = writer.view()
  return { key: both.subarray(0, keyBytes), value: both.subarray(keyBytes) }
}

/**
 * Decodes a record of `__consumer_offsets`. Returns undefined for an unknown type, which a
 * coordinator skips.
 */
export function readGroupRecord(record: CoordinatorRecord): GroupRecord | undefined {
  const found = readCoordinatorRecord(GROUP_CODECS, record)
  if (found === undefined) return undefined
  const { type, key, value } = found
  return { type, key: key.value, value: value?.value ?? null } as GroupRecord
}

/**
 * Encodes a record of `__consumer_offsets`.
 *
 * @param version the version of the value, which is ignored if the value is null
 */
export function writeGroupRecord(record: GroupRecord, version: number): CoordinatorRecord {
  const { key, value } = GROUP_RECORDS[record.type]
  const codecs = {
    name: record.type,
    key: key as Message<unknown>,
    value: value as Message<unknown>,
  }
  return write(codecs, record, version)
}

/** A record of `__transaction_state`; a null value removes the transactional id. */
export interface TransactionRecord {
  readonly key: TransactionLogKey
  readonly value: TransactionLogValue | null
}

/** @throws UnsupportedVersionError for a key or value that a newer Kafka wrote */
export function readTransactionRecord(record: CoordinatorRecord): TransactionRecord {
  const found = readCoordinatorRecord(TRANSACTION_CODECS, record)
  if (found === undefined) {
    // An unknown type is a newer version of the key here, for which `checkVersion` throws.
    checkVersion(TRANSACTION_LOG_KEY, record.key.readInt16BE())
    throw new TypeError('the only type of key is known')
  }
  return { key: found.key.value, value: found.value?.value ?? null } as TransactionRecord
}

export function writeTransactionRecord(
  record: TransactionRecord,
  version: number,
): CoordinatorRecord {
  const codecs = {
    name: 'TransactionLog',
    key: TRANSACTION_LOG_KEY as Message<unknown>,
    value: TRANSACTION_LOG_VALUE as Message<unknown>,
  }
  return write(codecs, record, version)
}

/**
 * A record of `__share_group_state`: a snapshot, which alone has a `stateEpoch`, or an update. A
 * null value removes the state.
 */
export interface ShareRecord {
  readonly key: ShareSnapshotKey
  readonly value: ShareSnapshotValue | ShareUpdateValue | null
}

/**
 * Decodes a record of `__share_group_state`. Returns undefined for an unknown type, which a
 * coordinator skips.
 */
export function readShareRecord(record: CoordinatorRecord): ShareRecord | undefined {
  const found = readCoordinatorRecord(SHARE_GROUP_CODECS, record)
  return found && ({ key: found.key.value, value: found.value?.value ?? null } as ShareRecord)
}

export function writeShareRecord(record: ShareRecord): CoordinatorRecord {
  const isSnapshot = record.value === null || 'stateEpoch' in record.value
  const { apiKey } = isSnapshot ? SHARE_SNAPSHOT_KEY : SHARE_UPDATE_KEY
  return write(SHARE_GROUP_CODECS.get(apiKey) as Codecs, record, 0)
}

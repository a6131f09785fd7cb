/**
 * Decodes control records (transaction markers and KRaft's control messages), so that the `dump`
 * command can print their fields.
 */
import { Reader } from '../../base/bytes/reader.ts'
import type { Place } from '../../base/errors.ts'
import {
  readControlRecordType,
  readEndTransactionMarker,
  type ControlRecordType,
} from '../../records/control-record.ts'
import type { LogRecord } from '../../records/record.ts'
import { formatUuid, UUID_BYTES } from '../../base/bytes/uuid.ts'

/**
 * The decoded content of a control record, with Kafka's field names in Kafka's order. The generated
 * codecs are not used, because a dump must also show a record of an unknown version, and must
 * report a short one as an invalid record with its position in the file.
 *
 * Kafka:
 * common/message/{LeaderChangeMessage,SnapshotHeaderRecord,SnapshotFooterRecord,KRaftVersionRecord,VotersRecord}.json
 */
export interface ControlContent {
  readonly type: ControlRecordType
  /** The type number from the record's key. It is present even if the type is unknown. */
  readonly typeId: number
  /** The fields of the record's value, or undefined if the type is unknown. */
  readonly content: Readonly<Record<string, unknown>> | undefined
}

/**
 * Decodes a control record. Throws InvalidRecordError if its key or value is too short. `place`
 * gives the file and position for that error.
 */
export function readControlContent(record: LogRecord, place: Place): ControlContent {
  const type = readControlRecordType(record.key, place)
  const typeId = record.key?.readInt16BE(2) ?? -1
  return { type, typeId, content: contentOf(type, record, place) }
}

function contentOf(
  type: ControlRecordType,
  record: LogRecord,
  place: Place,
): Readonly<Record<string, unknown>> | undefined {
  if (type === 'UNKNOWN') return undefined
  if (type === 'ABORT' || type === 'COMMIT') {
    return { coordinatorEpoch: readEndTransactionMarker(record, place)?.coordinatorEpoch }
  }
  const reader = new Reader(record.value ?? Buffer.alloc(0), place)
  const version = reader.int16()
  switch (type) {
    case 'LEADER_CHANGE':
      return {
        version,
        leaderId: reader.int32(),
        voters: readCompactArray(reader, () => leaderVoter(reader, version)),
        grantingVoters: readCompactArray(reader, () => leaderVoter(reader, version)),
      }
    case 'SNAPSHOT_HEADER':
      return { version, lastContainedLogTimestamp: reader.int64() }
    case 'SNAPSHOT_FOOTER':
      return { version }
    case 'KRAFT_VERSION':
      return { version, kRaftVersion: reader.int16() }
    case 'KRAFT_VOTERS':
      return { version, voters: readCompactArray(reader, () => voter(reader)) }
  }
}

function leaderVoter(reader: Reader, version: number): Record<string, unknown> {
  const voterId = reader.int32()
  const directory = version >= 1 ? { voterDirectoryId: uuid(reader) } : {}
  skipTaggedFields(reader)
  return { voterId, ...directory }
}

function voter(reader: Reader): Record<string, unknown> {
  const result = {
    voterId: reader.int32(),
    voterDirectoryId: uuid(reader),
    endpoints: readCompactArray(reader, () => endpoint(reader)),
    kRaftVersionFeature: feature(reader),
  }
  skipTaggedFields(reader)
  return result
}

function endpoint(reader: Reader): Record<string, unknown> {
  const result = {
    name: readCompactString(reader),
    host: readCompactString(reader),
    port: reader.int16() & 0xffff,
  }
  skipTaggedFields(reader)
  return result
}

function feature(reader: Reader): Record<string, unknown> {
  const result = { minSupportedVersion: reader.int16(), maxSupportedVersion: reader.int16() }
  skipTaggedFields(reader)
  return result
}

/** Reads a compact array: the count plus 1 as an unsigned varint, then the items. */
function readCompactArray<T>(reader: Reader, item: () => T): T[] {
  const count = reader.unsignedVarint() - 1
  if (count > reader.remaining) {
    throw reader.error(
      `the record claims ${count} items, but only ${reader.remaining} bytes remain`,
    )
  }
  return Array.from({ length: Math.max(0, count) }, item)
}

/** Reads a compact string: the length plus 1 as an unsigned varint, then UTF-8. */
function readCompactString(reader: Reader): string {
  return reader.bytes(reader.unsignedVarint() - 1).toString('utf8')
}

function uuid(reader: Reader): string {
  return formatUuid(reader.bytes(UUID_BYTES))
}

function skipTaggedFields(reader: Reader): void {
  for (let left = reader.unsignedVarint(); left > 0; left--) {
    reader.unsignedVarint()
    reader.skip(reader.unsignedVarint())
  }
}

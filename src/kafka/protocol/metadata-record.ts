import { MalformedMessageError } from './malformed-message-error.ts'
import { checkVersion } from './message-shape.ts'
import type { Message } from './message.ts'
import { METADATA_RECORDS, type MetadataRecord } from './messages/metadata-records.ts'
import { REMOTE_LOG_RECORDS } from './messages/remote-log-records.ts'
import type { VersionedMessage } from './coordinator-record.ts'
import { ProtocolReader } from './reader.ts'
import { ProtocolWriter } from './writer.ts'

/**
 * The value of a record in `__cluster_metadata` and its snapshots, and in `__remote_log_metadata`; such records have no key.
 *
 *   frameVersion  unsigned varint   1
 *   type          unsigned varint   the message's apiKey
 *   version       unsigned varint
 *   message       in that version, up to the end
 *
 * Kafka: server/common/serialization/AbstractApiMessageSerde.java
 */
const FRAME_VERSION = 1
/**
 * The initial size of the buffer for one record. It fits a partition's record, which is the most
 * frequent kind.
 */
const RECORD_CAPACITY = 96

/** The codecs of a topic's records, by type. */
export type FramedCodecs = ReadonlyMap<number, Message<unknown>>

function codecsOf(records: Readonly<Record<string, unknown>>): FramedCodecs {
  return new Map(
    Object.values(records).map((each) => {
      const message = each as Message<unknown>
      return [message.apiKey, message]
    }),
  )
}

export const METADATA_CODECS = codecsOf(METADATA_RECORDS)
export const REMOTE_LOG_CODECS = codecsOf(REMOTE_LOG_RECORDS)

/** A metadata record as stored in the log. */
export type VersionedMetadataRecord = MetadataRecord & { readonly version: number }

/** A record of a newer Kafka: its type is unknown, or its version is. */
export interface NewerMetadataRecord {
  readonly type: number
  readonly version: number
  /** The name of the record's type, or undefined if the type is unknown. */
  readonly name: string | undefined
  /** The newest known version of the type, or undefined if the type is unknown. */
  readonly knownVersion: number | undefined
}

/**
 * The result of {@link readAnyMetadataRecord}: the record as far as it is known, and whether a
 * newer Kafka wrote it.
 */
export interface AnyMetadataRecord {
  /** The decoded record, or undefined for an unknown type. */
  readonly record: VersionedMetadataRecord | undefined
  readonly newer: NewerMetadataRecord | undefined
}

/**
 * Decodes the value of a record. Returns undefined for an unknown type.
 *
 * @throws MalformedMessageError, UnsupportedVersionError for an unknown version
 */
export function readFramedRecord(
  codecs: FramedCodecs,
  value: Buffer,
): VersionedMessage | undefined {
  const { reader, version, message } = startOf(value, codecs)
  return message && { message, version, value: message.read(reader, version) }
}

/**
 * Reads a record that a newer Kafka may have written. A version beyond the known ones is read as the newest known one,
 * which succeeds if the versions in between added nothing but tagged fields; those are left out.
 * @throws MalformedMessageError, UnsupportedVersionError for a newer version that added fields without a tag
 */
export function readAnyMetadataRecord(value: Buffer): AnyMetadataRecord {
  const { reader, type, version, message } = startOf(value)
  if (message === undefined) {
    const newer = { type, version, name: undefined, knownVersion: undefined }
    return { record: undefined, newer }
  }
  const knownVersion = message.versions[1]
  if (version <= knownVersion) {
    return { record: readWhole(reader, message, version, version), newer: undefined }
  }
  const newer = { type, version, name: message.name, knownVersion }
  try {
    return { record: readWhole(reader, message, knownVersion, version), newer }
  } catch (error) {
    // `checkVersion` throws a better error, which names the supported versions.
    if (error instanceof MalformedMessageError) checkVersion(message, version)
    throw error
  }
}

/** The name of a record's type, whatever its version; undefined for an unknown type. @throws MalformedMessageError */
export function metadataRecordName(value: Buffer): string | undefined {
  return startOf(value).message?.name
}

function startOf(
  value: Buffer,
  codecs: FramedCodecs = METADATA_CODECS,
): {
  readonly reader: ProtocolReader
  readonly type: number
  readonly version: number
  readonly message: Message<unknown> | undefined
} {
  const reader = new ProtocolReader(value)
  const frameVersion = reader.unsignedVarint()
  if (frameVersion !== FRAME_VERSION) {
    throw reader.error(`a metadata record has frame version ${frameVersion}, not ${FRAME_VERSION}`)
  }
  const type = reader.unsignedVarint()
  const version = reader.unsignedVarint()
  return { reader, type, version, message: codecs.get(type) }
}

/**
 * Reads a message, and checks that no bytes follow it.
 *
 * @param asVersion the version to read it in, whereas `version` is the one that the record declares
 */
function readWhole(
  reader: ProtocolReader,
  message: Message<unknown>,
  asVersion: number,
  version: number,
): VersionedMetadataRecord {
  const record = { type: message.name, value: message.read(reader, asVersion), version }
  if (reader.remaining > 0) {
    throw reader.error(`${reader.remaining} bytes follow the end of a metadata record`)
  }
  return record as VersionedMetadataRecord
}

/**
 * Encodes a metadata record.
 *
 * @param version the message version that the cluster's metadata.version requires
 */
export function writeMetadataRecord(record: MetadataRecord, version: number): Buffer {
  const message = METADATA_RECORDS[record.type] as Message<unknown>
  const writer = new ProtocolWriter(RECORD_CAPACITY)
  writer.unsignedVarint(FRAME_VERSION).unsignedVarint(message.apiKey).unsignedVarint(version)
  message.write(writer, record.value, version)
  return writer.view()
}

import { KafkatsError, UnsupportedVersionError } from '../../base/errors.ts'
import { embeddedMessage } from './groups/replay.ts'
import type { InternalDecoder } from './internal-topics.ts'
import {
  GROUP_CODECS,
  readCoordinatorRecord,
  SHARE_GROUP_CODECS,
  TRANSACTION_CODECS,
  type CoordinatorCodecs,
  type VersionedMessage,
} from '../protocol/coordinator-record.ts'
import { EmbeddedMessage, messageToJson } from '../protocol/message-json.ts'
import type { Message } from '../protocol/message.ts'
import { CONSUMER_PROTOCOL_ASSIGNMENT } from '../protocol/messages/consumer-protocol-assignment.ts'
import { CONSUMER_PROTOCOL_SUBSCRIPTION } from '../protocol/messages/consumer-protocol-subscription.ts'
import {
  GROUP_METADATA_VALUE,
  type GroupMetadataValue,
} from '../protocol/messages/group-metadata-value.ts'
import {
  METADATA_CODECS,
  readFramedRecord,
  REMOTE_LOG_CODECS,
  type FramedCodecs,
} from '../protocol/metadata-record.ts'
import { ProtocolReader } from '../protocol/reader.ts'

/**
 * Decodes the records of Kafka's internal topics to JSON, with the generated codecs.
 *
 * The records come in two layouts. A coordinator's record has an int16 type at the start of its key
 * and an int16 version at the start of its value. A framed record, as in the metadata log, has no
 * key, and its value begins with three varints: the frame version, the type and the version.
 */

type Codecs =
  | { readonly kind: 'coordinator'; readonly codecs: CoordinatorCodecs }
  | { readonly kind: 'framed'; readonly codecs: FramedCodecs }

const DECODERS = {
  offsets: { kind: 'coordinator', codecs: GROUP_CODECS },
  transactions: { kind: 'coordinator', codecs: TRANSACTION_CODECS },
  metadata: { kind: 'framed', codecs: METADATA_CODECS },
  'share-groups': { kind: 'coordinator', codecs: SHARE_GROUP_CODECS },
  'remote-metadata': { kind: 'framed', codecs: REMOTE_LOG_CODECS },
} as const satisfies Readonly<Record<InternalDecoder, Codecs>>

/** The decoded key or value of a record. */
export interface DecodedMessage {
  /**
   * The message's name in Kafka's schema, without the suffix `Key` or `Value`, such as
   * `OffsetCommit` or `TopicRecord`.
   */
  readonly type: string
  /** The number that identifies the type on disk. */
  readonly typeId: number
  readonly version: number
  /** The message as JSON text, as Kafka's converters print it. */
  readonly data: string
  /** The message as the object that its codec returns. */
  readonly value: unknown
}

export type DecodedInternalRecord =
  | {
      readonly kind: 'record'
      /** The key, or undefined for a framed record, which has none. */
      readonly key: DecodedMessage | undefined
      /** The value, or null for a tombstone. */
      readonly value: DecodedMessage | null
    }
  /** The record has a type that only a newer Kafka writes. */
  | { readonly kind: 'unknown'; readonly typeId: number }
  /** The record has an unknown version, or its bytes are not a record of this topic at all. */
  | {
      readonly kind: 'unreadable'
      readonly reason: string
      /**
       * The record's type and version, if the version is too new. Undefined for any other reason.
       */
      readonly newer: { readonly typeId: number; readonly version: number } | undefined
    }

/**
 * Decodes one record. Bad bytes never cause an error: the result is then `unknown` or `unreadable`,
 * so that the caller can print the bytes as they are.
 */
export function decodeInternalRecord(
  decoder: InternalDecoder,
  record: { readonly key: Buffer | null; readonly value: Buffer | null },
): DecodedInternalRecord {
  try {
    const { kind, codecs } = DECODERS[decoder]
    return kind === 'framed'
      ? decodeFramed(codecs, record.value)
      : decodeCoordinator(codecs, record.key, record.value)
  } catch (error) {
    if (!(error instanceof KafkatsError)) throw error
    const isNewer = error instanceof UnsupportedVersionError
    return {
      kind: 'unreadable',
      reason: error.message,
      newer: isNewer ? newerVersion(DECODERS[decoder].kind, record) : undefined,
    }
  }
}

function decodeFramed(codecs: FramedCodecs, value: Buffer | null): DecodedInternalRecord {
  if (value === null)
    return { kind: 'unreadable', reason: 'the record has no value', newer: undefined }
  const found = readFramedRecord(codecs, value)
  if (found === undefined) return { kind: 'unknown', typeId: typeIdOf(value) }
  return { kind: 'record', key: undefined, value: toDecodedMessage(found.message.name, found) }
}

/** Returns the type of a framed record, which is its second varint. */
function typeIdOf(value: Buffer): number {
  return readFrameHeader(value).typeId
}

function readFrameHeader(value: Buffer): { readonly typeId: number; readonly version: number } {
  const reader = new ProtocolReader(value)
  reader.unsignedVarint()
  return { typeId: reader.unsignedVarint(), version: reader.unsignedVarint() }
}

function newerVersion(
  kind: Codecs['kind'],
  { key, value }: { readonly key: Buffer | null; readonly value: Buffer | null },
): { readonly typeId: number; readonly version: number } | undefined {
  if (value === null) return undefined
  if (kind === 'framed') return readFrameHeader(value)
  return key === null ? undefined : { typeId: key.readInt16BE(), version: value.readInt16BE() }
}

function decodeCoordinator(
  codecs: CoordinatorCodecs,
  key: Buffer | null,
  value: Buffer | null,
): DecodedInternalRecord {
  if (key === null) return { kind: 'unreadable', reason: 'the record has no key', newer: undefined }
  const found = readCoordinatorRecord(codecs, { key, value })
  if (found === undefined) return { kind: 'unknown', typeId: key.readInt16BE() }
  return {
    kind: 'record',
    key: toDecodedMessage(found.type, found.key),
    value: found.value && toDecodedMessage(found.type, withConsumerProtocol(found.value)),
  }
}

function toDecodedMessage(
  type: string,
  { message, version, value }: VersionedMessage,
): DecodedMessage {
  const data = messageToJson(message, value, version)
  return { type, typeId: message.apiKey, version, data, value }
}

/**
 * Decodes the subscriptions and assignments in the record of a classic consumer group, which are
 * messages nested in byte fields. Returns any other message unchanged.
 *
 * Kafka: tools/DumpLogSegments.scala, OffsetsMessageParser
 */
function withConsumerProtocol(found: VersionedMessage): VersionedMessage {
  if (found.message !== GROUP_METADATA_VALUE) return found
  const value = found.value as GroupMetadataValue
  if (value.protocolType !== 'consumer') return found
  const members = value.members.map((member) => ({
    ...member,
    subscription: decodeEmbedded(CONSUMER_PROTOCOL_SUBSCRIPTION, member.subscription),
    assignment: decodeEmbedded(CONSUMER_PROTOCOL_ASSIGNMENT, member.assignment),
  }))
  return { ...found, value: { ...value, members } }
}

/** Decodes a nested message, or returns the bytes unchanged if they are not such a message. */
function decodeEmbedded<T>(message: Message<T>, bytes: Buffer): EmbeddedMessage | Buffer {
  const found = embeddedMessage(message, bytes)
  return found === undefined ? bytes : new EmbeddedMessage(message, found.value, found.version)
}

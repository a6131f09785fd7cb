import { isUtf8 } from 'node:buffer'
import { crc32 } from '../../base/bytes/checksum.ts'
import {
  acquireTextBuffer,
  releaseTextBuffer,
  type TextBuffer,
} from '../../base/text/text-buffer.ts'
import { LARGE_BYTES, textPieces } from '../../base/text/text-pieces.ts'
import {
  decodeInternalRecord,
  type DecodedMessage,
  type DecodedInternalRecord,
} from '../../kafka/internal-topics/internal-records.ts'
import type { InternalDecoder } from '../../kafka/internal-topics/internal-topics.ts'
import type { Place } from '../../base/errors.ts'
import type { Batch } from '../../records/batch.ts'
import { batchAt } from '../../records/batches.ts'
import { decompress } from '../../records/compression.ts'
import { LegacyBatch } from '../../records/legacy-message.ts'
import { decrementSequence } from '../../records/sequences.ts'
import type { LogRecord } from '../../records/record.ts'
import type { RemoteLogRecord } from '../../kafka/protocol/messages/remote-log-records.ts'
import type { DumpRules, ProducerSnapshotEntry } from '../../storage/index.ts'
import { TRANSACTION_STATES } from '../../kafka/internal-topics/transaction-states.ts'
import { readControlContent } from '../../operations/dump/control-record.ts'
import type { DumpEntry } from '../../operations/dump/entries.ts'
import type { DumpFormat, DumpFormatOptions } from '../../operations/dump/format.ts'
import type { DumpedBatch } from '../../operations/dump/log.ts'
import type { DumpTarget } from '../../sources/locate/files/dump-target.ts'
import { javaUtf8 } from '../../operations/dump/java-utf8.ts'
import { remoteLogText } from '../remote-log-text.ts'

/**
 * The format of `dump` that matches the standard output of Kafka's kafka-dump-log.sh line for line.
 * By default it follows Kafka 4.1, except for the stray `}` after the crc of a magic 0 or 1 record.
 * With `options.release` it follows that release exactly. Files that Kafka's tool skips, such as
 * checkpoints and `partition.metadata`, are printed in the same style.
 *
 * Kafka: kafka/tools/DumpLogSegments.scala
 */
export const kafkaFormat: DumpFormat = {
  begin(target) {
    return `Dumping ${target.path}\n${startLine(target)}`
  },

  *batch(item, _target, options) {
    const line = batchLine(item)
    if (!options.deep) {
      yield line
      return
    }
    const out = acquireTextBuffer()
    try {
      out.text(line)
      yield* recordLines(out, item, options)
      yield out.view()
    } finally {
      releaseTextBuffer(out)
    }
  },

  entry: (entry, _target, { release }) => entryLine(entry, release),

  tail(bytes, target) {
    return `Found ${bytes} invalid bytes at the end of ${target.name}\n`
  },

  empty(target) {
    return target.kind === 'offset-index' ? `${target.path} is empty.\n` : ''
  },

  unused: () => '',
}

function startLine({ kind, baseOffset, name }: DumpTarget): string {
  if (kind === 'log') return baseOffset === undefined ? '' : `Log starting offset: ${baseOffset}\n`
  if (kind !== 'kraft-snapshot') return ''
  const epoch = /^\d+-(\d+)\./.exec(name)?.[1]
  if (baseOffset === undefined || epoch === undefined) return 'KRaft bootstrap snapshot\n'
  return `Snapshot end offset: ${baseOffset}, epoch: ${BigInt(epoch)}\n`
}

function optional(value: bigint | undefined): string {
  return value === undefined ? 'OptionalLong.empty' : `OptionalLong[${value}]`
}

function batchLine({ batch, position, valid }: DumpedBatch): string {
  const head =
    batch.magic >= 2
      ? `baseOffset: ${batch.baseOffset} lastOffset: ${batch.lastOffset} count: ${batch.count}` +
        ` baseSequence: ${batch.baseSequence} lastSequence: ${batch.lastSequence}` +
        ` producerId: ${batch.producerId} producerEpoch: ${batch.producerEpoch}` +
        ` partitionLeaderEpoch: ${batch.partitionLeaderEpoch} isTransactional: ${batch.isTransactional}` +
        ` isControl: ${batch.isControl} deleteHorizonMs: ${optional(batch.deleteHorizonMs)}`
      : `offset: ${batch.lastOffset}`
  return (
    `${head} position: ${position} ${batch.timestampType}: ${batch.maxTimestamp}` +
    ` size: ${batch.sizeInBytes} magic: ${batch.magic} compresscodec: ${batch.compressionType}` +
    ` crc: ${batch.crc} isvalid: ${valid}\n`
  )
}

/** The number of bytes of lines that are collected before they are yielded. */
const FLUSH_BYTES = 64 * 1024
const NEWLINE = 0x0a

function* recordLines(
  out: TextBuffer,
  { batch, decoded }: DumpedBatch,
  options: DumpFormatOptions,
): Generator<string | Buffer, void, void> {
  const checks = batch instanceof LegacyBatch ? messageChecks(batch) : undefined
  const { isControl } = batch
  const hasMetadata = options.skipsRecordMetadata !== true
  // Without the metadata, Kafka's tool begins a line with the bar only if it prints a key.
  const keyLabel = hasMetadata ? ' key: ' : '| key: '
  const records = batch.records()
  for (let count = 0; ; count++) {
    let record: LogRecord | undefined
    let check: MessageCheck | undefined
    let control = ''
    try {
      record = records.next().value ?? undefined
      if (record === undefined) return
      check = checks?.next().value
      if (isControl) control = controlText(record, batch.place)
    } catch (error) {
      // The text that precedes the damage is printed before the error is thrown.
      yield out.view()
      throw error
    }
    const { key, value } = decoded?.[count] ?? record
    if (hasMetadata) writeRecordMetadata(out, record, batch)
    if (hasMetadata && check !== undefined) {
      const brace = options.release?.hasBraceAfterCrc === true ? '}' : ''
      out.text(` isValid: ${check.isValid} crc: ${check.crc}${brace}`)
    }
    if (isControl) out.text(hasMetadata ? control : '')
    else if (options.printData && options.encodings.decoder !== undefined) {
      out.text(
        decodedText(record, options.encodings.decoder, options.release).replace(
          /^ key: /,
          keyLabel,
        ),
      )
    } else if (options.printData) {
      if (key !== null) {
        out.ascii(keyLabel)
        writeJavaUtf8(out, key)
      }
      if (value !== null) {
        out.ascii(' payload: ')
        writeJavaUtf8(out, value)
      }
    }
    out.byte(NEWLINE)
    if (out.length < FLUSH_BYTES && !out.hasLarge) continue
    yield* out.parts()
    out.clear()
  }
}

function writeRecordMetadata(
  out: TextBuffer,
  record: LogRecord,
  { magic, timestampType }: Batch,
): void {
  const { key, value } = record
  out.ascii('| offset: ')
  out.int64(record.offset)
  out.ascii(' ')
  out.ascii(timestampType)
  out.ascii(': ')
  out.int64(record.timestamp)
  out.ascii(' keySize: ')
  out.number(key?.length ?? -1)
  out.ascii(' valueSize: ')
  out.number(value?.length ?? -1)
  if (magic >= 2) {
    out.ascii(' sequence: ')
    out.number(record.sequence)
    out.ascii(' headerKeys: [')
    for (const [index, header] of record.headers.entries()) {
      if (index > 0) out.ascii(',')
      writeJavaUtf8(out, header.key)
    }
    out.ascii(']')
  }
}

/**
 * Returns the text of a record of an internal topic as the decoders of Kafka's tool print it,
 * including their messages for records that they cannot read.
 */
function decodedText(
  record: LogRecord,
  decoder: InternalDecoder,
  release: DumpRules | undefined,
): string {
  const found = decodeInternalRecord(decoder, record)
  if (found.kind === 'record') {
    const { key, value } = found
    // The records of the metadata log and of `__remote_log_metadata` have no key. They are called
    // framed here, because their value begins with its type and version.
    if (key === undefined) return ` payload: ${value === null ? '' : framedText(value)}`
    const data = value === null ? '' : String(value.data)
    const printedData =
      decoder === 'transactions' && release?.hasTransactionStateNames === true
        ? data.replace(
            /"transactionStatus":(\d+)/,
            (_, state: string) =>
              `"transactionStatus":${JSON.stringify(TRANSACTION_STATES[Number(state)] ?? state)}`,
          )
        : data
    const payload =
      value === null ? '<DELETE>' : `{"version":"${value.version}","data":${printedData}}`
    return ` key: {"type":"${key.typeId}","data":${key.data}} payload: ${payload}`
  }
  const isFramed = decoder === 'metadata' || decoder === 'remote-metadata'
  if (found.kind === 'unknown' && !isFramed) {
    return ` key: Unknown record type ${found.typeId} at offset ${record.offset}, skipping.`
  }
  const at = decoder === 'metadata' ? 'at' : 'at offset'
  const reason = isFramed ? framedFault(found) : coordinatorFault(found)
  return ` ${isFramed ? 'payload' : 'key'}: Error ${at} ${record.offset}, skipping. ${reason}`
}

type Undecoded = Exclude<DecodedInternalRecord, { kind: 'record' }>

/**
 * Returns the message of Kafka's tool for a metadata record that cannot be decoded. `newer` is set
 * if the record's version is too new.
 */
function framedFault(found: Undecoded): string {
  if (found.kind === 'unknown') {
    return `org.apache.kafka.common.errors.UnsupportedVersionException: Unknown metadata id ${found.typeId}`
  }
  const { newer, reason } = found
  return newer === undefined ? reason : `Failed to deserialize record with type ${newer.typeId}`
}

/** Like {@link framedFault}, for a coordinator's record, which has its type in its key. */
function coordinatorFault(found: Undecoded): string {
  if (found.kind === 'unknown') return ''
  const { newer, reason } = found
  if (newer === undefined) return reason
  return `Found an unknown record version ${newer.version} for ${newer.typeId} type`
}

function framedText({ type, version, data, value }: DecodedMessage): string {
  if (type.startsWith('Remote')) return remoteLogText({ type, value } as RemoteLogRecord)
  const name = type.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase()
  return `{"type":"${name}","version":${version},"data":${data}}`
}

/** Appends bytes as Java decodes them from UTF-8. Valid UTF-8 is copied unchanged. */
function writeJavaUtf8(out: TextBuffer, bytes: Buffer): void {
  const isText = isUtf8(bytes)
  if (bytes.length >= LARGE_BYTES) out.large(isText ? [bytes] : textPieces(bytes, javaUtf8))
  else if (isText) out.bytes(bytes)
  else out.text(javaUtf8(bytes))
}

interface MessageCheck {
  readonly crc: number
  readonly isValid: boolean
}

/**
 * Yields the checksum of a message of magic 0 or 1, or those of the messages that it wraps, in the
 * order of its records.
 */
function* messageChecks(batch: LegacyBatch): Generator<MessageCheck, undefined, void> {
  if (!batch.isCompressed) {
    yield { crc: batch.crc, isValid: batch.isValid() }
    return undefined
  }
  const { magic, place, compressionType } = batch
  const bytes = decompress(compressionType, batch.fields().value ?? Buffer.alloc(0), {
    magic,
    place,
  })
  // Each message has an offset of 8 bytes, a size of 4 and a CRC of 4, which covers everything
  // after it.
  for (let at = 0; bytes.length - at > 12;) {
    const end = at + 12 + bytes.readInt32BE(at + 8)
    const message = bytes.subarray(at, end)
    const { crc } = batchAt(message)
    yield { crc, isValid: crc === crc32(message.subarray(16)) }
    at = end
  }
  return undefined
}

const CONTROL_LABELS: Readonly<Record<string, string>> = {
  LEADER_CHANGE: 'LeaderChange:',
  SNAPSHOT_HEADER: 'SnapshotHeader',
  SNAPSHOT_FOOTER: 'SnapshotFooter',
  KRAFT_VERSION: 'KRaftVersion',
  KRAFT_VOTERS: 'KRaftVoters',
}

function controlText(record: LogRecord, place: Place): string {
  const { type, typeId, content } = readControlContent(record, place)
  if (content === undefined) return ` controlType: UNKNOWN(${typeId})`
  if (type === 'ABORT' || type === 'COMMIT') {
    return ` endTxnMarker: ${type} coordinatorEpoch: ${String(content['coordinatorEpoch'])}`
  }
  return ` ${CONTROL_LABELS[type] ?? type} ${toJson(content)}`
}

/** JSON with bigints as digits. */
function toJson(value: unknown): string {
  if (typeof value === 'bigint') return value.toString()
  if (Array.isArray(value)) return `[${value.map(toJson).join(',')}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  const fields = Object.entries(value).map(
    ([key, item]) => `${JSON.stringify(key)}:${toJson(item)}`,
  )
  return `{${fields.join(',')}}`
}

function entryLine(entry: DumpEntry, release: DumpRules | undefined): string {
  switch (entry.kind) {
    case 'offset':
      return `offset: ${entry.offset} position: ${entry.position}\n`
    case 'time':
      return `timestamp: ${entry.timestamp} offset: ${entry.offset}\n`
    case 'txn':
      return (
        `version: 0 producerId: ${entry.producerId} firstOffset: ${entry.firstOffset}` +
        ` lastOffset: ${entry.lastOffset} lastStableOffset: ${entry.lastStableOffset}\n`
      )
    case 'producer':
      return producerLine(entry, release?.hasBlankAfterProducer !== false)
    case 'epoch':
      return `epoch: ${entry.epoch} startOffset: ${entry.startOffset}\n`
    case 'topic':
      return `version: ${entry.version} topicId: ${entry.topicId}\n`
    case 'property':
      return `${entry.name}: ${typeof entry.value === 'string' ? entry.value : JSON.stringify(entry.value)}\n`
    case 'checkpoint':
      return `topic: ${entry.topic} partition: ${entry.partition} offset: ${entry.offset}\n`
  }
}

/**
 * Returns the line for one producer of a snapshot.
 *
 * @param hasBlank whether the line of a producer without a batch ends with a space, as it does up
 * to Kafka 4.2
 */
function producerLine(entry: ProducerSnapshotEntry, hasBlank: boolean): string {
  const { currentTxnFirstOffset: txn } = entry
  const head =
    `producerId: ${entry.producerId} producerEpoch: ${entry.producerEpoch}` +
    ` coordinatorEpoch: ${entry.coordinatorEpoch}` +
    ` currentTxnFirstOffset: ${optional(txn < 0n ? undefined : txn)}` +
    ` lastTimestamp: ${entry.timestamp}`
  if (entry.lastOffset < 0n) return `${head}${hasBlank ? ' ' : ''}\n`
  const firstSequence = decrementSequence(entry.lastSequence, entry.offsetDelta)
  return (
    `${head} firstSequence: ${firstSequence} lastSequence: ${entry.lastSequence}` +
    ` lastOffset: ${entry.lastOffset} offsetDelta: ${entry.offsetDelta} timestamp: ${entry.timestamp}\n`
  )
}

import { isAscii, isUtf8 } from 'node:buffer'
import { decodeInternalRecord } from '../../kafka/internal-topics/internal-records.ts'
import {
  encodedPieces,
  LARGE_BYTES,
  pieceEscaper,
  textPieces,
} from '../../base/text/text-pieces.ts'
import type { Batch } from '../../records/batch.ts'
import type { LogRecord } from '../../records/record.ts'
import { readControlContent } from '../../operations/dump/control-record.ts'
import type { DumpEntry } from '../../operations/dump/entries.ts'
import type { DumpFormat, DumpFormatOptions } from '../../operations/dump/format.ts'
import type { DumpedBatch } from '../../operations/dump/log.ts'
import type { DumpKind, DumpTarget } from '../../sources/locate/files/dump-target.ts'
import { decodedToText } from '../record-text.ts'
import { formatTime, plural } from '../format.ts'
import { escapeLine, escapeText } from '../../base/text/escape.ts'
import { ByteEscapes } from '../../base/text/text-buffer.ts'

/**
 * The human-readable format of `dump`: a heading over columns, two lines for each batch, and one
 * for each index entry. It fits 80 columns unless the numbers are huge.
 */
export const textDumpFormat: DumpFormat = {
  begin(target) {
    const head = HEADS[target.kind]
    const columns = head === undefined ? BATCH_HEAD : head
    return `${escapeLine(target.path)}: ${describe(target)}\n\n${columns}\n`
  },

  *batch(item, _target, options) {
    yield batchLines(item)
    if (!options.deep) return
    const { unproven } = item
    // A damaged or misplaced batch has `unproven` if the dump was asked to show records that it
    // cannot trust.
    const listedBatch = unproven ?? (item.valid ? item.batch : undefined)
    if (listedBatch === undefined) return
    let count = 0
    for (const record of listedBatch.records()) {
      const parts = options.skipsRecordMetadata === true ? [] : metadataOf(record)
      if (unproven !== undefined) parts.unshift('UNPROVEN')
      if (parts.length > 0) yield `${RECORD_INDENT}${parts.join('  ')}\n`
      yield* recordLines(listedBatch, item.decoded?.[count++] ?? record, options)
    }
  },

  entry: entryLine,
  tail: (bytes) => `${String(bytes).padStart(17)}  bytes at the end are an incomplete batch\n`,
  empty: () => '  nothing in it\n',
  unused: (slots) => `  ${plural(slots, 'preallocated slot')} not in use\n`,
}

const KIND_NAMES: Readonly<Record<DumpKind, string>> = {
  log: 'log',
  'offset-index': 'offset index',
  'time-index': 'time index',
  'txn-index': 'aborted transactions',
  snapshot: 'producer state',
  'kraft-snapshot': 'KRaft snapshot',
  'leader-epochs': 'leader epochs',
  'partition-metadata': 'partition metadata',
  'offset-checkpoint': 'offset checkpoint',
  properties: 'properties',
}

function describe({ kind, baseOffset }: DumpTarget): string {
  if (baseOffset === undefined) return KIND_NAMES[kind]
  return kind === 'snapshot' || kind === 'kraft-snapshot'
    ? `${KIND_NAMES[kind]} up to but excluding offset ${baseOffset}`
    : `${KIND_NAMES[kind]} from offset ${baseOffset}`
}

/**
 * Pads cells to these widths, with two spaces between them. A positive width aligns to the right,
 * and a negative one to the left.
 */
function columns(widths: readonly number[], cells: readonly (string | bigint | number)[]): string {
  // The columns are fixed, because a file can have millions of entries, which are printed as they are read.
  return cells
    .map((cell, i) => {
      const width = widths[i] ?? 0
      return width < 0 ? String(cell).padEnd(-width) : String(cell).padStart(width)
    })
    .join('  ')
    .trimEnd()
}

const BATCH_WIDTHS = [9, 7, -17, 7, -6, -24] as const
const BATCH_HEAD = columns(BATCH_WIDTHS, [
  'POSITION',
  'BYTES',
  'OFFSETS',
  'RECORDS',
  'CODEC',
  'MAX TIMESTAMP',
])
const DETAIL_INDENT = ' '.repeat(20)
const RECORD_INDENT = ' '.repeat(4)
const DATA_INDENT = ' '.repeat(6)

function batchLines({ batch, position, valid, misplaced }: DumpedBatch): string {
  // The header of magic 0 or 1 has only the last offset, and a damaged batch is not decompressed to
  // find the first.
  const base = batch.magic < 2 && !valid ? batch.lastOffset : batch.baseOffset
  const line = columns(BATCH_WIDTHS, [
    position,
    batch.sizeInBytes,
    `${base}..${batch.lastOffset}`,
    batch.count ?? '',
    batch.compressionType,
    formatTime(batch.maxTimestamp),
  ])
  const details = [`v${batch.magic}`]
  if (batch.timestampType === 'LogAppendTime') details.push('append time')
  if (batch.magic >= 2) details.push(`epoch ${batch.partitionLeaderEpoch}`)
  if (batch.hasProducerId) details.push(`producer ${batch.producerId}/${batch.producerEpoch}`)
  if (batch.baseSequence >= 0) details.push(`seq ${batch.baseSequence}..${batch.lastSequence}`)
  if (batch.isTransactional) details.push('transactional')
  if (batch.isControl) details.push('control')
  const deleteHorizonMs = batch.deleteHorizonMs
  const horizon =
    deleteHorizonMs === undefined
      ? ''
      : `${DETAIL_INDENT}delete horizon ${formatTime(deleteHorizonMs)}\n`
  const invalid = valid ? '' : `${DETAIL_INDENT}DAMAGED, crc 0x${batch.crc.toString(16)}\n`
  const misplacedLine =
    misplaced === undefined ? '' : `${DETAIL_INDENT}MISPLACED, its ${misplaced}\n`
  return `${line}\n${DETAIL_INDENT}${details.join('  ')}\n${horizon}${invalid}${misplacedLine}`
}

function metadataOf({ offset, timestamp, key, value }: LogRecord): string[] {
  return [`offset ${offset}`, formatTime(timestamp), `key ${sizeOf(key)}`, `value ${sizeOf(value)}`]
}

function* recordLines(
  batch: Batch,
  record: LogRecord,
  options: DumpFormatOptions,
): Generator<string | Buffer, void, void> {
  if (batch.isControl) {
    yield controlLine(batch, record)
    return
  }
  if (options.skipsRecordMetadata !== true) yield* headerLines(record, options)
  if (!options.printData) return
  const { decoder } = options.encodings
  const decoded = decoder === undefined ? undefined : decodeInternalRecord(decoder, record)
  if (decoded?.kind === 'record') {
    for (const part of decodedToText(decoded)) yield `${DATA_INDENT}${part}\n`
    return
  }
  if (record.key !== null) yield* dataLine('key     ', record.key)
  if (record.value !== null) yield* dataLine('value   ', record.value)
}

function* headerLines(
  { headers }: LogRecord,
  { printData }: DumpFormatOptions,
): Generator<string | Buffer, void, void> {
  if (headers.length === 0) return
  yield `${DATA_INDENT}headers `
  for (const [index, { key, value }] of headers.entries()) {
    if (index > 0) yield ', '
    yield* printable(key)
    if (!printData) continue
    yield '='
    yield* printable(value)
  }
  yield '\n'
}

function* dataLine(name: string, bytes: Buffer): Generator<string | Buffer, void, void> {
  yield DATA_INDENT + name
  yield* printable(bytes)
  yield '\n'
}

function controlLine(batch: Batch, record: LogRecord): string {
  const { type, typeId, content } = readControlContent(record, batch.place)
  const fields = Object.entries(content ?? { typeId }).map(([name, value]) => {
    const text = typeof value === 'bigint' ? value.toString() : JSON.stringify(value)
    return `${name} ${text}`
  })
  return `${DATA_INDENT}${type}  ${fields.join('  ')}\n`
}

function sizeOf(bytes: Buffer | null): string {
  return bytes === null ? 'null' : `${bytes.length} B`
}

/**
 * Yields bytes as text, in pieces. UTF-8 has its control characters escaped, so that no record can
 * move the cursor, and other bytes are in base64.
 */
function* printable(bytes: Buffer | null): Generator<string | Buffer, void, void> {
  if (bytes === null) yield 'null'
  else if (isUtf8(bytes)) {
    yield* textPieces(bytes, bytes.length < LARGE_BYTES ? visibleText : largeVisibleText())
  } else {
    yield 'base64:'
    yield* encodedPieces(bytes, 'base64')
  }
}

function visibleText(bytes: Buffer): string {
  return bytes.toString('utf8').replace(/\p{Cc}|\p{Cf}|[\u2028\u2029]/gu, (character) => {
    const code = character.codePointAt(0) ?? 0
    if (character === '\n') return '\\n'
    if (character === '\t') return '\\t'
    if (character === '\r') return '\\r'
    return `\\u{${code.toString(16)}}`
  })
}

/**
 * Returns a faster {@link visibleText} for the pieces of one large text. It allocates a buffer,
 * which does not pay for a small text.
 */
function largeVisibleText(): (piece: Buffer) => string | Buffer {
  const escape = pieceEscaper(ASCII_ESCAPES)
  return (piece) => (isAscii(piece) ? escape(piece) : visibleText(piece))
}

/** The escapes of {@link visibleText} for ASCII, as a table by byte. */
const ASCII_ESCAPES = new ByteEscapes((code) => {
  const text = visibleText(Buffer.from([code]))
  return text.length === 1 ? undefined : text
})

const OFFSET_WIDTHS = [20, 10] as const
const TIME_WIDTHS = [-24, 20] as const
const TXN_WIDTHS = [12, 14, 14, 18] as const
const PRODUCER_WIDTHS = [10, 5, 13, 9, 11, -24] as const
const EPOCH_WIDTHS = [10, 20] as const

/**
 * The column headings for each kind of file that has entries. Files with batches use
 * {@link BATCH_HEAD}.
 */
const HEADS: Readonly<Partial<Record<DumpKind, string>>> = {
  'offset-index': columns(OFFSET_WIDTHS, ['LAST OFFSET', 'POSITION']),
  'time-index': columns(TIME_WIDTHS, ['MAX TIMESTAMP', 'OFFSET']),
  'txn-index': columns(TXN_WIDTHS, ['PRODUCER', 'FIRST OFFSET', 'MARKER', 'LAST STABLE OFFSET']),
  snapshot: columns(PRODUCER_WIDTHS, [
    'PRODUCER',
    'EPOCH',
    'LAST SEQUENCE',
    'LAST OFFSET',
    'OPEN SINCE',
    'LAST TIMESTAMP',
  ]),
  'leader-epochs': columns(EPOCH_WIDTHS, ['EPOCH', 'START OFFSET']),
  'partition-metadata': 'VERSION  TOPIC ID',
  'offset-checkpoint': columns([20, -50], ['OFFSET', 'PARTITION']),
  properties: columns([-20, -50], ['NAME', 'VALUE']),
}

function entryLine(entry: DumpEntry): string {
  return `${entryText(entry)}\n`
}

function entryText(entry: DumpEntry): string {
  switch (entry.kind) {
    case 'offset':
      return columns(OFFSET_WIDTHS, [entry.offset, entry.position])
    case 'time':
      return columns(TIME_WIDTHS, [formatTime(entry.timestamp), entry.offset])
    case 'txn':
      return columns(TXN_WIDTHS, [
        entry.producerId,
        entry.firstOffset,
        entry.lastOffset,
        entry.lastStableOffset,
      ])
    case 'producer':
      return columns(PRODUCER_WIDTHS, [
        entry.producerId,
        entry.producerEpoch,
        orDash(entry.lastSequence),
        orDash(entry.lastOffset),
        orDash(entry.currentTxnFirstOffset),
        formatTime(entry.timestamp),
      ])
    case 'epoch':
      return columns(EPOCH_WIDTHS, [entry.epoch, entry.startOffset])
    case 'topic':
      return columns([7, -22], [entry.version, entry.topicId])
    case 'checkpoint':
      return columns([20, -50], [entry.offset, `${entry.topic}-${entry.partition}`])
    case 'property':
      return columns([-20, -50], [entry.name, propertyText(entry.value)])
  }
}

function propertyText(value: unknown): string {
  return typeof value === 'string' ? escapeText(value) : JSON.stringify(value)
}

function orDash(value: bigint | number): string {
  return value < 0 ? '-' : String(value)
}

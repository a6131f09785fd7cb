/**
 * Decides whether damaged bytes may contain a record that `erase --no-backup` must remove. The
 * backup of a recovery consists of such bytes. They cannot be parsed as a batch, but a key or value
 * may still be legible in them.
 */
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import {
  LEGACY_HEADER_V0_BYTES,
  MAGIC_POSITION,
  MAGIC_VALUE_V2,
  RECORD_BATCH_OVERHEAD,
  COMPRESSION_MASK,
  LAST_OFFSET_DELTA_POSITION,
  LOG_OVERHEAD_BYTES,
  LOW_ATTRIBUTES_POSITION,
  OFFSET_POSITION,
  SIZE_POSITION,
} from '../../records/layout.ts'
import type { RecordFilter } from '../../read/filter/record-filter.ts'
import { isOnlyText, isTime, operandsOf } from '../../read/where/comparison.ts'
import { isEquality, termsOf } from '../../read/where/condition-terms.ts'
import type { Operand } from '../../read/where/condition-syntax.ts'
import { isZero, type OpenFile } from '../../storage/index.ts'
import type { OffsetSet } from '../repair/offset-set.ts'

/**
 * The largest damaged range that is searched. A larger one is assumed to hold a selected record.
 */
const MAX_SEARCHED_BYTES = 64 * 1024 * 1024

interface DamagedRange {
  readonly file: OpenFile
  readonly position: number
  readonly end: number
  /**
   * Whether any intact batch of the file is compressed, which suggests that the damaged ones are
   * too.
   */
  readonly hasCompression: boolean
}

interface WantedRecords {
  /** The part of the user's filter that needs no decoder. */
  readonly filter: RecordFilter | undefined
  /** The selected offsets. An empty set selects any offset. */
  readonly offsets: OffsetSet
  /**
   * Whether the topic is one of Kafka's own. Conditions apply to its decoded values, so their texts
   * need not occur in the bytes.
   */
  readonly isInternal: boolean
}

/**
 * Whether the damaged bytes may hold a selected record. The result is false only if the bytes rule
 * that out: they are too short or all zeros, their batch header has other offsets, or they lack a
 * text that every selected record contains.
 */
export function mayHoldRecord(
  { file, position, end, hasCompression }: DamagedRange,
  { filter, offsets, isInternal }: WantedRecords,
): boolean {
  const length = end - position
  if (length <= LEGACY_HEADER_V0_BYTES || isZero(file, position, end)) return false
  if (length > MAX_SEARCHED_BYTES) return true
  const bytes = zeroedBuffer(length)
  file.read(bytes, 0, length, position)
  const hasHeader = bytes[MAGIC_POSITION] === MAGIC_VALUE_V2
  if (hasHeader && length <= RECORD_BATCH_OVERHEAD) return false
  // The header's offsets speak for all the bytes only if its size field reaches to their end.
  const isOneBatch = hasHeader && bytes.readInt32BE(SIZE_POSITION) + LOG_OVERHEAD_BYTES >= length
  if (isOneBatch && offsets.runCount > 0) {
    const first = bytes.readBigInt64BE(OFFSET_POSITION)
    const last = first + BigInt(bytes.readInt32BE(LAST_OFFSET_DELTA_POSITION))
    if (!offsets.reaches(first, last)) return false
  }
  const isCompressed =
    hasHeader && (bytes.readUInt8(LOW_ATTRIBUTES_POSITION) & COMPRESSION_MASK) !== 0
  // Bytes that are or may be compressed cannot be searched for a text, and without a filter there
  // is no text to look for.
  if (isCompressed || (hasCompression && !isOneBatch) || filter === undefined) return true
  return (
    filter.mayBeIn(bytes, 0, length) &&
    neededTexts(filter, isInternal).every((texts) =>
      texts.some((text) => bytes.includes(Buffer.from(text))),
    )
  )
}

/**
 * Returns lists of texts, such that every selected record contains at least one text from each
 * list.
 */
function neededTexts({ options }: RecordFilter, isInternal: boolean): (readonly Uint8Array[])[] {
  const ofConditions = options.conditions
    .filter(({ ignoreCase }) => !ignoreCase && !isInternal)
    .flatMap(({ expression }) => termsOf(expression))
    .filter((term) => term.isRequired && isEquality(term))
    .map(({ comparison }) => operandsOf(comparison))
    .filter((operands) => operands.every(hasOneSpelling))
    .map((operands) => operands.map(({ text }) => Buffer.from(text)))
  const ofRecord = [
    options.keys ?? [],
    ...options.headers.map(({ name, value }) => [value ?? name]),
  ]
  const isExact = (texts: readonly (Uint8Array | string)[]): texts is readonly Uint8Array[] =>
    texts.length > 0 && texts.every((text) => typeof text !== 'string')
  return [...ofConditions, ...ofRecord.filter(isExact)]
}

/**
 * Whether every JSON writer spells this value the same way. That holds for plain text and positive
 * integers. Writers may escape other characters, and write fractions and times in several ways.
 */
function hasOneSpelling(operand: Operand): boolean {
  const { text } = operand
  return isOnlyText(operand)
    ? /^[\w@. -]+$/.test(text) && !isTime(operand)
    : /^[1-9]\d*$/.test(text)
}

/**
 * Reads and writes the text format that all of Kafka's checkpoint files share, in UTF-8:
 *
 *   0          version, must be 0
 *   2          number of entries
 *   ...        one line an entry, fields separated by a space (when reading: by any white space)
 *
 * An empty file, or one with only a version, holds no entries: Kafka creates the file empty when it
 * opens a log. Lines may end as on any platform.
 *
 * Kafka: server/common/CheckpointFile.java
 */
import { CorruptCheckpointError, StorageIoError } from '../../base/errors.ts'
import { byteOrderMarkProblem } from '../../base/bytes/signatures.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

const VERSION = 0

/**
 * The largest checkpoint that is read. That of a log directory with a million partitions is
 * smaller.
 */
export const MAX_CHECKPOINT_BYTES = 256 * 1024 * 1024

/**
 * The most entries that are read. An entry may have only four bytes in the file, but takes hundreds
 * in memory.
 */
const MAX_ENTRIES = 2_000_000
/** The most fields into which a line is split. Further fields are not counted. */
const MAX_FIELDS = 1000

/** The most characters of a damaged line that an error message quotes. */
const MAX_QUOTED = 80

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/**
 * Thrown if a checkpoint has an invalid number in an otherwise well-formed line. It has a class of
 * its own because a broker starts without an offset checkpoint that is damaged in this way.
 */
export class CheckpointNumberError extends CorruptCheckpointError {}

/** An entry of a checkpoint, split into its fields. */
export interface CheckpointLine {
  readonly fields: readonly string[]
  /** Makes the error for a fault in this line, with the path and the line number. */
  readonly error: (message: string) => CorruptCheckpointError
}

/**
 * Returns the entries of a checkpoint file, each split into `fieldCount` fields.
 * @throws CorruptCheckpointError if the version, the number of fields or the number of lines is
 * wrong, or the file is not UTF-8
 * @throws StorageIoError if there is no such file, or it has over 256 MiB or two million entries
 */
export function readCheckpoint(
  fileSystem: FileSystem,
  path: string,
  fieldCount: number,
): CheckpointLine[] {
  return parseCheckpoint(readCheckpointBytes(fileSystem, path), path, fieldCount)
}

export function readCheckpointBytes(fileSystem: FileSystem, path: string): Buffer {
  return fileSystem.readFile(path, MAX_CHECKPOINT_BYTES)
}

/** Works as {@link readCheckpoint} on the bytes of a file. `path` is for error messages. */
export function parseCheckpoint(
  bytes: Uint8Array,
  path: string,
  fieldCount: number,
): CheckpointLine[] {
  return [...checkpointLines(bytes, path, fieldCount)]
}

/**
 * Yields the entries of {@link parseCheckpoint} one by one. As in Kafka, a fault in a line is
 * thrown only after the lines before it were used.
 */
export function* checkpointLines(
  bytes: Uint8Array,
  path: string,
  fieldCount: number,
): Generator<CheckpointLine, void, void> {
  const fail = damagedSideFile(path)
  const lines = linesOf(decodeUtf8(bytes, fail), MAX_ENTRIES + 4)
  const [versionLine, countLine] = lines
  if (versionLine === undefined) return
  const version = parseInt32(versionLine)
  if (version !== VERSION) {
    const wrong = `line 1 must be version ${VERSION}, not ${quoteDamagedText(versionLine)}`
    throw fail(byteOrderMarkProblem(bytes) ?? wrong)
  }
  if (countLine === undefined) return
  const count = parseInt32(countLine)
  if (count === undefined || count < 0) {
    const { message, hint, hintParts } = fail(
      `line 2 must be the number of entries, not ${quoteDamagedText(countLine)}`,
    )
    const isNumber = count !== undefined
    throw new (isNumber ? CheckpointNumberError : CorruptCheckpointError)(message, {
      file: path,
      hint,
      hintParts,
    })
  }
  const entries = lines.slice(2)
  for (const [index, text] of entries.entries()) {
    if (index === MAX_ENTRIES) {
      const message = `cannot read ${path}: it has more than the ${MAX_ENTRIES} entries that such a file may have`
      throw new StorageIoError(message, { file: path })
    }
    const fields = fieldsOf(text)
    const error = (message: string): CorruptCheckpointError => fail(`line ${index + 3}: ${message}`)
    if (fields.length !== fieldCount) {
      const found = fields.length < MAX_FIELDS ? fields.length : `${MAX_FIELDS} or more`
      throw error(`${quoteDamagedText(text)} has ${found} fields instead of ${fieldCount}`)
    }
    yield { fields, error }
  }
  if (entries.length !== count) {
    throw fail(`line 2 promises ${count} entries, but there are ${entries.length}`)
  }
}

/**
 * Returns a function that makes the errors for a damaged side file, such as a checkpoint, with the
 * hint that `kafkats reindex` rebuilds it.
 */
export function damagedSideFile(path: string): (message: string) => CorruptCheckpointError {
  return (message) =>
    new CorruptCheckpointError(message, {
      file: path,
      ...advice`${kafkats('reindex')} rebuilds it`,
    })
}

/**
 * Quotes text of a damaged file for a message. Long text is shortened, and a run of NUL bytes,
 * which a power loss leaves, is given as their number.
 */
export function quoteDamagedText(text: string): string {
  if (/^\0{2,}$/.test(text)) return `${text.length} NUL bytes`
  return JSON.stringify(text.length > MAX_QUOTED ? `${text.slice(0, MAX_QUOTED)}…` : text)
}

/** The bytes of a checkpoint file. */
export function encodeCheckpoint(
  entries: readonly (readonly (string | number | bigint)[])[],
): Buffer {
  const lines = entries.map((fields) => `${fields.join(' ')}\n`)
  return Buffer.from(checkpointHead(lines.length) + lines.join(''))
}

/** Returns the two lines of a checkpoint file that precede its entries. */
export function checkpointHead(entryCount: number): string {
  return `${VERSION}\n${entryCount}\n`
}

/** Replaces a checkpoint file atomically and durably. */
export function writeCheckpoint(
  fileSystem: FileSystem,
  path: string,
  entries: readonly (readonly (string | number | bigint)[])[],
): void {
  replaceFile(fileSystem, path, encodeCheckpoint(entries))
}

/** Decodes a small text file. Bytes that are not UTF-8 are an error, as they are for Kafka. */
export function decodeUtf8(bytes: Uint8Array, fail: (message: string) => Error): string {
  try {
    return UTF8.decode(bytes)
  } catch {
    throw fail(byteOrderMarkProblem(bytes) ?? 'the file is not UTF-8 text')
  }
}

/**
 * Splits text into lines without their line ends. The last line need not have one.
 * @param most the most lines to return. Further lines are left out.
 */
export function linesOf(text: string, most?: number): string[] {
  const lines = text.split(/\r\n|\n|\r/, most)
  if (lines.at(-1) === '') lines.pop()
  return lines
}

/**
 * Splits a line as Java's `split` does: white space at the start makes an empty field, and white
 * space at the end does not.
 */
function fieldsOf(line: string): string[] {
  const fields = line.split(/[ \t\v\f]+/, MAX_FIELDS)
  while (fields.at(-1) === '') fields.pop()
  return fields
}

/** Parses a decimal int32. Returns undefined for any other text. */
export function parseInt32(text: string): number | undefined {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  const value = parseInteger(text, 32)
  return value === undefined ? undefined : Number(value)
}

/** Parses a decimal int64. Returns undefined for any other text. */
export function parseInt64(text: string): bigint | undefined {
  return parseInteger(text, 64)
}

function parseInteger(text: string, bits: number): bigint | undefined {
  // Far more digits than any int64 has are not worth converting.
  if (!/^[+-]?\d{1,40}$/.test(text)) return undefined
  const value = BigInt(text.startsWith('+') ? text.slice(1) : text)
  return BigInt.asIntN(bits, value) === value ? value : undefined
}

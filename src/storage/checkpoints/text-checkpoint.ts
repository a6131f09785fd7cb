import { CorruptCheckpointError, StorageIoError } from '../../base/errors.ts'
import { byteOrderMarkProblem } from '../../base/bytes/signatures.ts'
import type { FileSystem } from '../files/file-system.ts'
import { replaceFile } from '../files/file-operations.ts'
import { advice, kafkats } from '../../base/text/advice.ts'

/**
 * The text format of all checkpoint files, UTF-8:
 *
 *   0          version, must be 0
 *   2          number of entries
 *   ...        one line an entry, fields separated by a space (when reading: by any white space)
 *
 * An empty file, or one with a version only, holds no entries: Kafka creates the file when it opens a log.
 * Lines may end as on any platform.
 *
 * Kafka: server/common/CheckpointFile.java
 */
const VERSION = 0

/** A root with a million partitions stays below it. */
export const MAX_CHECKPOINT_BYTES = 256 * 1024 * 1024

/** Each takes hundreds of bytes in memory, and may have four in the file. */
const MAX_ENTRIES = 2_000_000
/** Further fields of a line are not counted. */
const MAX_FIELDS = 1000

/** Characters of a damaged line that an error quotes. */
const MAX_QUOTED = 80

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** A checkpoint has something else where a number should be. A broker does without such a file of offsets. */
export class CheckpointNumberError extends CorruptCheckpointError {}

/** A line of a checkpoint and its position. */
export interface CheckpointLine {
  readonly fields: readonly string[]
  /** The error for something wrong in this line. */
  readonly error: (message: string) => CorruptCheckpointError
}

/**
 * The entries of a checkpoint file, each split into `fieldCount` fields.
 * @throws CorruptCheckpointError for another version, count of fields or count of lines, or what is not UTF-8
 * @throws StorageIoError when there is no such file, or it has over 256 MiB or two million entries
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

/** {@link readCheckpoint} for the bytes of a file. */
export function parseCheckpoint(
  bytes: Uint8Array,
  path: string,
  fieldCount: number,
): CheckpointLine[] {
  return [...checkpointLines(bytes, path, fieldCount)]
}

/** The same one by one: what is wrong with a line is thrown when the lines before it have been used, as in Kafka. */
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
    const wrong = `line 1 must be version ${VERSION}, not ${quoted(versionLine)}`
    throw fail(byteOrderMarkProblem(bytes) ?? wrong)
  }
  if (countLine === undefined) return
  const count = parseInt32(countLine)
  if (count === undefined || count < 0) {
    const { message, hint, hintParts } = fail(
      `line 2 must be the number of entries, not ${quoted(countLine)}`,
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
      throw error(`${quoted(text)} has ${found} fields instead of ${fieldCount}`)
    }
    yield { fields, error }
  }
  if (entries.length !== count) {
    throw fail(`line 2 promises ${count} entries, but there are ${entries.length}`)
  }
}

/** Makes the errors for a file beside the logs that "kafkats reindex" can rebuild. */
export function damagedSideFile(path: string): (message: string) => CorruptCheckpointError {
  return (message) =>
    new CorruptCheckpointError(message, {
      file: path,
      ...advice`${kafkats('reindex')} rebuilds it`,
    })
}

/** Text of a damaged file in quotes: of a long one the beginning, and a run of NULs, which a power loss leaves, as their number. */
export function quoted(text: string): string {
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

/** The lines of a checkpoint file before those of its entries. */
export function checkpointHead(entryCount: number): string {
  return `${VERSION}\n${entryCount}\n`
}

/** Replaces a checkpoint file, durably and as a whole. */
export function writeCheckpoint(
  fileSystem: FileSystem,
  path: string,
  entries: readonly (readonly (string | number | bigint)[])[],
): void {
  replaceFile(fileSystem, path, encodeCheckpoint(entries))
}

/** Text of a small file; bytes that are not UTF-8 are an error, as for Kafka. */
export function decodeUtf8(bytes: Uint8Array, fail: (message: string) => Error): string {
  try {
    return UTF8.decode(bytes)
  } catch {
    throw fail(byteOrderMarkProblem(bytes) ?? 'the file is not UTF-8 text')
  }
}

/** Lines without their ends; a last line need not have one. @param most further ones are left out */
export function linesOf(text: string, most?: number): string[] {
  const lines = text.split(/\r\n|\n|\r/, most)
  if (lines.at(-1) === '') lines.pop()
  return lines
}

/** Fields as Java's split returns them: white space at the start makes an empty field, at the end it does not. */
function fieldsOf(line: string): string[] {
  const fields = line.split(/[ \t\v\f]+/, MAX_FIELDS)
  while (fields.at(-1) === '') fields.pop()
  return fields
}

/** A decimal int32, or undefined. */
export function parseInt32(text: string): number | undefined {
  if (/^\d{1,9}$/.test(text)) return Number(text)
  const value = parseInteger(text, 32)
  return value === undefined ? undefined : Number(value)
}

/** A decimal int64, or undefined. */
export function parseInt64(text: string): bigint | undefined {
  return parseInteger(text, 64)
}

function parseInteger(text: string, bits: number): bigint | undefined {
  // Far more digits than any int64 has are not worth converting.
  if (!/^[+-]?\d{1,40}$/.test(text)) return undefined
  const value = BigInt(text.startsWith('+') ? text.slice(1) : text)
  return BigInt.asIntN(bits, value) === value ? value : undefined
}

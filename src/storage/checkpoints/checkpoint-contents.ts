/**
 * Holds a parsed offset checkpoint of a log directory in a form in which one line can be changed
 * cheaply. A repair changes one line for each of thousands of partitions, and must not parse and
 * encode the whole file every time. storage/checkpoints/parsed-checkpoints.ts caches these objects.
 */
import { offsetCheckpointBytes, offsetLine, parseOffsets } from './offset-checkpoint.ts'
import { checkpointHead } from './text-checkpoint.ts'

/** The offsets of a checkpoint, by `topic-partition`. */
export type OffsetLookup = Pick<ReadonlyMap<string, bigint>, 'get'>

/**
 * Matches the partition directory names whose checkpoint line is parsed to the same name again.
 * `orders-00`, for example, would come back as `orders-0`.
 */
const CANONICAL_DIR_NAME = /^[\w.-]+-(0|[1-9]\d*)$/

/** The state that a parsed file shares with all contents that were derived from it by `with`. */
interface ParsedFile {
  readonly offsets: ReadonlyMap<string, bigint>
  /**
   * Each changed partition's index into `#changed`. An array is much cheaper to copy than a map.
   */
  readonly indexes: Map<string, number>
  /**
   * Whether encoding `offsets` gives exactly the bytes of the file, so that a line can be found by
   * its text. It is undefined until the first call of `with`.
   */
  isCanonical?: boolean
}

/**
 * The bytes of an offset checkpoint, together with the offsets that they encode. An instance is
 * immutable.
 */
export class CheckpointContents implements OffsetLookup {
  readonly bytes: Buffer
  readonly #lineCount: number
  readonly #parsedFile: ParsedFile
  /**
   * The offsets that differ from the parsed file, at the positions of `ParsedFile.indexes`. Null
   * stands for a line that was removed.
   */
  readonly #changed: readonly (bigint | null)[]

  private constructor(
    bytes: Buffer,
    lineCount: number,
    parsedFile: ParsedFile,
    changed: readonly (bigint | null)[],
  ) {
    this.bytes = bytes
    this.#lineCount = lineCount
    this.#parsedFile = parsedFile
    this.#changed = changed
  }

  /**
   * @param path the path of the file, for error messages
   * @throws CorruptCheckpointError if the bytes are not an offset checkpoint
   */
  static parse(bytes: Buffer, path: string): CheckpointContents {
    const offsets = parseOffsets(bytes, path)
    return new CheckpointContents(
      Buffer.from(bytes),
      offsets.size,
      { offsets, indexes: new Map() },
      [],
    )
  }

  get(dirName: string): bigint | undefined {
    const index = this.#parsedFile.indexes.get(dirName)
    const changed = index === undefined ? undefined : this.#changed[index]
    return changed === null ? undefined : (changed ?? this.#parsedFile.offsets.get(dirName))
  }

  /**
   * Returns new contents in which one line is replaced, added or removed, without parsing or
   * encoding the other lines.
   * @param offset the partition's new offset, or undefined to remove its line
   * @returns undefined if the file or the name is not in canonical form, so that the caller has to
   * encode the whole file
   */
  with(dirName: string, offset: bigint | undefined): CheckpointContents | undefined {
    const { bytes } = this
    const parsedFile = this.#parsedFile
    parsedFile.isCanonical ??= offsetCheckpointBytes(parsedFile.offsets).equals(bytes)
    if (!parsedFile.isCanonical || !CANONICAL_DIR_NAME.test(dirName)) return undefined
    const before = this.get(dirName)
    if (before === offset) return this
    const oldLine = before === undefined ? '' : offsetLine(dirName, before)
    const newLine = offset === undefined ? '' : offsetLine(dirName, offset)
    // A new line goes to the end of the file. The head is always replaced, because it has the
    // number of lines.
    const at = oldLine === '' ? bytes.length : bytes.indexOf(`\n${oldLine}`) + 1
    const lineCount = this.#lineCount + Number(oldLine === '') - Number(newLine === '')
    const pieces = [
      Buffer.from(checkpointHead(lineCount)),
      bytes.subarray(checkpointHead(this.#lineCount).length, at),
      Buffer.from(newLine),
      bytes.subarray(at + oldLine.length),
    ]
    const index = parsedFile.indexes.get(dirName) ?? parsedFile.indexes.size
    parsedFile.indexes.set(dirName, index)
    const changed = this.#changed.slice()
    changed[index] = offset ?? null
    return new CheckpointContents(Buffer.concat(pieces), lineCount, parsedFile, changed)
  }
}

import { offsetCheckpointBytes, offsetLine, parseOffsets } from './offset-checkpoint.ts'
import { checkpointHead } from './text-checkpoint.ts'

/** The offsets of a checkpoint, by `topic-partition`. */
export type OffsetLookup = Pick<ReadonlyMap<string, bigint>, 'get'>

/** The line of such a directory is parsed to the same name again. */
const PLAIN_FOLDER = /^[\w.-]+-(0|[1-9]\d*)$/

/** What a parsed file shares with all contents that were derived from it. */
interface Origin {
  readonly offsets: ReadonlyMap<string, bigint>
  /** Gives each changed partition an index into an array, which is much cheaper to copy than a map. */
  readonly indexes: Map<string, number>
  /** Encoding the offsets gives the bytes of the file; undefined until a writer asks. */
  isCanonical?: boolean
}

/** The bytes of an offset checkpoint and their meaning, which never change. */
export class CheckpointContents implements OffsetLookup {
  readonly bytes: Buffer
  readonly #lineCount: number
  readonly #origin: Origin
  /** Null stands for a line that was removed. */
  readonly #changed: readonly (bigint | null)[]

  private constructor(
    bytes: Buffer,
    lineCount: number,
    origin: Origin,
    changed: readonly (bigint | null)[],
  ) {
    this.bytes = bytes
    this.#lineCount = lineCount
    this.#origin = origin
    this.#changed = changed
  }

  /** Throws CorruptCheckpointError. */
  static parse(bytes: Buffer, path: string): CheckpointContents {
    const offsets = parseOffsets(bytes, path)
    return new CheckpointContents(
      Buffer.from(bytes),
      offsets.size,
      { offsets, indexes: new Map() },
      [],
    )
  }

  get(folder: string): bigint | undefined {
    const index = this.#origin.indexes.get(folder)
    const changed = index === undefined ? undefined : this.#changed[index]
    return changed === null ? undefined : (changed ?? this.#origin.offsets.get(folder))
  }

  /**
   * Replaces, adds or removes one line, without parsing or encoding the others.
   * @returns undefined if the whole file has to be encoded
   */
  with(folder: string, offset: bigint | undefined): CheckpointContents | undefined {
    const { bytes } = this
    const origin = this.#origin
    origin.isCanonical ??= offsetCheckpointBytes(origin.offsets).equals(bytes)
    if (!origin.isCanonical || !PLAIN_FOLDER.test(folder)) return undefined
    const before = this.get(folder)
    if (before === offset) return this
    const oldLine = before === undefined ? '' : offsetLine(folder, before)
    const newLine = offset === undefined ? '' : offsetLine(folder, offset)
    const at = oldLine === '' ? bytes.length : bytes.indexOf(`\n${oldLine}`) + 1
    const lineCount = this.#lineCount + Number(oldLine === '') - Number(newLine === '')
    const pieces = [
      Buffer.from(checkpointHead(lineCount)),
      bytes.subarray(checkpointHead(this.#lineCount).length, at),
      Buffer.from(newLine),
      bytes.subarray(at + oldLine.length),
    ]
    const index = origin.indexes.get(folder) ?? origin.indexes.size
    origin.indexes.set(folder, index)
    const changed = this.#changed.slice()
    changed[index] = offset ?? null
    return new CheckpointContents(Buffer.concat(pieces), lineCount, origin, changed)
  }
}

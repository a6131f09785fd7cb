import type { ImportDecisions } from '../../formats/input/decisions.ts'
import type { ImportFile } from './list-files.ts'
import type { ImportFormat } from '../../formats/input/format-names.ts'
import { formatOf, type TextOptions, textRecords } from '../../formats/input/text-formats.ts'
import { Input, isStdin } from '../../formats/input/input.ts'
import { NamedFields } from '../../formats/input/json/named-fields.ts'
import { openParquetFile } from '../../formats/parquet/file.ts'
import type { PipedParquet } from './piped-parquet.ts'
import type { ValueOptions } from '../../formats/input/parquet/values.ts'
import { namingErrors, type RecordGroups } from '../../formats/input/record-groups.ts'

export interface ImportReaderOptions extends TextOptions, ValueOptions {
  /** The format of the files. If it is undefined, each file's format is detected. */
  readonly format: ImportFormat | undefined
  readonly pipedParquet: PipedParquet
  /** Whether an error names the file before the line, as it must if there are several files. */
  readonly namesFiles?: boolean | undefined
}

/**
 * Reads the records of the files of an `import` once, in order, in any format. Only one file is
 * open at a time.
 */
export class ImportReader {
  /** How the current file is interpreted: its format and the roles of its columns. */
  decisions: ImportDecisions = {}
  readonly #files: readonly ImportFile[]
  readonly #options: ImportReaderOptions
  readonly #namedFields = new NamedFields()
  #input: Input | undefined
  #earlierBytes = 0
  #parquetBytes: number | undefined

  /** @param pipe The opened input, if the only file is a pipe, which cannot be opened again. */
  constructor(files: readonly ImportFile[], options: ImportReaderOptions, pipe?: Input) {
    this.#files = files
    this.#options = options
    this.#input = pipe
  }

  /** The number of bytes of all files that have been read, for the progress line. */
  get doneBytes(): number {
    return this.#earlierBytes + (this.#parquetBytes ?? this.#input?.doneBytes ?? 0)
  }

  async *groups(): RecordGroups {
    for (const file of this.#files) {
      try {
        const groups = this.#groupsOf(file, (this.#input ??= Input.open(file.path)))
        yield* this.#options.namesFiles === true
          ? namingErrors(groups, { file: file.path })
          : groups
      } finally {
        this.close()
      }
      this.#earlierBytes = this.doneBytes
      this.#input = this.#parquetBytes = undefined
    }
    this.#namedFields.end()
  }

  close(): void {
    this.#input?.close()
  }

  async *#groupsOf({ path, sizeInBytes, pathColumns }: ImportFile, input: Input): RecordGroups {
    const { pipedParquet } = this.#options
    const given = pipedParquet.isSpooled ? 'parquet' : this.#options.format
    const { format, isGuessed } = await formatOf(input, given, this.#options.csv)
    this.decisions = { format }
    const onDecided = (more: ImportDecisions): void => void Object.assign(this.decisions, more)
    const file = this.#options.namesFiles === true ? path : undefined
    const namedFields = sizeInBytes === undefined ? undefined : this.#namedFields
    const options = { ...this.#options, file, pathColumns, namedFields, isGuessed, onDecided }
    if (format !== 'parquet') return yield* textRecords(input, format, options)
    const isStream = sizeInBytes === undefined || isStdin(path)
    const { parquetRecords } = await import('../../formats/input/parquet/reader.ts')
    const source = isStream ? await pipedParquet.open(input) : openParquetFile(path)
    this.#parquetBytes = 0
    yield* parquetRecords(source, options, (bytes) => (this.#parquetBytes = bytes))
  }
}

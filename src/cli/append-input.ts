/**
 * Opens the input of the `append` command: the texts of `--value`, or files and stdin, read as
 * lines, as JSON or as one value each.
 */
import { InvalidArgumentError } from '../base/errors.ts'
import type { AppendInput } from '../operations/append/run.ts'
import { valueRecords, wholeRecords } from '../operations/append/values.ts'
import { decodeEncodedText } from '../formats/encoding.ts'
import { lineRecords, textRecords, unitOf } from '../formats/input/text-formats.ts'
import { type Input, isStdin, type OpenInput } from '../formats/input/input.ts'
import { InputFiles } from '../formats/input/input-files.ts'
import {
  otherReaderNote,
  refuseOtherThanLines,
  refuseWithoutKeys,
} from '../formats/input/line-checks.ts'
import type { InputSchemas } from '../formats/input/column-layout.ts'
import { namingErrors, type RecordGroups, peekFirst } from '../formats/input/record-groups.ts'
import { type FieldNotation, resolvingFields } from '../formats/input/field-notation.ts'
import type { Encodings } from '../read/print/record-json.ts'
import type { AppendFlags } from './flags/append.ts'
import { withoutEmptyLines } from './kcat-notes.ts'
import type { OtherTools } from './other-tools.ts'

interface ReadingOptions {
  readonly encodings: Encodings
  /**
   * Whether the topic's configs allow records above the usual size limit, so that the reader must
   * accept longer rows.
   */
  readonly hasLargeRows: boolean
  readonly schemas: InputSchemas | undefined
  /**
   * Opens an input in place of the default way. `append` uses it to spool a pipe, so that the pipe
   * can be read twice.
   */
  readonly open?: OpenInput | undefined
  readonly onNote: (text: string) => void
}

/**
 * Opens the records that `append` writes.
 * @param tools tells which of kcat's flags were typed, because `-P` and `-l` change how files are
 * read
 * @returns the records, and the open files from which they are still to be read. The caller closes
 * `files`, which is absent with `--value`.
 */
export async function openAppendInput(
  paths: readonly string[],
  flags: AppendFlags,
  tools: OtherTools,
  options: ReadingOptions,
): Promise<AppendInput> {
  const { encodings } = options
  const nullText = flags['null-marker']
  if (flags.value !== undefined) {
    if (paths.length > 0) {
      throw new InvalidArgumentError(`--value and the file "${paths[0]}" cannot both be appended`, {
        hint: 'put a value with blanks in quotes, and repeat --value for each record',
      })
    }
    const values = flags.value.map((text) =>
      text === nullText ? null : decodeEncodedText(text, encodings.value, '--value'),
    )
    return { groups: valueRecords(values) }
  }
  const reading = {
    ...options,
    nullMarker: nullText === undefined ? undefined : Buffer.from(nullText),
  }
  if (
    nullText !== undefined &&
    flags.input === 'ndjson' &&
    (encodings.key !== 'utf8' || encodings.value !== 'utf8')
  )
    throw new InvalidArgumentError('--null-marker cannot be used on JSON in hex or base64', {
      hint: "write JSON's null there",
    })
  const isKcatFile = isFileForKcat(paths, flags, tools)
  const isWhole = flags.input === 'whole' || isKcatFile
  const areSeveral = paths.length > 1
  const { 'key-separator': separator, delimiter, charset } = flags
  // Without --input the format is only assumed to be lines, so input that looks like another format
  // is refused.
  const checksLines = flags.input === undefined && !isWhole
  const checkStart = async (input: Input): Promise<void> => {
    if (checksLines) await refuseOtherThanLines(input, { separator, delimiter, charset })
    if (!tools.has('-P')) await refuseWithoutKeys(input, { separator, delimiter, charset })
  }
  const files = await InputFiles.open(paths, { isWhole, checkStart, open: options.open })
  if (isWhole) {
    let needsNullNote = flags['empty-as-null'] === true
    // This is called for each empty input, and returns whether it still becomes a record. kcat
    // leaves it out. Otherwise -Z (--empty-as-null) makes it a tombstone, which is noted once.
    const keepsEmptyInput = (name: string): boolean => {
      if (isKcatFile) options.onNote(`${name} is empty, and is left out as by kcat`)
      else if (needsNullNote)
        options.onNote(
          `${name} is empty, and -Z makes a tombstone of each empty input; without -Z it becomes an empty value`,
        )
      needsNullNote = false
      return !isKcatFile
    }
    try {
      // Read the first value now, so that it is read before the log is locked.
      const { groups } = await peekFirst(wholeRecords(files, reading, areSeveral, keepsEmptyInput))
      return { files, groups }
    } catch (error) {
      files.close()
      throw error
    }
  }
  async function* groups(): RecordGroups {
    for (const input of files) {
      const file = areSeveral ? input.name : undefined
      const onNote = (text: string): void =>
        options.onNote(file === undefined ? text : `${file}: ${text}`)
      // `InputFiles.open` has checked the start of each regular file, but a pipe could not be
      // checked until now.
      await checkStart(input)
      const note = checksLines && delimiter === undefined ? await otherReaderNote(input) : undefined
      if (note !== undefined) onNote(note)
      const records = recordsOf(input, flags, tools, { ...reading, file, onNote })
      yield* namingErrors(records, { file, unit: unitOf(flags.delimiter) })
    }
  }
  return { files, groups: groups() }
}

/**
 * Returns whether each file is one record, as in `kcat -P` without `-l`.
 * @throws InvalidArgumentError if that is so and a flag about lines was given too
 */
function isFileForKcat(paths: readonly string[], flags: AppendFlags, tools: OtherTools): boolean {
  // The input is not taken file by file without -P, with either -l or --input, or if it is only
  // stdin.
  if (!tools.has('-P') || tools.has('-l input') || paths.every(isStdin)) return false
  const given = (['key-separator', 'delimiter', 'charset'] as const).find(
    (name) => flags[name] !== undefined,
  )
  if (given === undefined) return true
  throw new InvalidArgumentError(`with -P a file is one record, so --${given} has no effect`, {
    hint: '-l makes a record of each line, as in kcat',
  })
}

function recordsOf(
  input: Input,
  flags: AppendFlags,
  tools: OtherTools,
  options: ReadingOptions & FieldNotation & { readonly file: string | undefined },
): RecordGroups {
  const reading = { ...options, charset: flags.charset }
  if (flags.input === 'ndjson') {
    const records = textRecords(input, 'ndjson', { ...reading, columns: undefined })
    // The JSON reader has already decoded the keys and values, so only `--null-marker` remains to
    // be applied.
    return options.nullMarker === undefined ? records : resolvingFields(records, options)
  }
  const lines = lineRecords(input, {
    ...reading,
    // `text` refuses what is not text, `bytes` keeps every byte, and `clean` removes only a byte
    // order mark and the CR of CR LF.
    form: flags.input === 'text' ? 'text' : flags.input === 'lines' ? 'bytes' : 'clean',
    separator: flags['key-separator'],
    delimiter: flags.delimiter,
  })
  return resolvingFields(withoutEmptyLines(lines, tools, flags.input === 'lines'), options)
}

import { InvalidArgumentError } from '../base/errors.ts'
import { valueRecords, wholeRecords } from '../operations/append/values.ts'
import { decodeText } from '../formats/encoding.ts'
import { lineRecords, textRecords, unitOf } from '../formats/input/formats.ts'
import { type Input, isStdin } from '../formats/input/input.ts'
import { InputFiles } from '../formats/input/input-files.ts'
import type { InputSchemas } from '../formats/input/columns.ts'
import { namingErrors, type RecordGroups, withFirst } from '../formats/input/record.ts'
import { type FieldNotation, resolvingFields } from '../formats/input/written-fields.ts'
import type { Encodings } from '../sources/read/record-json.ts'
import type { AppendFlags } from './flags/append.ts'
import { notingEmptyLines } from './kcat-notes.ts'
import type { OtherTools } from './other-tools.ts'
import { countIntactBatches, findFirstBatchSize } from '../sources/scan/first-batches.ts'

/** A chunk of this size may end inside the first batch, whose header then has to do. */
const MIN_CUT_BATCH_BYTES = 4096

interface ReadingOptions {
  readonly encodings: Encodings
  readonly hasLargeRows: boolean
  readonly schemas: InputSchemas | undefined
  readonly onNote: (text: string) => void
}

/** The records of `append`, and the files that they are still to be read from, which the caller closes. */
export async function openAppendInput(
  paths: readonly string[],
  flags: AppendFlags,
  tools: OtherTools,
  options: ReadingOptions,
): Promise<{ readonly groups: RecordGroups; readonly files?: InputFiles }> {
  const { encodings } = options
  const marker = flags['null-marker']
  if (flags.value !== undefined) {
    if (paths.length > 0) {
      throw new InvalidArgumentError(`--value and the file "${paths[0]}" cannot both be appended`, {
        hint: 'put a value with blanks in quotes, and repeat --value for each record',
      })
    }
    const values = flags.value.map((text) =>
      text === marker ? null : decodeText(text, encodings.value, '--value'),
    )
    return { groups: valueRecords(values) }
  }
  const reading = { ...options, nullMarker: marker === undefined ? undefined : Buffer.from(marker) }
  if (
    marker !== undefined &&
    flags.input === 'ndjson' &&
    (encodings.key !== 'utf8' || encodings.value !== 'utf8')
  )
    throw new InvalidArgumentError('--null-marker cannot be used on JSON in hex or base64', {
      hint: "write JSON's null there",
    })
  const isWhole = flags.input === 'whole'
  const areSeveral = paths.length > 1
  const files = await InputFiles.open(paths, { isWhole })
  if (isWhole) {
    let isDue = flags['empty-as-null'] === true
    const onEmpty = (name: string): void => {
      if (isDue)
        options.onNote(
          `${name} is empty, and -Z makes a tombstone of each empty input; without -Z it becomes an empty value`,
        )
      isDue = false
    }
    try {
      // The first value is read before the log is locked.
      const { groups } = await withFirst(wholeRecords(files, reading, areSeveral, onEmpty))
      return { files, groups }
    } catch (error) {
      files.close()
      throw error
    }
  }
  if (!paths.every(isStdin) && tools.has('-P -b') && !tools.has('-l input delimiter'))
    tools.noteOnce(
      'each line of the file becomes a record; --input whole makes it one record, as kcat does without -l, and takes --key in place of -K',
    )
  async function* groups(): RecordGroups {
    for (const input of files) {
      const file = areSeveral ? input.name : undefined
      const onNote = (text: string): void =>
        options.onNote(file === undefined ? text : `${file}: ${text}`)
      const records = recordsOf(input, flags, tools, { ...reading, file, onNote })
      yield* namingErrors(records, { file, unit: unitOf(flags.delimiter) })
    }
  }
  return { files, groups: groups() }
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
    // The reader of JSON decodes by itself, so only a marker is left to do.
    return options.nullMarker === undefined ? records : resolvingFields(records, options)
  }
  const lines = lineRecords(input, {
    ...reading,
    isText: flags.input === 'text',
    separator: flags['key-separator'],
    delimiter: flags.delimiter,
  })
  return resolvingFields(
    notingEmptyLines(notingSegment(input, lines, options.onNote), tools),
    options,
  )
}

/** A pipe is judged by its first chunk, because a line must not wait for more. */
async function* notingSegment(
  input: Input,
  lines: RecordGroups,
  onNote: (text: string) => void,
): RecordGroups {
  const start = await input.start()
  const size = findFirstBatchSize(start)
  if (size !== undefined) {
    const head = input.sizeInBytes === undefined ? start : await input.start(size)
    const isCut = head.length < size && head.length >= MIN_CUT_BATCH_BYTES
    if (isCut || countIntactBatches(head) > 0) {
      onNote(
        `${input.name} begins like a segment, but is split into lines that become values; --input batches appends its records, and "kafkats copy" copies them`,
      )
    }
  }
  yield* lines
}

import { Flags, type Interfaces } from '@oclif/core'
import { parseDelimiter } from '../../formats/input/csv/dialect.ts'
import { QUOTINGS } from '../../formats/input/csv/row-scanner.ts'
import { DATE_ORDERS } from '../../formats/input/dates.ts'
import { IMPORT_FORMATS } from '../../formats/input/format-names.ts'
import type { ImportOptions } from '../../operations/import/open-input.ts'
import type { PartitionChoice } from '../../operations/import/partition-filter.ts'
import { TIME_UNITS } from '../../formats/input/timestamp.ts'
import { classifyFreelyNamed } from '../../sources/locate/destinations/append-destination.ts'
import { commaList } from '../../base/text/comma-list.ts'
import type { Destination } from '../../operations/append/destination.ts'
import { charsetFlag } from './append.ts'
import { encodingFlags, encodingsOf } from './common.ts'

/** The flags that say how the `import` command reads its input. */
export const importFlags = {
  format: Flags.option({
    summary: 'Read FILE in this format [default: by its start or name].',
    helpGroup: 'FORMAT',
    options: IMPORT_FORMATS,
  })(),
  charset: charsetFlag,
  'key-column': Flags.string({
    summary: 'Take keys from this column [default: key].',
    helpGroup: 'FORMAT',
    helpValue: 'NAME',
  }),
  'value-column': Flags.string({
    summary: 'Take values from this column alone [default: value, else the row as JSON].',
    helpGroup: 'FORMAT',
    helpValue: 'NAME',
  }),
  'timestamp-column': Flags.string({
    summary:
      "Take timestamps from this column, or with '' from none [default: timestamp, unless the whole row is the value].",
    helpGroup: 'FORMAT',
    helpValue: 'NAME',
  }),
  'timestamp-unit': Flags.option({
    summary: 'Read timestamps that are numbers in this unit since 1970 [default: ms].',
    helpGroup: 'FORMAT',
    options: TIME_UNITS,
  })(),
  'date-order': Flags.option({
    summary:
      'Read a timestamp such as 01/02/2026 with the day or the month first [default: as other dates show].',
    helpGroup: 'FORMAT',
    options: DATE_ORDERS,
  })(),
  'time-of-day': Flags.option({
    summary:
      "Give Parquet's times of day as their number, or as text such as 13:05:00.000 [default: number].",
    helpGroup: 'FORMAT',
    options: ['number', 'text'] as const,
  })(),
  'whole-row': Flags.boolean({
    summary: 'Make a JSON value of each row, even if it has a column named value.',
    helpGroup: 'FORMAT',
    exclusive: ['value-column'],
  }),
  'tabs-in-values': Flags.boolean({
    summary:
      "In kafka-console-consumer's output, take all further tabs as part of the value, even if a header seems to have them.",
    helpGroup: 'FORMAT',
  }),
  ...encodingFlags,
  delimiter: Flags.string({
    summary: 'Split rows at this character, or at tab [default: found in the first rows].',
    helpGroup: 'TABLE',
    helpValue: 'CHAR',
    parse: (text) => Promise.resolve(parseDelimiter(text)),
  }),
  quoting: Flags.option({
    summary:
      'Choose how a quote is escaped inside a quoted field; with none, all quotes are text [default: double].',
    helpGroup: 'TABLE',
    options: QUOTINGS,
  })(),
  'skip-lines': Flags.integer({
    summary:
      'Skip N lines before the table, and take the next for its first [default: title rows are detected].',
    helpGroup: 'TABLE',
    helpValue: 'N',
    min: 0,
  }),
  'no-header': Flags.boolean({
    summary: 'Read the first row as data, and name the columns 1, 2, 3 and so on.',
    helpGroup: 'TABLE',
  }),
  columns: Flags.string({
    summary: 'Read the first row as data, and give the columns these names.',
    helpGroup: 'TABLE',
    helpValue: 'NAME,…',
  }),
  'from-partition': Flags.string({
    summary: 'Import only the records that were exported from this partition.',
    helpGroup: 'RANGE',
    helpValue: 'NAME',
    exclusive: ['merge'],
  }),
  merge: Flags.boolean({
    summary: 'Import the records of all exported partitions.',
    helpGroup: 'RANGE',
  }),
}

type ImportFlags = Omit<Interfaces.InferredFlags<typeof importFlags>, 'json'>

export function importOptionsOf(
  flags: ImportFlags,
  target: Destination,
): Omit<ImportOptions, 'onNote'> {
  const names = flags.columns === undefined ? undefined : commaList(flags.columns)
  return {
    format: flags.format,
    charset: flags.charset,
    dateOrder: flags['date-order'],
    timeUnit: flags['timestamp-unit'],
    timeOfDay: flags['time-of-day'],
    hasTabsInValues: flags['tabs-in-values'],
    encodings: encodingsOf(flags),
    columns: {
      key: flags['key-column'],
      value: flags['value-column'],
      timestamp: flags['timestamp-column'],
      isWholeRow: flags['whole-row'],
    },
    csv: {
      delimiter: flags.delimiter,
      quoting: flags.quoting,
      skipLines: flags['skip-lines'],
      hasHeader: flags['no-header'] || names !== undefined ? false : undefined,
      names,
    },
    partitions: choiceOf(flags, target),
  }
}

/**
 * Returns the destination's directory if the first record decides whether it becomes a log
 * directory or a single log. That is so without `--topic`, for a directory that is not named like a
 * partition and can take a log. Otherwise returns undefined.
 */
export function newLogOf(target: Destination): string | undefined {
  if (target.kind !== 'log-dir' || target.topic !== undefined) return undefined
  return classifyFreelyNamed(target.logDir) === undefined ? undefined : target.logDir
}

/**
 * Decides which rows to import if the rows name the partitions that they were exported from. A
 * whole topic as the destination may take all partitions of one exported topic, because keys decide
 * where each record goes.
 */
function choiceOf(flags: ImportFlags, target: Destination): PartitionChoice {
  const name = flags['from-partition']
  if (name !== undefined) return { take: 'one', name }
  if (flags.merge) return { take: 'all' }
  // With `by-first` the first record decides. `one-topic` and `one-partition` take all rows,
  // provided that they come from one topic or one partition
  // (operations/import/partition-filter.ts).
  if (newLogOf(target) !== undefined) return { take: 'by-first' }
  if (target.kind === 'log-dir')
    return target.topic === undefined ? { take: 'all' } : { take: 'one-topic', name: target.topic }
  return target.kind === 'cluster' && target.cluster.partition === undefined
    ? { take: 'one-topic', name: target.cluster.topic }
    : { take: 'one-partition' }
}

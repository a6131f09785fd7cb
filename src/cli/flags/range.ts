import { Flags } from '@oclif/core'
import { offsetFlag, sizeFlag, timeFlag } from './common.ts'
import { parseStartOffset } from './parse.ts'

/**
 * The flags that select a range of records in each partition, by offset, time or count, and say how
 * it is read. A command spreads them into its `flags`.
 */
export const rangeFlags = {
  offset: Flags.custom<bigint | 'earliest' | 'latest'>({
    summary: 'Begin at this offset.',
    helpGroup: 'RANGE',
    helpValue: 'N|earliest|latest',
    noCacheDefault: true,
    exclusive: ['timestamp', 'last'],
    parse: (text) => Promise.resolve(parseStartOffset(text)),
  })(),
  timestamp: timeFlag({
    summary: 'Select only records with timestamp TIME or later.',
    helpGroup: 'RANGE',
    exclusive: ['last'],
  }),
  last: Flags.integer({
    summary:
      'Select the last N records of each partition, or with --merge of all partitions together.',
    helpValue: 'N',
    helpGroup: 'RANGE',
    min: 0,
  }),
  'until-offset': offsetFlag({ summary: 'Stop before this offset.', helpGroup: 'RANGE' }),
  'until-timestamp': timeFlag({
    summary: 'Select only records whose timestamp is before TIME.',
    helpGroup: 'RANGE',
  }),
  'max-records': Flags.integer({
    char: 'n',
    summary: 'Print at most N records of each partition (batches with --format batches).',
    helpValue: 'N',
    helpGroup: 'RANGE',
    min: 0,
  }),
  'max-messages': Flags.integer({
    summary: 'Stop after N records of all partitions together.',
    helpValue: 'N',
    helpGroup: 'RANGE',
    min: 0,
  }),
  'latest-per-key': Flags.boolean({
    summary:
      'Select only the latest record of each key, unless it is a tombstone, and filter afterwards.',
    helpGroup: 'RANGE',
    exclusive: ['follow', 'resume', 'control'],
  }),
  isolation: Flags.option({
    summary:
      'Select all records, or only those that a consumer gets below the last stable offset [default: all committed records].',
    description: `By default, the records of aborted transactions are left out. A stopped log is read to its end, \
without its open transactions. Beside a writer and on a cluster, reading ends at the first open transaction.

With read_committed, reading ends at the last stable offset, which in a log directory is at most the high watermark \
of the last checkpoint.`,
    helpGroup: 'RANGE',
    options: ['read_uncommitted', 'read_committed'] as const,
  })(),
  merge: Flags.option({
    summary:
      'Merge the records of several partitions in this order [default: one partition after the other].',
    helpGroup: 'RANGE',
    options: ['time', 'offset'] as const,
  })(),
  control: Flags.boolean({
    summary:
      'Include control records, such as transaction markers, and without --isolation also uncommitted records.',
    helpGroup: 'RANGE',
  }),
  'skip-damaged': Flags.boolean({
    summary: 'Continue after damage at the next valid batch, and take an incomplete source.',
    helpGroup: 'RANGE',
  }),
  'max-decompressed-bytes': sizeFlag({
    summary: 'Refuse batches that decompress to more than this size [default: 128MiB].',
    helpGroup: 'RANGE',
  }),
}

/** The flags for offsets and times again, worded for `dump`, which selects whole batches. */
export const batchRangeFlags: Pick<
  typeof rangeFlags,
  'offset' | 'timestamp' | 'until-offset' | 'until-timestamp'
> = {
  offset: {
    ...rangeFlags.offset,
    summary: 'Begin with the batch that has this offset.',
    exclusive: ['timestamp'],
  },
  timestamp: {
    ...rangeFlags.timestamp,
    summary: 'Select only batches with a record of TIME or later.',
    exclusive: [],
  },
  'until-offset': {
    ...rangeFlags['until-offset'],
    summary: 'Select only batches that begin before this offset.',
  },
  'until-timestamp': {
    ...rangeFlags['until-timestamp'],
    summary: 'Select only batches with a record before TIME.',
  },
}

/**
 * Returns the range that the flags select. The limits `--max-records` and `--max-messages` are not
 * part of it.
 */
export function rangeSelectionOf(flags: {
  readonly offset?: bigint | 'earliest' | 'latest' | undefined
  readonly timestamp?: bigint | undefined
  readonly last?: number | undefined
  readonly 'until-offset'?: bigint | undefined
  readonly 'until-timestamp'?: bigint | undefined
  readonly control: boolean
  readonly 'skip-damaged'?: boolean | undefined
  readonly 'max-decompressed-bytes'?: number | undefined
}): RangeSelection {
  return {
    startAt: flags.offset,
    startTimestamp: flags.timestamp,
    last: flags.last,
    endOffset: flags['until-offset'],
    endTimestamp: flags['until-timestamp'],
    control: flags.control,
    corrects: flags['skip-damaged'],
    maxDecompressedBytes: flags['max-decompressed-bytes'],
  }
}

/**
 * Returns a note if the range of offsets or of times is empty, and otherwise undefined. The end of
 * a range is excluded, so it is empty if it ends at or before its start.
 */
export function emptyRangeNote(
  flags: Pick<Parameters<typeof rangeSelectionOf>[0], keyof typeof batchRangeFlags>,
): string | undefined {
  const { offset, timestamp } = flags
  const ends = [
    { name: 'offset', begin: offset, end: flags['until-offset'] },
    { name: 'timestamp', begin: timestamp, end: flags['until-timestamp'] },
  ]
  const empty = ends.find(
    ({ begin, end }) => typeof begin === 'bigint' && end !== undefined && end <= begin,
  )
  if (empty === undefined) return undefined
  return `the range is empty: --until-${empty.name} is exclusive, and must be after --${empty.name}`
}

/**
 * Returns whether the flags select whole logs. The size of the logs is then the amount of work,
 * which a progress line needs.
 */
export function isWholeRange(
  flags: Parameters<typeof rangeSelectionOf>[0] &
    Readonly<Partial<Record<'max-records' | 'max-messages', number | undefined>>>,
): boolean {
  const { offset, timestamp, last } = flags
  return [
    offset === 'earliest' ? undefined : offset,
    timestamp,
    last,
    flags['until-offset'],
    flags['until-timestamp'],
    flags['max-records'],
    flags['max-messages'],
  ].every((value) => value === undefined)
}

/**
 * The range that the flags select. Starts are included, ends are excluded, and undefined means no
 * bound.
 */
export interface RangeSelection {
  readonly startAt: bigint | 'earliest' | 'latest' | undefined
  readonly startTimestamp: bigint | undefined
  readonly last: number | undefined
  readonly endOffset: bigint | undefined
  readonly endTimestamp: bigint | undefined
  readonly control: boolean
  /**
   * Whether `--skip-damaged` was given. The reader then includes a damaged batch if only its size
   * or its base offset is wrong, and exactly one value fits.
   */
  readonly corrects: boolean | undefined
  readonly maxDecompressedBytes: number | undefined
}

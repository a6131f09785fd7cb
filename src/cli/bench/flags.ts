import { Flags } from '@oclif/core'
import { sizeFlag } from '../flags/common.ts'
import { yieldToEventLoop, startProgress, type ProgressLine } from '../progress.ts'

const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const

/** The flags that all `bench` subcommands share. */
export const benchFlags = {
  size: sizeFlag({
    summary: 'Write or read this many bytes in each round.',
    helpGroup: 'SIZE',
    default: 256 * 1024 * 1024,
    defaultHelp: () => Promise.resolve('256MiB'),
  }),
  'record-size': sizeFlag({
    summary: 'Give each record a value of this size.',
    helpGroup: 'SIZE',
    default: 1024,
    defaultHelp: () => Promise.resolve('1KiB'),
  }),
  'records-per-batch': Flags.integer({
    summary: 'Put this many records in each batch.',
    helpValue: 'N',
    helpGroup: 'SIZE',
    default: 16,
    min: 1,
  }),
  compression: Flags.option({
    summary: 'Compress with this codec, or compare several, separated by commas.',
    options: [...CODECS, 'all'] as const,
    multiple: true,
    multipleNonGreedy: true,
    delimiter: ',',
    default: ['none'] as (typeof CODECS)[number][],
  })(),
  dir: Flags.string({
    summary: 'Write into DIR, which must be empty or absent; its files stay.',
    helpValue: 'DIR',
    helpGroup: 'MEASUREMENT',
  }),
}

/** `--rounds`: how many times each combination of settings is measured. */
export const roundsFlag = Flags.integer({
  summary: 'Measure N times [default: 5, fewer if that takes more than 10 s].',
  helpValue: 'N',
  helpGroup: 'MEASUREMENT',
  min: 1,
})

/** Returns the distinct values of a flag, with `all` expanded to `every` allowed value. */
export function withAll<T extends string>(given: readonly (T | 'all')[], every: readonly T[]): T[] {
  return [...new Set(given.flatMap((value) => (value === 'all' ? every : [value])))]
}

/**
 * The command line's `BenchWatch` (operations/bench/result.ts). It shows a progress line during a
 * benchmark, and yields to the event loop so that signals are handled.
 */
export const benchWatch = {
  start: (text: string, totalBytes: number): Promise<ProgressLine> =>
    startProgress({ text, totalBytes }),
  yieldToEventLoop,
}

/** The parsed values of {@link benchFlags} and {@link roundsFlag}. */
export interface BenchFlags {
  readonly size: number
  readonly 'record-size': number
  readonly 'records-per-batch': number
  readonly compression: readonly ((typeof CODECS)[number] | 'all')[]
  readonly dir?: string | undefined
  readonly rounds?: number | undefined
}

/**
 * Returns the codecs of `--compression`, with `all` expanded. A codec that is named twice is
 * measured twice, which shows how noisy the results are.
 */
export function codecsOf({ compression }: BenchFlags): (typeof CODECS)[number][] {
  return compression.flatMap((codec) => (codec === 'all' ? CODECS : [codec]))
}

/** Returns the sizes of the flags under the names that `BenchMode` uses. */
export function benchSizesOf(
  flags: Pick<BenchFlags, 'size' | 'record-size' | 'records-per-batch'>,
): { readonly size: number; readonly recordSize: number; readonly recordsPerBatch: number } {
  return {
    size: flags.size,
    recordSize: flags['record-size'],
    recordsPerBatch: flags['records-per-batch'],
  }
}

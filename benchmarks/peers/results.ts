import { spreadOf, type Spread } from './statistics.ts'

/** One run of one case. */
export interface Sample {
  readonly seconds: number
  /** Of all threads; 0 if it was not asked for. */
  readonly cpuSeconds: number
  /** Of log that was written, read or sent; 0 if that says nothing, such as of a start. */
  readonly bytes: number
  /** Largest resident set while it ran; 0 if unknown. */
  readonly maxRssBytes: number
  /** At {@link LATENCY_SHARES}, if the case measures single calls. */
  readonly latencyMs?: readonly number[]
  /** How many single calls those were, if they are not all alike in bytes or the run ends by time. */
  readonly calls?: number
  /** How often a whole process has waited: its voluntary context switches. */
  readonly waitCount?: number
  /** Calls of fsync, fdatasync and syncfs. */
  readonly syncCount?: number
  /** What its calls have read, from the disk or from the page cache. */
  readonly readBytes?: number
  /** Of a whole log directory. */
  readonly partitionCount?: number
}

/** Where the distribution of single calls is looked at: shares of all calls that took no longer. */
export const LATENCY_SHARES = [0.01, 0.1, 0.25, 0.5, 0.75, 0.9, 0.99, 0.999, 0.9999, 1] as const

/** What is measured alike by one thing or another: a command line or a call. */
export interface CaseResult {
  /** What runs, human-readable. */
  readonly what: string
  readonly samples: readonly Sample[]
}

/** Cases that ran in turns, A B A B, so that they may be compared. */
export interface GroupResult {
  /** It is set if the group was recorded apart from the others. */
  readonly machine?: Machine
  /** ISO 8601. */
  readonly takenAt: string
  /** Over one minute, before the first run and after the last. */
  readonly loadAverage: readonly [number, number]
  readonly cases: Readonly<Record<string, CaseResult>>
}

/** Those of the groups that have a result, in their order. */
export function inOrderOf(
  groups: readonly { readonly id: string }[],
  results: Readonly<Record<string, GroupResult>>,
): Record<string, GroupResult> {
  return Object.fromEntries(
    groups.flatMap(({ id }) => (results[id] === undefined ? [] : [[id, results[id]]])),
  )
}

export interface Machine {
  readonly processor: string
  readonly cores: number
  readonly memoryBytes: number
  readonly kernel: string
  readonly fileSystem: string
  readonly node: string
  readonly java: string
  readonly compiler: string
  readonly kafka: string
}

/** What `results.json` holds. */
export interface Results {
  readonly command: string
  readonly machine: Machine
  readonly data: {
    readonly bytes: number
    readonly batchBytes: number
    readonly recordBytes: number
    readonly bigBytes: number
  }
  readonly groups: Readonly<Record<string, GroupResult>>
}

/**
 * What is taken of a sample.
 *
 *   rate    MiB of log a second
 *   time    milliseconds
 *   cpu     CPU seconds for a GiB of log
 *   memory  largest resident set in MB (10^6 bytes)
 *   calls   single calls a second
 *   p99     milliseconds that 99 % of the single calls took at most
 */
export type Figure = 'rate' | 'time' | 'cpu' | 'memory' | 'calls' | 'p99'

export const UNITS: Readonly<Record<Figure, string>> = {
  rate: 'MiB/s',
  time: 'ms',
  cpu: 'CPU s/GiB',
  memory: 'MB',
  calls: '/s',
  p99: 'ms',
}

export function figureOf(sample: Sample, figure: Figure): number {
  switch (figure) {
    case 'rate':
      return sample.bytes / 2 ** 20 / sample.seconds
    case 'time':
      return sample.seconds * 1000
    case 'cpu':
      return sample.cpuSeconds / (sample.bytes / 2 ** 30)
    case 'memory':
      return sample.maxRssBytes / 1e6
    case 'calls':
      return (sample.calls ?? Number.NaN) / sample.seconds
    case 'p99':
      return sample.latencyMs?.[LATENCY_SHARES.indexOf(0.99)] ?? Number.NaN
  }
}

/** Undefined if the group or the case was not measured. */
export function caseOf(
  results: Pick<Results, 'groups'>,
  group: string,
  name: string,
): CaseResult | undefined {
  return results.groups[group]?.cases[name]
}

export function spreadOfCase(
  results: Pick<Results, 'groups'>,
  group: string,
  name: string,
  figure: Figure,
): Spread | undefined {
  const found = caseOf(results, group, name)
  return found && spreadOf(found.samples.map((sample) => figureOf(sample, figure)))
}

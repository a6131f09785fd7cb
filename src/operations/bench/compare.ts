/**
 * Implements `bench --compare A.json B.json`, which pairs the results in two files that benchmarks
 * printed with `--json`. A run is one result in such a file, which is the measurement of one
 * combination of settings.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import type { BenchResult } from './result.ts'

/** A run from file A, and its counterpart from file B. */
export interface BenchComparison {
  readonly bench: string
  /** The settings of the run. If the two runs differ in some, these are A's. */
  readonly config: Readonly<Record<string, unknown>>
  readonly a: ComparedRun
  readonly b: ComparedRun
  /** B's throughput divided by A's. A value above 1 means that B is faster. */
  readonly speedup: number
  /**
   * Whether the ranges of the two runs' rates per round overlap, so that their difference may be
   * noise. It is false unless both have at least two rounds.
   */
  readonly roundsOverlap: boolean
  /**
   * The settings in which the two runs differ. There are some only if B has no run with exactly A's
   * settings.
   */
  readonly differences: readonly SettingDifference[]
}

export interface SettingDifference {
  readonly name: string
  readonly a: unknown
  readonly b: unknown
}

/** The paired runs of two files, and the runs of each file that have no counterpart. */
export interface BenchComparisons {
  readonly pairs: readonly BenchComparison[]
  readonly onlyA: readonly LoneRun[]
  readonly onlyB: readonly LoneRun[]
}

export type LoneRun = Pick<BenchResult, 'bench'> & {
  readonly config: Readonly<Record<string, unknown>>
}

export type ComparedRun = Pick<
  BenchResult,
  'mibPerSecond' | 'recordsPerSecond' | 'latencyMs' | 'node' | 'cpus'
> & { readonly rounds?: readonly number[] }

/** A result as it is read from a file. Results of older releases have no `rounds`. */
type ReadResult = Omit<BenchResult, 'rounds'> & { readonly rounds?: readonly number[] }

interface ResultFile {
  readonly name: string
  /** The content of the file. */
  readonly text: string
}

/**
 * The fields of a result's `config` that are decided during the run, and therefore do not identify
 * it.
 */
const OUTCOMES = ['warmUpBytes', 'passes']
const PERCENTILES = ['p50', 'p95', 'p99', 'p999', 'max'] as const

/**
 * Pairs the runs of two files, in the order of the first file. Runs with the same settings are
 * paired first. The remaining ones are paired if they differ only in their load (sizes, rate,
 * partitions and payload), and the pair lists those differences.
 *
 * Throws InvalidArgumentError if a file does not hold benchmark results, or if no run has a
 * counterpart.
 */
export function compareBenches(a: ResultFile, b: ResultFile): BenchComparisons {
  const runsOfA = readResults(a)
  const runsOfB = readResults(b)
  const partners = new Map<ReadResult, ReadResult>()
  for (const keyOf of [exactKey, kindKey]) {
    for (const result of runsOfA) {
      if (partners.has(result)) continue
      const taken = new Set(partners.values())
      const partner = runsOfB.find((each) => !taken.has(each) && keyOf(each) === keyOf(result))
      if (partner !== undefined) partners.set(result, partner)
    }
  }
  if (partners.size === 0) {
    throw new InvalidArgumentError(`${a.name} and ${b.name} have no run in common`, {
      hint: 'run the benchmark twice with the same flags and --json',
    })
  }
  const matched = new Set(partners.values())
  return {
    pairs: runsOfA.flatMap((result) => {
      const partner = partners.get(result)
      return partner === undefined ? [] : [comparisonOf(result, partner)]
    }),
    onlyA: runsOfA.filter((result) => !partners.has(result)).map(loneRun),
    onlyB: runsOfB.filter((result) => !matched.has(result)).map(loneRun),
  }
}

function comparisonOf(a: ReadResult, b: ReadResult): BenchComparison {
  return {
    bench: a.bench,
    config: configOf(a),
    a: runOf(a),
    b: runOf(b),
    speedup: Math.round((b.mibPerSecond / a.mibPerSecond) * 1000) / 1000,
    roundsOverlap: overlap(a.rounds ?? [], b.rounds ?? []),
    differences: differencesOf(configOf(a), configOf(b)),
  }
}

function overlap(a: readonly number[], b: readonly number[]): boolean {
  if (a.length < 2 || b.length < 2) return false
  return Math.min(...a) <= Math.max(...b) && Math.min(...b) <= Math.max(...a)
}

function differencesOf(
  a: Readonly<Record<string, unknown>>,
  b: Readonly<Record<string, unknown>>,
): SettingDifference[] {
  return [...new Set([...Object.keys(a), ...Object.keys(b)])]
    .filter((name) => JSON.stringify(a[name]) !== JSON.stringify(b[name]))
    .map((name) => ({ name, a: a[name], b: b[name] }))
}

function loneRun(result: ReadResult): LoneRun {
  return { bench: result.bench, config: configOf(result) }
}

function runOf(result: ReadResult): ComparedRun {
  const { mibPerSecond, recordsPerSecond, latencyMs, rounds, node, cpus } = result
  return {
    mibPerSecond,
    recordsPerSecond,
    latencyMs,
    ...(rounds !== undefined && { rounds }),
    node,
    cpus,
  }
}

function configOf({ config }: ReadResult): Record<string, unknown> {
  return Object.fromEntries(Object.entries(config).filter(([name]) => !OUTCOMES.includes(name)))
}

function exactKey(result: ReadResult): string {
  return JSON.stringify([result.bench, Object.entries(configOf(result)).sort()])
}

/**
 * Returns a key for the kind of work that a run does, whatever its load. The kind consists of the
 * settings that are not numbers, such as the source, the codec and fsync. A compression level
 * counts as another codec, because the compared rates are those of the compressed bytes.
 */
function kindKey(result: ReadResult): string {
  const words = Object.entries(configOf(result)).filter(
    ([name, value]) => typeof value !== 'number' && name !== 'payloadDigest',
  )
  return JSON.stringify([result.bench, words.sort(), result.config.compressionLevel])
}

function readResults(file: ResultFile): ReadResult[] {
  let value: unknown
  try {
    value = JSON.parse(file.text)
  } catch {
    throw notAResult(file.name)
  }
  const results: unknown[] = Array.isArray(value) ? value : [value]
  return results.map((result) => {
    if (!isResult(result)) throw notAResult(file.name)
    return result
  })
}

function notAResult(name: string): InvalidArgumentError {
  return new InvalidArgumentError(`${name} is not what "kafkats bench … --json" prints`, {
    file: name,
    hint: 'make one with "kafkats bench write --json > before.json"',
  })
}

function isResult(value: unknown): value is ReadResult {
  if (typeof value !== 'object' || value === null) return false
  const { bench, mibPerSecond, recordsPerSecond, latencyMs, rounds, config, node, cpus } =
    value as Record<string, unknown>
  return (
    typeof bench === 'string' &&
    typeof mibPerSecond === 'number' &&
    mibPerSecond > 0 &&
    typeof recordsPerSecond === 'number' &&
    (rounds === undefined || isNumbers(rounds)) &&
    typeof node === 'string' &&
    typeof cpus === 'number' &&
    typeof config === 'object' &&
    config !== null &&
    typeof latencyMs === 'object' &&
    latencyMs !== null &&
    PERCENTILES.every((p) => typeof (latencyMs as Record<string, unknown>)[p] === 'number')
  )
}

function isNumbers(value: unknown): boolean {
  return Array.isArray(value) && value.every((each) => typeof each === 'number')
}

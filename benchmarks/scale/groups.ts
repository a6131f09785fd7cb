import type { Bench, Case, Group } from '../peers/cases.ts'
import { directoryCases, type DirectoryOptions } from './directory.ts'
import { DIRECTORY_JOBS } from './directory-jobs.ts'
import { partitionCases, recordCases } from './engine.ts'
import { consumerCases, producerCases, type Producers } from './producers.ts'
import { SWEEPS, type Step, type SweepId } from './sweeps.ts'

/** How much is measured. */
export interface Extent extends DirectoryOptions {
  /** That a run of producers lasts. */
  readonly seconds: number
  /** That a run of the engine appends or reads. */
  readonly bytes: number
  /** Steps that take long are measured, too. */
  readonly isWhole: boolean
}

type ScaleBench = Bench & Extent
type Cases = (bench: ScaleBench, steps: readonly Step[]) => ReturnType<Group<Extent>['cases']>

function producers(producersOf: (step: Step) => Producers, recordedSeconds?: number): Cases {
  return (bench, steps) => {
    const seconds = (bench.isWhole ? recordedSeconds : undefined) ?? bench.seconds
    return producerCases(bench, steps, { ...bench, seconds, producersOf })
  }
}

/** The README quotes one of the ways to produce, and the ratio of shorter runs varies too much for that. */
const QUOTED_SECONDS = 5

const CODECS = ['gzip', 'snappy', 'lz4', 'zstd'] as const

const CASES: Readonly<Record<SweepId, Cases>> = {
  'engine-records': (bench, steps) => recordCases(bench, steps, bench.bytes),
  'engine-ways': (bench, steps) => recordCases(bench, steps, bench.bytes),
  'engine-partition': (bench, steps) => partitionCases(bench, steps, bench.memory),
  connections: producers(({ value = 1 }) => ({ connections: value })),
  records: producers(({ value = 1 }) => ({ recordBytes: value, fillsBatches: true })),
  ways: producers(({ label }) => {
    const compression = CODECS.find((codec) => codec === label) ?? 'none'
    const acks = label === 'acks all' ? -1 : 1
    return { fillsBatches: true, compression, acks, tls: label === 'TLS' }
  }, QUOTED_SECONDS),
  partitions: producers(({ value = 1 }) => ({ partitions: value, connections: 100 })),
  consumers: (bench, steps) => consumerCases(bench, steps, { ...bench, bytes: 4 * bench.bytes }),
}

/** Single runs of the engine or of consumers differ by more than the two sides do, so they get many short ones, after both compilers are done. */
const ENGINE_ROUNDS = { times: 5, warmUps: 3 }

const ROUNDS: Partial<Readonly<Record<SweepId, Pick<Group<Extent>, 'times' | 'warmUps'>>>> = {
  'engine-records': ENGINE_ROUNDS,
  'engine-ways': ENGINE_ROUNDS,
  consumers: ENGINE_ROUNDS,
  // Long runs and whole processes: a run that does not count would take half a minute.
  'engine-partition': { warmUps: 0 },
}

const SWEEP_GROUPS: readonly Group<Extent>[] = SWEEPS.map(({ id, title, steps }) => ({
  id,
  title,
  ...ROUNDS[id],
  cases: (bench): Record<string, Case> | Promise<Record<string, Case>> => {
    const all: readonly Step[] = steps
    return CASES[id](
      bench,
      all.filter(({ isLong }) => isLong !== true || bench.isWhole),
    )
  },
}))

const DIRECTORY_GROUPS: readonly Group<Extent>[] = DIRECTORY_JOBS.map((job) => ({
  id: job.id,
  title: job.title,
  warmUps: 0,
  cases: (bench) => directoryCases(bench, job),
}))

export const GROUPS: readonly Group<Extent>[] = [...SWEEP_GROUPS, ...DIRECTORY_GROUPS]

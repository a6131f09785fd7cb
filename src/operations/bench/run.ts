/**
 * Runs the benchmarks `write`, `read`, `verify` and `open`. Each mode, which is one combination of
 * settings, gets a subject that does its timed rounds (operations/bench/write.ts,
 * operations/bench/read.ts or operations/bench/open.ts). operations/bench/result.ts has the types.
 */
import { InvalidArgumentError } from '../../base/errors.ts'
import { BenchDir } from './bench-dir.ts'
import { LatencyHistogram } from './latency.ts'
import { OpenSubject } from './open.ts'
import { ReadSubject } from './read.ts'
import {
  benchResultOf,
  type BenchMode,
  type BenchResult,
  type BenchSubject,
  type BenchWatch,
  type Round,
} from './result.ts'
import { BenchWorkloads } from './timed-loops.ts'
import { WriteSubject } from './write.ts'

export {
  BENCHES,
  DIR_STATES,
  FSYNC_MODES,
  SOURCES,
  type Bench,
  type BenchConfig,
  type BenchMode,
  type BenchResult,
  type BenchWatch,
  type DirState,
} from './result.ts'

const DEFAULT_ROUNDS = 5
/**
 * A mode gets no more rounds once its rounds have taken this long together, unless their number was
 * given.
 */
const ENOUGH_MS = 10_000

export interface BenchRunOptions {
  /**
   * The directory to write to, which must be absent or empty, and whose files stay. The default is
   * a temporary directory, which is removed afterwards.
   */
  readonly dir?: string | undefined
  readonly watch: BenchWatch
  /**
   * The number of times that each mode is measured. The default is 5, or fewer if they take longer
   * than 10 s.
   */
  readonly rounds?: number | undefined
}

/**
 * Measures the modes, and returns the result of each. The modes take turns round by round (A B A B
 * …), so that other load on the machine affects all of them alike.
 *
 * Throws InvalidArgumentError for an unusable directory or mode, and any error of the engine.
 */
export async function runBenches(
  modes: readonly BenchMode[],
  options: BenchRunOptions,
): Promise<BenchResult[]> {
  const { watch, rounds = DEFAULT_ROUNDS } = options
  const enoughMs = options.rounds === undefined ? ENOUGH_MS : Infinity
  modes.forEach(ensureMeasurable)
  if (rounds < 1) throw new InvalidArgumentError('there is nothing to measure in 0 rounds')
  const isSynced = modes.some(({ fsync = 'never' }) => fsync !== 'never')
  const benchDir = BenchDir.open(options.dir, isSynced)
  const subjects: BenchSubject[] = []
  try {
    benchDir.limitTo(modes.flatMap(({ sample }) => sample?.origins ?? []))
    const workloads = new BenchWorkloads()
    for (const mode of modes) subjects.push(subjectOf(mode, { benchDir, workloads, watch }))
    for (const subject of subjects) await subject.prepare()
    const measured = subjects.map((subject) => ({
      subject,
      rounds: [] as Round[],
      latency: new LatencyHistogram(),
    }))
    for (let n = 1; n <= rounds; n++) {
      for (const each of measured) {
        if (each.rounds.reduce((sum, { ms }) => sum + ms, 0) > enoughMs) continue
        each.rounds.push(await each.subject.round(`round ${n} of ${rounds}`, each.latency))
      }
    }
    return measured.map(({ subject, ...each }) => ({
      ...benchResultOf(subject.mode, each.rounds, each.latency, subject.storedBytes),
      ...benchDir.place,
    }))
  } finally {
    for (const subject of subjects) subject.close()
    benchDir.close()
  }
}

/**
 * Returns the value that `--json` prints: the result itself for one mode, and the list for several.
 */
export function oneOrAll<T>(results: readonly T[]): T | readonly T[] {
  const [only, ...more] = results
  return only !== undefined && more.length === 0 ? only : results
}

function ensureMeasurable(mode: BenchMode): void {
  if (mode.recordsPerBatch < 1) throw new InvalidArgumentError('a batch needs at least one record')
  if (mode.size < 1) throw new InvalidArgumentError('there is nothing to measure in 0 bytes')
}

function subjectOf(
  mode: BenchMode,
  resources: {
    readonly benchDir: BenchDir
    readonly workloads: BenchWorkloads
    readonly watch: BenchWatch
  },
): BenchSubject {
  switch (mode.bench) {
    case 'write':
      return new WriteSubject(mode, resources)
    case 'read':
    case 'verify':
      return new ReadSubject(mode, resources)
    case 'open':
      return new OpenSubject(mode, resources)
  }
}

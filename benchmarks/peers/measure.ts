import { mkdirSync, writeFileSync } from 'node:fs'
import { loadavg } from 'node:os'
import { formatted } from '../../scripts/formatted.ts'
import { clearScratch, scratch, type Bench, type Group } from './cases.ts'
import { LineServer } from './processes.ts'
import type { CaseResult, GroupResult, Sample } from './results.ts'

/** Measures one group after the other. One that fails is reported, and left out; the process then ends with status 1. */
export async function measureAll<Given>(
  groups: readonly Group<Given>[],
  given: Pick<Bench, 'peers' | 'dir'> & Given,
  runs: number,
): Promise<Record<string, GroupResult>> {
  const measured: Record<string, GroupResult> = {}
  for (const group of groups) {
    const from = performance.now()
    try {
      measured[group.id] = await measure(group, given, runs)
      console.error(`${group.title}: ${((performance.now() - from) / 1000).toFixed(0)} s`)
    } catch (error) {
      console.error(
        `${group.title}: FAILED\n${error instanceof Error ? error.stack : String(error)}`,
      )
      process.exitCode = 1
    }
  }
  return measured
}

/** Runs the cases of a group in turns, as many times as asked for, and shows on stderr which one. */
async function measure<Given>(
  group: Group<Given>,
  given: Pick<Bench, 'peers' | 'dir'> & Given,
  runs: number,
): Promise<GroupResult> {
  const ends: (() => Promise<void>)[] = []
  const atEnd = (task: () => Promise<void>): void => {
    ends.push(task)
  }
  const start = (program: string, args: readonly string[]): LineServer => {
    const server = new LineServer(program, args)
    atEnd(() => server.close())
    return server
  }
  const before = loadavg()[0] ?? 0
  const samples: Record<string, Sample[]> = {}
  try {
    mkdirSync(scratch(given, ''), { recursive: true })
    const cases = await group.cases({ ...given, start, atEnd })
    const count = group.once === true ? 1 : runs * (group.times ?? 1)
    const warmUps = group.warmUps ?? 1
    for (let round = -warmUps; round < count; round++) {
      for (const [name, each] of Object.entries(cases)) {
        if (each.isLong === true && round !== 0) continue
        process.stderr.write(
          `\r\x1b[K${group.title}: ${round < 0 ? 'warm-up' : `run ${round + 1} of ${count}`}, ${each.what}`,
        )
        const sample = await each.run()
        if (round >= 0) (samples[name] ??= []).push(sample)
      }
    }
    const results = Object.entries(cases).map(([name, { what }]): [string, CaseResult] => [
      name,
      { what, samples: (samples[name] ?? []).map(rounded) },
    ])
    return {
      takenAt: new Date().toISOString(),
      loadAverage: [before, loadavg()[0] ?? 0],
      cases: Object.fromEntries(results),
    }
  } finally {
    process.stderr.write('\r\x1b[K')
    await Promise.all(ends.map((end) => end()))
    clearScratch(given)
  }
}

/** Digits that nobody can measure are left out of what is recorded. */
function rounded(sample: Sample): Sample {
  const { latencyMs } = sample
  const short = (value: number): number => Number(value.toPrecision(6))
  return {
    ...sample,
    seconds: short(sample.seconds),
    cpuSeconds: short(sample.cpuSeconds),
    ...(latencyMs !== undefined && { latencyMs: latencyMs.map(short) }),
  }
}

export async function writeJson(path: string, results: object): Promise<void> {
  writeFileSync(path, await formatted('results.json', JSON.stringify(results)))
}

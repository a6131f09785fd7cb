import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import {
  asked,
  dumpLog,
  jvm,
  kafkats,
  node,
  program,
  scratch,
  settled,
  type Bench,
  type Case,
} from '../peers/cases.ts'
import {
  firstOffsetOf,
  logFiles,
  makeCrashed,
  makePartition,
  makeSparse,
  sizeOfLogs,
} from '../peers/data.ts'
import type { Side } from '../serve/results.ts'
import { caseName, type Step } from './sweeps.ts'

/** A codec gets fewer bytes, so that its runs are as short as the others. */
const COMPRESSED_SHARE = 1 / 4

/** Appends the records of each step, or reads them, or both. */
export function recordCases(
  bench: Bench,
  steps: readonly Step[],
  bytes: number,
): Record<string, Case> {
  const servers = { kafkats: node(bench), kafka: jvm(bench) }
  const cases: Record<string, Case> = {}
  for (const step of steps) {
    const { load = { recordSize: step.value ?? 0 }, only } = step
    const add = (work: string, caseOf: (side: Side, what: string) => Case): void => {
      if (only !== undefined && only !== work) return
      for (const side of ['kafkats', 'kafka'] as const) {
        const name = caseName(work, side, step)
        cases[name] = caseOf(side, name)
      }
    }
    add('append', (side, what) => {
      const dir = scratch(bench, `${side}-0`)
      const share = load.compression === undefined ? 1 : COMPRESSED_SHARE
      const command = { ...load, cmd: 'appendRecords', bytes: bytes * share, dir }
      return settled(afterItself(asked(servers[side], what, command)))
    })
    add('read', (side, what) => {
      const { recordSize } = load
      const dir = makePartition(join(bench.dir, `records-${recordSize}-0`), bytes, recordSize)
      const command =
        side === 'kafkats'
          ? { ...load, cmd: 'read', dir }
          : { cmd: 'iterate', files: logFiles(dir) }
      return asked(servers[side], what, command)
    })
  }
  return cases
}

/**
 * Runs a case twice and keeps the second sample. The first process that writes batches of a new size fills the page cache at as
 * little as a third of the rate of the next one, whichever side it is, so the order of the sides would decide the result.
 */
function afterItself(each: Case): Case {
  return {
    what: each.what,
    run: async () => {
      await each.run()
      return each.run()
    },
  }
}

/**
 * Verifies, reads and recovers partitions that are nearly all holes, in the folder `memory`. Where it takes long to look at all
 * bytes, kafkats does so once, and Kafka not at all.
 */
export function partitionCases(
  bench: Bench,
  steps: readonly Step[],
  memory: string,
): Record<string, Case> {
  const room = join(memory, 'partitions')
  mkdirSync(room)
  bench.atEnd(() => {
    rmSync(room, { recursive: true })
    return Promise.resolve()
  })
  const [ours, theirs] = [node(bench), jvm(bench)]
  const cases: Record<string, Case> = {}
  for (const step of steps) {
    const segments = step.value ?? 0
    const dir = makeSparse(join(room, `sparse-${segments}-0`), segments)
    const bytes = sizeOfLogs(dir)
    const files = logFiles(dir)
    const crashed = (side: Side): string =>
      makeCrashed(dir, join(room, `crashed-${side}-${segments}-0`))
    const recoveryPoint = String(firstOffsetOf(segments - 1))
    const isLong = step.isLong === true
    const add = (work: string, side: Side, each: Case): void => {
      const name = caseName(work, side, step)
      cases[name] = { isLong, ...each, what: name }
    }
    add('verify', 'kafkats', kafkats(bench, ['verify', dir], bytes))
    add('read', 'kafkats', asked(ours, 'read', { cmd: 'read', dir }))
    if (!isLong) {
      add('verify', 'kafka', dumpLog(bench, ['--files', files.join(',')], bytes))
      add('read', 'kafka', asked(theirs, 'read', { cmd: 'iterate', files }))
    }
    const recover = ['recover', crashed('kafkats'), '--recovery-point', recoveryPoint]
    add('recover', 'kafkats', { ...kafkats(bench, recover, bytes), isLong: false })
    const open = JSON.stringify({ cmd: 'open', dir: crashed('kafka'), recoveryPoint })
    const java = ['java', ...bench.peers.java.tool, open]
    add('recover', 'kafka', { ...program(bench, 'recover', java, bytes), isLong: false })
  }
  return cases
}

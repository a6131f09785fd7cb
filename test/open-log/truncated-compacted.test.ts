import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Truncate from '../../src/commands/truncate.ts'
import { readRecords } from '../../src/operations/index.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { watchDisk } from '../support/dirs/watched-disk.ts'
import { runCommand } from '../support/run-command.ts'
import { all, newDir, offsetsOf, opened } from './opened.ts'

const config = {
  'segment.bytes': 500,
  'segment.index.bytes': 240,
  'cleanup.policy': 'compact,delete',
  'min.cleanable.dirty.ratio': 0,
}

/** A closed log whose first two records are followed by a gap, up to the segment of `afterGap`. */
async function compacted(logStartOffset = 0) {
  const dir = newDir()
  const { log: first } = await opened(dir, { config })
  for (let n = 0; n < 14; n++)
    await first.append({ key: n < 2 ? `first ${n}` : 'hot', value: 'x'.repeat(60) })
  await first.close()
  const { log } = await opened(dir, { config })
  await log.flush()
  const afterGap = (await offsetsOf(log.read()))[2] ?? expect.fail('too few records')
  expect(afterGap).toBeGreaterThan(5)
  await log.deleteRecords({ beforeOffset: logStartOffset })
  await log.close()
  return { dir, afterGap: Number(afterGap) }
}

/** The directory after each file operation of some work, and at its end. */
async function copiesDuring(dir: string, work: () => Promise<unknown>): Promise<string[]> {
  const [home, copies] = [temporaryDir(), [] as string[]]
  watchDisk(dir, () => {
    const copy = join(home, `orders-${copies.length}`)
    cpSync(dir, copy, { recursive: true, filter: (path) => !path.endsWith('.lock') })
    copies.push(copy)
  })
  await work()
  return [...copies, dir]
}

async function read(dir: string) {
  const notes: string[] = []
  const records = await all(readRecords(dir, { onNote: (text) => notes.push(text) })).catch(
    (error: Error) => {
      // A truncation of all records removes the segments before it creates one.
      if (error.name !== 'NotAPartitionError') throw error
      return []
    },
  )
  return { offsets: records.map(({ offset }) => Number(offset)), notes }
}

const TRUNCATIONS = {
  program: async (dir: string, toOffset: number) => {
    const { log } = await opened(dir, { config })
    await log.truncate({ toOffset })
    await log.append({ key: 'new', value: 'after' })
    await log.close()
  },
  command: async (dir: string, toOffset: number) => {
    const run = await runCommand(Truncate, [dir, `--to-offset=${toOffset}`, '--yes', '--no-backup'])
    expect(run.exitStatus, run.output).toBe(0)
  },
}

describe.each(Object.entries(TRUNCATIONS))('a truncation by a %s', (_, truncate) => {
  it('leaves the gap before it explained, also after a kill', async () => {
    const { dir, afterGap } = await compacted()
    for (const copy of await copiesDuring(dir, () => truncate(dir, afterGap))) {
      const { offsets, notes } = await read(copy)
      expect(offsets.slice(0, 2), copy).toEqual([0, 1])
      expect(notes.filter((text) => /lost|loss/.test(text))).toEqual([])
    }
  })

  it('brings no deleted record back if the log starts in that gap, also after a kill', async () => {
    const { dir, afterGap } = await compacted(4)
    for (const copy of await copiesDuring(dir, () => truncate(dir, afterGap))) {
      const { offsets, notes } = await read(copy)
      expect(offsets.filter((offset) => offset < 4)).toEqual([])
      expect(notes.filter((text) => /lost|loss/.test(text))).toEqual([])
    }
  })
})

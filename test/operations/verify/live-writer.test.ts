/** The single moments of a writer that `whole-life.property.test.ts` meets only in its sample. */
import { readdirSync, readFileSync, renameSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import {
  LEADER_EPOCH_CHECKPOINT_NAME,
  type Log,
  offsetInFileName,
} from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { watchDisk } from '../../support/dirs/watched-disk.ts'
import { served } from '../../support/server/served.ts'
import { verified } from '../../support/verified.ts'
import { killedCopy, newDir, numbered, opened } from '../../open-log/opened.ts'

/** Each segment holds two batches of one record. */
const SMALL = { 'segment.bytes': 150, 'segment.index.bytes': 240 }

const warningsOf = (dir: string) =>
  verified([dir])
    .findings.filter(({ severity }) => severity !== 'info')
    .map(({ code }) => code)

const lossesOf = (dir: string) =>
  verified([dir])
    .findings.filter(({ message }) => /\b(is|are) (possibly )?lost/.test(message))
    .map(({ message }) => message)

const file = (dir: string, base: number, suffix: string) =>
  join(dir, offsetInFileName(BigInt(base)) + suffix)

describe('the last entry of the active time index', () => {
  async function reopened(before: number) {
    const first = await opened()
    for (let n = 0; n < before; n++) await first.log.append({ value: 'a', timestamp: 1.7e12 })
    await first.log.close()
    const again = await opened(first.dir)
    await again.log.append({ value: 'b', timestamp: 1.7e12 + 1 })
    return again
  }

  it('is not expected of a log that was opened again, nor of its copy', async () => {
    const { dir } = await reopened(1)
    expect([warningsOf(dir), warningsOf(killedCopy(dir))]).toEqual([[], []])
    expect(warningsOf((await reopened(0)).dir)).toEqual([])
  })

  it('is expected of a closed log, and of its segment without any other file', async () => {
    const { dir, log } = await reopened(1)
    await log.close()
    truncateSync(file(dir, 0, '.timeindex'), 12)
    expect(warningsOf(dir)).toEqual(['I10-largest-timestamp'])
    for (const name of readdirSync(dir)) if (name.endsWith('.snapshot')) rmSync(join(dir, name))
    expect(warningsOf(dir)).toEqual(['I10-largest-timestamp'])
  })
})

describe('beside a writer', () => {
  const rename = (base: number, suffix: string, to: string) => (dir: string) =>
    renameSync(file(dir, base, suffix), file(dir, base, suffix + to))
  const remove = (base: number, suffix: string) => (dir: string) => rmSync(file(dir, base, suffix))

  async function warningsAfter(change: (dir: string) => void) {
    const { dir, log } = await opened(newDir(), { config: SMALL })
    for (const record of numbered(5)) await log.append(record)
    change(dir)
    return { live: warningsOf(dir), killed: warningsOf(killedCopy(dir)) }
  }

  it.each([
    ['I1-orphan-index', rename(0, '.log', '.deleted')],
    ['N4-unfinished-swap', rename(2, '.index', '.swap')],
    ['I1-index-missing', remove(4, '.timeindex')],
    ['S5-snapshot-missing', remove(4, '.snapshot')],
  ])('%s is a step of its work, and counts only after a kill', async (code, change) => {
    const { live, killed } = await warningsAfter(change)
    expect(live).toEqual([])
    expect(killed).toContain(code)
  })

  it.each([
    ['I1-index-missing', remove(2, '.timeindex')],
    ['I1-orphan-index', remove(2, '.log')],
    ['S1-snapshot-format', (dir: string) => truncateSync(file(dir, 4, '.snapshot'), 3)],
  ])('%s still counts where no step leaves it', async (code, change) => {
    expect((await warningsAfter(change)).live).toContain(code)
  })
})

it('retention has stored the log start before it touches a segment', async () => {
  const dir = newDir()
  const starts: string[] = []
  watchDisk(dir, (operation) => {
    const [, base] = /^rename .*?(\d+)\.log$/.exec(operation) ?? []
    if (base === undefined) return
    const epochs = readFileSync(join(dir, LEADER_EPOCH_CHECKPOINT_NAME), 'utf8')
    starts.push(`${Number(base)} below ${epochs.trim().split(' ').at(-1)}`)
  })
  const { log } = await opened(dir, { config: { ...SMALL, 'retention.bytes': 150 } })
  for (const record of numbered(7)) await log.append(record)
  expect(starts).toEqual(['0 below 2', '2 below 4'])
})

it('a truncation into a gap never looks like a lost end', async () => {
  const config = { ...SMALL, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 }
  const { dir, log } = await opened(newDir(), { config })
  for (const key of 'abbbbbb') await log.append({ key, value: '' })
  const losses: string[] = []
  watchDisk(dir, () => losses.push(...lossesOf(killedCopy(dir))))
  await log.truncate({ toOffset: 3 })
  expect([log.logEndOffset, losses]).toEqual([1n, []])
})

it("a pass of the broker's cleaner shows no loss, and leaves no file of its own", async () => {
  const logDir = temporaryDir()
  const config = { 'segment.bytes': '150', 'cleanup.policy': 'compact' }
  const brokerConfig = { 'log.cleaner.enable': 'false' }
  const broker = await served({ dir: logDir, config, brokerConfig, topics: { t: {} } })
  for (const key of 'abbbbbb') await broker.seed('t', [{ key, value: '' }])
  const { logs } = broker.services
  const { dir, segments } = logs.logs.get('t-0')?.log as Log
  const [losses, sizes] = [[] as string[], segments.map(({ size }) => size)]
  watchDisk(
    logDir,
    (operation) => /\.swap|cleaning/.test(operation) && losses.push(...lossesOf(dir)),
  )
  await runInBackground(logs.cleanDirtyInSteps())
  expect(readFileSync(file(dir, 0, '.log')).length).toBeLessThan(sizes[0] ?? 0)
  expect(losses).toEqual([])
  expect(readdirSync(dir).filter((name) => name.startsWith('kafkats'))).toEqual([])
})

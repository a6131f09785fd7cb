import { readdirSync, rmSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Erase from '../../../src/commands/erase.ts'
import Recover from '../../../src/commands/recover.ts'
import Retain from '../../../src/commands/retain.ts'
import Truncate from '../../../src/commands/truncate.ts'
import type { OpenLogOptions } from '../../../src/index.ts'
import { errorsOf, flipBit, killedCopy, logFiles, newDir, opened } from '../../open-log/opened.ts'
import { writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { dirState } from '../../support/dirs/state.ts'
import { runCommand } from '../../support/run-command.ts'
import { isDeepStrictEqual } from 'node:util'

/** Batches of 71 bytes, three in each segment. */
async function written(count: number, how: 'closed' | 'killed') {
  const config = { 'segment.bytes': 220, 'segment.index.bytes': 1200 }
  const { log, dir } = await opened(newDir(), { config })
  for (let n = 0; n < count; n++) await log.append({ key: `${n % 5}`, value: 'vv' })
  if (how === 'killed') return killedCopy(dir)
  await log.close()
  return dir
}

const DAMAGES: Record<string, [number, 'closed' | 'killed', (logs: string[]) => void]> = {
  'a lost segment': [12, 'closed', ([, , log = '']) => rmSync(log)],
  'a damaged older batch': [12, 'closed', ([, , log]) => flipBit(log, 69)],
  'a damaged last batch': [12, 'closed', ([, , , log]) => flipBit(log, 211)],
  'damage before valid records': [12, 'killed', ([, , log]) => flipBit(log, 69)],
  'a torn last batch': [12, 'killed', ([, , , log = '']) => truncateSync(log, 200)],
  'a torn first batch': [1, 'killed', ([log = '']) => truncateSync(log, 30)],
}

/** Gives what it has said, or undefined if it has failed. */
type Writer = (dir: string) => Promise<string | undefined>

const program =
  (config: OpenLogOptions['config']): Writer =>
  async (dir) => {
    const result = await opened(dir, { config }).catch(() => undefined)
    await result?.log.append({ key: 'k' })
    await result?.log.close()
    return result?.notes.join()
  }

const command =
  (which: Parameters<typeof runCommand>[0], ...flags: string[]): Writer =>
  async (dir) => {
    const { exitStatus, output } = await runCommand(which, [dir, ...flags])
    return exitStatus === 0 ? output : undefined
  }

const WRITERS: Record<string, Writer> = {
  openLog: program({}),
  append: command(Append, '--value', 'x'),
  'openLog that compacts': program({ 'cleanup.policy': 'compact' }),
  compact: command(Compact, '--config', 'cleanup.policy=compact'),
  erase: command(Erase, '--key', '1', '--yes'),
  retain: command(Retain, '--config', 'retention.bytes=400'),
  truncate: command(Truncate, '--to-offset', '11', '--yes'),
  recover: command(Recover),
}

/**
 * A writer `refuses` and changes nothing, `removes` the damage or its proof into a backup, or leaves
 * it for `verify`, and then `notes` it or `passes` it unseen. None `hides` it.
 */
async function outcomeOf(write: Writer, dir: string) {
  const before = dirState(dir)
  const said = await write(dir)
  const isSame = isDeepStrictEqual(dirState(dir), before)
  if (said === undefined) return isSame ? 'refuses' : 'fails'
  if (isSame || errorsOf(dir).length > 0) return /\blost|damage|crc/.test(said) ? 'notes' : 'passes'
  return readdirSync(dir).some((name) => name.startsWith('kafkats-cut-')) ? 'removes' : 'hides'
}

it.each([
  // The columns are in the order of the writers. Like Kafka, most trust the batches of a closed log.
  ['a lost segment', 'notes refuses notes refuses refuses refuses refuses refuses'],
  ['a damaged older batch', 'passes passes notes refuses refuses passes passes refuses'],
  ['a damaged last batch', 'refuses refuses refuses passes refuses passes removes refuses'],
  // The column of truncate has --yes.
  [
    'damage before valid records',
    'refuses refuses refuses refuses refuses refuses removes refuses',
  ],
  ['a torn last batch', 'removes removes removes removes removes removes removes removes'],
  ['a torn first batch', 'removes removes removes removes passes removes removes removes'],
])('each writer deals with %s', async (damage, expected) => {
  const [count = 0, how = 'closed', spoil] = DAMAGES[damage] ?? []
  const outcomes: string[] = []
  for (const write of Object.values(WRITERS)) {
    const dir = await written(count, how)
    spoil?.(logFiles(dir))
    outcomes.push(await outcomeOf(write, dir))
  }
  expect(outcomes.join(' ')).toBe(expected)
})

describe.each([
  ['indexes', /02\.log$/],
  ['snapshot', /02\.(log|index|timeindex)$/],
])('the proof of a lost segment by its %s', (_, lost) => {
  function damaged(): string {
    const segments = [0, 2, 4, 6].map((at) => [
      { at, times: [at], transaction: 'open' as const },
      { at: at + 1, times: [at], transaction: 'COMMIT' as const },
    ])
    const dir = writeNumberedLog(newDir(), segments)
    for (const name of readdirSync(dir)) if (lost.test(name)) rmSync(join(dir, name))
    return dir
  }
  const keepAll = ['--config', 'retention.ms=-1']

  it('outlasts one writer after another', async () => {
    const dir = damaged()
    expect(await outcomeOf(program({}), dir)).toBe('notes')
    for (const write of [
      command(Append, '--value', 'x'),
      command(Retain, ...keepAll, '--yes'),
      command(Erase, '--key', 'k', '--yes'),
      command(Recover),
    ])
      expect(await outcomeOf(write, dir)).toBe('refuses')
  })

  it.each([
    ['recover --accept-loss', command(Recover, '--accept-loss')],
    ['recover --yes', command(Recover, '--yes')],
    ['a start that passes it', command(Truncate, '--before-offset', '4')],
    ['append --accept-loss', command(Append, '--value', 'x', '--accept-loss')],
    ['erase --accept-loss', command(Erase, '--key', 'k6', '--yes', '--accept-loss')],
    ['retain --accept-loss', command(Retain, ...keepAll, '--accept-loss')],
    ['retention that passes it', command(Retain, '--config', 'retention.bytes=200')],
  ])('goes with %s', async (_, write) => {
    const dir = damaged()
    expect(await write(dir)).toBeDefined()
    expect(readdirSync(dir).filter((name) => /^0+2\./.test(name))).toEqual([])
    expect(errorsOf(dir)).toEqual([])
  })
})

import { cpSync, mkdirSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Copy from '../../../src/commands/copy.ts'
import Groups from '../../../src/commands/groups.ts'
import Info from '../../../src/commands/info.ts'
import Read from '../../../src/commands/read.ts'
import Retain from '../../../src/commands/retain.ts'
import Segments from '../../../src/commands/segments.ts'
import Topics from '../../../src/commands/topics.ts'
import Verify from '../../../src/commands/verify.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import { openedLines } from '../../../src/render/opened-logs.ts'
import { startBroker } from '../../../src/server/index.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const ON_SECOND = 'orders-1, orders-3, prices-0 and __consumer_offsets-1'

/** The first directory where the second cannot be found. */
function firstAlone(): string {
  const { first, second } = jbodNode()
  rmSync(second, { recursive: true })
  return first
}

async function findingsOf(paths: readonly string[]): Promise<{ status: number; found: string[] }> {
  const { stdout, exitStatus } = await runCommand(Verify, [...paths, '--json'])
  const { findings } = JSON.parse(stdout) as { findings: Finding[] }
  const found = findings
    .filter(({ code }) => /^K(2[456]|30)-/.test(code))
    .map(({ code, file }) => `${code.slice(0, 3)} ${file.split('/').at(-1)}`)
  return { status: exitStatus, found }
}

describe('a command that writes to one log directory of several', () => {
  it('serve refuses each of them and changes nothing', async () => {
    const { top, first, second } = jbodNode()
    const before = dirState(top)
    await expect(startBroker({ dir: first, port: 0, acceptLoss: true })).rejects.toThrow(ON_SECOND)
    await expect(startBroker({ dir: second, port: 0 })).rejects.toThrow('the metadata log is in')
    expect(dirState(top)).toEqual(before)
  })

  it('serve creates the partitions of a disk that cannot be found only if their loss is accepted', async () => {
    const dir = firstAlone()
    await expect(startBroker({ dir, port: 0 })).rejects.toThrow('in another log directory')
    expect((await served({ dir, acceptLoss: true })).logs.logs.has('orders-1')).toBe(true)
  })

  it('creates no partition that another disk has', async () => {
    const { top, first, second } = jbodNode()
    const names = (): string[] => [...dirState(top).keys()]
    const before = names()
    const stdin = 'a\n'
    const runs = [
      await runCommand(Append, [join(first, 'orders-1')], { stdin }),
      await runCommand(Append, [join(second, 'orders-0')], { stdin }),
      await runCommand(Append, [first, '--topic', 'orders'], { stdin }),
      await runCommand(Append, [second, '--topic', 'prices'], { stdin }),
      await runCommand(Copy, [join(second, 'prices-0'), first, '--topic', 'orders']),
      await runCommand(Adopt, [join(second, 'orders-1'), '--into', first]),
    ]
    for (const { exitStatus, stderr } of runs) {
      expect(stderr).toContain('another log directory of this node')
      expect(exitStatus).toBe(2)
    }
    expect(names()).toEqual(before)
  })

  it('takes the configs of a topic from the metadata log on the other disk', async () => {
    const { second } = jbodNode()
    const { stdout } = await runCommand(Retain, [join(second, 'prices-0'), '--dry-run'])
    expect(stdout).toContain('cleanup.policy=compact')
  })

  it('adopt makes one log directory of all of them', async () => {
    const { first, second } = jbodNode()
    const into = join(temporaryDir(), 'new')
    expect(
      await runCommand(Adopt, [second, first, '--into', into, '--release-version=4.1']),
    ).toMatchObject({ stderr: '' })
    const topics = await runCommand(Topics, [into, '--json'])
    expect(JSON.parse(topics.stdout)).toMatchObject([
      { topic: 'orders', partitions: 4, records: 40 },
      { topic: 'prices', partitions: 2, records: 20, settings: { 'cleanup.policy': 'compact' } },
    ])
  })
})

describe('a command that reads', () => {
  it('topics and groups take all directories of a node, and of no other', async () => {
    const { first, second } = jbodNode()
    const topics = await runCommand(Topics, [first, second, '--json'])
    expect(topics.stderr).toBe('')
    expect(JSON.parse(topics.stdout)).toMatchObject([{ records: 40 }, { records: 20 }])
    const groups = await runCommand(Groups, [second, first, '--json'])
    const lags = (JSON.parse(groups.stdout) as { lag: number }[]).map(({ lag }) => lag)
    expect(lags).toEqual([28, 28, 28, 28])
    const copies = await runCommand(Topics, [first, jbodNode().first])
    expect(copies.exitStatus).toBe(2)
    expect(copies.stderr).toContain('are not log directories of one node')
  })

  it('names the partitions that it does not see', async () => {
    const dir = firstAlone()
    for (const command of [Topics, Info, Segments]) {
      expect((await runCommand(command, [dir])).output).toContain(ON_SECOND)
    }
    expect((await runCommand(Read, [dir])).stderr).toContain('orders-1, orders-3 and prices-0')
    const { stderr } = await runCommand(Read, [dir, '--topic', 'prices'])
    expect(stderr).toContain('log, prices-0 is in another log directory')
    expect((await runCommand(Groups, [dir])).stderr).toContain('__consumer_offsets-1 is in')
    expect((await served({ dir, readOnly: true })).notes.join()).toContain(ON_SECOND)
  })

  it('names stray partitions', async () => {
    const { first } = jbodNode()
    cpSync(join(first, 'orders-0'), join(first, 'unknown-0'), { recursive: true })
    mkdirSync(join(first, 'old-0.0123456789abcdef0123456789abcdef-stray'))
    const strays = /old-0\.\w+-stray and unknown-0 are stray/
    expect((await runCommand(Topics, [first])).stderr).toMatch(strays)
    expect((await runCommand(Info, [first])).stdout).toMatch(strays)
    expect((await served({ dir: first, readOnly: true })).notes.join()).toMatch(strays)
  })

  it('info, topics and serve count the same topics', async () => {
    const { first } = jbodNode()
    expect((await runCommand(Info, [first])).stdout).toMatch(/topics +2, and 2 internal/)
    expect(JSON.parse((await runCommand(Topics, [first, '--json'])).stdout)).toHaveLength(2)
    const broker = await served({ dir: first, readOnly: true })
    const [line] = openedLines(broker.logs, {
      ...{ notes: [], losses: [], openMs: 0, recovered: false, readOnly: true, reasonOf: String },
    })
    expect(line?.text).toContain(': 2 topics, 3 partitions;')
  })
})

describe('verify', () => {
  it('says that it has not checked the other directories, and no more', async () => {
    const { first, second } = jbodNode()
    expect(await findingsOf([first, second])).toEqual({ status: 0, found: [] })
    for (const dir of [first, second, firstAlone()]) {
      expect(await findingsOf([dir])).toEqual({ status: 0, found: ['K30 kafka-log1'] })
    }
  })

  it('names the partitions that went with a disk that was replaced', async () => {
    const { first, second } = jbodNode('replaced-disk')
    expect(await findingsOf([first, second])).toEqual({
      status: 3,
      found: ['K26 orders-1', 'K26 orders-3', 'K26 prices-0', 'K26 __consumer_offsets-1'],
    })
    expect((await runCommand(Verify, [second, first])).stdout).toContain(
      `All records of ${ON_SECOND} are lost here.`,
    )
  })

  it('finds a partition that was moved to the other disk by hand', async () => {
    const { first, second } = jbodNode()
    renameSync(join(first, 'orders-0'), join(second, 'orders-0'))
    expect((await findingsOf([first, second])).found).toEqual([])
    expect((await findingsOf([first])).found).toEqual(['K30 kafka-log1'])
  })

  it('holds the partitions of the second disk against the metadata log of the first', async () => {
    const { first, second } = jbodNode()
    cpSync(join(second, 'orders-1'), join(second, 'orders-7'), { recursive: true })
    expect((await findingsOf([first, second])).found).toEqual(['K24 orders-7'])
  })
})

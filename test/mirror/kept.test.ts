/** What the repairs that remove records make of a mirror that keeps them. */
import { readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { REPLACED_TOPICS_DIR } from '../../src/storage/index.ts'
import { dirState } from '../support/dirs/state.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { once, source } from '../support/mirrored.ts'
import { commandNamed } from '../support/readers.ts'
import { runCommand } from '../support/run-command.ts'
import { deleteTopic } from '../support/whole-steps.ts'

async function kafkats(name: string, ...argv: string[]) {
  const { stdout, stderr, exitStatus } = await runCommand(await commandNamed(name), argv)
  return { exitStatus, stdout, stderr: stderr.replaceAll(/\s+/g, ' ') }
}

const countIn = async (path: string): Promise<number> =>
  Number((await kafkats('read', path, '--count')).stdout)

describe('the configs of the cluster', () => {
  /** The topic has three old records of one key, each in a segment of its own. */
  async function mirrored(policy: string, keepMs = Infinity) {
    const config = { 'cleanup.policy': policy, 'retention.ms': '86400000', 'segment.ms': '1' }
    const broker = await source({ topics: { orders: { config } } })
    for (const timestamp of [10, 20, 30])
      await broker.seed('orders', [{ key: 'k', value: 'v', timestamp }])
    const { root: logDir } = await once(broker, temporaryDir(), { keepMs })
    return { logDir, dir: join(logDir, 'orders-0') }
  }

  it.each([
    ['retain', 'delete', '--config=retention.ms=86400000', 0],
    ['compact', 'compact', '--config=cleanup.policy=compact', 2],
  ])('need consent in %s', async (name, policy, given, left) => {
    const { logDir, dir } = await mirrored(policy)
    const before = dirState(logDir)
    const lines = [[dir], [dir, '--yes'], [dir, '--dry-run'], [dir, '--config=segment.ms=9']]
    for (const argv of name === 'retain' ? [...lines, [logDir], [logDir, '--dry-run']] : lines) {
      const { exitStatus, stderr } = await kafkats(name, ...argv, '--no-backup')
      expect([argv, exitStatus, stderr]).toEqual([argv, 3, expect.stringContaining('only copy')])
    }
    expect(dirState(logDir)).toEqual(before)
    for (const [flags, keepMs] of [
      [['--accept-loss'], Infinity],
      [[given], Infinity],
      [[], 0],
    ] as const) {
      const other = await mirrored(policy, keepMs)
      expect((await kafkats(name, other.dir, ...flags)).exitStatus).toBe(0)
      expect(await countIn(other.dir)).toBe(left)
    }
  })

  it('do not apply beside a limit of the user', async () => {
    const { logDir, dir } = await mirrored('delete')
    for (const path of [logDir, dir])
      expect((await kafkats('retain', path, '--config=retention.bytes=9000')).exitStatus).toBe(0)
    expect(await countIn(dir)).toBe(3)
  })
})

describe('an erasure', () => {
  /** The topic had two partitions, and has one since it was created again. Each has a record of the keys `gone` and `other`. */
  async function recreated() {
    const broker = await source()
    const { topics, metadata } = broker.services
    const logDir = temporaryDir()
    for (const count of [2, 1]) {
      const old = metadata.image.topics.get('orders')
      if (old !== undefined) deleteTopic(topics, old)
      topics.create('orders', count, new Map())
      for (let partition = 0; partition < count; partition++)
        await broker.seed(
          'orders',
          ['gone', 'other'].map((key) => ({ key, value: 'v', partition })),
        )
      await once(broker, logDir, { keepMs: Infinity })
    }
    const parent = join(logDir, REPLACED_TOPICS_DIR, 'orders')
    return { logDir, parent, earlier: join(parent, ...readdirSync(parent)) }
  }

  it.each([[['--no-backup']], [[]]])('with %j reaches the earlier copies', async (flags) => {
    const { logDir, earlier } = await recreated()
    const erased = await kafkats('erase', logDir, '--topic=orders', '--key=gone', ...flags)
    expect([erased.exitStatus, erased.stderr]).toEqual([0, expect.not.stringContaining('left out')])
    expect([await countIn(logDir), await countIn(earlier)]).toEqual([1, 2])
    expect((await kafkats('verify', earlier, '--deep')).exitStatus).toBe(0)
  })

  it('of offsets spares an earlier topic', async () => {
    const { logDir, earlier } = await recreated()
    const { exitStatus } = await kafkats(
      'erase',
      logDir,
      '--topic=orders',
      '--offset=0',
      '--no-backup',
    )
    expect([exitStatus, await countIn(logDir), await countIn(earlier)]).toEqual([0, 1, 4])
  })

  it('fails for the copies that it does not change', async () => {
    const { logDir, parent, earlier } = await recreated()
    const named = await kafkats('erase', join(logDir, 'orders-0'), '--key=gone', '--no-backup')
    expect([named.exitStatus, named.stderr.match(/is still in/g)?.length]).toEqual([1, 2])
    renameSync(earlier, join(parent, 'unfinished'))
    const whole = await kafkats('erase', logDir, '--topic=orders', '--key=gone', '--no-backup')
    expect([whole.exitStatus, whole.stderr]).toEqual([1, expect.stringContaining('unfinished')])
  })
})

/** What the repairs that remove records make of a mirror that keeps them. */
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { folderState } from '../support/folders/state.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { once, source } from '../support/mirrored.ts'
import { commandNamed } from '../support/readers.ts'
import { runCommand } from '../support/run-command.ts'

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
    const { root } = await once(broker, temporaryFolder(), { keepMs })
    return { root, dir: join(root, 'orders-0') }
  }

  it.each([
    ['retain', 'delete', '--config=retention.ms=86400000', 0],
    ['compact', 'compact', '--config=cleanup.policy=compact', 2],
  ])('need consent in %s', async (name, policy, given, left) => {
    const { root, dir } = await mirrored(policy)
    const before = folderState(root)
    const lines = [[dir], [dir, '--yes'], [dir, '--dry-run'], [dir, '--config=segment.ms=9']]
    for (const argv of name === 'retain' ? [...lines, [root], [root, '--dry-run']] : lines) {
      const { exitStatus, stderr } = await kafkats(name, ...argv, '--no-backup')
      expect([argv, exitStatus, stderr]).toEqual([argv, 3, expect.stringContaining('only copy')])
    }
    expect(folderState(root)).toEqual(before)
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
    const { root, dir } = await mirrored('delete')
    for (const path of [root, dir])
      expect((await kafkats('retain', path, '--config=retention.bytes=9000')).exitStatus).toBe(0)
    expect(await countIn(dir)).toBe(3)
  })
})

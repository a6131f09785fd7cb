import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Import from '../../../src/commands/import.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { addressOf } from '../../support/mirrored.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const config = { 'cleanup.policy': 'compact', 'message.timestamp.after.max.ms': '3600000' }
const configFlags = Object.entries(config).map(([name, value]) => `--config=${name}=${value}`)

const DESTINATIONS: Record<string, () => Promise<string[]> | string[]> = {
  'a log': () => [join(temporaryDir(), 'orders-0'), ...configFlags],
  'a log directory': () => [temporaryDir(), '--topic=orders', '--partitions=3', ...configFlags],
  'a cluster': async () => {
    const broker = await served({ topics: { orders: { partitions: 3, config } } })
    return ['--topic=orders', `--bootstrap-server=${addressOf(broker)}`]
  },
}

/** Line 1,501 has the odd record, and a blank line comes before it. */
function linesWith(odd: object): string {
  const rows = Array.from({ length: 2000 }, (_, index) => ({ key: `k${index}`, value: 'v' }))
  const lines = rows.map((row) => JSON.stringify({ ...row, timestamp: 1_700_000_000_000 }))
  return `${lines.with(1497, '').with(1500, JSON.stringify(odd)).join('\n')}\n`
}

describe.each(Object.entries(DESTINATIONS))('a record that %s refuses has its line', (_, to) => {
  test.each([
    ['no key', { key: null, value: 'v', timestamp: 1.7e12 }, /line 1501: .*key/s],
    ['a future time', { key: 'k', value: 'v', timestamp: 9e12 }, /line 1501: .*9000000000000/s],
  ])('with %s', async (_, odd, expected) => {
    const stdin = linesWith(odd)
    const file = join(temporaryDir(), 'rows.ndjson')
    writeFileSync(file, stdin)
    const runs = [
      await runCommand(Append, [...(await to()), '--input=ndjson', '--compression=gzip'], {
        stdin,
      }),
      await runCommand(Append, [...(await to()), '--input=ndjson', '--', file]),
      await runCommand(Import, await to(), { stdin }),
      await runCommand(Import, [...(await to()), '--', file]),
    ]
    for (const { exitStatus, stderr } of runs)
      expect([exitStatus, stderr.replace(/\s+/g, ' ')]).toEqual([
        1,
        expect.stringMatching(expected),
      ])
  })

  test('in the second of two files of one batch', async () => {
    const [first, second] = [join(temporaryDir(), 'first'), join(temporaryDir(), 'second')]
    writeFileSync(first, 'a:1\nb:2\nc:3\n')
    writeFileSync(second, 'a:4\nwithout a key\n')
    const { stderr } = await runCommand(Append, [...(await to()), '-K:', '--', first, second])
    expect(stderr.replace(/\s+/g, ' ')).toContain('second, line 2: ')
  })
})

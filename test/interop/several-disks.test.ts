import { readdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { expect, test } from 'vitest'
import Adopt from '../../src/commands/adopt.ts'
import Append from '../../src/commands/append.ts'
import Compact from '../../src/commands/compact.ts'
import Copy from '../../src/commands/copy.ts'
import Erase from '../../src/commands/erase.ts'
import Groups from '../../src/commands/groups.ts'
import Import from '../../src/commands/import.ts'
import Read from '../../src/commands/read.ts'
import Recover from '../../src/commands/recover.ts'
import Redact from '../../src/commands/redact.ts'
import Reindex from '../../src/commands/reindex.ts'
import Restore from '../../src/commands/restore.ts'
import Retain from '../../src/commands/retain.ts'
import Truncate from '../../src/commands/truncate.ts'
import { startBroker } from '../../src/server/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { jbodNode } from '../support/dirs/unpacked.ts'
import { KafkaBroker } from '../support/kafka/broker.ts'
import { KafkaOracle } from '../support/kafka/oracle.ts'
import { runCommand } from '../support/run-command.ts'

/** Tries each writing command on one log directory. `own` and `prices` are in it, and `other` is a partition of the other disk. */
async function tryWriters(dir: string, own: string, prices: string, other: string): Promise<void> {
  const csv = join(temporaryDir(), 'records.csv')
  writeFileSync(csv, 'key,value\nk,imported\n')
  const twin = join(dir, basename(other))
  const refused = [
    [Append, twin],
    [Append, dir, '--topic', 'orders'],
    [Import, twin, csv],
    [Import, dir, csv, '--topic', 'orders'],
    [Copy, other, twin],
    [Copy, other, dir, '--topic', 'orders'],
    [Redact, other, '--output', twin],
    [Recover, other, '--salvage', twin],
    [Adopt, other, '--into', dir],
    [
      Groups,
      dir,
      '--group',
      'billing',
      '--reset-offsets',
      '--all-topics',
      '--to-latest',
      '--execute',
    ],
  ] as const
  for (const [command, ...args] of refused) {
    const { exitStatus } = await runCommand(command, args, { stdin: 'refused\n' })
    expect(exitStatus, `${command.name} ${args.join(' ')}`).toBe(2)
  }
  await expect(startBroker({ dir, port: 0 })).rejects.toThrow('one of several log directories')
  const succeeds = async (
    command: Parameters<typeof runCommand>[0],
    ...args: string[]
  ): Promise<void> => {
    const { exitStatus, output } = await runCommand(command, args, { stdin: 'appended\n' })
    expect(exitStatus, output).toBe(0)
  }
  await succeeds(Append, own)
  await succeeds(Import, own, csv)
  await succeeds(Erase, own, '--offset', '3')
  await succeeds(
    Restore,
    ...readdirSync(own).flatMap((name) => (name.startsWith('kafkats-cut-') ? join(own, name) : [])),
  )
  await succeeds(Erase, own, '--offset', '10')
  await succeeds(Truncate, own, '--to-offset', '11')
  await succeeds(Retain, own, '--config', 'retention.bytes=1000000')
  await succeeds(Compact, prices)
  await succeeds(Recover, dir, '--recovery-point', '0')
  await succeeds(Reindex, dir)
}

test('Kafka starts with every record on a node of which each command has written to one directory', async () => {
  const { first, second } = jbodNode()
  const valuesOf = async (topic: string): Promise<string[]> => {
    const { stdout } = await runCommand(Read, [
      first,
      second,
      '--topic',
      topic,
      '--template',
      '%s\\n',
    ])
    return stdout.trimEnd().split('\n').sort()
  }
  const before = { orders: await valuesOf('orders'), prices: await valuesOf('prices') }
  expect([before.orders.length, before.prices.length]).toEqual([40, 20])
  await tryWriters(
    first,
    join(first, 'orders-0'),
    join(first, 'prices-1'),
    join(second, 'orders-1'),
  )
  await tryWriters(
    second,
    join(second, 'orders-1'),
    join(second, 'prices-0'),
    join(first, 'orders-0'),
  )

  const kafka = await KafkaBroker.over(temporaryDir(), first, undefined, {
    // The records may be older than retention.ms by now.
    settings: [
      `log.dirs=${first},${second}`,
      'log.initial.task.delay.ms=86400000',
      'group.initial.rebalance.delay.ms=0',
    ],
  })
  const clients = await KafkaOracle.start('GroupClients')
  atEndOfTest(async () => {
    await clients.close()
    await kafka.kill()
  })
  await kafka.start()
  for (const [topic, values] of Object.entries(before)) {
    const { bootstrap } = kafka
    await clients.ask({
      cmd: 'start',
      bootstrap,
      name: topic,
      group: topic,
      topic,
      protocol: 'consumer',
    })
    const read = async (): Promise<unknown> =>
      ((await clients.ask({ cmd: 'state', name: topic }))['values'] as string[]).sort()
    await expect.poll(read, { timeout: 90_000, interval: 250 }).toEqual(values)
  }
  expect(kafka.complaints(['orders', 'prices'])).toEqual([])
}, 400_000)

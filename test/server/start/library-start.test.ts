/** A program that starts brokers without options loses nothing, and hears of what cannot be served. */
import { readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { LossNotAcceptedError } from '../../../src/base/errors.ts'
import Serve from '../../../src/commands/serve.ts'
import { Broker, startBroker, startCluster } from '../../../src/server/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { processWarnings } from '../../support/process-warnings.ts'
import { runCommand } from '../../support/run-command.ts'

const topics = { orders: {} }

async function seedTen(target: Pick<Broker, 'seed'>): Promise<void> {
  for (let i = 0; i < 10; i++) await target.seed('orders', [{ value: `amount=${i}` }])
}

/** @returns the log file of `orders-0` */
async function crashedBroker(dir: string): Promise<string> {
  const broker = await startBroker({ dir, topics })
  await seedTen(broker)
  await broker.halt('crash')
  return join(dir, 'orders-0', logFileName(0n))
}

async function crashedCluster(dir: string): Promise<string> {
  await using cluster = await startCluster({ dir, topics, brokers: 1 })
  await seedTen(cluster)
  await cluster.kill(1)
  return join(dir, 'broker1', 'orders-0', logFileName(0n))
}

/** Two valid records follow the changed byte, so a start would keep more than it removes. */
function damage(file: string): void {
  const bytes = readFileSync(file)
  bytes.write('A', bytes.indexOf('amount=7'))
  writeFileSync(file, bytes)
}

describe.each([
  ['startBroker', crashedBroker, startBroker],
  [
    'Broker.start',
    crashedBroker,
    (options: { dir: string }) => Broker.start({ ...options, port: 0 }),
  ],
  ['startCluster', crashedCluster, (options: object) => startCluster({ ...options, brokers: 1 })],
] as const)('%s after a crash', (_, crashed, start) => {
  test('removes valid records only with acceptLoss, and says so', async () => {
    const dir = temporaryDir()
    damage(await crashed(dir))
    const before = dirState(dir)
    const refusal = expect(start({ dir })).rejects
    await refusal.toThrow(LossNotAcceptedError)
    await refusal.toThrow('valid records that follow damage: 2 of orders-0')
    expect(dirState(dir)).toEqual(before)

    const warnings = processWarnings()
    const accepting = { dir, acceptLoss: true }
    await using started = await start(accepting)
    expect(await started.records('orders')).toHaveLength(7)
    expect(warnings).toEqual([expect.stringContaining('orders-0 lost offsets 7 to 9')])
  })

  test('removes an incomplete last batch without asking', async () => {
    const dir = temporaryDir()
    const file = await crashed(dir)
    truncateSync(file, statSync(file).size - 5)
    processWarnings()
    await using started = await start({ dir })
    expect(await started.records('orders')).toHaveLength(9)
  })
})

test.each([
  [[], crashedBroker],
  [['--brokers', '1'], crashedCluster],
] as const)('serve %j restarts after a crash as Kafka does', async (flags, crashed) => {
  const dir = temporaryDir()
  damage(await crashed(dir))
  const run = await runCommand(Serve, [dir, ...flags, '--', process.execPath, '-e', '0'])
  expect(run.stderr).toContain('orders-0 lost offsets 7 to 9')
  expect(run.exitStatus).toBe(0)
})

test('a partition that cannot be opened goes to onOffline, or is a warning', async () => {
  const dir = temporaryDir()
  await (await startBroker({ dir, topics })).close()
  const file = join(dir, 'orders-0', 'partition.metadata')
  writeFileSync(file, 'version: 7\n')
  const warnings = processWarnings()
  const offline: string[] = []
  await (await startBroker({ dir, onOffline: (name) => offline.push(name) })).close()
  expect({ offline, warnings }).toEqual({ offline: ['orders-0'], warnings: [] })
  await (await startBroker({ dir })).close()
  expect(warnings).toEqual([expect.stringMatching(/^orders-0 is offline: /)])
})

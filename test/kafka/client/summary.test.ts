import type { Command } from '@oclif/core'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import Groups from '../../../src/commands/groups.ts'
import Metadata from '../../../src/commands/metadata.ts'
import Offsets from '../../../src/commands/offsets.ts'
import Topics from '../../../src/commands/topics.ts'
import type { ApiName } from '../../../src/kafka/protocol/api-keys.ts'
import { type Broker, failNext, type Interceptor, startBroker } from '../../../src/server/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

/** A log directory and the broker that serves it give the same answers, as far as a broker tells them. */

const ROOT = join(FIXTURES, 'broker-4.1.0')
/** While the offsets of the fixture have not expired. */
const NOW = ['--now', '2026-01-02']
type Row = Record<string, unknown>
type CommandClass = abstract new (...args: never[]) => Command
let broker: Broker
let cluster: string[]

beforeAll(async () => {
  broker = await startBroker({ dir: ROOT, port: 0, readOnly: true })
  cluster = ['--bootstrap-server', `127.0.0.1:${broker.address.port}`]
})
afterAll(() => broker.close())

/** @param without fields that are left out, at any depth */
async function json<T = Row[]>(
  command: CommandClass,
  argv: string[],
  ...without: string[]
): Promise<T> {
  const run = await runCommand(command, [...argv, '--json'])
  expect(run.exitStatus, run.output).toBe(0)
  return JSON.parse(run.stdout, (name, value: unknown) =>
    without.includes(name) ? undefined : value,
  ) as T
}

function intercept<A extends ApiName>(api: A, interceptor: Interceptor<A>): void {
  const interception = broker.intercept(api, interceptor)
  onTestFinished(() => interception.remove())
}

describe('topics', () => {
  it.each([[[]], [['--fast']]])('%j has all but the segments', async (flags) => {
    // Where times do not rise, the first one of a directory depends on where its segments begin.
    const rows = async (argv: string[]): Promise<Row[]> =>
      (await json(Topics, [...argv, ...flags], 'segments', 'leaderEpoch')).map((row) =>
        row['topic'] === 'disorder' ? { ...row, firstTimestamp: null } : row,
      )
    const local = await rows([ROOT])
    expect(await rows(cluster)).toEqual(local)
    expect(local.length).toBeGreaterThan(5)
  })

  it('counts offsets where it cannot count records, and says so', async () => {
    intercept('Fetch', failNext(Infinity, 'TOPIC_AUTHORIZATION_FAILED'))
    const payments = (await json(Topics, cluster)).find(({ topic }) => topic === 'payments')
    expect(payments).toMatchObject({ records: 2642, recordsAreEstimated: true, segments: null })
    expect((await runCommand(Topics, cluster)).stdout).toMatch(/~2,642[^]*"~" marks/)
  })
})

describe('offsets', () => {
  it.each([[[]], [['--timestamp', 'max']], [['--timestamp', '2026-01-01T00:05Z']]])(
    '%j are the same',
    async (flags) => {
      const local = await json(Offsets, [ROOT, ...flags])
      const remote = await json(Offsets, [...cluster, ...flags])
      expect(remote).toEqual(local.filter(({ partition }) => partition !== '__cluster_metadata-0'))
    },
  )

  it('of one partition print the same, also after a lost connection', async () => {
    let calls = 0
    intercept('ListOffsets', () => (++calls === 2 ? 'close' : 'pass'))
    for (const flags of [[], ['--json']]) {
      const remote = await runCommand(Offsets, [
        ...cluster,
        '--topic',
        'keyed',
        '--partition',
        '1',
        ...flags,
      ])
      for (const local of [
        [join(ROOT, 'keyed-1')],
        [ROOT, '--topic', 'keyed', '--partition', '1'],
      ]) {
        expect(remote.output).toBe((await runCommand(Offsets, [...local, ...flags])).output)
      }
    }
  })

  it('name each partition that fails, with status 1', async () => {
    intercept('ListOffsets', failNext(Infinity, 'NOT_LEADER_OR_FOLLOWER'))
    const run = await runCommand(Offsets, [
      ...cluster,
      '--topic',
      'keyed',
      '--retry-timeout',
      '0',
      '--json',
    ])
    const error = { kafkaError: 'NOT_LEADER_OR_FOLLOWER' }
    expect(run.exitStatus).toBe(1)
    expect(JSON.parse(run.stdout)).toMatchObject(
      [0, 1, 2, 3].map((i) => ({ partition: `keyed-${i}`, error })),
    )
  })
})

it('groups have all but the times of their commits', async () => {
  intercept('OffsetFetch', failNext(1, 'NOT_COORDINATOR'))
  const local = await json(Groups, [ROOT, ...NOW], 'commitTimestamp')
  expect(await json(Groups, [...cluster, ...NOW], 'commitTimestamp')).toEqual(local)
  expect(await json(Groups, [...cluster, ...NOW, '--group', 'billing'], 'commitTimestamp')).toEqual(
    [local[0]],
  )
  expect((await runCommand(Groups, [...cluster, '--group', 'none'])).stderr).toContain(
    'there are billing',
  )
})

it('metadata has all that a broker tells its clients', async () => {
  const dir = temporaryDir()
  const own = await startBroker({ dir, port: 0, topics: { a: { partitions: 2 } } })
  onTestFinished(() => own.close())
  const { port } = own.address
  const unknown = ['directories', 'partitionEpoch', 'leaderRecoveryState']
  const remote = await json<Row>(Metadata, ['--bootstrap-server', `127.0.0.1:${port}`], ...unknown)
  const { clusterId, features, partitions } = await json<Row>(Metadata, [dir], ...unknown)
  const brokers = [{ id: 1, state: 'active', listeners: [{ port }] }]
  expect(remote).toMatchObject({
    clusterId,
    features,
    partitions,
    brokers,
    controllers: [{ id: 1, isLeader: true }],
  })
})

it.each([Topics, Groups, Offsets, Metadata])(
  '%o takes either a directory or a cluster',
  async (command) => {
    for (const argv of [[], [ROOT, ...cluster]]) {
      const run = await runCommand(command, argv)
      expect([run.exitStatus, run.stderr]).toEqual([
        2,
        expect.stringContaining('--bootstrap-server'),
      ])
    }
  },
)

/** The sizes of all replicas in a running cluster. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { Cluster } from '../../../src/kafka/client/cluster.ts'
import { refusal } from '../../../src/kafka/client/refusal.ts'
import Topics from '../../../src/commands/topics.ts'
import { DESCRIBE_LOG_DIRS } from '../../../src/operations/cluster/summary/exchanges.ts'
import type { BrokerSummary } from '../../../src/operations/summary/replica-sizes.ts'
import type { ListedTopic } from '../../../src/operations/summary/topics.ts'
import type { DescribeLogDirsResponse } from '../../../src/kafka/protocol/messages/describe-log-dirs-response.ts'
import { startCluster, type TestCluster } from '../../../src/server/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

const dir = temporaryDir()
let cluster: TestCluster
let flags: string[]
/** The topic `t` has one partition of this size, on two of the three brokers. */
let size: number
let leader: number, follower: number, empty: number

beforeAll(async () => {
  cluster = await startCluster({ dir, topics: { t: { replicationFactor: 2 } } })
  await cluster.seed('t', [{ value: 'pear' }])
  await cluster.settled()
  leader = cluster.leaderOf('t')
  follower = cluster.isrOf('t').find((id) => id !== leader) ?? 0
  empty = 6 - leader - follower
  size = cluster.broker(leader).logs.logs.get('t-0')?.log.sizeInBytes ?? 0
  flags = ['--bootstrap-server', cluster.bootstrapServers.join()]
}, 60_000)
afterAll(() => cluster.close())

async function json<T>(argv: readonly string[]) {
  const { stdout, stderr, exitStatus } = await runCommand(Topics, [...argv, '--json'])
  return { rows: JSON.parse(stdout) as T[], stderr: stderr.replace(/\s+/g, ' '), exitStatus }
}
const byTopic = () => json<ListedTopic>(flags)
async function byBroker(argv = flags) {
  const found = await json<BrokerSummary>([...argv, '--by', 'broker'])
  return { ...found, of: (id: number) => found.rows.find(({ broker }) => broker === id) }
}

/** Replaces a broker's response to DescribeLogDirs by one that the test broker cannot give. */
function respond(id: number, response: () => Partial<DescribeLogDirsResponse>): void {
  // oxlint-disable-next-line typescript/unbound-method
  const { send } = Cluster.prototype
  const spy = vi.spyOn(Cluster.prototype, 'send')
  spy.mockImplementation(async function (this: Cluster, to, exchange, value) {
    const isMocked = to === id && (exchange as unknown) === DESCRIBE_LOG_DIRS
    return isMocked ? response() : send.call(this, to, exchange, value)
  })
  onTestFinished(() => spy.mockRestore())
}

const intercept = (id: number, intervention: object | string): void => {
  const interception = cluster.broker(id).intercept('DescribeLogDirs', () => intervention as never)
  onTestFinished(() => interception.remove())
}

const logDirOf = (logDir: string, name: string, partitionSize: bigint, isFutureKey = false) => ({
  errorCode: 0,
  logDir,
  topics: [
    { name, partitions: [{ partitionIndex: 0, partitionSize, offsetLag: 0n, isFutureKey }] },
  ],
})

const blank = (...paths: readonly string[]) => ({
  results: paths.map((logDir) => ({ errorCode: 0, logDir, topics: [] })),
})

it('has a row for each broker, also without replicas', async () => {
  expect(size).toBeGreaterThan(0)
  expect(await byTopic()).toMatchObject({
    rows: [{ bytes: size, replicatedBytes: 2 * size, isReplicatedBytesComplete: true }],
    stderr: '',
  })
  const { of, ...run } = await byBroker()
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  expect([leader, follower, empty].map(of)).toMatchObject([
    { replicas: 1, leaders: 1, bytes: size, isComplete: true },
    { replicas: 1, leaders: 0, bytes: size, isComplete: true },
    { replicas: 0, leaders: 0, bytes: 0, isComplete: true },
  ])
  expect(of(empty)?.logDirs[0]?.usableBytes).toBeGreaterThan(0)
})

const UNSUPPORTED = () => {
  throw refusal('UNSUPPORTED_VERSION', 'it does not serve them')
}

it.each<[string, () => void, RegExp]>([
  ['closes the connection', () => intercept(follower, 'close'), /closed/],
  ['hangs', () => intercept(follower, { delayMs: 3_600_000 }), /no response within 3 s/],
  ['refuses', () => intercept(follower, { error: 'CLUSTER_AUTHORIZATION_FAILED' }), /authorized/],
  ['refuses as an old one', () => respond(follower, () => ({ results: [] })), /authorized/],
  ['refuses as Redpanda', () => respond(follower, () => blank('/a', 'remote://')), /authorized/],
  ['refuses as an old Redpanda', () => respond(follower, () => blank('/a')), /authorized/],
  ['lacks the API', () => respond(follower, UNSUPPORTED), /DescribeLogDirs/],
  ['has lost its disk', () => intercept(follower, { error: 'KAFKA_STORAGE_ERROR' }), /offline/],
])('names a follower that %s', { timeout: 30_000 }, async (_, harm, reason) => {
  const [before] = (await byTopic()).rows
  harm()
  const listed = await byTopic()
  expect(listed.exitStatus).toBe(0)
  expect(listed.rows).toEqual([
    {
      ...before,
      replicatedBytes: size,
      isReplicatedBytesComplete: false,
      unmeasuredBrokers: [follower],
    },
  ])
  const { of, stderr, exitStatus } = await byBroker([...flags, '--retry-timeout', '0'])
  expect(exitStatus).toBe(1)
  expect(of(follower)).toMatchObject({ replicas: 1, bytes: null, isComplete: false })
  expect(of(leader)).toMatchObject({ bytes: size, isComplete: true })
  for (const text of [listed.stderr, stderr]) {
    expect(text).toContain(`broker ${follower}:`)
    expect(text).toMatch(reason)
  }
})

it('takes an empty bucket for a refusal, even if no replica is known to be assigned', async () => {
  respond(empty, () => blank('/a', 'remote://archive'))
  const { of, stderr, exitStatus } = await byBroker()
  expect([exitStatus, of(empty)]).toMatchObject([1, { bytes: null, isComplete: false }])
  expect(stderr).toContain('DESCRIBE the cluster')
})

it('takes the replicas of other topics for no refusal', async () => {
  respond(follower, () => ({ results: [logDirOf('/a', 'other', 0n)] }))
  const { stderr, exitStatus } = await byBroker([...flags, '--topic', 't'])
  expect(exitStatus).toBe(0)
  expect(stderr).toContain('no log directory of that broker has it')
})

it.each([
  [7n, undefined],
  [2n ** 40n, true],
])('takes a bucket of %i bytes for no disk', async (remoteBytes, isEstimated) => {
  respond(leader, () => ({
    results: [logDirOf('/a', 't', 100n), logDirOf('remote://archive', 't', remoteBytes)],
  }))
  const { rows } = await byTopic()
  expect(rows).toMatchObject([{ records: 1, bytes: 100, replicatedBytes: 100 + size }])
  expect(rows[0]?.recordsAreEstimated).toBe(isEstimated)
  const { of, ...run } = await byBroker()
  expect(run).toMatchObject({ stderr: '', exitStatus: 0 })
  expect(of(leader)).toMatchObject({ replicas: 1, bytes: 100, logDirs: [{ path: '/a' }] })
})

it('says once that no broker tells its sizes', async () => {
  for (const id of [1, 2, 3]) intercept(id, { error: 'CLUSTER_AUTHORIZATION_FAILED' })
  const { rows, stderr, exitStatus } = await byTopic()
  expect([exitStatus, rows]).toMatchObject([0, [{ bytes: null, replicatedBytes: null }]])
  expect(stderr.match(/not authorized/g)).toHaveLength(1)
  const { stdout } = await runCommand(Topics, [...flags, '--by', 'broker'])
  expect(stdout).toContain('2 replicas of unknown size')
})

it('needs no answer from a broker that has no replica of the chosen topic', async () => {
  intercept(empty, 'close')
  expect((await byTopic()).stderr).toBe('')
  expect((await byBroker()).exitStatus).toBe(1)
  const chosen = await byBroker([...flags, '--topic', 't'])
  expect([chosen.exitStatus, chosen.of(empty)]).toMatchObject([0, { bytes: 0, isComplete: true }])
  expect(chosen.stderr).toContain(`broker ${empty}`)
})

it('shows each log directory with its own free space, and its path as text', async () => {
  const space = { totalBytes: 8192n, usableBytes: 4096n }
  const errorCode = ERROR_CODES.KAFKA_STORAGE_ERROR
  respond(follower, () => ({
    results: [
      { ...logDirOf('/a\n\x1b[2J', 't', 1000n), ...space },
      { ...logDirOf('/b', 't', 200n, true), ...space },
      // A broker before Kafka 3.3 reports no free space.
      logDirOf('/c', '__consumer_offsets', 30n),
      { errorCode, logDir: '/d\n\x1b[2J', topics: [] },
    ],
  }))
  expect((await byTopic()).rows).toMatchObject([
    { bytes: size, replicatedBytes: size + 1200, isReplicatedBytesComplete: true },
  ])
  const { of, stderr, exitStatus } = await byBroker()
  expect(exitStatus).toBe(1)
  expect(stderr).toMatch(/the leaders leave out topics.*log directory \/d\\n/)
  expect(of(follower)).toMatchObject({ replicas: 2, bytes: 1230, isComplete: false })
  expect(of(follower)?.logDirs).toMatchObject([
    { bytes: 1000, futureBytes: 0, usableBytes: 4096 },
    { bytes: 200, futureBytes: 200, replicas: 0, usableBytes: 4096 },
    { bytes: 30, usableBytes: null },
    { bytes: null, error: 'KAFKA_STORAGE_ERROR' },
  ])
  const argv = [...flags, '--by', 'broker']
  const piped = await runCommand(Topics, argv, { columns: 'unset' })
  expect(piped.stdout).toContain(
    String.raw`≥1.2 KiB  4.0 KiB, 4.0 KiB, ?, ?  /a\n\x1b[2J (1000 B), /b (200 B), /c (30 B), /d\n\x1b[2J (offline)`,
  )
  const { stdout, output } = await runCommand(Topics, argv, { columns: 80 })
  expect(stdout).toMatch(/^ +4.0 KiB {2}\/b \(200 B\)$/m)
  expect(output).not.toContain('\x1b')
})

it('names a broker that is down, and finds the same sizes in the directories', async () => {
  const sizesOf = ({ rows }: { rows: BrokerSummary[] }) =>
    rows.map(({ broker, replicas, bytes, isComplete }) => ({ broker, replicas, bytes, isComplete }))
  const running = sizesOf(await byBroker())
  await cluster.stop(follower)
  await expect
    .poll(async () => (await byTopic()).stderr, { timeout: 20_000 })
    .toContain(`broker ${follower}: it is down`)
  const down = await byBroker()
  expect([down.exitStatus, down.of(follower)]).toMatchObject([1, { replicas: 1, bytes: null }])
  await cluster.close()
  const dirs = ['controller', 'broker1', 'broker2', 'broker3'].map((name) => join(dir, name))
  expect(sizesOf(await byBroker(dirs))).toEqual(running)
}, 60_000)

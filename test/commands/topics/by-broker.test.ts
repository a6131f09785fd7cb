/** The sizes of all replicas in log directories. */
import { cpSync, readdirSync, renameSync, rmSync, statSync, truncateSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Topics from '../../../src/commands/topics.ts'
import { type BrokerSummary, type ReplicatedTopic, topics } from '../../../src/operations/index.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { jbodNode, unpackedFixture } from '../../support/dirs/unpacked.ts'
import { once, produce, source } from '../../support/mirrored.ts'
import { TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { runCommand } from '../../support/run-command.ts'

const ID = '0123456789abcdef0123456789abcdef'
const IDS = [1, 2, 3]
const disks = threeNodes()
const node = (id: number, top = disks): string => join(top, `node-${id}`)

const logsIn = (dir: string): string[] =>
  readdirSync(dir)
    .filter((name) => name.endsWith('.log'))
    .sort()
    .map((name) => join(dir, name))

/** The bytes of the segments of a topic, or of all but the metadata log. */
function bytesIn(logDir: string, topic = '(?!__cluster_metadata).+'): number {
  return readdirSync(logDir)
    .filter((name) => new RegExp(`^${topic}-\\d+$`).test(name))
    .flatMap((name) => logsIn(join(logDir, name)))
    .reduce((sum, path) => sum + statSync(path).size, 0)
}

/** Node 3 has missed the deletion of `gone` and of the first `reborn`. */
const held = (id: number, topic?: string): number =>
  bytesIn(node(id), topic) -
  (id === 3 && (topic ?? 'reborn') === 'reborn' ? bytesIn(node(3), topic ?? '(gone|reborn)') : 0)

async function json<T>(argv: readonly string[]) {
  const { stdout, stderr, exitStatus } = await runCommand(Topics, [...argv, '--json'])
  return { rows: JSON.parse(stdout) as T[], notes: stderr.replace(/\s+/g, ' '), exitStatus }
}
const byBroker = (...argv: string[]) => json<BrokerSummary>([...argv, '--by', 'broker'])
const byTopic = (...argv: string[]) => json<ReplicatedTopic>([...argv, '--fast'])

describe('the directories of a cluster', () => {
  // The metadata of node 3 alone is older, and has other topics.
  it.each([[[1, 2, 3]], [[1, 2]], [[1, 3]], [[2, 3]], [[1]], [[2]]])(
    'give the sizes of the nodes %j, and name the others',
    async (given) => {
      const dirs = given.map((id) => node(id))
      const others = IDS.filter((id) => !given.includes(id))
      const { rows, notes, exitStatus } = await byBroker(...dirs)
      expect(rows).toMatchObject(
        IDS.map((id) => ({
          broker: id,
          replicas: id === 3 ? 13 : 15,
          bytes: given.includes(id) ? held(id) : null,
          isComplete: given.includes(id),
          logDirs: given.includes(id) ? [{ path: node(id), usableBytes: null }] : [],
        })),
      )
      expect(exitStatus).toBe(0)
      expect(/lack brokers? (.*?):/.exec(notes)?.[1] ?? '').toBe(others.join(' and '))
      const listed = await byTopic(...dirs)
      expect(listed.rows).toHaveLength(8)
      for (const { topic, ...row } of listed.rows) {
        const lacking = others.filter((id) => id !== 3 || !/late|reborn/.test(topic))
        expect(row, topic).toMatchObject({
          replicatedBytes: given.reduce((sum, id) => sum + held(id, topic), 0),
          isReplicatedBytesComplete: lacking.length === 0,
          unmeasuredBrokers: lacking,
        })
      }
      expect(listed.notes.includes('replicated bytes lack')).toBe(others.length > 0)
    },
  )

  it('give the same in an archive and in the library, and name what is not counted', async () => {
    const { rows, notes } = await byBroker(disks)
    expect(rows.map(({ leaders }) => leaders)).toEqual([11, 4, 0])
    expect(notes).toMatch(/7,432 bytes in .+gone-0 and .+reborn-0/)
    expect(await topics(disks, { by: 'broker' })).toEqual(rows)
    await expect(topics(disks, { by: 'disk' as 'broker' })).rejects.toThrow('one of broker')
    const packed = await byBroker(join(FIXTURES, 'three-nodes/disks.tar.gz'))
    expect(packed.rows.map(({ bytes }) => bytes)).toEqual(IDS.map((id) => held(id)))
  })

  it('show how a topic is spread, which needs only the brokers that have it', async () => {
    const { rows } = await byBroker(node(1), node(2), '--topic', 'late')
    expect(rows).toMatchObject([
      { replicas: 1, leaders: 0, bytes: held(1, 'late'), isComplete: true },
      { replicas: 1, leaders: 1, bytes: held(2, 'late'), isComplete: true },
      { replicas: 0, leaders: 0, bytes: 0, isComplete: true },
    ])
    for (const topic of ['none', '__cluster_metadata'])
      expect((await byBroker(disks, '--topic', topic)).exitStatus).toBe(2)
  })

  it('count a copy of a node once, and say what they assume without meta.properties', async () => {
    const [top, copy] = [threeNodes(), join(temporaryDir(), 'copy')]
    cpSync(node(1, top), copy, { recursive: true })
    rmSync(join(node(2, top), 'meta.properties'))
    const dirs = [...IDS.map((id) => node(id, top)), copy]
    const { rows, notes } = await byBroker(...dirs)
    expect(rows.map(({ broker, bytes }) => [broker, bytes])).toEqual([
      [1, held(1)],
      [2, null],
      [3, held(3)],
      [null, held(2)],
    ])
    expect(notes).toMatch(/copy of broker 1.*no meta.properties names the broker/)
    expect((await byTopic(...dirs, '--topic', 'quiet')).rows).toMatchObject([
      { replicatedBytes: 3 * held(1, 'quiet'), isReplicatedBytesComplete: true },
    ])
  })

  it.each([
    [[], 'The topic orders: 9 replicas'],
    [['--partition', '1'], 'The partition orders-1: 3 replicas'],
  ])('count each replica of %j once in the total, also without a node id', async (flags, total) => {
    const top = threeNodes()
    const argv = [top, '--by', 'broker', '--topic', 'orders', ...flags]
    expect((await runCommand(Topics, argv)).stdout).toContain(total)
    rmSync(join(node(2, top), 'meta.properties'))
    expect((await runCommand(Topics, argv)).stdout).toContain(total)
  })

  it('claim no complete sum without a metadata log', async () => {
    const top = threeNodes()
    for (const id of IDS) rmSync(join(node(id, top), '__cluster_metadata-0'), { recursive: true })
    const { rows, notes } = await byBroker(top)
    expect(rows).toMatchObject(
      IDS.map((id) => ({ bytes: bytesIn(node(id)), leaders: null, isComplete: false })),
    )
    expect(notes).toContain('the leaders are unknown')
    expect((await byTopic(node(1, top), '--topic', 'quiet')).rows).toMatchObject([
      { replicatedBytes: null, isReplicatedBytesComplete: false },
    ])
  })

  it('leave out the unused space of a preallocated segment', async () => {
    const top = threeNodes()
    truncateSync(logsIn(join(node(3, top), 'quiet-0')).at(-1) ?? '', 1024 * 1024)
    expect((await byBroker(top)).rows[2]?.bytes).toBe(held(3))
    expect((await byTopic(node(3, top), '--topic', 'quiet')).rows).toMatchObject([
      { replicatedBytes: held(3, 'quiet') },
    ])
    expect((await byTopic(top, '--topic', 'quiet')).rows).toMatchObject([
      { replicatedBytes: 3 * held(3, 'quiet') },
    ])
  })

  it('give a controller no row', async () => {
    const top = unpackedFixture('directories/wiped-controller')
    expect((await byBroker(join(top, 'b'), join(top, 'c'))).rows).toMatchObject([{ broker: 1 }])
  })

  it('keep the columns of a pipe in place, and fit into 80 columns', async () => {
    const argv = [node(1), node(2), '--topic', 'quiet']
    const { stdout } = await runCommand(Topics, argv, { columns: 'unset' })
    expect(stdout).toMatch(/^quiet +1 +300 +20.3 KiB +5 +0 +2026.*21:22 +≥40.5 KiB$/m)
    const narrow = await runCommand(Topics, argv, { columns: 80 })
    expect(narrow.stdout).toMatch(/^quiet .* 2026-12-31 21:17\n +≥40.5 KiB +2026-12-31 21:22$/m)
    const table = await runCommand(Topics, [...argv, '--by', 'broker'], { columns: 80 })
    expect(table.stdout).toMatch(/^ +3 +1 +0 +\?\n\nThe topic quiet: 3 replicas, ≥40.5 KiB\.$/m)
    expect(narrow.stdout + table.stdout).not.toMatch(/.{81}/)
  })
})

describe('the directories of one broker', () => {
  it('count a future replica where it lies, and no stray or deleted one', async () => {
    const { first, second } = jbodNode()
    const [a, b] = [bytesIn(first), bytesIn(second)]
    const futureBytes = statSync(logsIn(join(first, 'orders-0'))[0] ?? '').size
    for (const suffix of ['future', 'stray', 'delete'])
      cpSync(join(first, 'orders-0'), join(second, `orders-0.${ID}-${suffix}`), { recursive: true })
    const { rows, notes } = await byBroker(first, second)
    expect(rows).toMatchObject([{ replicas: 8, leaders: 0, bytes: a + b + futureBytes }])
    expect(rows[0]?.logDirs).toMatchObject([
      { replicas: 4, bytes: a, futureBytes: 0 },
      { replicas: 4, bytes: b + futureBytes, futureBytes },
    ])
    expect(notes).toMatch(/-delete and .+-stray.*controlled shutdown, and 8 of 8 have no leader/)
    const [orders] = (await byTopic(first, second)).rows
    expect(orders?.replicatedBytes).toBe((orders?.bytes ?? 0) + futureBytes)
  })

  it('are incomplete without one of them, or without a replica', async () => {
    const { first, second } = jbodNode()
    const one = await byBroker(first)
    expect(one.rows).toMatchObject([
      { replicas: 8, unmeasuredReplicas: 4, bytes: bytesIn(first), isComplete: false },
    ])
    expect(one.notes).toMatch(/a log directory of broker 1: it was not named; .*data-1/)
    renameSync(join(second, 'orders-1'), join(temporaryDir(), 'away'))
    const lost = await byBroker(first, second)
    expect(lost).toMatchObject({ rows: [{ isComplete: false }], exitStatus: 3 })
    expect(lost.notes).toContain('the sums lack orders-1 of broker 1')
  })

  it('leave out the segments in tiered storage', async () => {
    const set = new TieredSet('aiven-plain')
    const logDir = set.path('broker-1')
    for (const flags of [[], ['--remote', set.bucket]])
      expect((await byBroker(logDir, ...flags)).rows).toMatchObject([{ bytes: bytesIn(logDir) }])
    const cluster = new TieredSet('aiven-cluster')
    const logDirs = cluster.roots.map(([each]) => each)
    const argv = [...logDirs, '--topic', 'overlap', '--remote', cluster.bucket]
    expect((await byTopic(...argv)).rows).toMatchObject([
      { replicatedBytes: logDirs.reduce((sum, each) => sum + bytesIn(each, 'overlap'), 0) },
    ])
  })

  it("are not those of a mirror, whose copy is no broker's", async () => {
    const [broker, logDir] = [await source({ topics: { orders: {} } }), temporaryDir()]
    produce(broker, 'orders', 2)
    await once(broker, logDir)
    const { rows, notes } = await byBroker(logDir)
    expect(rows).toMatchObject([
      { broker: null, leaders: null, bytes: bytesIn(logDir), isComplete: false },
    ])
    expect(notes).toContain("a mirror's copy")
    expect((await byTopic(logDir)).rows).toMatchObject([{ replicatedBytes: null }])
  })
})

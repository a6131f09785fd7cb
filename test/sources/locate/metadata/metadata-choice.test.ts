import { cpSync, existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Metadata from '../../../../src/commands/metadata.ts'
import Read from '../../../../src/commands/read.ts'
import Reindex from '../../../../src/commands/reindex.ts'
import Retain from '../../../../src/commands/retain.ts'
import Truncate from '../../../../src/commands/truncate.ts'
import Verify from '../../../../src/commands/verify.ts'
import { NodeLayout } from '../../../../src/kafka/internal-topics/placement/node-layout.ts'
import type { Finding } from '../../../../src/sources/finding.ts'
import type { MetadataSummary } from '../../../../src/operations/summary/metadata.ts'
import { diskFileSystem } from '../../../../src/storage/index.ts'
import { copyFixture } from '../../../support/fixtures.ts'
import { temporaryDir } from '../../../support/dirs/temporary.ts'
import { threeNodes } from '../../../support/dirs/three-nodes.ts'
import { unpackedFixture } from '../../../support/dirs/unpacked.ts'
import {
  all,
  type Change,
  METADATA,
  poke,
  remove,
  replace,
  write,
} from '../../../support/kafka/broker-states/changes.ts'
import { appended, config } from '../../../support/kafka/broker-states/metadata-log.ts'
import { runCommand } from '../../../support/run-command.ts'

const spoil = (name: string): Change =>
  poke(`node-1/${METADATA}/00000000000000000${name}`, 300, Buffer.from('damage'))
const SNAPSHOT = '512-0000000003.checkpoint'

async function problems(...paths: string[]): Promise<readonly Finding[]> {
  const { stdout } = await runCommand(Verify, [...paths, '--json'])
  const { findings } = JSON.parse(stdout) as { findings: Finding[] }
  return findings.filter(({ severity, code }) => severity !== 'info' && /^K[23]\d/.test(code))
}

async function summary(...paths: string[]): Promise<MetadataSummary> {
  return JSON.parse((await runCommand(Metadata, [...paths, '--json'])).stdout) as MetadataSummary
}

describe('damage of the newest metadata', () => {
  it.each([
    ['its snapshot', all(remove('node-2'), spoil(SNAPSHOT))],
    ['its log before the snapshot', all(remove('node-2'), spoil('457.log'))],
    ['a batch that a shorter copy has', spoil('534.log')],
  ])('is made up for in %s', async (_, change) => {
    const disks = threeNodes()
    const { partitions } = await summary(disks)
    change(disks)
    expect(await runCommand(Read, [disks, '--topic', 'reborn', '--count'])).toMatchObject({
      stdout: '30\n',
      exitStatus: 0,
    })
    const after = await summary(disks)
    expect(after).toMatchObject({ endOffset: 570, partitions })
    expect(after.copies?.[0]?.damage).toContain('damaged')
  })

  it('includes a lost end that puts it behind a stale copy', async () => {
    const disks = threeNodes()
    for (const name of readdirSync(join(disks, 'node-1', METADATA)))
      if (parseInt(name) > 420) remove(`node-1/${METADATA}/${name}`)(disks)
    const argv = [disks, '--topic', 'reborn', '--count']
    expect(await runCommand(Read, argv)).toMatchObject({ stdout: '30\n', exitStatus: 0 })
    remove('node-2')(disks)
    const { exitStatus, stderr } = await runCommand(Read, argv)
    expect(exitStatus).toBe(3)
    expect(stderr).toContain('ends at offset 448 instead of 567')
  })

  it('fails what depends on the lost records, until the copy is moved away', async () => {
    const disks = threeNodes()
    all(remove('node-2'), spoil('534.log'))(disks)
    const statusOf = async (topic: string): Promise<number> =>
      (await runCommand(Read, [disks, '--topic', topic, '--count'])).exitStatus
    expect([await statusOf('reborn'), await statusOf('gone'), await statusOf('quiet')]).toEqual([
      3, 3, 0,
    ])
    expect((await runCommand(Read, [disks, '--count'])).stderr).not.toContain('kafkats recover')
    const { exitStatus, stderr } = await runCommand(Metadata, [disks])
    expect(exitStatus).toBe(3)
    expect(stderr).toContain('ends at offset 448 instead of 570')
    remove(`node-1/${METADATA}`)(disks)
    expect(await summary(disks)).toMatchObject({ endOffset: 448 })
  })
})

describe('the histories of copies', () => {
  it('agree if one lags, or ends in records that were never committed', async () => {
    expect(await problems(threeNodes())).toEqual([])
  })

  it('differ after a controller came back empty, whose copy does not count', async () => {
    const data = unpackedFixture('directories/wiped-controller')
    const found = await problems(data)
    expect(found).toMatchObject([{ code: 'K31-metadata-history', file: join(data, 'c', METADATA) }])
    expect(found[0]?.message).toContain('as strays')
    expect(await summary(data)).toMatchObject({
      quorum: { kind: 'static', voters: [{ id: 9 }] },
      copies: [{ nodeId: 1 }, { nodeId: 9 }],
    })
    const bare = await summary(join(data, 'c', METADATA), join(data, 'b', METADATA))
    expect(bare.copies?.[0]?.nodeId).toBe(1)
    remove(`c/${METADATA}`)(data)
    expect(await problems(data)).toMatchObject([{ code: 'K32-voters-behind' }])
    cpSync(join(data, 'b', METADATA), join(data, 'c', METADATA), { recursive: true })
    expect(await problems(data)).toEqual([])
  })

  it('differ after a stale node was made the leader', async () => {
    const disks = threeNodes()
    write(`node-3/${METADATA}/leader-epoch-checkpoint`, '0\n2\n2 0\n9 448\n')(disks)
    appended([{ type: 'NoOpRecord', value: {} }], 9)(join(disks, 'node-3'))
    const found = await problems(disks)
    expect(found.map(({ code }) => code)).toEqual(['K31-metadata-history', 'K31-metadata-history'])
    expect(found[0]?.message).toContain('from offset 445 on')
    expect(found[0]?.hint).toContain('choose one history')
    expect(found[0]?.hint).toContain('makes strays of late and reborn')
  })

  it('lose topics if a majority of the voters is behind', async () => {
    const disks = threeNodes()
    await runCommand(Truncate, [join(disks, 'node-2', METADATA), '--to-epoch', '2'])
    const found = (await problems(disks)).filter(({ code }) => code === 'K32-voters-behind')
    expect(found.map(({ file }) => file)).toEqual(
      [2, 3].map((id) => join(disks, `node-${id}`, METADATA)),
    )
  })
})

it('the metadata log needs no topic id, which a newly formatted voter lacks', async () => {
  const logDir = join(threeNodes(), 'node-1')
  remove(`${METADATA}/partition.metadata`)(logDir)
  expect((await runCommand(Verify, [logDir, '--fail-on', 'warning'])).exitStatus).toBe(0)
})

it('metadata ranks bare copies of any name, and shows the voters', async () => {
  const [disks, top] = [threeNodes(), temporaryDir()]
  mkdirSync(join(top, 'a'))
  cpSync(join(disks, 'node-3', METADATA), join(top, 'a', METADATA), { recursive: true })
  cpSync(join(disks, 'node-1', METADATA), join(top, 'b'), { recursive: true })
  const paths = readdirSync(top).map((name) => join(top, name))
  const { quorum, copies } = await summary(top)
  expect(copies).toMatchObject([
    { path: join(top, 'b'), nodeId: null, lastEpoch: 4, endOffset: 570, snapshotOffset: 512 },
    { lastEpoch: 2, endOffset: 448, conflict: null },
  ])
  expect(quorum).toMatchObject({
    kind: 'dynamic',
    voters: [1, 2, 3].map((id) => ({ id, listeners: [{ port: 27320 + id }] })),
  })
  const { stdout, stderr } = await runCommand(Metadata, paths)
  expect(stdout).toContain(quorum?.voters[1]?.directoryId)
  expect(stderr).toContain('1 of the 3 nodes')
  const mixed = [join(disks, 'node-1', METADATA), copyFixture('broker-4.1.0')]
  expect((await runCommand(Metadata, mixed)).stderr).toContain('not of one cluster')
})

describe('meta.properties of version 0', () => {
  it('leaves the decision to ZooKeeper after a migration was rolled back', async () => {
    const data = unpackedFixture('directories/rolled-back-migration')
    expect((await runCommand(Verify, [data, '--fail-on', 'warning'])).exitStatus).toBe(0)
    const node = new NodeLayout([data], { fs: diskFileSystem })
    expect(node.strayPartitions()).toEqual([])
    expect([node.configsOf('before'), node.configsOf('again')]).toEqual([new Map(), undefined])
    remove('again-0/partition.metadata')(data)
    await runCommand(Reindex, [join(data, 'again-0')])
    expect(existsSync(join(data, 'again-0/partition.metadata'))).toBe(false)
  })

  it('keeps the configs of a migration that was rolled back', async () => {
    const data = unpackedFixture('directories/rolled-back-migration')
    all(
      config('retention.bytes', '0', 'before'),
      config('log.cleanup.policy', 'compact', '', 4),
    )(data)
    const dir = join(data, 'before-0')
    expect((await runCommand(Retain, [dir])).exitStatus).toBe(0)
    expect((await runCommand(Read, [dir, '--count'])).stdout).toBe('5\n')
  })

  it('does not after a migration was completed', async () => {
    const data = copyFixture('broker-4.1.0')
    all(
      replace('meta.properties', 'version=1', 'version=0'),
      replace('meta.properties', 'node.id', 'broker.id'),
      remove('keyed-0'),
    )(data)
    expect(await problems(data)).toMatchObject([{ code: 'K26-partition-lost' }])
  })
})

import {
  appendFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Verify from '../../../src/commands/verify.ts'
import { readMetadataImage } from '../../../src/internal-topics/metadata/read-metadata-image.ts'
import { coordinatorPartition } from '../../../src/internal-topics/coordinator-partition.ts'
import { Broker } from '../../../src/server/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { temporaryFolder } from '../../support/folders/temporary.ts'
import { verified } from '../../support/verified.ts'
import { adopt } from '../../support/whole-steps.ts'

const newRoot = (): string => join(temporaryFolder(), 'data')

const partitionsOf = (root: string): string[] =>
  readdirSync(root)
    .filter((name) => /-\d+$/.test(name) && !name.startsWith('__cluster_metadata'))
    .map((name) => join(root, name))

/** Findings that are at least warnings, in a root that was just written. */
const complaints = (root: string): string[] =>
  verified([root])
    .findings.filter(({ severity }) => severity !== 'info')
    .map(({ code, file, message }) => `${code} ${file} ${message}`)

describe('a root of its own from', () => {
  it('one of ZooKeeper: ids, epochs, checkpoints, producer ids, no retention', async () => {
    const from = copyFixture('releases/1.1.1')
    const root = newRoot()
    const { topics, partitions } = adopt([join(from, 't-txn-0')], root)
    expect(partitions).toMatchObject([{ partition: 't-txn-0', logStartOffset: 0n, lost: [] }])
    expect(topics).toMatchObject([
      { topic: 't-txn', hadUnknownConfig: true, config: { 'retention.ms': '-1' } },
    ])
    expect(complaints(root)).toEqual([])
    const image = readMetadataImage(root)
    expect(image?.topics.get('t-txn')?.topicId).toBe(topics[0]?.topicId)
    expect(image?.nextProducerId).toBe(1000n)
    const broker = await Broker.start({ dir: root, port: 0 })
    const { log } = broker.services.logs.logs.get('t-txn-0') ?? {}
    expect(log?.logEndOffset).toBe(partitions[0]?.logEndOffset)
    await broker.close()
  })

  it('one of KRaft, with the settings of its metadata log', () => {
    const from = copyFixture('broker-4.1.0')
    const theirs = readMetadataImage(from)
    const root = newRoot()
    adopt(partitionsOf(from), root)
    const image = readMetadataImage(root)
    expect([...(image?.topics.keys() ?? [])].sort()).toEqual(
      [...(theirs?.topics.keys() ?? [])].sort(),
    )
    for (const [name, { topicId, partitions }] of theirs?.topics ?? []) {
      const topic = image?.topics.get(name)
      expect(topic?.topicId).toBe(topicId)
      expect(topic?.partitions).toHaveLength(partitions.length)
    }
    const compacted = image?.topicConfigs.get('compacted')
    expect(compacted).toEqual(theirs?.topicConfigs.get('compacted'))
    expect(complaints(root)).toEqual([])
  })

  it('one whose metadata log is damaged, with the ids in the directories, and says so', async () => {
    const from = copyFixture('broker-4.1.0')
    const ids = readMetadataImage(from)?.topics
    const path = join(from, '__cluster_metadata-0', '00000000000000000000.log')
    const bytes = readFileSync(path)
    bytes.writeUInt8(bytes.readUInt8(3000) ^ 0xff, 3000)
    writeFileSync(path, bytes)
    const root = newRoot()
    const run = await runCommand(Adopt, [from, '--into', root])
    expect(run.exitStatus).toBe(0)
    expect(run.stderr).toMatch(/^Note: the metadata log cannot be read/)
    const image = readMetadataImage(root)
    expect(image?.topics.size).toBe(ids?.size)
    for (const [name, { topicId }] of ids ?? []) {
      expect(image?.topics.get(name)?.topicId).toBe(topicId)
    }
    expect(complaints(root)).toEqual([])
  })

  it('a partition that a crash left: the copy is recovered, the original stays', () => {
    const from = join(copyFixture('crash'), 'ledger-0')
    appendFileSync(
      join(
        from,
        readdirSync(from)
          .filter((name) => name.endsWith('.log'))
          .at(-1) ?? '',
      ),
      'x',
    )
    const before = readdirSync(from)
    const root = newRoot()
    const { partitions } = adopt([from], root)
    expect(partitions[0]?.lost).toHaveLength(1)
    expect(readdirSync(from)).toEqual(before)
    expect(complaints(root)).toEqual([])
  })
})

describe('one node of three, whose directory has every third partition', () => {
  const groups = Array.from({ length: 30 }, (_, i) => `group-${i}`).filter(
    (groupId) => coordinatorPartition(groupId, 50) % 3 === 0,
  )

  async function call(broker: Broker, api: string, version: number, body: JsonObject) {
    const client = await RawClient.connect(broker.address.port)
    try {
      return await callJson(client, api, version, body)
    } finally {
      client.close()
    }
  }

  /** A root of ZooKeeper's time: its metadata was elsewhere. */
  async function nodeOfThree(): Promise<string> {
    const whole = newRoot()
    const broker = await Broker.start({
      dir: whole,
      port: 0,
      topics: { orders: { partitions: 1 } },
    })
    await call(broker, 'FindCoordinator', 4, { coordinatorKeys: ['any'], keyType: 0 })
    for (const groupId of groups) {
      const partition = { partitionIndex: 0, committedOffset: 7, committedMetadata: groupId }
      const topics = [{ name: 'orders', partitions: [partition] }]
      const answer = await call(broker, 'OffsetCommit', 8, { groupId, topics })
      expect(JSON.stringify(answer)).toContain('"errorCode":0')
    }
    await broker.close()
    const root = newRoot()
    cpSync(whole, root, {
      recursive: true,
      filter: (path) =>
        !path.includes('__cluster_metadata') &&
        Number(/__consumer_offsets-(\d+)/.exec(path)?.[1] ?? 0) % 3 === 0,
    })
    writeFileSync(join(root, 'meta.properties'), 'version=0\nbroker.id=1\ncluster.id=c\n')
    return root
  }

  async function offsetsAt(broker: Broker): Promise<readonly unknown[]> {
    const found = await Promise.all(
      groups.map((groupId) =>
        call(broker, 'OffsetFetch', 8, { groups: [{ groupId, topics: null }] }),
      ),
    )
    return found.map((answer) => /"committedOffset":(\d+)/.exec(JSON.stringify(answer))?.[1])
  }

  it('gives every offset of its groups, read-only and adopted', async () => {
    const from = await nodeOfThree()
    const mount = await Broker.start({ dir: from, port: 0, readOnly: true })
    expect(await offsetsAt(mount)).toEqual(groups.map(() => '7'))
    await mount.close()
    const root = newRoot()
    adopt(partitionsOf(from), root)
    expect(readMetadataImage(root)?.topics.get('__consumer_offsets')?.partitions).toHaveLength(50)
    const broker = await Broker.start({ dir: root, port: 0 })
    expect(await offsetsAt(broker)).toEqual(groups.map(() => '7'))
    await broker.close()
  })
})

describe('into a root that has topics', () => {
  it('a new topic, and a partition whose directory was lost', async () => {
    const backup = copyFixture('broker-4.1.0')
    const root = newRoot()
    adopt([join(backup, 'payments-0'), join(backup, 'keyed-0'), join(backup, 'keyed-1')], root)
    const id = readMetadataImage(root)?.topics.get('keyed')?.topicId
    rmSync(join(root, 'keyed-1'), { recursive: true })
    const { topics } = adopt([join(backup, 'keyed-1'), join(backup, 'disorder-0')], root)
    expect(topics).toMatchObject([
      { topic: 'keyed', topicId: id, existed: true },
      { topic: 'disorder' },
    ])
    expect(complaints(root)).toEqual([])
    const broker = await Broker.start({ dir: root, port: 0 })
    expect([...broker.logs.logs.keys()].sort()).toEqual([
      'disorder-0',
      'keyed-0',
      'keyed-1',
      'payments-0',
    ])
    expect(broker.losses).toEqual([])
    await broker.close()
  })

  it('refuses what is there, and changes nothing', () => {
    const backup = copyFixture('broker-4.1.0')
    const root = newRoot()
    adopt([join(backup, 'keyed-0'), join(backup, '__consumer_offsets-0')], root)
    const before = readdirSync(root)
    expect(() => adopt([join(backup, 'keyed-0')], root)).toThrow('has records of keyed-0 already')
    expect(() => adopt([join(backup, '__consumer_offsets-0')], root)).toThrow(
      'already has __consumer_offsets',
    )
    expect(readdirSync(root)).toEqual(before)
    expect(complaints(root)).toEqual([])
  })
})

it('leaves no file behind if it fails', () => {
  const from = copyFixture('broker-4.1.0')
  writeFileSync(join(from, 'keyed-0', 'leader-epoch-checkpoint'), Buffer.alloc(100))
  const dirs = ['orders-none-0', 'keyed-0'].map((name) => join(from, name))
  const fresh = newRoot()
  expect(() => adopt(dirs, fresh)).toThrow('line 1 must be version 0')
  expect(existsSync(fresh)).toBe(false)
  const root = newRoot()
  adopt([join(from, 'payments-0')], root)
  rmSync(join(root, 'cleaner-offset-checkpoint'))
  const names = readdirSync(root)
  const checkpoints = (): string[] =>
    names
      .filter((name) => name.endsWith('-checkpoint'))
      .map((name) => readFileSync(join(root, name), 'utf8'))
  const before = checkpoints()
  expect(() => adopt(dirs, root)).toThrow('line 1 must be version 0')
  expect(names).toEqual(expect.arrayContaining(readdirSync(root)))
  expect(checkpoints()).toEqual(before)
})

it('refuses directories that are no partition, a copy of one, and a root without metadata', () => {
  const from = copyFixture('broker-4.1.0')
  const other = temporaryFolder()
  cpSync(join(from, 'keyed-0'), join(other, 'keyed-0'), { recursive: true })
  const root = newRoot()
  expect(() => adopt([from], root)).toThrow('is not named like a partition')
  expect(() => adopt([join(from, 'keyed-0'), join(other, 'keyed-0')], root)).toThrow(
    'same partition',
  )
  expect(() => adopt([join(from, 'keyed-1')], other)).toThrow('has partitions without metadata')
  expect(existsSync(root)).toBe(false)
})

it('the command takes roots and directories, and says what is left to do', async () => {
  const from = copyFixture('releases/0.11.0.3')
  const root = newRoot()
  const { stdout, exitStatus } = await runCommand(Adopt, [from, '--into', root])
  expect(exitStatus).toBe(0)
  expect(stdout).toMatch(/t-txn-0 +0 +107/)
  expect(stdout).toContain('The configs of 1 topic are unknown')
  expect(stdout).toContain('Retention is off for t-txn')
})

it('gives a copied topic an id of its own, in the way that verify names', async () => {
  for (const from of ['broker-4.1.0', undefined]) {
    const root = from === undefined ? temporaryFolder() : copyFixture(from)
    const keyed = join(FIXTURES, 'broker-4.1.0/keyed-0')
    for (const name of ['keyed-0', 'second-0']) cpSync(keyed, join(root, name), { recursive: true })
    const { stdout } = await runCommand(Verify, [root])
    const [, words = ''] = /"kafkats adopt ([^"]+)"/.exec(stdout) ?? []
    const folder = join(temporaryFolder(), 'second-0')
    const into = from === undefined ? newRoot() : root
    if (words.includes('DIR')) renameSync(join(root, 'second-0'), folder)
    const argv = shellWords(words).map((word) =>
      word === 'DIR' ? folder : word === 'NEW' ? into : word,
    )
    expect((await runCommand(Adopt, argv)).exitStatus).toBe(0)
    const ids = ['keyed-0', 'second-0'].map((name) =>
      readFileSync(join(into, name, 'partition.metadata'), 'utf8'),
    )
    expect(ids[0]).not.toBe(ids[1])
    const broker = await Broker.start({
      dir: into,
      port: 0,
      brokerConfig: { 'log.retention.ms': '-1' },
    })
    expect([...broker.services.metadata.image.topics.keys()]).toEqual(
      expect.arrayContaining(['keyed', 'second']),
    )
    await broker.close()
  }
})

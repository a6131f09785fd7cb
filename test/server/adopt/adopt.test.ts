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
import Recover from '../../../src/commands/recover.ts'
import Verify from '../../../src/commands/verify.ts'
import { readMetadataImage } from '../../../src/kafka/internal-topics/metadata/read-metadata-image.ts'
import { coordinatorPartition } from '../../../src/kafka/internal-topics/coordinator-partition.ts'
import { Broker } from '../../../src/server/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { RawClient } from '../../support/server/raw-client.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { flip, nth, storedBatches, writeReplica } from '../../support/dirs/written-replicas.ts'
import { verified } from '../../support/verified.ts'
import { adopt } from '../../support/whole-steps.ts'

const newLogDir = (): string => join(temporaryDir(), 'data')

const partitionsOf = (logDir: string): string[] =>
  readdirSync(logDir)
    .filter((name) => /-\d+$/.test(name) && !name.startsWith('__cluster_metadata'))
    .map((name) => join(logDir, name))

/** Findings that are at least warnings, in a root that was just written. */
const complaints = (logDir: string): string[] =>
  verified([logDir])
    .findings.filter(({ severity }) => severity !== 'info')
    .map(({ code, file, message }) => `${code} ${file} ${message}`)

describe('a root of its own from', () => {
  it('one of ZooKeeper: ids, epochs, checkpoints, producer ids, no retention', async () => {
    const from = copyFixture('releases/1.1.1')
    const logDir = newLogDir()
    const { topics, partitions } = adopt([join(from, 't-txn-0')], logDir)
    expect(partitions).toMatchObject([{ partition: 't-txn-0', logStartOffset: 0n, lost: [] }])
    expect(topics).toMatchObject([
      { topic: 't-txn', hadUnknownConfig: true, config: { 'retention.ms': '-1' } },
    ])
    expect(complaints(logDir)).toEqual([])
    const image = readMetadataImage(logDir)
    expect(image?.topics.get('t-txn')?.topicId).toBe(topics[0]?.topicId)
    expect(image?.nextProducerId).toBe(1000n)
    const broker = await Broker.start({ dir: logDir, port: 0 })
    const { log } = broker.services.logs.logs.get('t-txn-0') ?? {}
    expect(log?.logEndOffset).toBe(partitions[0]?.logEndOffset)
    await broker.close()
  })

  it('one of KRaft, with the settings of its metadata log', () => {
    const from = copyFixture('broker-4.1.0')
    const theirs = readMetadataImage(from)
    const logDir = newLogDir()
    adopt(partitionsOf(from), logDir)
    const image = readMetadataImage(logDir)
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
    expect(complaints(logDir)).toEqual([])
  })

  it('one whose metadata log is damaged, with the ids in the directories, and says so', async () => {
    const from = copyFixture('broker-4.1.0')
    const ids = readMetadataImage(from)?.topics
    const path = join(from, '__cluster_metadata-0', '00000000000000000000.log')
    const bytes = readFileSync(path)
    bytes.writeUInt8(bytes.readUInt8(3000) ^ 0xff, 3000)
    writeFileSync(path, bytes)
    const logDir = newLogDir()
    const run = await runCommand(Adopt, [from, '--into', logDir])
    expect(run.exitStatus).toBe(0)
    expect(run.stderr).toMatch(/^Note: the metadata log cannot be read/)
    const image = readMetadataImage(logDir)
    expect(image?.topics.size).toBe(ids?.size)
    for (const [name, { topicId }] of ids ?? []) {
      expect(image?.topics.get(name)?.topicId).toBe(topicId)
    }
    expect(complaints(logDir)).toEqual([])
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
    const logDir = newLogDir()
    const { partitions } = adopt([from], logDir)
    expect(partitions[0]?.lost).toHaveLength(1)
    expect(readdirSync(from)).toEqual(before)
    expect(complaints(logDir)).toEqual([])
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
    const whole = newLogDir()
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
    const logDir = newLogDir()
    cpSync(whole, logDir, {
      recursive: true,
      filter: (path) =>
        !path.includes('__cluster_metadata') &&
        Number(/__consumer_offsets-(\d+)/.exec(path)?.[1] ?? 0) % 3 === 0,
    })
    writeFileSync(join(logDir, 'meta.properties'), 'version=0\nbroker.id=1\ncluster.id=c\n')
    return logDir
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
    const logDir = newLogDir()
    adopt(partitionsOf(from), logDir)
    expect(readMetadataImage(logDir)?.topics.get('__consumer_offsets')?.partitions).toHaveLength(50)
    const broker = await Broker.start({ dir: logDir, port: 0 })
    expect(await offsetsAt(broker)).toEqual(groups.map(() => '7'))
    await broker.close()
  })
})

describe('into a root that has topics', () => {
  it('a new topic, and a partition whose directory was lost', async () => {
    const backup = copyFixture('broker-4.1.0')
    const logDir = newLogDir()
    adopt([join(backup, 'payments-0'), join(backup, 'keyed-0'), join(backup, 'keyed-1')], logDir)
    const id = readMetadataImage(logDir)?.topics.get('keyed')?.topicId
    rmSync(join(logDir, 'keyed-1'), { recursive: true })
    const { topics } = adopt([join(backup, 'keyed-1'), join(backup, 'disorder-0')], logDir)
    expect(topics).toMatchObject([
      { topic: 'keyed', topicId: id, existed: true },
      { topic: 'disorder' },
    ])
    expect(complaints(logDir)).toEqual([])
    const broker = await Broker.start({ dir: logDir, port: 0 })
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
    const logDir = newLogDir()
    adopt([join(backup, 'keyed-0'), join(backup, '__consumer_offsets-0')], logDir)
    const before = readdirSync(logDir)
    expect(() => adopt([join(backup, 'keyed-0')], logDir)).toThrow('has records of keyed-0 already')
    expect(() => adopt([join(backup, '__consumer_offsets-0')], logDir)).toThrow(
      'already has __consumer_offsets',
    )
    expect(readdirSync(logDir)).toEqual(before)
    expect(complaints(logDir)).toEqual([])
  })
})

it('leaves no file behind if it fails', () => {
  const from = copyFixture('broker-4.1.0')
  writeFileSync(join(from, 'keyed-0', 'leader-epoch-checkpoint'), Buffer.alloc(100))
  const dirs = ['orders-none-0', 'keyed-0'].map((name) => join(from, name))
  const fresh = newLogDir()
  expect(() => adopt(dirs, fresh)).toThrow('line 1 must be version 0')
  expect(existsSync(fresh)).toBe(false)
  const logDir = newLogDir()
  adopt([join(from, 'payments-0')], logDir)
  rmSync(join(logDir, 'cleaner-offset-checkpoint'))
  const names = readdirSync(logDir)
  const checkpoints = (): string[] =>
    names
      .filter((name) => name.endsWith('-checkpoint'))
      .map((name) => readFileSync(join(logDir, name), 'utf8'))
  const before = checkpoints()
  expect(() => adopt(dirs, logDir)).toThrow('line 1 must be version 0')
  expect(names).toEqual(expect.arrayContaining(readdirSync(logDir)))
  expect(checkpoints()).toEqual(before)
})

it('refuses directories that are no partition, a copy of one, and a root without metadata', () => {
  const from = copyFixture('broker-4.1.0')
  const other = temporaryDir()
  cpSync(join(from, 'keyed-0'), join(other, 'keyed-0'), { recursive: true })
  const logDir = newLogDir()
  expect(() => adopt([from], logDir)).toThrow('is not named like a partition')
  expect(() => adopt([join(from, 'keyed-0'), join(other, 'keyed-0')], logDir)).toThrow(
    'same partition',
  )
  expect(() => adopt([join(from, 'keyed-1')], other)).toThrow('has partitions without metadata')
  expect(existsSync(logDir)).toBe(false)
})

it('the command takes roots and directories, and says what is left to do', async () => {
  const from = copyFixture('releases/0.11.0.3')
  const logDir = newLogDir()
  const { stdout, exitStatus } = await runCommand(Adopt, [from, '--into', logDir])
  expect(exitStatus).toBe(0)
  expect(stdout).toMatch(/t-txn-0 +0 +107/)
  expect(stdout).toContain('The configs of 1 topic are unknown')
  expect(stdout).toContain('Retention is off for t-txn')
})

it.each<[string, (dir: string) => void]>([
  ['damage below its recovery point', (dir) => flip(nth(storedBatches(dir), 1))],
  ['an unreadable checkpoint', (dir) => writeFileSync(join(dir, 'leader-epoch-checkpoint'), 'x')],
])('takes a copied topic with %s after the salvage that verify names', async (_, damage) => {
  const [logDir, saved] = [temporaryDir(), newLogDir()]
  const options = { segmentBytes: 2000, batches: 30 }
  writeReplica(join(logDir, 'orders-0'), options)
  damage(writeReplica(join(logDir, 'second-0'), options))
  const { stdout } = await runCommand(Verify, [logDir])
  expect(stdout).toMatch(/one of them is a copy[^"]*"kafkats recover/)
  await runCommand(Recover, [logDir, '--salvage', saved])
  const { exitStatus, output } = await runCommand(Adopt, [saved, '--into', newLogDir()])
  expect(exitStatus, output).toBe(0)
})

it('gives a copied topic an id of its own, in the way that verify names', async () => {
  for (const from of ['broker-4.1.0', undefined]) {
    const logDir = from === undefined ? temporaryDir() : copyFixture(from)
    const keyed = join(FIXTURES, 'broker-4.1.0/keyed-0')
    for (const name of ['keyed-0', 'second-0'])
      cpSync(keyed, join(logDir, name), { recursive: true })
    const { stdout } = await runCommand(Verify, [logDir])
    const [, words = ''] = /"kafkats adopt ([^"]+)"/.exec(stdout) ?? []
    const dir = join(temporaryDir(), 'second-0')
    const into = from === undefined ? newLogDir() : logDir
    if (words.includes('DIR')) renameSync(join(logDir, 'second-0'), dir)
    const argv = shellWords(words).map((word) =>
      word === 'DIR' ? dir : word === 'NEW' ? into : word,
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

import { appendFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { performance } from '../../../src/base/platform/timers.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Source, type SourceOptions } from '../../../src/sources/locate/source.ts'
import { TopicSelection } from '../../../src/sources/locate/topic-selection.ts'
import { watchAddedPartitions } from '../../../src/read/partition/added-partitions.ts'
import { consume } from '../../../src/read/consume.ts'
import { mergedSource } from '../../../src/read/merged-source.ts'
import { type SourceSelection, partitionSourcesOf } from '../../../src/read/partition-source.ts'
import {
  diskFileSystem,
  Log,
  PARTITION_METADATA_NAME,
  writePartitionMetadata,
} from '../../../src/storage/index.ts'
import {
  FIRST_TIME,
  type NumberedBatch,
  numberedBatch,
  writeNumberedLog,
} from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { followWith, put } from '../../support/follower.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'

const ALL = [1, 2, 3]

/** Batches of one record each, whose values are `v` and the offset. */
function batches(from: number, to: number, more: Partial<NumberedBatch> = {}): Buffer[] {
  return Array.from({ length: to - from }, (_, n) =>
    numberedBatch({ at: from + n, times: [from + n], ...more }),
  )
}

/** Those of a later leader, whose values begin with `w`. */
const later = (from: number, to: number, epoch = 1) =>
  batches(from, to, { epoch, isReplacement: true })

/** The log directories of three brokers, and a clock that each poll advances by a second. */
function threeBrokers() {
  const home = temporaryDir()
  const [clusterId, firstId] = [randomUuid(), randomUuid()]
  const dirOf = (id: number, name = 't-0'): string => join(home, `b${id}`, name)
  for (const id of ALL) {
    mkdirSync(dirOf(id, ''))
    writeFileSync(
      dirOf(id, 'meta.properties'),
      `version=1\ncluster.id=${clusterId}\nnode.id=${id}\n`,
    )
  }
  let nowMs = 0
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => clock.mockRestore())

  function change(
    id: number,
    work: (log: Log) => void,
    { name = 't-0', topicId = firstId } = {},
  ): void {
    const log = Log.open(dirOf(id, name))
    work(log)
    log.close()
    const file = join(dirOf(id, name), PARTITION_METADATA_NAME)
    writePartitionMetadata(diskFileSystem, file, { version: 0, topicId })
  }

  function append(
    ids: readonly number[],
    all: readonly Buffer[],
    place?: Parameters<typeof change>[2],
  ): void {
    for (const id of ids) change(id, (log) => all.forEach((it) => log.appendAsFollower(it)), place)
  }

  async function follow(
    selection: SourceSelection = {},
    options: SourceOptions = {},
    paths = ALL.map((id) => dirOf(id, '')),
  ) {
    const source = new Source(diskFileSystem, paths, options)
    const sources = partitionSourcesOf(source)
    const changes = watchAddedPartitions(source, sources)
    const merged = mergedSource(sources, 'time', () => changes.added())
    const pass = await merged.open({ isolation: 'default', ...selection, follow: true })
    onTestFinished(() => pass.close())
    const notes: string[] = []
    /** The values that come in so many seconds. */
    const poll = async (seconds = 4): Promise<string> => {
      const values: string[] = []
      for (let left = seconds; left > 0; left--) {
        nowMs += 1000
        pass.refresh()
        await consume(pass, merged, {
          follow: true,
          skipDamaged: false,
          yieldToEventLoop: () => undefined,
          onNote: (text) =>
            void notes.push(text.replaceAll(join(home, 'b'), 'b').replaceAll('\\', '/')),
          take: ({ records }) => {
            for (const { value } of records()) values.push(String(value))
            return true
          },
        })
      }
      return values.join(' ')
    }
    return { poll, notes }
  }

  const remove = (id: number): void => rmSync(dirOf(id), { recursive: true })
  return { dirOf, change, append, remove, follow }
}

/** All brokers have the offsets 0 and 1, which the reader has read in broker 1. */
async function followed(selection?: SourceSelection) {
  const brokers = threeBrokers()
  brokers.append(ALL, batches(0, 2))
  const reader = await brokers.follow(selection)
  expect(await reader.poll()).toBe('v0 v1')
  return { ...brokers, ...reader }
}

const moved = (to: number, from: number, offset: number): string =>
  `the replica b${to}/t-0 takes the place of b${from}/t-0; reading continues at offset ${offset}`
const diverged = (offset: number): string =>
  `t-0 has diverged, and its records from offset ${offset} on are replaced`

describe('a followed replica', () => {
  it('is left for one that grows, and so is the next', async () => {
    const { append, poll, notes } = await followed()
    append([2, 3], batches(2, 4))
    expect(await poll()).toBe('v2 v3')
    append([3], later(4, 5))
    expect(await poll()).toBe('w4')
    expect(notes).toEqual([moved(2, 1, 2), moved(3, 2, 4)])
  })

  it('is kept while it copies what the leader had a second before', async () => {
    const { append, poll, notes } = await followed()
    for (let at = 2; at < 8; at++) {
      append([2], batches(at, at + 1))
      expect(await poll(1)).toBe(at === 2 ? '' : `v${at - 1}`)
      append([1], batches(at, at + 1))
    }
    expect(notes).toEqual([])
  })

  it('is left although it ends inside a batch', async () => {
    const { append, dirOf, poll } = await followed()
    const log = readdirSync(dirOf(1)).find((name) => name.endsWith('.log')) ?? ''
    appendFileSync(join(dirOf(1), log), Buffer.concat(batches(2, 3)).subarray(0, 65))
    append([2], later(2, 3))
    expect(await poll()).toBe('w2')
  })

  it('is left while it waits at an open transaction', async () => {
    const { append, poll } = await followed()
    append(ALL, batches(2, 3, { transaction: 'open' }))
    expect(await poll()).toBe('')
    append([2], [...batches(3, 4, { transaction: 'COMMIT', epoch: 1 }), ...later(4, 5)])
    expect(await poll()).toBe('v2 w4')
  })

  it('is left for one whose segments begin elsewhere, and that is truncated later', async () => {
    const { append, change, poll, notes } = await followed()
    change(2, (log) => log.roll())
    append([1, 2], batches(2, 4))
    expect(await poll()).toBe('v2 v3')
    append([2], batches(4, 5))
    expect(await poll()).toBe('v4')
    change(2, (log) => log.truncateTo(3n))
    append([2], later(3, 6))
    expect(await poll()).toBe('w3 w4 w5')
    expect(notes).toEqual([moved(2, 1, 4), 't-0 was truncated; reading continues at offset 3'])
  })

  it('is left for one that still has records which its own cleaner has removed', async () => {
    const { append, follow } = threeBrokers()
    const compacted = new BatchBuilder({ baseOffset: 0n, partitionLeaderEpoch: 0 })
    compacted.appendWithOffset(1n, BigInt(FIRST_TIME), { key: null, value: Buffer.from('v1') })
    append([1], [compacted.build() ?? Buffer.alloc(0), ...batches(2, 3)])
    append([2], [numberedBatch({ at: 0, times: [0, 1] })])
    const { poll } = await follow()
    expect(await poll()).toBe('v1 v2')
    append([2], batches(2, 4))
    expect(await poll()).toBe('v3')
  })

  it('is left for one that still has the next offset', async () => {
    const { append, change, poll } = await followed()
    append([2, 3], batches(2, 4))
    change(2, (log) => log.truncateFullyAndStartAt(4n))
    append([2], batches(4, 5))
    expect(await poll(6)).toBe('v2 v3 v4')
  })

  it('is left for a broker that the partition has moved to', async () => {
    const { append, remove, follow } = threeBrokers()
    append([1], batches(0, 2))
    const { poll, notes } = await follow()
    expect(await poll()).toBe('v0 v1')
    append([3], batches(0, 3))
    remove(1)
    expect([await poll(1), notes]).toEqual(['v2', [moved(3, 1, 2)]])
  })

  it('is not left for one that is behind, even if it is deleted', async () => {
    const { append, remove, poll } = await followed()
    append([1], batches(2, 4))
    expect(await poll()).toBe('v2 v3')
    remove(1)
    expect(await poll()).toBe('')
    append([2], batches(2, 5))
    expect(await poll()).toBe('v4')
  })

  it('repeats nothing when it loses records that the others have', async () => {
    const { append, change, poll, notes } = await followed()
    change(1, (log) => log.truncateTo(1n))
    expect(await poll(1)).toBe('')
    append([1], batches(1, 2))
    append(ALL, batches(2, 3))
    expect([await poll(), notes]).toEqual(['v2', [moved(2, 1, 2)]])
  })

  it('is left when its checkpoint stays behind, if only committed records are read', async () => {
    const { append, dirOf, follow } = threeBrokers()
    const checkpoint = (id: number, offset: number): void =>
      writeFileSync(dirOf(id, 'replication-offset-checkpoint'), `0\n1\nt 0 ${offset}\n`)
    append(ALL, batches(0, 12))
    for (const id of ALL) checkpoint(id, 1)
    const { poll, notes } = await follow({ isolation: 'read_committed' })
    checkpoint(2, 10)
    expect([await poll(5), notes]).toEqual(['v0', []])
    expect(await poll(7)).toBe('v1 v2 v3 v4 v5 v6 v7 v8 v9')
  })

  it.each(['by name', 'with all replicas'])('is kept if it is read %s', async (how) => {
    const { append, dirOf, follow } = threeBrokers()
    append([1], batches(0, 1))
    append([2], batches(0, 1))
    const { poll } = await (how === 'by name'
      ? follow({}, {}, [dirOf(1)])
      : follow({}, { allReplicas: true }))
    await poll()
    append([2], batches(1, 2))
    expect(await poll()).toBe(how === 'by name' ? '' : 'v1')
  })

  it('is left too if its topic has appeared later', async () => {
    const { append, poll } = await followed()
    append(ALL, batches(0, 1), { name: 'u-0' })
    expect(await poll()).toBe('v0')
    append([3], later(1, 2), { name: 'u-0' })
    expect(await poll()).toBe('w1')
  })
})

describe('a replica that has diverged', () => {
  it.each([
    ['shorter', 3, 1],
    ['as long', 4, 1],
    ['longer', 5, 1],
    ['longer, in the same epoch', 5, 0],
  ])('is left for one that is %s', async (_, end, epoch) => {
    const { append, poll, notes } = await followed()
    append([1], batches(2, 4))
    expect(await poll()).toBe('v2 v3')
    append([2], later(2, end, epoch))
    expect(await poll()).toBe(['w2', 'w3', 'w4'].slice(0, end - 2).join(' '))
    expect(notes).toEqual([moved(2, 1, 2), diverged(2)])
  })

  it('is left although it still grows, and is not taken again', async () => {
    const { append, poll, notes } = await followed()
    append([2], later(2, 3))
    const values = []
    for (let at = 2; at < 7; at++) {
      append([1], batches(at, at + 1))
      values.push(await poll(1))
    }
    expect([values, notes]).toEqual([
      ['v2', 'v3 w2', '', '', ''],
      [moved(2, 1, 2), diverged(2)],
    ])
  })

  it.each([
    ['before the start of reading', { startAt: 'latest' } as const, 0],
    ['more batches ago than are remembered', {}, 2500],
  ])('%s is left at the end of the last common epoch', async (_, selection, count) => {
    const { append, follow } = threeBrokers()
    append(ALL, batches(0, 2))
    append([1], batches(2, 4 + count))
    const { poll } = await follow(selection)
    await poll()
    append([2], later(2, 4))
    expect(await poll()).toBe('w2 w3')
  })

  it('is left at the start of an epoch that only it has', async () => {
    const { append, poll } = await followed()
    append([1], batches(2, 4, { epoch: 1 }))
    expect(await poll()).toBe('v2 v3')
    append([2], [...later(2, 3, 0), ...later(3, 4, 2)])
    expect(await poll()).toBe('w2 w3')
  })
})

describe('a topic that is created again', () => {
  it('is read from its start, while a stopped broker keeps the old one', async () => {
    const { append, remove, poll, notes } = await followed()
    const topicId = randomUuid()
    for (const id of [2, 3]) remove(id)
    append([2], later(0, 1, 0), { topicId })
    expect(await poll(8)).toBe('w0')
    append([2], later(1, 2, 0), { topicId })
    expect(await poll()).toBe('w1')
    expect(notes).toEqual([
      'the topic t was created again in b2/t-0; reading continues at offset 0',
    ])
  })

  it('is found although the old one was left out from the start', async () => {
    const nodes = threeNodes()
    const topics = await TopicSelection.of(['gone|forked'])
    const source = new Source(diskFileSystem, [nodes], { topics })
    const changes = watchAddedPartitions(source, partitionSourcesOf(source))
    const dir = writeNumberedLog(join(nodes, 'node-2', 'gone-0'), [[{ at: 0, times: [0] }]])
    const metadata = { version: 0, topicId: randomUuid() }
    writePartitionMetadata(diskFileSystem, join(dir, PARTITION_METADATA_NAME), metadata)
    await expect
      .poll(() => changes.added().map(({ partitionDir }) => partitionDir?.dir))
      .toEqual([dir])
  })

  it('is not left for the longer log of the old one', async () => {
    const { append, follow } = threeBrokers()
    append([1], batches(0, 5, { epoch: 3, times: [0] }))
    append([2], batches(0, 1, { isReplacement: true, times: [9] }), { topicId: randomUuid() })
    const { poll, notes } = await follow()
    expect([await poll(), notes]).toEqual(['w0', []])
  })
})

it('read --follow prints each record once while the brokers are killed in turn', async () => {
  const dir = join(temporaryDir(), 'nodes')
  const cluster = await clusterOf({ dir, brokers: 3, topics: { t: { replicationFactor: 3 } } })
  const at = cluster.bootstrapServers.join()
  const values = ['first']
  await put(at, values)
  const reader = followWith([dir, '--topic', 't'])
  await expect.poll(reader.values).toEqual(values)
  for (const { id } of cluster.brokers) {
    await cluster.kill(id)
    values.push(`without ${id}`)
    await put(at, values.slice(-1))
    await expect.poll(reader.values).toEqual(values)
    await cluster.start(id)
    await cluster.settled()
  }
})

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Compact from '../../../src/commands/compact.ts'
import Copy from '../../../src/commands/copy.ts'
import Import from '../../../src/commands/import.ts'
import Read from '../../../src/commands/read.ts'
import {
  HASH_NAMES,
  type HashName,
  partitionByHash,
} from '../../../src/operations/append/key-hashes.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { clusterOf } from '../../support/kafka/test-cluster.ts'
import { addressOf } from '../../support/mirrored.ts'
import { EXHAUSTIVE, skipUnlessTaken } from '../../support/part.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { succeeds } from '../../support/succeeds.ts'

const KEYS = Array.from({ length: 40 }, (_, n) => `user-${n}`)
const OTHER_KEYS = KEYS.map((key) => `other-${key}`)
/** A broker takes milliseconds to create each partition. */
const MANY_PARTITIONS = EXHAUSTIVE ? 1000 : 100
const linesOf = (value: string, keys = KEYS): string =>
  keys.map((key) => `${key}:${value}\n`).join('')
const placeBy = (hash: HashName, key: string): string =>
  `${key} ${partitionByHash(hash, Buffer.from(key), 6)}`
const placesBy = (hash: HashName): string[] => KEYS.map((key) => placeBy(hash, key)).sort()

/** A key that murmur2 and crc32 both put into a partition, of six. */
function sharedKeyOf(partition: number): string {
  for (let n = 0; ; n++) {
    const key = `busy-${n}`
    const isThere = (hash: HashName): boolean =>
      partitionByHash(hash, Buffer.from(key), 6) === partition
    if (isThere('murmur2') && isThere('crc32')) return key
  }
}

async function append(argv: readonly string[], stdin: string): Promise<CommandRun> {
  const run = await runCommand(
    Append,
    stdin.includes(':') ? [...argv, '--key-separator=:'] : argv,
    { stdin },
  )
  expect(run.exitStatus, run.stderr).toBe(0)
  return run
}

async function newPlacesIn(to: readonly string[]): Promise<string[]> {
  const stdout = await succeeds(Read, ...to, '--value-regex=^new$', '--template', '%k %p\\n')
  return stdout.split('\n').slice(0, -1).sort()
}

async function inCluster(partitions = 6) {
  const broker = await served({ topics: { users: { partitions } } })
  return { broker, to: ['--bootstrap-server', addressOf(broker), '--topic=users'] }
}

async function inDirectory(partitions = 6) {
  const to = [temporaryDir(), '--topic=users']
  await append([...to, `--partitions=${partitions}`], '')
  return { to }
}

describe.each([
  ['a directory', inDirectory],
  ['a cluster', inCluster],
])('in %s', (_, emptyTopic) => {
  async function filledBy(partitioner: string, lines = linesOf('old')): Promise<string[]> {
    const { to } = await emptyTopic()
    await append([...to, `--partitioner=${partitioner}`], lines)
    return to
  }

  describe.each(HASH_NAMES)('keys go where %s has put them', (hash) => {
    beforeEach(() => skipUnlessTaken(3))

    test.each([[[]], [['-P']]])('with append %j', async (flags) => {
      const to = await filledBy(hash)
      expect((await append([...to, ...flags], linesOf('new'))).stderr).toBe('')
      expect(await newPlacesIn(to)).toEqual(placesBy(hash))
    })

    test('with import', async () => {
      const to = await filledBy(hash)
      const stdin = `key,value\n${linesOf('new').replaceAll(':', ',')}`
      await runCommand(Import, [...to, '--format=csv'], { stdin })
      expect(await newPlacesIn(to)).toEqual(placesBy(hash))
    })

    test('with copy', async () => {
      const [to, from] = [await filledBy(hash), join(temporaryDir(), 'users.dlq-0')]
      await append([from], linesOf('new'))
      await succeeds(Copy, from, ...to)
      expect(await newPlacesIn(to)).toEqual(placesBy(hash))
    })
  })

  test.each([
    ['an empty topic', ''],
    ['a topic without keys', 'old\n'.repeat(9)],
  ])('%s gets murmur2, and with -P crc32', async (_, lines) => {
    skipUnlessTaken(2)
    const [to, ofKcat] = [
      await filledBy('round-robin', lines),
      await filledBy('round-robin', lines),
    ]
    expect((await append(to, linesOf('new'))).stderr).toBe('')
    expect(await newPlacesIn(to)).toEqual(placesBy('murmur2'))
    await append([...ofKcat, '-P'], linesOf('new'))
    expect(await newPlacesIn(ofKcat)).toEqual(placesBy('crc32'))
  })

  test('murmur2 goes first if another hash explains the keys too', async () => {
    skipUnlessTaken(2)
    const shared = KEYS.filter((key) =>
      placesBy('crc32').some((it) => it.startsWith(`${key} `) && placesBy('murmur2').includes(it)),
    )
    expect(shared).not.toEqual([])
    const to = await filledBy('crc32', linesOf('old', shared))
    await append(to, linesOf('new'))
    expect(await newPlacesIn(to)).toEqual(placesBy('murmur2'))
  })

  test('keys that no hash explains get murmur2, with a note', async () => {
    skipUnlessTaken(2)
    const to = await filledBy('round-robin', linesOf('old', OTHER_KEYS))
    expect((await append(to, linesOf('new'))).stderr).toContain('no hash explains')
    expect(await newPlacesIn(to)).toEqual(placesBy('murmur2'))
  })

  test('a key that the topic has stays in its partition, although no hash explains it', async () => {
    skipUnlessTaken(2)
    const to = await filledBy('round-robin')
    expect((await append(to, linesOf('new'))).stderr).toBe('')
    expect(await newPlacesIn(to)).toEqual(KEYS.map((key, n) => `${key} ${n % 6}`).sort())
  })

  test.each(['crc32', 'fnv1a'])('one key that %s explains proves nothing', async (hash) => {
    skipUnlessTaken(2)
    const to = await filledBy(hash, 'probe:old\n')
    expect((await append(to, linesOf('new'))).stderr).toBe('')
    expect(await newPlacesIn(to)).toEqual(placesBy('murmur2'))
  })

  test('the keys of a small topic of librdkafka stay in their partitions', async () => {
    skipUnlessTaken(2)
    const few = KEYS.filter((key) => !placesBy('murmur2').includes(placeBy('crc32', key))).slice(
      0,
      3,
    )
    const to = await filledBy('crc32', linesOf('old', few))
    // Each round adds keys of murmur2, until those prove their hash.
    for (const count of [2, 40, 0]) {
      const added = linesOf('added', OTHER_KEYS.slice(0, count))
      await append(to, added + linesOf('new', few))
    }
    const places = few.map((key) => placeBy('crc32', key))
    expect(await newPlacesIn(to)).toEqual([...places, ...places, ...places].sort())
  })

  test('an exported row does not return to another partition than a small topic has its key in', async () => {
    const to = await filledBy('crc32', 'user-7:old\n')
    const rows = [7, 8].map((n) => ({
      topic: 'users',
      partition: 5,
      offset: n,
      key: `user-${n}`,
      value: 'new',
    }))
    await runCommand(Import, to, { stdin: rows.map((row) => `${JSON.stringify(row)}\n`).join('') })
    expect(await newPlacesIn(to)).toEqual(['user-7 3', 'user-8 5'])
  })

  test('one busy key at the ends of the partitions does not hide the proof', async () => {
    const to = await filledBy('crc32')
    const busy = KEYS.find((key) => !placesBy('murmur2').includes(placeBy('crc32', key)))
    for (let partition = 0; partition < 6; partition++) {
      const key = placeBy('crc32', busy ?? '').endsWith(` ${partition}`) ? busy : ''
      const lines = `${key}:busy\n`.repeat(1000)
      await append([...to, `--partition=${partition}`, '-Z', '--batch-size=1KiB'], lines)
    }
    await append(to, linesOf('new'))
    expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
  })

  test('exported rows that return to their partitions get no note about a hash', async () => {
    skipUnlessTaken(2)
    const [to, file] = [await filledBy('round-robin'), join(temporaryDir(), 'rows.ndjson')]
    const rows = KEYS.map((key, n) => {
      const partition = (partitionByHash('murmur2', Buffer.from(key), 6) + n) % 6
      return { topic: 'users', partition, offset: n, key, value: 'new' }
    })
    writeFileSync(file, rows.map((row) => `${JSON.stringify(row)}\n`).join(''))
    const { stderr } = await runCommand(Import, [...to, file])
    expect(stderr).not.toContain('no hash explains')
    expect(await newPlacesIn(to)).toEqual(rows.map((it) => `${it.key} ${it.partition}`).sort())
  })

  test('a few keys in other partitions do not hide the hash', async () => {
    skipUnlessTaken(2)
    const to = await filledBy('crc32')
    await append([...to, '--partitioner=murmur2'], linesOf('stray', KEYS.slice(0, 3)))
    await append(to, linesOf('new'))
    expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
  })

  test('the newest keys show the hash if the older ones are elsewhere, as after growth', async () => {
    const to = await filledBy('round-robin', linesOf('old', [...KEYS.slice(0, 10), ...OTHER_KEYS]))
    const later = `--timestamp=${Date.now() + 60_000}`
    await append([...to, '--partitioner=fnv1a', later], linesOf('later', KEYS.slice(0, 10)))
    expect((await append(to, linesOf('new'))).stderr).toContain('fnv1a places')
    expect(await newPlacesIn(to)).toEqual(placesBy('fnv1a'))
  })

  test('records without a key that the same input has first do not hide the keys', async () => {
    const to = await filledBy('crc32')
    const stdin = `${':no key\n'.repeat(60_000)}${linesOf('new')}`
    await append([...to, '-Z', '--batch-size=1KiB'], stdin)
    expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
  })

  test('large records show the hash', async () => {
    const byPartition = Map.groupBy(KEYS, (key) => partitionByHash('crc32', Buffer.from(key), 6))
    const keys = [sharedKeyOf(0), ...byPartition.values().flatMap((own) => own.slice(0, 1))]
    expect(keys).toHaveLength(7)
    const to = await filledBy('crc32', linesOf('x'.repeat(950_000), keys))
    await append(to, linesOf('new'))
    expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
  })

  test.each([
    ['busy keys that fit murmur2 too', sharedKeyOf],
    ['records without a key', () => ''],
  ])('%s at the ends of the partitions do not hide the hash', async (_, keyOf) => {
    const to = await filledBy('crc32')
    for (let partition = 0; partition < 6; partition++) {
      const lines = `${keyOf(partition)}:busy\n`.repeat(1000)
      await append([...to, `--partition=${partition}`, '-Z', '--batch-size=1KiB'], lines)
    }
    await append(to, linesOf('new'))
    expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
  })
})

test('ends that compaction has thinned out do not hide the hash', async () => {
  const logDir = temporaryDir()
  const to = [logDir, '--topic=users']
  await append([...to, '--partitions=6', '--partitioner=crc32'], linesOf('old'))
  const busy = Array.from({ length: 6 }, (_, partition) => sharedKeyOf(partition))
  await append([...to, '--partitioner=crc32'], linesOf('busy', busy).repeat(1000))
  const rolling = ['--config=segment.ms=1', `--timestamp=${Date.now() + 60_000}`]
  await append([...to, '--partitioner=crc32', ...rolling], linesOf('busy', busy))
  const compacting = ['--config=cleanup.policy=compact', '--yes', '--no-backup']
  for (let partition = 0; partition < 6; partition++)
    await succeeds(Compact, join(logDir, `users-${partition}`), ...compacting)
  const broker = await served({ dir: logDir })
  const live = ['--bootstrap-server', addressOf(broker), '--topic=users']
  expect(await broker.records('users')).toHaveLength(KEYS.length + 2 * busy.length)
  await append(live, linesOf('new'))
  expect(await newPlacesIn(live)).toEqual(placesBy('crc32'))
})

test('the keys of many partitions cost one fetch from each leader', async () => {
  const topics = { users: { partitions: MANY_PARTITIONS, replicationFactor: 1 } }
  const cluster = await clusterOf({ topics })
  const to = ['--bootstrap-server', cluster.bootstrapServers.join(), '--topic=users']
  const keys = Array.from({ length: 100 }, (_, n) => `user-${n}`)
  await append([...to, '--partitioner=fnv1a'], linesOf('old', keys))
  const fetchedFrom: number[] = []
  for (const id of [1, 2, 3]) cluster.broker(id).intercept('Fetch', () => void fetchedFrom.push(id))
  const stdout = await succeeds(Append, ...to, '--key=user-7', '--value=new')
  expect(fetchedFrom.sort()).toEqual([1, 2, 3])
  expect(stdout).toContain(
    `users-${partitionByHash('fnv1a', Buffer.from('user-7'), MANY_PARTITIONS)}:`,
  )
})

test('transaction markers at the ends of the partitions do not hide the keys', async () => {
  const logDir = temporaryDir()
  const producer = ['--producer-id=7', '--transactional', '--commit', '--partitioner=crc32']
  await append([logDir, '--topic=users', '--partitions=6', ...producer], linesOf('old'))
  await append([logDir, '--topic=users'], linesOf('new'))
  expect(await newPlacesIn([logDir])).toEqual(placesBy('crc32'))
})

test.each([
  ['one key', MANY_PARTITIONS, ['--key=user-7'], 1],
  ['no key', 6, [], 0],
  ['one partition', 1, ['--key=user-7'], 0],
  ['a named partition', 6, ['--key=user-7', '--partition=2'], 0],
  ['a named partitioner', 6, ['--key=user-7', '--partitioner=crc32'], 0],
])('an append with %s to %d partitions counts its fetches', async (_, partitions, flags, count) => {
  const { broker, to } = await inCluster(partitions)
  const keys = Array.from({ length: 60 }, (_, n) => `user-${n}`)
  await append([...to, '--partitioner=crc32'], linesOf('old', keys))
  let fetchCount = 0
  broker.intercept('Fetch', () => void fetchCount++)
  const stdout = await succeeds(Append, ...to, ...flags, '--value=new')
  expect(fetchCount).toBe(count)
  if (count > 0)
    expect(stdout).toContain(
      `users-${partitionByHash('crc32', Buffer.from('user-7'), MANY_PARTITIONS)}:`,
    )
})

test('an exported row is checked and placed with one fetch', async () => {
  const { broker, to } = await inCluster()
  await append([...to, '--partitioner=crc32'], linesOf('old'))
  let fetchCount = 0
  broker.intercept('Fetch', () => void fetchCount++)
  const file = join(temporaryDir(), 'row.ndjson')
  writeFileSync(file, '{"topic":"dlq","partition":0,"offset":0,"key":"user-7","value":"new"}\n')
  const stdout = await succeeds(Append, ...to, '--input=ndjson', file)
  expect([fetchCount, stdout]).toEqual([1, expect.stringContaining('users-3:')])
})

test('a user who may not read the keys gets murmur2', async () => {
  const { broker, to } = await inCluster()
  await append([...to, '--partitioner=crc32'], linesOf('old'))
  broker.intercept('Fetch', () => ({ error: 'TOPIC_AUTHORIZATION_FAILED' }))
  expect((await append(to, linesOf('new'))).stderr).toBe('')
  await broker.removeHooks()
  expect(await newPlacesIn(to)).toEqual(placesBy('murmur2'))
})

test('keys that cannot be read are no reason to guess, and --partitioner is the way on', async () => {
  const { broker, to } = await inCluster()
  await append([...to, '--partitioner=crc32'], linesOf('old'))
  broker.intercept('Fetch', () => ({ error: 'REQUEST_TIMED_OUT' }))
  const file = join(temporaryDir(), 'rows.ndjson')
  writeFileSync(file, '{"key":null,"value":"new"}\n{"key":"user-7","value":"new"}\n')
  for (const [command, ...argv] of [
    [Append, '--key=user-7', '--value=new'],
    [Import, file],
  ] as const) {
    const { exitStatus, stderr } = await runCommand(command, [...to, ...argv, '--retry-timeout=0'])
    expect([exitStatus, stderr]).toEqual([1, expect.stringContaining('--partitioner')])
  }
  await append([...to, '--partitioner=crc32'], linesOf('new'))
  await broker.removeHooks()
  expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
})

test('partitions for which a response has no room, as under a quota, are asked again', async () => {
  const brokerConfig = { 'fetch.max.bytes': '1024' }
  const broker = await served({ topics: { users: { partitions: 6 } }, brokerConfig })
  const to = ['--bootstrap-server', addressOf(broker), '--topic=users']
  await append([...to, '--partitioner=crc32', '--batch-size=1'], linesOf('x'.repeat(800)))
  await append(to, linesOf('new'))
  expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
})

test('the keys of the other brokers prove the hash if one does not give its own', async () => {
  const cluster = await clusterOf({ topics: { users: { partitions: 6, replicationFactor: 1 } } })
  const to = ['--bootstrap-server', cluster.bootstrapServers.join(), '--topic=users']
  await append([...to, '--partitioner=crc32'], linesOf('old'))
  cluster.broker(2).intercept('Fetch', () => ({ error: 'REQUEST_TIMED_OUT' }))
  await append([...to, '--retry-timeout=0'], linesOf('new'))
  await cluster.broker(2).removeHooks()
  expect(await newPlacesIn(to)).toEqual(placesBy('crc32'))
})

describe("the partitioner of a client's file", () => {
  function fileWith(setting: string): string[] {
    const path = join(temporaryDir(), 'client.conf')
    writeFileSync(path, `${setting}\n`)
    return ['-F', path]
  }

  test.each([
    ['partitioner=murmur2_random', 'murmur2'],
    ['topic.partitioner=fnv1a', 'fnv1a'],
    ['partitioner=consistent_random', 'crc32'],
    ['partitioner.class=org.apache.kafka.clients.producer.internals.DefaultPartitioner', 'murmur2'],
  ] as const)('goes before -P and the keys: %s', async (setting, hash) => {
    const { to } = await inCluster()
    await append([...to, `--partitioner=${hash === 'crc32' ? 'fnv1a' : 'crc32'}`], linesOf('old'))
    expect((await append([...to, '-P', ...fileWith(setting)], linesOf('new'))).stderr).toBe('')
    expect(await newPlacesIn(to)).toEqual(placesBy(hash))
  })

  /** These are the partitions that kcat chooses. */
  test.each([
    ['consistent', 0],
    ['murmur2', 3],
    ['fnv1a', 3],
  ])('hashes a null key if it is %s', async (name, partition) => {
    const { to } = await inCluster()
    const argv = [...to, ...fileWith(`partitioner=${name}`), '--batch-size=100']
    await append(argv, 'new\n'.repeat(200))
    expect(new Set(await newPlacesIn(to))).toEqual(new Set([` ${partition}`]))
  })

  test('is refused if kafkats lacks it, unless a flag decides', async () => {
    const { broker, to } = await inCluster()
    const argv = [...to, ...fileWith('partitioner.class=com.example.ByRegion')]
    const { exitStatus, stderr } = await runCommand(Append, [...argv, '--key=a', '--value=b'])
    expect([exitStatus, stderr]).toEqual([2, expect.stringContaining('com.example.ByRegion')])
    expect(await broker.records('users')).toEqual([])
    await append([...argv, '--partitioner=fnv1a'], linesOf('new'))
    expect(await newPlacesIn(argv)).toEqual(placesBy('fnv1a'))
  })
})

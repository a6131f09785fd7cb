// Everything that writes files, on the real file system. `unsyncedBy` states the rules.
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { type OpenLogOptions, openLog } from '../../../src/index.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { mirror } from '../../../src/mirror/mirror.ts'
import { diskFileSystem, Log, logFileName } from '../../../src/storage/index.ts'
import { type Unsynced, unsyncedBy } from '../../support/durability/watch.ts'
import {
  COMMANDS,
  copied,
  damaged,
  DATA,
  flipped,
  LINES,
  lostSegment,
  mirrored,
  prepared,
  removed,
  run,
  serve,
  type Step,
  written,
} from '../../support/durability/writers.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { numberedBatch } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { nth } from '../../support/dirs/written-replicas.ts'
import { adminOf } from '../../support/follower.ts'
import { ManualClock } from '../../support/manual-clock.ts'
import { addressOf, commit, produce, source } from '../../support/mirrored.ts'
import { newStateDirectory, newTarget } from '../../support/restore.ts'

/** The commands that have no case, and why. */
const WITHOUT_CASE: Record<string, string> = {
  'It writes only to standard output or a socket.':
    'assign completion:bash completion:fish completion:powershell completion:zsh diff dump ' +
    'dump-index epochs help info metadata offsets partition-of producers read segments stats ' +
    'stream topics transactions verify version',
  'It measures on files of its own, and promises nothing about them.':
    'bench bench:open bench:read bench:stream bench:verify bench:write',
}

/** What may be unsynced, and why. The pattern is matched against `WHAT of PATH MOMENT`. */
type Exception = readonly [pattern: RegExp, reason: string]

/** These hold for every writer. */
const EXCEPTIONS: readonly Exception[] = [
  [/^removal of \S*\.lock(\.\d+\.\w+)? /, 'The lock of a dead writer is taken over.'],
  [/^removal of \S*kafkats-unfinished /, 'It is empty, and counts as nothing.'],
  [
    /kafkats-unfinished\/\S+(\.tmp before the rename|\.lock before a change)/,
    'Nothing in there counts until it is moved out, and rule 1 holds then.',
  ],
  [/\.deleted$|-delete($|\/)/, 'Nobody reads what is being deleted.'],
]

/** These hold while a log is open, as in Kafka. */
const WHILE_OPEN: readonly Exception[] = [
  [/^content of \S+index after /, 'Recovery rebuilds the indexes of the active segment.'],
]

const textOf = ({ what, path, moment }: Unsynced): string => `${what} of ${path} ${moment}`

async function expectDurable(
  dir: string,
  work: Parameters<typeof unsyncedBy>[1],
  own: readonly Exception[] = [],
): Promise<void> {
  const { unsynced, hasChanged } = await unsyncedBy(dir, work)
  const isStated = (text: string): boolean =>
    [...EXCEPTIONS, ...own].some(([pattern]) => pattern.test(text))
  expect(unsynced.map(textOf).filter((text) => !isStated(text))).toEqual([])
  expect(hasChanged, 'the case has written nothing').toBe(true)
}

it.each(LINES.map(([line, ...steps]) => [line, steps] as const))('%s', async (line, steps) => {
  const dir = await prepared(steps)
  await expectDurable(dir, () => run(dir, line))
})

/** The cases that need more than a command line. */
const OTHERS: Record<string, Record<string, () => Promise<void>>> = {
  mirror: {
    async 'into a new directory'() {
      const broker = await source({ dir: join(await prepared([DATA]), 'data') })
      broker.services.topics.create('orders', 2, new Map())
      produce(broker, 'orders', 2)
      await commit(broker, 'billing', 4n)
      const dir = temporaryDir()
      await expectDurable(dir, () =>
        run(dir, `mirror @/new/backup --once --keep=0 --bootstrap-server=${addressOf(broker)}`),
      )
    },
    async 'after it has lost a segment'() {
      const { dir, line } = await mirrored()
      await lostSegment('backup/payments-0', 1)(dir)
      await expectDurable(dir, () => run(dir, line))
    },
    async 'after records were appended and deleted'() {
      const { broker, dir, line } = await mirrored()
      produce(broker, 'payments', 2)
      const admin = await adminOf(addressOf(broker))
      await admin.fetchTopicOffsets('payments')
      await admin.deleteTopicRecords({
        topic: 'payments',
        partitions: [{ partition: 0, offset: '45' }],
      })
      await expectDurable(dir, () => run(dir, line))
    },
    async 'after its topic was created again'() {
      const { broker, dir, line } = await mirrored()
      const admin = await adminOf(addressOf(broker))
      await admin.deleteTopics({ topics: ['payments'] })
      await admin.createTopics({ topics: [{ topic: 'payments' }] })
      await expectDurable(dir, () => run(dir, line.replace('--keep=0', '--keep=forever')))
    },
    async 'until it is stopped'() {
      const broker = await source({ dir: join(await prepared([DATA]), 'data') })
      const dir = temporaryDir()
      await expectDurable(dir, async () => {
        const stop = new AbortController()
        const running = mirror({ bootstrap: addressOf(broker) }, dir, {
          keepMs: 0,
          signal: stop.signal,
        })
        await vi.waitUntil(() => existsSync(join(dir, 'kafkats-mirror-state.json')), {
          timeout: 60_000,
          interval: 5,
        })
        stop.abort()
        await running
      })
    },
  },
  restore: {
    async 'of a repair, and that repair, on a disk without hard links'() {
      const dir = await prepared([DATA])
      using link = vi.spyOn(diskFileSystem, 'link')
      link.mockImplementation((from) => {
        throw new StorageIoError(`cannot link ${from}`, { cause: { code: 'EPERM' } })
      })
      await expectDurable(dir, async (report) => {
        await run(dir, 'erase @/data/payments-0 --offset=17 --yes --backup-dir=@/backup')
        report('after the repair')
        const parent = join(dir, 'backup/payments-0')
        await run(dir, `restore '${join(parent, nth(readdirSync(parent), 0))}'`)
      })
    },
    async 'of a mirror to a cluster, with its journal and its hold'() {
      const { dir } = await mirrored()
      newStateDirectory(join(dir, 'state'))
      const { bootstrap } = await newTarget()
      await expectDurable(dir, () => run(dir, `restore @/backup --bootstrap-server=${bootstrap}`))
    },
  },
  serve: {
    async 'on a new directory'() {
      const dir = temporaryDir()
      await expectDurable(dir, () => serve(dir, '@/new/data --topic=t:12'))
    },
    async 'with users, whose salts need a secret'() {
      const dir = await prepared([written('users', 'ada:secret\n')])
      await expectDurable(dir, () => serve(dir, '@/data --sasl-users=@/users'))
    },
    async 'as three brokers'() {
      const dir = temporaryDir()
      await expectDurable(dir, () => serve(dir, '@/new --brokers=3 --topic=t:2'))
    },
    async 'with a directory of no topic'() {
      const dir = await prepared([
        DATA,
        copied(join(FIXTURES, 'broker-4.1.0/keyed-0'), 'data/keyed-0'),
      ])
      await expectDurable(dir, () => serve(dir, '@/data --accept-loss'))
    },
    async 'after a crash'() {
      const dir = await prepared([
        DATA,
        removed('data/.kafka_cleanshutdown'),
        removed('data/recovery-point-offset-checkpoint'),
        flipped('data/payments-0', 7),
      ])
      await expectDurable(dir, () => serve(dir, '@/data --accept-loss'))
    },
  },
}

describe.each(Object.entries(OTHERS))('%s', (_, cases) => {
  it.each(Object.entries(cases))('%s', (_, test) => test())
})

it('every command has a case, or a reason to have none', () => {
  const tested = new Set([...LINES.map(([line]) => line.split(' ')[0]), ...Object.keys(OTHERS)])
  const excepted = Object.values(WITHOUT_CASE).flatMap((ids) => ids.split(' '))
  expect([...tested, ...excepted].sort()).toEqual([...COMMANDS.keys()].sort())
})

const RECORDS = Array.from({ length: 8 }, (_, n) => ({ key: `k${n % 3}`, value: 'v'.repeat(300) }))

describe('openLog', () => {
  const config = { 'segment.bytes': 1000 }

  it.each<[string, OpenLogOptions, ...Step[]]>([
    ['new/deeper/t-0', { config }],
    ['compacted', { config: { ...config, 'cleanup.policy': 'compact,delete' } }],
    ['retained', { config: { ...config, 'retention.bytes': 1000 } }],
    ['ledger-0', { config }, damaged('torn-tail')],
    ['data/payments-0', { config }, DATA],
  ])('%s: each call that has resolved', async (name, options, ...steps) => {
    const dir = await prepared(steps)
    await expectDurable(
      dir,
      async (report) => {
        const log = await openLog(join(dir, name), options)
        let last = 0n
        for (const record of RECORDS) {
          last = (await log.append(record)).firstOffset
          report('after an append')
        }
        await log.truncate({ toOffset: last - 2n })
        report('after a truncation')
        await log.deleteRecords({ beforeOffset: last - 3n })
        report('after a deletion')
        await log.close()
      },
      [
        ...WHILE_OPEN,
        [
          /^removal of \S+\d\.\w+ (after an append|after a deletion|before .* kafkats-checkpoint)/,
          'An old segment that comes back is deleted again.',
        ],
      ],
    )
  })

  it('the opening, after a writer that was killed', async () => {
    const dir = temporaryDir()
    await expectDurable(
      dir,
      async (report) => {
        mkdirSync(join(dir, 't-0'))
        writeFileSync(join(dir, 't-0', logFileName(0n)), '')
        const log = await openLog(join(dir, 't-0'))
        report('after the opening')
        await log.close()
      },
      WHILE_OPEN,
    )
  })

  it('with sync: false, only the close', async () => {
    const dir = temporaryDir()
    await expectDurable(dir, async () => {
      const log = await openLog(join(dir, 't-0'), { config, sync: false })
      for (const record of RECORDS) await log.append(record)
      await log.close()
    })
  })
})

it('a Log: each flush and the close', async () => {
  const dir = temporaryDir()
  await expectDurable(dir, (report) => {
    const log = Log.open(join(dir, 'new/t-0'), { config: { 'segment.bytes': '200' } })
    for (let at = 0; at < 6; at++) {
      log.appendAsFollower(numberedBatch({ at, times: [0], epoch: at >> 2 }))
      log.flush()
      report('after a flush')
    }
    log.close()
  })
})

describe('the broker', () => {
  it('each response with flush.messages=1', async () => {
    const dir = temporaryDir()
    await expectDurable(
      dir,
      async (report) => {
        const broker = await source({ dir, clock: new ManualClock() })
        report('after the start')
        const admin = await adminOf(addressOf(broker))
        const configEntries = Object.entries({
          'flush.messages': '1',
          'segment.bytes': '1048576',
        }).map(([name, value]) => ({ name, value }))
        await admin.createTopics({ topics: [{ topic: 't', configEntries }, { topic: 'gone' }] })
        report('after CreateTopics')
        for (let n = 0; n < 4; n++) {
          await broker.seed('t', [{ value: 'v'.repeat(400_000) }])
          report('after Produce')
        }
        await admin.fetchTopicOffsets('t')
        await admin.deleteTopicRecords({ topic: 't', partitions: [{ partition: 0, offset: '3' }] })
        report('after DeleteRecords')
        await admin.deleteTopics({ topics: ['gone'] })
        report('after DeleteTopics')
        await broker.close()
      },
      [
        ...WHILE_OPEN,
        [
          /^name of \w+-0 after /,
          'As in Kafka, the name of a new partition waits for the next checkpoint.',
        ],
        [
          /leader-epoch-checkpoint\S* after Delete/,
          'As in Kafka, it is shortened in the background.',
        ],
      ],
    )
  })

  it('the close of so many logs that it syncs the whole disk', async () => {
    const dir = temporaryDir()
    await expectDurable(dir, async () => {
      const broker = await source({ dir, topics: { t: { partitions: 24 } } })
      for (let partition = 0; partition < 24; partition++) produce(broker, 't', 1, partition)
      await broker.close()
    })
  })

  it('a snapshot of the metadata, which another thread writes', async () => {
    const dir = temporaryDir()
    await expectDurable(dir, async () => {
      const broker = await source({
        dir,
        brokerConfig: { 'metadata.log.max.record.bytes.between.snapshots': '1' },
        topics: { t: { partitions: 1 } },
      })
      await vi.waitUntil(
        () =>
          readdirSync(join(dir, METADATA_DIR_NAME)).some((name) => name.endsWith('.checkpoint')),
        { timeout: 60_000, interval: 5 },
      )
      await broker.close()
    })
  })
})

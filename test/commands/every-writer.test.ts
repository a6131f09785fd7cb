// Everything that writes files, on the real file system. `unsyncedBy` states the rules.
import {
  cpSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { StorageIoError } from '../../src/base/errors.ts'
import { type OpenLogOptions, openLog } from '../../src/index.ts'
import { METADATA_FOLDER } from '../../src/internal-topics/metadata/log.ts'
import { mirror } from '../../src/mirror/mirror.ts'
import { diskFileSystem, Log, logFileName } from '../../src/storage/index.ts'
import { commandClasses } from '../support/command-classes.ts'
import { type Unsynced, unsyncedBy } from '../support/durability/watch.ts'
import { FIXTURES } from '../support/fixtures.ts'
import { numberedBatch } from '../support/folders/numbered-log.ts'
import { smallRoot } from '../support/folders/small-root.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { threeNodes } from '../support/folders/three-nodes.ts'
import {
  flip,
  logsOf,
  nth,
  removeSegment,
  storedBatches,
} from '../support/folders/written-replicas.ts'
import { adminOf } from '../support/follower.ts'
import { ManualClock } from '../support/manual-clock.ts'
import { addressOf, commit, produce, source } from '../support/mirrored.ts'
import { newStateDirectory, newTarget, smallBackup } from '../support/restore.ts'
import { runCommand, shellWords } from '../support/run-command.ts'

const COMMANDS = await commandClasses()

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

/** Runs a line in which `@` stands for a directory. */
async function run(dir: string, line: string): Promise<void> {
  const [id = '', ...argv] = shellWords(line).map((word) => word.replace('@', dir))
  const { exitStatus, output } = await runCommand(COMMANDS.get(id) ?? expect.unreachable(), argv)
  expect(exitStatus, output).toBe(0)
}

/** Each step prepares the directory, as a function or as a command line. */
type Step = string | ((dir: string) => unknown)

async function prepared(steps: readonly Step[]): Promise<string> {
  const dir = temporaryFolder()
  for (const step of steps) await (typeof step === 'string' ? run(dir, step) : step(dir))
  return dir
}

const copied =
  (from: string, to: string): Step =>
  (dir) =>
    cpSync(from, join(dir, to), { recursive: true, preserveTimestamps: true })
const written =
  (name: string, text: string): Step =>
  (dir) =>
    writeFileSync(join(dir, name), text)
const removed =
  (name: string): Step =>
  (dir) =>
    rmSync(join(dir, name), { recursive: true })
const damaged = (name: string): Step =>
  copied(join(FIXTURES, 'damaged', name, 'before/ledger-0'), 'ledger-0')
const flipped =
  (name: string, index: number): Step =>
  (dir) =>
    flip(nth(storedBatches(join(dir, name)), index))
const lostSegment =
  (name: string, index: number): Step =>
  (dir) =>
    removeSegment(nth(logsOf(join(dir, name)), index))

const ORIGINAL = smallRoot()
const DATA = copied(ORIGINAL, 'data')
const REPLICA = copied(ORIGINAL, 'replica')
/** A partition directory outside any log directory. */
const ALONE = copied(join(ORIGINAL, 'payments-0'), 'payments-0')
const LINKED: Step = (dir) => {
  for (const path of logsOf(join(dir, 'payments-0'))) linkSync(path, join(dir, basename(path)))
}
const ROWS = written(
  'rows.csv',
  `key,value\n${Array.from({ length: 60 }, (_, n) => `k${n},${'v'.repeat(200)}\n`).join('')}`,
)
const SMALL_SEGMENTS = '--batch-size=1000 --config=segment.bytes=4000'
const DOZEN = [ROWS, 'import @/many @/rows.csv --topic=t --partitions=12 --key-column=key']
const eachOfDozen =
  (change: (partition: string) => void): Step =>
  (dir) => {
    for (let n = 0; n < 12; n++) change(join(dir, `many/t-${n}`))
  }
const TORN = eachOfDozen((dir) => writeFileSync(join(dir, logFileName(0n)), 'torn', { flag: 'a' }))
const NO_INDEXES = eachOfDozen((dir) =>
  rmSync(join(dir, logFileName(0n).replace('.log', '.timeindex'))),
)
const NODES: Step = (dir) => renameSync(threeNodes(), join(dir, 'nodes'))
const GROUP: Step = async (dir) => renameSync(await smallBackup(), join(dir, 'data'))
/** Names the only backup in `--backup-dir` `undo`. */
const UNDO: Step = (dir) => {
  const parent = join(dir, 'backup/payments-0')
  renameSync(join(parent, nth(readdirSync(parent), 0)), join(dir, 'undo'))
}
const COMPACT = '--config=cleanup.policy=compact --config=segment.bytes=1500 --yes'

/** A command line, which may end in a comment, and the steps before it. */
const LINES: readonly (readonly [string, ...Step[]])[] = [
  ['adopt @/data --into @/new/root', DATA],
  ['adopt @/payments-0 --into @/new --link', ALONE],
  ['adopt @/ledger-0 --into @/new', damaged('torn-tail')],
  ['adopt @/ledger-0 --into @/data', damaged('as-is'), DATA],
  ['append @/new/deeper/t-0 --value=v'],
  ['append @/new --topic=t --partitions=3 --key=k --value=v'],
  ['append @/data/payments-0 --value=v --leader-epoch=9', DATA],
  ['append @/data/payments-0 --value=v --fsync=never', DATA],
  [`append @/payments-0 @/rows.csv ${SMALL_SEGMENTS}`, ALONE, ROWS],
  [`append @/t-0 @/rows.csv --fsync=batch ${SMALL_SEGMENTS}`, ROWS],
  ['append @/payments-0 --value=v # hard links', ALONE, LINKED],
  ['append @/ledger-0 --value=v', damaged('torn-tail')],
  [`compact @/data/payments-0 ${COMPACT}`, DATA],
  [`compact @/payments-0 ${COMPACT} --no-backup`, ALONE],
  ['copy @/payments-0 @/new/payments-0', ALONE],
  ['copy @/data @/new --compression=gzip', DATA],
  ['copy @/many @/new', ...DOZEN],
  ['copy @/many @/empty', ...DOZEN, (dir) => mkdirSync(join(dir, 'empty'))],
  ['copy @/many @/new --topic=t --partitions=12', ...DOZEN],
  ['erase @/data/payments-0 --offset=17 --offset=45 --yes', DATA],
  ['erase @/payments-0 --offset=17 --no-backup --yes', ALONE],
  ['export @/payments-0 --output=@/out.ndjson', ALONE],
  ['export @/payments-0 --output=@/out.parquet --force', ALONE, written('out.parquet', '')],
  [
    'export @/payments-0 --output=@/out.csv --resume',
    ALONE,
    'export @/payments-0 --output=@/out.csv --until-offset=9',
  ],
  ['groups @/data --group=g --topic=t --reset-offsets --to-latest --execute', GROUP],
  [`import @/new/t-0 @/rows.csv ${SMALL_SEGMENTS}`, ROWS],
  ['import @/many @/rows.csv --topic=t --partitions=12 --key-column=key', ROWS],
  ...[
    'torn-tail',
    'flip-mid-segment',
    'leftover-swap',
    'no-indexes',
    'no-snapshots',
    'no-epochs',
  ].map((name): [string, Step] => [
    `recover @/ledger-0 --accept-loss --yes # ${name}`,
    damaged(name),
  ]),
  [
    'recover @/data --topic=payments --recovery-point=0 --accept-loss --no-backup --yes',
    DATA,
    flipped('data/payments-0', 7),
  ],
  ['recover @/data/payments-0 --salvage=@/saved', DATA, flipped('data/payments-0', 7)],
  [
    'recover @/data/payments-0 --from=@/replica # a batch',
    DATA,
    REPLICA,
    flipped('data/payments-0', 7),
  ],
  [
    'recover @/data/payments-0 --from=@/replica # a segment',
    DATA,
    REPLICA,
    lostSegment('data/payments-0', 2),
  ],
  [
    'recover @/data --topic=payments --from=@/replica # a directory',
    DATA,
    REPLICA,
    removed('data/payments-0'),
  ],
  [
    'recover @/nodes/node-3 --only-voter --broker-is-stopped --from=@/nodes/node-1 --accept-loss',
    NODES,
  ],
  ['recover @/data/payments-0 --accept-loss # a gap', DATA, lostSegment('data/payments-0', 2)],
  ['recover @/data --topic=payments --accept-loss # a directory', DATA, removed('data/payments-0')],
  ['recover @/many --yes', ...DOZEN, TORN],
  ['recover @/many --yes --no-backup', ...DOZEN, TORN],
  ['redact @/data --output=@/new/redacted', DATA],
  ['redact @/many --output=@/new', ...DOZEN],
  ['reindex @/data/payments-0 --config=index.interval.bytes=50', DATA],
  ['reindex @/ledger-0', damaged('no-epochs')],
  [
    'reindex @/data',
    DATA,
    written('data/recovery-point-offset-checkpoint', 'garbage'),
    removed('data/payments-0/partition.metadata'),
  ],
  [
    'reindex @/payments-0 # an index of no segment',
    ALONE,
    written(`payments-0/${'5'.padStart(20, '0')}.timeindex`, ''),
  ],
  ['reindex @/many', ...DOZEN, NO_INDEXES],
  ['report @/payments-0 --html=@/report.html', ALONE],
  [
    'restore @/undo # of truncate',
    DATA,
    'truncate @/data/payments-0 --to-offset=24 --yes --backup-dir=@/backup',
    UNDO,
  ],
  [
    'restore @/undo # of retain',
    ALONE,
    'retain @/payments-0 --config=retention.bytes=1000 --yes --backup-dir=@/backup',
    UNDO,
  ],
  [
    'restore @/undo # of erase',
    DATA,
    'erase @/data/payments-0 --offset=17 --yes --backup-dir=@/backup',
    UNDO,
  ],
  [
    'restore @/undo # of a new directory',
    DATA,
    REPLICA,
    removed('data/payments-0'),
    'recover @/data --topic=payments --from=@/replica --backup-dir=@/backup',
    UNDO,
  ],
  ['retain @/data --config=retention.bytes=1000 --yes', DATA],
  ['retain @/payments-0 --config=retention.ms=1 --no-backup --yes', ALONE],
  ['truncate @/data/payments-0 --to-offset=24 --yes', DATA],
  ['truncate @/payments-0 --to-offset=24 --yes --no-backup', ALONE],
  ['truncate @/data/payments-0 --before-offset=45 --yes --backup-dir=@/new/backup', DATA],
  ['truncate @/payments-0 --to-offset=24 --yes # hard links', ALONE, LINKED],
  ['truncate @/payments-0 --before-offset=45 --yes', ALONE],
]

it.each(LINES.map(([line, ...steps]) => [line, steps] as const))('%s', async (line, steps) => {
  const dir = await prepared(steps)
  await expectDurable(dir, () => run(dir, line.replace(/ #.*/, '')))
})

/** The cases that need more than a command line. */
const OTHERS: Record<string, Record<string, () => Promise<void>>> = {
  mirror: {
    async 'into a new directory'() {
      const broker = await source({ dir: join(await prepared([DATA]), 'data') })
      broker.services.topics.create('orders', 2, new Map())
      produce(broker, 'orders', 2)
      await commit(broker, 'billing', 4n)
      const dir = temporaryFolder()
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
      const dir = temporaryFolder()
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
      const dir = temporaryFolder()
      await expectDurable(dir, () => serve(dir, '@/new/data --topic=t:12'))
    },
    async 'with users, whose salts need a secret'() {
      const dir = await prepared([written('users', 'ada:secret\n')])
      await expectDurable(dir, () => serve(dir, '@/data --sasl-users=@/users'))
    },
    async 'as three brokers'() {
      const dir = temporaryFolder()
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

async function mirrored() {
  const dir = temporaryFolder()
  const broker = await source({ dir: join(await prepared([DATA]), 'data') })
  const line = `mirror @/backup --once --keep=0 --bootstrap-server=${addressOf(broker)}`
  await run(dir, line)
  return { broker, dir, line }
}

async function serve(dir: string, words: string): Promise<void> {
  const ready = join(temporaryFolder(), 'ready')
  const running = run(dir, `serve ${words} --listen=127.0.0.1:0 --ready-file '${ready}'`)
  await Promise.race([
    running,
    vi.waitUntil(() => existsSync(ready), { timeout: 60_000, interval: 5 }),
  ])
  process.emit('SIGTERM')
  await running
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
    const dir = temporaryFolder()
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
    const dir = temporaryFolder()
    await expectDurable(dir, async () => {
      const log = await openLog(join(dir, 't-0'), { config, sync: false })
      for (const record of RECORDS) await log.append(record)
      await log.close()
    })
  })
})

it('a Log: each flush and the close', async () => {
  const dir = temporaryFolder()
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
    const dir = temporaryFolder()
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
    const dir = temporaryFolder()
    await expectDurable(dir, async () => {
      const broker = await source({ dir, topics: { t: { partitions: 24 } } })
      for (let partition = 0; partition < 24; partition++) produce(broker, 't', 1, partition)
      await broker.close()
    })
  })

  it('a snapshot of the metadata, which another thread writes', async () => {
    const dir = temporaryFolder()
    await expectDurable(dir, async () => {
      const broker = await source({
        dir,
        brokerConfig: { 'metadata.log.max.record.bytes.between.snapshots': '1' },
        topics: { t: { partitions: 1 } },
      })
      await vi.waitUntil(
        () => readdirSync(join(dir, METADATA_FOLDER)).some((name) => name.endsWith('.checkpoint')),
        { timeout: 60_000, interval: 5 },
      )
      await broker.close()
    })
  })
})

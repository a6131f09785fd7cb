import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import * as operations from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode } from '../../support/dirs/unpacked.ts'
import { isTaken, part } from '../../support/part.ts'
import {
  type Named,
  outcomeOf,
  type Reader,
  READERS,
  logDirWith,
  runLine,
  sum,
} from '../../support/readers.ts'
import { zipEntriesOf, zipOf } from '../../support/remote/made-zip.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { TieredSet } from '../../support/remote/tiered-fixtures.ts'
import type { CommandRun } from '../../support/run-command.ts'
import { commandNames } from '../../support/shown-commands.ts'
import { copyAsBroker } from '../../support/dirs/replicas.ts'

/** One way to name some partitions. */
interface Kind {
  readonly named: Named
  /** Plain directories with the same records. */
  readonly dirs: readonly string[]
  /** Those of all replicas, if there are several. */
  readonly replicas?: readonly string[]
  /** The readers that refuse it, separated by blanks, and their reason. */
  readonly refusals: Readonly<Record<string, string>>
}

const top = temporaryDir()
const data = logDirWith(
  join(top, 'data'),
  'keyed-0 keyed-1 keyed-2 keyed-3 payments-0 disorder-0 trimmed-0 __consumer_offsets-0 __transaction_state-0'.split(
    ' ',
  ),
)
execFileSync('tar', ['-czf', 'data.tar.gz', 'data'], { cwd: top })
writeFileSync(join(top, 'data.zip'), zipOf(zipEntriesOf(data), 'deflated'))
const { endpoint: s3Endpoint } = await startS3Server(top)
const broker = await startBroker({ dir: data, readOnly: true })
atEndOfFile(() => broker.close())

// Broker 2 is behind in one partition, and broker 3 lacks another.
const cluster = join(top, 'cluster')
const brokers = [2, 3, 1].map((id) => copyAsBroker(data, join(cluster, `broker${id}/data`), id))
await runLine(
  `truncate '${cluster}/broker2/data/payments-0' --to-offset 20 --accept-loss --no-backup --broker-is-stopped`,
)
rmSync(join(cluster, 'broker3/data/keyed-1'), { recursive: true })
execFileSync('tar', ['-czf', 'cluster.tar.gz', 'cluster'], { cwd: top })

const { first, second } = jbodNode()
const oneDisk = temporaryDir()
for (const disk of [second, first]) cpSync(disk, oneDisk, { recursive: true })

// In this set the objects are plain segments, so a directory with all of them can be made without kafkats.
const tiered = new TieredSet('local-tiered-storage')
const untiered = temporaryDir()
cpSync(tiered.path('broker-1'), untiered, { recursive: true })
for (const key of readdirSync(tiered.bucket, { recursive: true, encoding: 'utf8' })) {
  const [, partition, base, suffix] =
    /([^/]+)-.{22}\/(\d{20})-.{22}(\.log|\.\w*index)$/.exec(key) ?? []
  if (partition !== undefined)
    cpSync(join(tiered.bucket, key), join(untiered, partition, `${base}${suffix}`), {
      force: false,
    })
}

function partitionsIn(logDir: string, pattern = /-\d+$/): string[] {
  return readdirSync(logDir)
    .filter((name) => pattern.test(name))
    .map((name) => join(logDir, name))
}

const NODE_READERS = 'groups metadata topics groups() topics()'
const ONE_PARTITION = { stream: 'choose one with --topic NAME --partition N' }
const ALL_TOPICS = { serve: 'leave out --topic' }
const ON_DISK = { 'recover()': 'a path on the disk is needed' }
const PARTITION = { [NODE_READERS]: 'is not a log directory', serve: 'a log directory is needed' }
const whole = { dirs: partitionsIn(data), refusals: { ...ONE_PARTITION, ...ON_DISK } }
const payments = [join(data, 'payments-0')]
const ofCluster = { dirs: whole.dirs, replicas: brokers.flatMap((logDir) => partitionsIn(logDir)) }
const ONE_NODE = { ...ONE_PARTITION, serve: 'are not log directories of one node' }
const BEHIND = { diff: '"state": "behind"' }
const REPLICA_READERS =
  'diff dump dump-index epochs offsets producers report segments stats transactions verify recover() verify()'

const KINDS: Readonly<Record<string, Kind>> = {
  'a segment': {
    named: { paths: [join(data, 'keyed-0', logFileName(0n))] },
    dirs: [join(data, 'keyed-0')],
    refusals: {
      metadata: 'does not begin with records of the metadata log',
      ...PARTITION,
      'adopt report recover()': 'is a file',
      diff: 'is not a partition directory',
    },
  },
  'a partition': { named: { paths: payments }, dirs: payments, refusals: PARTITION },
  'a log directory': { named: { paths: [data] }, dirs: whole.dirs, refusals: ONE_PARTITION },
  'a topic': {
    named: { paths: [data], topic: 'keyed' },
    dirs: partitionsIn(data, /^keyed/),
    refusals: { ...ONE_PARTITION, ...ALL_TOPICS },
  },
  'a partition of a topic': {
    named: { paths: [data], topic: 'keyed', partition: 2 },
    dirs: [join(data, 'keyed-2')],
    refusals: { serve: 'a broker serves all partitions', copy: '--partition needs a cluster' },
  },
  'two disks': {
    named: { paths: [second, first] },
    dirs: partitionsIn(oneDisk),
    refusals: ONE_PARTITION,
  },
  'three brokers': { named: { paths: brokers }, ...ofCluster, refusals: ONE_NODE },
  'the parent of three brokers': {
    named: { paths: [cluster] },
    ...ofCluster,
    refusals: { ...ONE_NODE, ...BEHIND, 'recover()': 'name the log directories below it' },
  },
  'a topic of three brokers': {
    named: { paths: brokers, topic: 'keyed' },
    dirs: partitionsIn(data, /^keyed/),
    replicas: brokers.flatMap((logDir) => partitionsIn(logDir, /^keyed/)),
    refusals: { ...ONE_PARTITION, ...ALL_TOPICS },
  },
  'three brokers in a tar.gz': {
    named: { paths: [join(top, 'cluster.tar.gz')] },
    ...ofCluster,
    refusals: { ...ONE_NODE, ...BEHIND, ...ON_DISK },
  },
  'a tar.gz': { named: { paths: [join(top, 'data.tar.gz')] }, ...whole },
  'a partition in a tar.gz': {
    named: { paths: [join(top, 'data.tar.gz/payments-0')] },
    dirs: payments,
    refusals: { ...PARTITION, ...ON_DISK },
  },
  'a zip': { named: { paths: [join(top, 'data.zip')] }, ...whole },
  S3: {
    named: { paths: ['s3://data'], s3Endpoint },
    dirs: whole.dirs,
    refusals: { ...ONE_PARTITION, ...ON_DISK },
  },
  'a topic in S3': {
    named: { paths: ['s3://data'], s3Endpoint, topic: 'trimmed' },
    dirs: [join(data, 'trimmed-0')],
    refusals: { ...ALL_TOPICS, ...ON_DISK },
  },
  'tiered storage': {
    named: { paths: [tiered.path('broker-1')], remote: tiered.bucket },
    dirs: partitionsIn(untiered),
    refusals: { ...ONE_PARTITION, 'recover()': 'has no option remote' },
  },
  'a running cluster': {
    named: {
      paths: [],
      bootstrapServer: `${broker.address.host}:${broker.address.port}`,
      topic: 'keyed',
    },
    dirs: partitionsIn(data, /^keyed/),
    refusals: {
      'adopt copy diff dump dump-index epochs info producers redact report segments stats stream verify':
        'kafkats mirror',
      'info() verify() recover() readRecords() exportRecords() topics() groups()':
        'has no option bootstrapServer',
      serve: '--bootstrap-controller',
    },
  },
}

const NO_READERS =
  'append assign bench compact completion erase help import mirror partition-of recover reindex restore retain truncate version'

it('the tables have every command that reads, and every function', () => {
  const commands = new Set(commandNames().map((name) => name.replace(/ .*/, '')))
  const functions = Object.keys(operations).map((name) => `${name}()`)
  expect([...Object.keys(READERS), ...NO_READERS.split(' ')].sort()).toEqual(
    [...commands, ...functions].sort(),
  )
})

describe.each(Object.entries(READERS))('%s', (name, reader: Reader) => {
  const { shareOf = (dir) => reader.answer({ paths: [dir] }) } = reader
  const shares = new Map<string, number>()
  const row = Object.keys(READERS).indexOf(name)
  const kinds = Object.entries(KINDS)
    .filter((_, column) => isTaken(row + column, 11))
    // Of a running cluster, it lists only the open transactions, and has no result for each partition.
    .filter(([, { named }]) => name !== 'transactions' || named.bootstrapServer === undefined)

  it.each(kinds)('of %s', async (kind, { named, refusals, ...held }) => {
    const dirs = (REPLICA_READERS.split(' ').includes(name) && held.replicas) || held.dirs
    const outcome = await outcomeOf(reader, named)
    const [, reason] =
      Object.entries(refusals).find(([names]) => names.split(' ').includes(name)) ?? []
    if (reason !== undefined) {
      expect(String(outcome)).toContain(reason)
      return
    }
    for (const dir of dirs) shares.set(dir, shares.get(dir) ?? (await shareOf(dir)))
    expect(outcome).toBe(sum(dirs.map((dir) => shares.get(dir) ?? 0)))
    if (kind === 'a log directory') expect(outcome).toBeGreaterThan(0)
  })
})

const KINDS_WITH_PATHS = Object.entries(KINDS).filter(([, { named }]) => named.paths.length > 0)

it.each(part(KINDS_WITH_PATHS, 3))(
  'the commands that info suggests for %s succeed',
  async (_, { named: { paths, ...options } }) => {
    const { next } = await operations.info(paths, options)
    expect(next).not.toEqual([])
    for (const { command } of next) {
      if (options.s3Endpoint !== undefined) expect(command).toContain(s3Endpoint)
      expect(await runLine(command), command).toMatchObject({ exitStatus: 0 })
    }
  },
)

it('read_committed of a segment finds the markers in later ones, or says where it stops', async () => {
  const name = logFileName(20n)
  const count = (dir: string): Promise<CommandRun> =>
    runLine(`read '${join(dir, name)}' --isolation read_committed --count`)
  expect(await count(join(data, 'payments-0'))).toMatchObject({ stdout: '88\n', stderr: '' })
  const alone = temporaryDir()
  cpSync(join(data, 'payments-0', name), join(alone, name))
  expect((await count(alone)).output).toMatch(/reading stops at offset \d+.*\n80\n/)
})

it('topics has the same times for a cluster as for its directory', async () => {
  const timesOf = async (source: string): Promise<unknown> =>
    (await runLine(`topics ${source} --json`)).stdout.match(/Timestamp": \d+/g)
  const times = await timesOf(`'${data}'`)
  expect(times).not.toBeNull()
  expect(await timesOf(`-b ${broker.address.host}:${broker.address.port}`)).toEqual(times)
})

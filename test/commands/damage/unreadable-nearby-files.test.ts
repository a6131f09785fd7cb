import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { memoized } from '../../../src/base/collections/memoized.ts'
import { KafkatsError } from '../../../src/base/errors.ts'
import { exitStatusFor } from '../../../src/cli/errors.ts'
import { openLog } from '../../../src/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { type ReadFailure, withFailingReads } from '../../support/failing-reads.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { partOfRow } from '../../support/part.ts'
import {
  commandNamed,
  type Named,
  outcomeOf,
  READERS,
  Refusal,
  wordsOf,
} from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { appendHex } from '../../support/schema-log.ts'
import { stemsIn } from '../../support/segment-losses.ts'
import { adopt } from '../../support/whole-steps.ts'

/** A directory to read. The files are matched by their paths below `base`. */
interface Case {
  readonly base: string
  readonly named: Named
}

type Outcome = string | number | Refusal

const fixture = (name: string): string => join(FIXTURES, 'broker-4.1.0', name)

/** A log directory with a copy of the partition, another topic and a `lost+found`. */
function logDirectory(partition: string, change?: (dir: string, logDir: string) => void): Case {
  const base = temporaryDir()
  const [logDir, dir] = [join(base, 'root'), join(base, 'root', basename(partition))]
  adopt([partition, fixture('appendtime-0'), fixture('__consumer_offsets-0')], logDir)
  mkdirSync(join(logDir, 'lost+found'))
  change?.(dir, logDir)
  return { base, named: { paths: [dir] } }
}

/** The first five segments have committed and aborted transactions, and are quicker to read than all. */
function firstPayments(): string {
  const dir = join(temporaryDir(), 'payments-0')
  const filter = (path: string): boolean => !(Number.parseInt(basename(path)) > 326)
  cpSync(fixture('payments-0'), dir, { recursive: true, filter })
  return dir
}

function byTopic({ base }: Case, topic: string): Case {
  return { base, named: { paths: [join(base, 'root')], topic } }
}

function loseSegment(at: number, suffixes: readonly string[]): (dir: string) => void {
  return (dir) => {
    const stem = stemsIn(dir).at(at) ?? ''
    for (const suffix of suffixes) rmSync(join(dir, stem + suffix))
  }
}

const SEGMENT = ['.log', '.index', '.timeindex']

function listAppend(_: string, logDir: string): void {
  const dir = join(logDir, 'kafkats-unfinished', 'append.1')
  mkdirSync(dir, { recursive: true })
  writeFileSync(join(dir, 'partitions.ndjson'), '{"command":"import"}\n{"trimmed-0":null}\n')
}

/** Only the mirror's state says that the deleted offsets were lost. */
function markAsMirror(_: string, logDir: string): void {
  const lostOffsets = [{ partition: 0, firstOffset: '0', lastOffset: '136', timestamp: 1 }]
  const times = { startTimestamp: 1, lastCompleteTimestamp: 1, lastGapTimestamp: 1 }
  const known = { records: 'complete', configs: 'read', mayLackTombstones: false }
  const topics = [{ topic: 'trimmed', ...known, ...times, lostOffsets }]
  const state = { isComplete: true, lastCompleteTimestamp: 1, unreadGroups: [], topics }
  writeFileSync(join(logDir, 'kafkats-mirror.json'), '{"clusterId":"MkU3OEVBNTcwNTJENDM2Qg"}')
  writeFileSync(join(logDir, 'kafkats-mirror-state.json'), JSON.stringify(state))
}

/** Outside a log directory, the log start is in the partition's `kafkats-checkpoint`. */
async function programLog(): Promise<Case> {
  const base = temporaryDir()
  const dir = join(base, 'root', 'jobs-0')
  await using log = await openLog(dir)
  for (const value of ['a', 'b', 'c']) await log.append({ value })
  await log.deleteRecords({ beforeOffset: 2n })
  return { base, named: { paths: [dir] } }
}

const HEALTHY: Readonly<Record<string, () => Case | Promise<Case>>> = {
  'a partition': () => logDirectory(fixture('disorder-0')),
  'a topic': () => byTopic(logDirectory(fixture('disorder-0')), 'disorder'),
  'a raised log start': () => logDirectory(fixture('trimmed-0')),
  'aborted transactions': () => logDirectory(firstPayments()),
  'a compacted partition': () => logDirectory(fixture('compacted-0')),
  'the log of a program': programLog,
}

const lostEnd = (): Case => logDirectory(fixture('disorder-0'), loseSegment(-1, SEGMENT))

const CASES: typeof HEALTHY = {
  ...HEALTHY,
  'a lost last segment': lostEnd,
  'a topic with a lost last segment': () => byTopic(lostEnd(), 'disorder'),
  'a lost middle segment': () => logDirectory(fixture('disorder-0'), loseSegment(1, SEGMENT)),
  'a compacted partition with a lost segment': () =>
    logDirectory(fixture('compacted-0'), loseSegment(0, ['.log'])),
  'an unfinished import': () => logDirectory(fixture('trimmed-0'), listAppend),
  'a mirror that has lost records': () => logDirectory(fixture('trimmed-0'), markAsMirror),
}

const SIDE_FILES: Readonly<Record<string, RegExp>> = {
  indexes: /\.(time)?index$/,
  'transaction indexes': /\.txnindex$/,
  snapshots: /\.snapshot$/,
  'leader epochs': /leader-epoch-checkpoint$/,
  'topic ids': /partition\.metadata$/,
  'recovery points': /recovery-point-offset-checkpoint$/,
  'high watermarks': /replication-offset-checkpoint$/,
  'log starts': /log-start-offset-checkpoint$/,
  'cleaner offsets': /cleaner-offset-checkpoint$/,
  'meta.properties': /meta\.properties$/,
  'the metadata log': /__cluster_metadata-0\/./,
  'the files of kafkats': /kafkats-(checkpoint|mirror.*|unfinished\/.*ndjson)$/,
}

const NEIGHBOURS: Readonly<Record<string, RegExp>> = {
  'lost+found': /lost\+found$/,
  'the directory of another topic': /appendtime-0$/,
  'the files of another topic': /appendtime-0\/./,
}

const UNREADABLE: Readonly<Record<string, RegExp>> = {
  ...SIDE_FILES,
  ...NEIGHBOURS,
  'all side files': new RegExp(
    Object.values(SIDE_FILES)
      .map(({ source }) => source)
      .join('|'),
  ),
  'the directory of the metadata log': /__cluster_metadata-0$/,
  'the directory of unfinished work': /kafkats-unfinished$/,
  'the log directory': /^\/root$/,
  'the directory above': /^$/,
}

/** These commands print more than the one number that {@link READERS} takes from them. */
const SUMMARIES = ['epochs', 'metadata', 'offsets', 'producers', 'stats', 'topics', 'transactions']

async function printed(name: string, named: Named): Promise<Outcome> {
  const run = await runCommand(await commandNamed(name), [...wordsOf(named), '--json'])
  return run.exitStatus === 0 ? run.stdout : new Refusal(run.exitStatus, run.stderr)
}

async function readByProgram({ paths: [dir = ''] }: Named): Promise<Outcome> {
  await using log = await openLog(dir, { readOnly: true })
  return (await Array.fromAsync(log.read(), ({ offset }) => offset)).join()
}

/** A client would wait long for the leader of a partition that is offline, so the broker is asked directly. */
async function served({ paths: [dir = ''] }: Named): Promise<Outcome> {
  await using broker = await startBroker({ dir, port: 0, readOnly: true })
  if (broker.logs.offline.size > 0) return new Refusal(1, 'a partition is offline')
  const offsets = Array.from(broker.logs.logs, ([name, { log }]) => [
    name,
    log.logStartOffset,
    log.highWatermark,
    log.logEndOffset,
  ])
  return [...offsets, ...broker.notes.filter((text) => !/EIO|EACCES/.test(text))].join('\n')
}

function asRefusal(error: unknown): Refusal {
  if (!(error instanceof KafkatsError)) throw error
  return new Refusal(exitStatusFor(error), error.message)
}

function outcomeBy(name: string, named: Named): Promise<Outcome> {
  const reader = READERS[name]
  if (reader === undefined) return readByProgram(named).catch(asRefusal)
  if (name === 'serve') return served(named).catch(asRefusal)
  return SUMMARIES.includes(name) ? printed(name, named) : outcomeOf(reader, named)
}

const INDEX_READERS = /^(adopt|dump|dump-index|info|recover|redact|report|segments|serve|verify)\b/
/** These readers take no single partition, so they get the whole log directory. */
const NODE_READERS = /^(groups|metadata|serve|topics)\b/

/** Whether the answer of a reader is known not to depend on some files. */
function doesWithout(files: string, reader: string, title: string, code: ReadFailure): boolean {
  if (!(title in HEALTHY)) return false
  // Only the index before a gap tells lost records from compacted ones.
  if (files === 'indexes') return !INDEX_READERS.test(reader) && !title.includes('compacted')
  if (files === 'the directory above') return code === 'EIO'
  return files in NEIGHBOURS && (files === 'lost+found' || !NODE_READERS.test(reader))
}

const textOf = (outcome: Outcome): string =>
  outcome instanceof Refusal ? `status ${outcome.exitStatus}: ${outcome.message}` : String(outcome)

describe.each(Object.entries(CASES).map(([title, make], row) => ({ title, make, row })))(
  'with unreadable files around $title',
  ({ title, make, row }) => {
    const made = memoized((_: string) => Promise.resolve(make()))
    const readers = partOfRow(row, [...Object.keys(READERS), 'openLog()'], 12)

    it.each(readers)('%s gives the same answer, or fails if it needs them', async (reader) => {
      const { base, named: own } = await made(title)
      const named = NODE_READERS.test(reader) ? { paths: [join(base, 'root')] } : own
      const below = (path: string): string =>
        path.startsWith(base) ? path.slice(base.length) : '?'
      const touched = new Set<string>()
      const note = (path: string): boolean => (touched.add(below(path)), false)
      const whole = await withFailingReads('EACCES', note, () => outcomeBy(reader, named))
      const wrong: string[] = []
      for (const [column, [files, pattern]] of Object.entries(UNREADABLE).entries()) {
        // A failure of what the reader never touches cannot change its answer.
        if (!touched.values().some((name) => pattern.test(name))) continue
        for (const code of partOfRow(row + column, ['EIO', 'EACCES'] as const, 2)) {
          const isFailing = (path: string): boolean => pattern.test(below(path))
          const found = await withFailingReads(code, isFailing, () => outcomeBy(reader, named))
          const mayFail = whole instanceof Refusal || !doesWithout(files, reader, title, code)
          if (found instanceof Refusal ? !mayFail : found !== whole)
            wrong.push(`${code} for ${files}: ${textOf(found)} instead of ${textOf(whole)}`)
        }
      }
      expect(wrong, wrong.join('\n')).toEqual([])
    })
  },
)

it.each(['EIO', 'EACCES'] as const)(
  'a time is found without the indexes after %s',
  async (code) => {
    const offsets = await commandNamed('offsets')
    const argv = [fixture('disorder-0'), '--json']
    const found = async (time: string): Promise<string> =>
      (await runCommand(offsets, [...argv, '--timestamp', time])).output
    const latest = await found('max')
    const [, time = ''] = /"timestamp": (\d+)/.exec(latest) ?? []
    const isIndex = (path: string): boolean => /\.(time)?index$/.test(path)
    for (const each of ['max', time, '1'])
      expect(await withFailingReads(code, isIndex, () => found(each))).toBe(await found(each))
  },
)

it.each(['_schemas-0', 'files'])('no value is left undecoded after EIO in %s', async (place) => {
  const logDir = temporaryDir()
  const [dir, schemas] = [join(logDir, 'orders-0'), join(logDir, place)]
  const hex = (json: object): string => Buffer.from(JSON.stringify(json)).toString('hex')
  const version = { subject: 'orders-value', version: 1 }
  const key = hex({ keytype: 'SCHEMA', ...version, magic: 1 })
  await appendHex(
    join(logDir, '_schemas-0'),
    `${key}:${hex({ ...version, id: 7, schema: '"int"' })}`,
  )
  mkdirSync(join(logDir, 'files'))
  writeFileSync(join(logDir, 'files', '7.avsc'), '"int"')
  await appendHex(dir, '00:000000000754')
  const read = await commandNamed('read')
  const argv = [dir, '--json', '--value-decoder=avro', '--value-schema', schemas]
  expect((await runCommand(read, argv)).stdout).toContain('"value":42')
  const isSchema = (path: string): boolean => path.startsWith(schemas) && /\.(log|avsc)$/.test(path)
  const run = await withFailingReads('EIO', isSchema, () => runCommand(read, argv))
  expect([run.exitStatus, run.output]).toEqual([1, expect.stringContaining('EIO')])
})

describe('a writer that cannot read the proof of a loss changes nothing', () => {
  const isProof = (path: string): boolean => /(point|replication)-offset-checkpoint$/.test(path)

  function withOnlyCheckpoints(): { readonly dir: string; readonly logDir: string } {
    const { base } = lostEnd()
    const [logDir, dir] = [join(base, 'root'), join(base, 'root', 'disorder-0')]
    rmSync(join(dir, '00000000000000000600.snapshot'))
    return { dir, logDir }
  }

  it.each(['append', 'recover', 'reindex'])('%s', async (name) => {
    const { dir, logDir } = withOnlyCheckpoints()
    const before = dirState(logDir)
    const command = await commandNamed(name)
    const run = await withFailingReads('EIO', isProof, () =>
      runCommand(command, [dir], { stdin: 'value\n' }),
    )
    expect([run.exitStatus, run.output]).toEqual([1, expect.stringContaining('EIO')])
    expect(dirState(logDir)).toEqual(before)
  })

  it('the broker', async () => {
    const { logDir } = withOnlyCheckpoints()
    const before = dirState(logDir)
    const start = withFailingReads('EIO', isProof, () => startBroker({ dir: logDir, port: 0 }))
    await expect(start).rejects.toMatchObject({ name: 'StorageIoError' })
    expect(dirState(logDir)).toEqual(before)
  })
})

it.each(Object.entries(NEIGHBOURS))('a writer and the broker do without %s', async (_, pattern) => {
  const { base, named } = logDirectory(fixture('trimmed-0'))
  await withFailingReads(
    'EACCES',
    (path) => pattern.test(path),
    async () => {
      for (const name of ['append', 'recover']) {
        const run = await runCommand(await commandNamed(name), named.paths, { stdin: 'value\n' })
        expect(run.exitStatus, run.output).toBe(0)
      }
      await using broker = await startBroker({ dir: join(base, 'root'), port: 0 })
      expect(broker.logs.logs.has('trimmed-0')).toBe(true)
    },
  )
})

it('adopt of one partition does without another topic, also if no checkpoint has the log starts', async () => {
  const { base, named } = logDirectory(fixture('trimmed-0'))
  rmSync(join(base, 'root', 'log-start-offset-checkpoint'))
  const into = temporaryDir()
  const command = await commandNamed('adopt')
  const run = await withFailingReads(
    'EACCES',
    (path) => /appendtime-0\/./.test(path),
    () => runCommand(command, [...named.paths, '--into', into]),
  )
  expect(run.exitStatus, run.output).toBe(0)
  expect(await printed('offsets', { paths: [join(into, 'trimmed-0')] })).toMatch(
    /"logStartOffset": 137/,
  )
})

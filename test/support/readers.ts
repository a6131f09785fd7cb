import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { expect, vi } from 'vitest'
import { crc32 } from '../../src/base/bytes/checksum.ts'
import { exitStatusFor } from '../../src/cli/errors.ts'
import Adopt from '../../src/commands/adopt.ts'
import Copy from '../../src/commands/copy.ts'
import Diff from '../../src/commands/diff.ts'
import DumpIndex from '../../src/commands/dump-index.ts'
import Dump from '../../src/commands/dump.ts'
import Epochs from '../../src/commands/epochs.ts'
import Export from '../../src/commands/export.ts'
import Groups from '../../src/commands/groups.ts'
import Info from '../../src/commands/info.ts'
import Metadata from '../../src/commands/metadata.ts'
import Offsets from '../../src/commands/offsets.ts'
import Producers from '../../src/commands/producers.ts'
import Read from '../../src/commands/read.ts'
import Redact from '../../src/commands/redact.ts'
import Report from '../../src/commands/report.ts'
import Segments from '../../src/commands/segments.ts'
import Serve from '../../src/commands/serve.ts'
import Stats from '../../src/commands/stats.ts'
import Stream from '../../src/commands/stream.ts'
import Topics from '../../src/commands/topics.ts'
import Transactions from '../../src/commands/transactions.ts'
import Verify from '../../src/commands/verify.ts'
import { KafkatsError } from '../../src/base/errors.ts'
import { METADATA_DIR_NAME } from '../../src/kafka/internal-topics/metadata/metadata-log.ts'
import {
  exportRecords,
  groups,
  type GroupSummary,
  info,
  type ReadingOptions,
  readRecords,
  recover,
  topics,
  verify,
} from '../../src/operations/index.ts'
import type { RecordJson } from '../../src/operations/library/read-records.ts'
import { removesRecords } from '../../src/operations/repair/result.ts'
import { stringify } from '../../src/render/json.ts'
import { FIXTURES } from './fixtures.ts'
import { temporaryDir } from './dirs/temporary.ts'
import { type CommandRun, runCommand, shellWords } from './run-command.ts'
import { adopt } from './whole-steps.ts'

/** A source, in the words of the library. */
export interface Named extends ReadingOptions {
  readonly paths: readonly string[]
  readonly bootstrapServer?: string
}

/** A command or function has not answered, or has said that the data is damaged. `adopt` and `serve` say so in a note. */
export class Refusal extends Error {
  readonly exitStatus: number

  constructor(exitStatus: number, message: string) {
    super(message)
    this.exitStatus = exitStatus
  }
}

/** One reading command or function. Its answer is a number that adds up over partitions, so that any two sources can be compared. */
export interface Reader {
  readonly answer: (named: Named) => Promise<number>
  /** The share of a plain partition directory, for a reader that does not take one. */
  readonly shareOf?: (dir: string) => Promise<number>
}

export function wordsOf({ paths, ...options }: Named): string[] {
  const flagOf = (name: string): string => `--${name.replace(/[A-Z]/g, '-$&').toLowerCase()}`
  return [
    ...paths,
    ...Object.entries(options).flatMap(([name, value]) => [
      flagOf(name),
      `${value as string | number}`,
    ]),
  ]
}

type Command = Parameters<typeof runCommand>[0]

async function run(command: Command, named: Named, ...flags: string[]): Promise<CommandRun> {
  const done = await runCommand(command, [...wordsOf(named), ...flags])
  expectWholeUrls(done.output)
  if (done.exitStatus !== 0) throw new Refusal(done.exitStatus, done.output)
  return done
}

function expectWholeUrls(text: string): void {
  expect(/.*s3:\/[^/].*/.exec(text)?.[0]).toBeUndefined()
}

/** The sum of a field, wherever the output has it. */
function total(text: string, field: string): number {
  return sum(
    Array.from(text.matchAll(new RegExp(`"${field}": ?(\\d+)`, 'g')), ([, n]) => Number(n)),
  )
}

export const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0)
const newPath = (name: string): string => join(temporaryDir(), name)
const digestOf = ({ offset, value }: Pick<RecordJson, 'offset' | 'value'>): number =>
  crc32(Buffer.from(`${offset} ${JSON.stringify(value)}`))
const digestOfLines = (text: string): number =>
  sum((text.match(/[^\n]+/g) ?? []).map((line) => digestOf(JSON.parse(line) as RecordJson)))

function field(command: Command, name: string, ...flags: string[]): Reader {
  return {
    answer: async (named) => total((await run(command, named, '--json', ...flags)).stdout, name),
  }
}

async function read(named: Named, ...flags: string[]): Promise<number> {
  return digestOfLines((await run(Read, named, '--json', '--decoder=none', ...flags)).stdout)
}

/** The metadata log is no topic. */
const ofTopics =
  (share: (named: Named) => Promise<number>) =>
  (dir: string): Promise<number> =>
    basename(dir) === METADATA_DIR_NAME ? Promise.resolve(0) : share({ paths: [dir] })
const count = async (named: Named, ...flags: string[]): Promise<number> =>
  Number((await run(Read, named, '--count', '--isolation=read_uncommitted', ...flags)).stdout)
/** The records of all partitions in a directory, also those of the internal topics. */
async function countAll(logDir: string, except?: RegExp): Promise<number> {
  let records = 0
  for (const name of readdirSync(logDir))
    if (/-\d+$/.test(name) && except?.test(name) !== true)
      records += await count({ paths: [join(logDir, name)] })
  return records
}
/** A log directory stands for the topics of its users. */
const readIfOfUser = (dir: string): Promise<number> =>
  basename(dir).startsWith('__') ? Promise.resolve(0) : read({ paths: [dir] })
const logEnds = field(Offsets, 'logEndOffset')

function positionsOf(all: readonly GroupSummary[], only?: string): number {
  const offsets = all
    .flatMap((group) => group.offsets)
    .filter(({ problem }) => problem !== 'orphaned')
    .filter(({ topic, partition }) => only === undefined || only === `${topic}-${partition}`)
  return sum(offsets.map(({ offset, lag }) => 1000 * Number(offset) + Number(lag)))
}

async function positionsIn(dir: string): Promise<number> {
  return positionsOf(await groups(dirname(dir)), basename(dir))
}

/** Rejects as a command would end. */
function called(
  work: (paths: readonly string[], options: ReadingOptions) => Promise<number>,
): Reader['answer'] {
  return ({ paths, ...options }) =>
    work(paths, options).catch((error: unknown) => {
      if (!(error instanceof KafkatsError)) throw error
      expectWholeUrls(`${error.message} ${error.file}`)
      throw new Refusal(exitStatusFor(error), `${error.message} ${error.hint}`)
    })
}

/** The log ends that a client gets. */
async function served(named: Named): Promise<number> {
  const ready = newPath('ready')
  let hasEnded = false
  const running = run(Serve, named, '--read-only', '--listen=127.0.0.1:0', '--ready-file', ready)
  running.catch(() => (hasEnded = true))
  await vi.waitUntil(() => hasEnded || existsSync(ready), { timeout: 60_000, interval: 5 })
  if (!existsSync(ready)) await running
  const bootstrapServer = readFileSync(ready, 'utf8').trim()
  const answer = await logEnds
    .answer({ paths: [], bootstrapServer })
    .finally(() => process.emit('SIGTERM'))
  const { stderr } = await running
  if (stderr.includes('its checkpoint says that it ended')) throw new Refusal(3, stderr)
  return answer
}

/** By the name of the command, or of the function with `()`. */
export const READERS: Readonly<Record<string, Reader>> = {
  adopt: {
    answer: async (named) => {
      const logDir = newPath('root')
      const before = `--until-timestamp=${Date.now()}`
      const { stdout } = await run(Adopt, named, '--into', logDir)
      if (stdout.includes('Recovery truncated')) throw new Refusal(3, stdout)
      let records = await countAll(logDir, /^__(cluster_metadata|consumer_offsets)-/)
      // The offsets of groups are committed again, and those records are not the source's.
      for (const name of readdirSync(logDir).filter((it) => it.startsWith('__consumer_offsets-')))
        records += await count({ paths: [join(logDir, name)] }, before)
      return records
    },
    shareOf: ofTopics(count),
  },
  copy: {
    answer: async (named) => {
      const copy = newPath('copy')
      const isNewTopic =
        named.topic !== undefined && (named.partition ?? named.bootstrapServer) === undefined
      await run(Copy, named, copy, ...(isNewTopic ? ['--partitions=1'] : []))
      return countAll(copy)
    },
    shareOf: (dir) => count({ paths: [dir] }),
  },
  diff: {
    answer: async (named) => {
      const answers = []
      for (const path of named.paths.length === 0 ? ['a'] : named.paths)
        answers.push(await field(Diff, 'commonOffset').answer({ ...named, paths: [path, path] }))
      return sum(answers)
    },
  },
  dump: {
    answer: async (named) => {
      const { stdout } = await run(Dump, named, '--format=kafka')
      const logs = stdout.split(/^Dumping /m).filter((file) => /^.*\.log\n/.test(file))
      return sum(Array.from(logs.join().matchAll(/ crc: (\d+)/g), ([, crc]) => Number(crc)))
    },
  },
  'dump-index': {
    answer: async (named) =>
      total((await run(DumpIndex, named, '--format=ndjson')).stdout, 'position'),
  },
  epochs: field(Epochs, 'endOffset'),
  export: {
    answer: async (named) => digestOfLines((await run(Export, named)).stdout),
    shareOf: readIfOfUser,
  },
  groups: {
    answer: async ({ partition, ...named }) => {
      const own =
        partition === undefined ? named : { ...named, topic: `${named.topic}:${partition}` }
      return positionsOf(JSON.parse((await run(Groups, own, '--json')).stdout) as GroupSummary[])
    },
    shareOf: positionsIn,
  },
  info: field(Info, 'bytes'),
  metadata: {
    answer: async (named) =>
      (await run(Metadata, named, '--json', '--internal')).stdout.split('"isr"').length - 1,
    shareOf: ofTopics(() => Promise.resolve(1)),
  },
  offsets: logEnds,
  producers: field(Producers, 'lastSequence'),
  read: { answer: read, shareOf: readIfOfUser },
  redact: {
    answer: async (named) => {
      const copy = newPath('copy')
      await run(Redact, named, '--output', copy)
      return countAll(copy)
    },
  },
  report: {
    answer: async (named) => {
      const file = newPath('report.html')
      await run(Report, named, '--html', file, '--samples=1')
      const page = readFileSync(file, 'utf8')
      expectWholeUrls(page)
      return Number(/>valid records(?:<[^>]+>)+([\d,]+)/.exec(page)?.[1]?.replaceAll(',', ''))
    },
    shareOf: (dir) => field(Verify, 'records').answer({ paths: [dir] }),
  },
  segments: field(Segments, 'records'),
  serve: { answer: served, shareOf: ofTopics(logEnds.answer) },
  stats: field(Stats, 'batches'),
  stream: { answer: async (named) => (await run(Stream, named, '--to=-')).stdoutBytes.length },
  topics: { ...field(Topics, 'records', '--internal'), shareOf: (dir) => count({ paths: [dir] }) },
  transactions: field(Transactions, '(?:lastOffset|lastStableOffset)'),
  verify: field(Verify, 'records'),
  'exportRecords()': {
    answer: called(async (paths, options) => {
      const output = newPath('records.ndjson')
      await exportRecords(paths, { ...options, output })
      return digestOfLines(readFileSync(output, 'utf8'))
    }),
    shareOf: readIfOfUser,
  },
  'groups()': {
    answer: called(async (paths, options) => positionsOf(await groups(paths, options))),
    shareOf: positionsIn,
  },
  'info()': {
    answer: called(async (paths, options) => {
      const { facts, found, problems } = await info(paths, options)
      if (found !== null && found.fatal + found.error > 0) throw new Refusal(3, problems.join())
      return Number(facts['bytes'])
    }),
    shareOf: (dir) => field(Info, 'bytes').answer({ paths: [dir] }),
  },
  'readRecords()': {
    answer: called(async (paths, options) => {
      let digest = 0
      for await (const record of readRecords(paths, options)) digest += digestOf(record)
      return digest
    }),
    shareOf: readIfOfUser,
  },
  'recover()': {
    answer: called(async (paths, options) => {
      const results = [
        await recover(paths, {
          ...options,
          dryRun: true,
          brokerIsStopped: true,
          onError: () => undefined,
        }),
      ].flat()
      return sum(
        results.map((each) => {
          if ('error' in each || (each.recordsRemoved ?? 0) > 0 || removesRecords(each))
            throw new Refusal(3, stringify(each))
          return Number(each.logEndOffset)
        }),
      )
    }),
  },
  'topics()': {
    answer: called(async (paths, options) =>
      sum(
        (await topics(paths, { ...options, internal: true })).map(({ records }) => Number(records)),
      ),
    ),
    shareOf: (dir) => count({ paths: [dir] }),
  },
  'verify()': {
    answer: called(async (paths, options) => {
      const { ok, records, findings } = await verify(paths, options)
      if (!ok) throw new Refusal(3, stringify(findings))
      return records
    }),
  },
}

/** The answer, or why there is none. */
export function outcomeOf({ answer }: Reader, named: Named): Promise<number | Refusal> {
  return answer(named).catch((error: unknown) => {
    if (error instanceof Refusal) return error
    throw error
  })
}

/** Runs a line that a hint has printed, without `kafkats`. */
export async function runLine(line: string): Promise<CommandRun> {
  const [name, ...argv] = shellWords(line)
  return runCommand(await commandNamed(name ?? ''), argv)
}

export async function commandNamed(
  name: string,
): Promise<Command & { readonly flags: object; readonly baseFlags: object }> {
  return ((await import(`../../src/commands/${name}.ts`)) as { default: typeof Read }).default
}

/** Makes a log directory of some partitions of a real broker. */
export function logDirWith(logDir: string, names: readonly string[]): string {
  adopt(
    names.map((name) => join(FIXTURES, 'broker-4.1.0', name)),
    logDir,
  )
  return logDir
}

import { cpSync, linkSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { memoized } from '../../../src/base/collections/memoized.ts'
import { KafkatsError } from '../../../src/base/errors.ts'
import { exitStatusFor } from '../../../src/cli/errors.ts'
import { openLog } from '../../../src/index.ts'
import * as operations from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import {
  busyBroker,
  type Change,
  CHANGES,
  PARTITION,
  RECORDS,
  TOPIC,
} from '../../support/dirs/busy-broker.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { seededRandom } from '../../support/fault-file-system.ts'
import { FIRST_TIME } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, partOfRow, SEED } from '../../support/part.ts'
import { withPieces } from '../../support/pieces.ts'
import { commandNamed } from '../../support/readers.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { consume } from '../../../src/read/consume.ts'
import { mergedSource } from '../../../src/read/merged-source.ts'
import { partitionSourcesOf } from '../../../src/read/partition-source.ts'

/** What a reader has answered. Its records are named only if it has succeeded. */
interface Outcome {
  readonly exitStatus: number
  readonly stderr: string
  /** Is called when the broker has stopped. Without it, only the status counts. */
  readonly answer?: (() => unknown) | undefined
}

interface Reader {
  /** It begins with the name of the command, or that of the function with `()`. */
  readonly name: string
  readonly run: () => Promise<Outcome>
  /** It holds no files, so any change may make it fail. */
  readonly mayFail?: boolean
}

const work = temporaryDir()
const [home, out] = [join(work, 'home'), join(work, 'out', 'new')]
const logDirs = [join(home, 'd1'), join(home, 'd2')]

/** A record that has taken the place of a truncated one counts with a half, so that it is in order and is none of `RECORDS`. */
const placeOf = (value: unknown): number =>
  Number(String(value).slice(1)) + (String(value).startsWith('w') ? 0.5 : 0)
const placesIn = (text: string): number[] =>
  Array.from(text.matchAll(/"([vw]\d+)"/g), ([, value]) => placeOf(value))
const printed = ({ stdout }: CommandRun): number[] => placesIn(stdout)
const ALL = '--isolation=read_uncommitted'

/** ROOTS stands for the two log directories, D1 for the first, and OUT for a path that does not exist. */
async function runWords(words: string): Promise<CommandRun> {
  const [name = '', ...argv] = words
    .trim()
    .split(' ')
    .flatMap((word) =>
      word === 'ROOTS' ? logDirs : word.replace('D1', join(home, 'd1')).replace('OUT', out),
    )
  return runCommand(await commandNamed(name), argv)
}

function command(words: string, answerOf?: (run: CommandRun) => unknown, pieceBytes = 0): Reader {
  return {
    name: words,
    run: async () => {
      const work = () => runWords(words)
      const run = pieceBytes ? (await withPieces(pieceBytes, 'ahead', work)).result : await work()
      const exitStatus = words.startsWith('diff') && run.exitStatus === 4 ? 0 : run.exitStatus
      const stderr = run.stderr || (exitStatus === 0 ? '' : run.stdout)
      return { exitStatus, stderr, answer: answerOf && (() => answerOf(run)) }
    },
  }
}

function called(name: string, call: () => Promise<unknown>, isCompared = true): Reader {
  return {
    name,
    run: () =>
      call().then(
        (result) => ({ exitStatus: 0, stderr: '', answer: isCompared ? () => result : undefined }),
        (error: unknown) => {
          if (!(error instanceof KafkatsError)) throw error
          return { exitStatus: exitStatusFor(error), stderr: error.message }
        },
      ),
  }
}

const read = (flags: string, pieceBytes?: number): Reader =>
  command(`read ROOTS --topic ${TOPIC} --json ${flags}`, printed, pieceBytes)

/** The offsets in a copy. Those of a redacted one have other values. */
async function copied(flags = ''): Promise<string> {
  if (!diskFileSystem.exists(join(out, PARTITION))) return ''
  const run = await runWords(`read OUT/${PARTITION} --template %o, ${ALL} ${flags}`)
  return flags === '' && run.exitStatus !== 0 ? run.output : run.stdout
}

const fieldsOf =
  (name: string) =>
  ({ stdout }: CommandRun): unknown =>
    stdout.match(new RegExp(`"${name}": ?\\d+`, 'g'))

async function placesOf(records: AsyncIterable<{ readonly value: unknown }>): Promise<number[]> {
  const places = []
  for await (const { value } of records) places.push(placeOf(value))
  return places
}

async function fromLog(range: { offset?: number; last?: number }): Promise<number[]> {
  const log = await openLog(join(home, 'd1', PARTITION), { readOnly: true, onNote: () => {} })
  return placesOf(log.read(range)).finally(() => log.close())
}

const restore: Reader = {
  name: 'restore',
  mayFail: true,
  run: async () => {
    const broker = await startBroker()
    try {
      const to = `--topic ${TOPIC} -b ${broker.bootstrapServers.join()}`
      const run = await runWords(`restore ROOTS ${to} --yes`)
      const restored = printed(await runWords(`read ${to} --json`))
      return { ...run, answer: () => restored }
    } finally {
      await broker.close()
    }
  },
}

const READERS: readonly Reader[] = [
  ...[
    '',
    ALL,
    '--isolation read_committed',
    `--timestamp ${FIRST_TIME + 30}`,
    `--timestamp ${FIRST_TIME + 190} --latest-per-key`,
    '--offset earliest --until-offset 8',
    '-n 7',
    '--last 18',
    `--last 21 ${ALL}`,
    '--last 18 --value-regex v',
    '--latest-per-key',
    '--skip-damaged',
    '--merge time',
  ].map((flags) => read(flags)),
  read('--threads 4', 1000),
  read('--threads 4 --latest-per-key', 1000),
  read('--threads 4 --isolation read_committed --value-regex .', 1000),
  command(`read ROOTS --topic ${TOPIC} --count`, ({ stdout }) => stdout),
  command(`export ROOTS --topic ${TOPIC}`, printed),
  command(`export ROOTS --topic ${TOPIC} -o OUT.parquet --json`, fieldsOf('records')),
  command('copy ROOTS OUT', () => copied()),
  command(`copy ROOTS OUT --topic ${TOPIC} --partitions 1`, async () =>
    printed(await runWords(`read OUT --json`)),
  ),
  // A redacted copy keeps a batch that was being written.
  command(`redact ROOTS --topic ${TOPIC} --output OUT`, () => copied('--skip-damaged')),
  // Whole files are shown, and those of a swap have some batches twice.
  command(`dump ROOTS --topic ${TOPIC} --format ndjson --print-data-log`, (run) =>
    [...new Set(printed(run))].sort((a, b) => a - b),
  ),
  command(`stream ROOTS --topic ${TOPIC} --to -`, ({ stdoutBytes }) =>
    [...batchesIn(stdoutBytes)].flatMap((batch) =>
      batch.isControl ? [] : Array.from(batch.records(), ({ value }) => placeOf(value)),
    ),
  ),
  command(`stats ROOTS --topic ${TOPIC} --json`, fieldsOf('batches')),
  command(`segments ROOTS --topic ${TOPIC} --json`, fieldsOf('records')),
  restore,
  called('readRecords()', () => placesOf(operations.readRecords(logDirs, { topic: TOPIC }))),
  called('exportRecords()', async () => {
    await operations.exportRecords(logDirs, { topic: TOPIC, output: `${out}.ndjson` })
    return placesIn(readFileSync(`${out}.ndjson`, 'utf8'))
  }),
  called('openLog()', () => fromLog({})),
  called('openLog() with last', () => fromLog({ last: 18 })),
  // A summary joins facts from the log and from the checkpoints, which no broker changes at one moment.
  ...[
    'dump-index ROOTS --check',
    'epochs ROOTS',
    'groups ROOTS',
    'info ROOTS',
    'metadata ROOTS',
    'offsets ROOTS',
    `offsets ROOTS --timestamp ${FIRST_TIME + 200}`,
    'producers ROOTS',
    'report ROOTS --html OUT.html --samples 1',
    'topics ROOTS',
    'transactions ROOTS --all',
    'verify ROOTS',
    'diff D1 D1',
  ].map((words) => command(words)),
  ...(['groups', 'info', 'topics', 'verify'] as const).map((name) =>
    called(`${name}()`, () => operations[name](logDirs), false),
  ),
]

/** The commands and functions that are not run beside a broker, by the reason. */
const OTHERS = {
  'locks the log': 'append compact erase import recover recover() reindex retain truncate',
  'refuses a running broker': 'adopt',
  'has no end': 'mirror serve',
  'reads no log': 'assign completion help partition-of version',
  'answers with a speed': 'bench',
}

it('lists every command and function', () => {
  const commands = readdirSync(join(FIXTURES, '..', 'src', 'commands'))
  const all = [
    ...commands.map((name) => name.replace(/\.ts$/, '')),
    ...[...Object.keys(operations), openLog.name].map((name) => `${name}()`),
  ]
  const listed = [
    ...READERS.map(({ name }) => name.split(' ')[0]),
    ...Object.values(OTHERS).flatMap((names) => names.split(' ')),
  ]
  expect(new Set(listed)).toEqual(new Set(all))
})

/** The files and directories that some step of a change alters. No other call can tell whether the change has come before it. */
function alteredBy({ steps }: Change, template: string): ReadonlySet<string> {
  const stateOf = (): Map<string, string> =>
    new Map(
      readdirSync(home, { recursive: true, encoding: 'utf8' }).map((name) => {
        const path = join(home, name)
        return [
          path,
          String(statSync(path).isFile() ? readFileSync(path, 'hex') : readdirSync(path)),
        ]
      }),
    )
  reset(template)
  const states = [stateOf(), ...steps.map((step) => (step(home), stateOf()))]
  const paths = states.flatMap((state) => [...state.keys()])
  return new Set(paths.filter((path) => new Set(states.map((state) => state.get(path))).size > 1))
}

/**
 * Runs `work`, and calls `before` ahead of each call of the file system for one of some paths.
 * @returns how many such calls there were
 */
async function intercepted(
  paths: ReadonlySet<string>,
  before: (n: number) => void,
  work: () => Promise<void>,
): Promise<number> {
  let count = 0
  const call = (path: string): void => {
    if (paths.has(path)) before(count++)
  }
  const real = { ...diskFileSystem }
  const spies = (['exists', 'stat', 'readFile', 'list', 'entries', 'copy', 'open'] as const).map(
    (name) =>
      vi
        .spyOn(
          diskFileSystem as unknown as Record<
            string,
            (path: string, ...rest: unknown[]) => unknown
          >,
          name,
        )
        .mockImplementation((path, ...rest) => {
          call(path)
          const result = (real[name] as (...all: unknown[]) => unknown)(path, ...rest)
          if (name !== 'open') return result
          const file = result as Record<'read' | 'size', (...all: unknown[]) => number>
          for (const method of ['read', 'size'] as const) {
            const own = file[method].bind(file)
            file[method] = (...all) => (call(path), own(...all))
          }
          return file
        }),
  )
  await work().finally(() => spies.forEach((spy) => spy.mockRestore()))
  return count
}

/** The broker makes a change at once before a call, or with `isSpread` one step before each call from there on. */
function stepping(
  { steps }: Change,
  home: string,
  first: number,
  isSpread: boolean,
): (n: number) => void {
  return (n) => {
    const due = isSpread ? steps.slice(n - first, n - first + 1) : n === first ? steps : []
    if (n >= first) for (const step of due) step(home)
  }
}

function isRepeated(place: number, at: number, all: readonly number[]): boolean {
  return Math.floor(place) <= Math.floor(all[at - 1] ?? -1)
}

/** What is wrong with the records that a reader has followed. */
function faultsOf(offsets: readonly number[], notes: string, { keeps }: Change): string[] {
  const lacking = RECORDS.filter(({ offset }) => !offsets.includes(offset))
  const faults = []
  if (offsets.some(isRepeated)) faults.push(`not in order: ${offsets.join()}`)
  if (lacking.some(({ offset }) => keeps(offset)))
    faults.push(`records are left out: ${offsets.join()}`)
  // Some of a range of removed records were delivered, so the reader had begun when the others went.
  const hadBegun = RECORDS.some(
    ({ offset }) =>
      !keeps(offset) && offset < (lacking[0]?.offset ?? 0) && offsets.includes(offset),
  )
  if (hadBegun && notes === '') faults.push(`no note: ${offsets.join()}`)
  return faults
}

/** The answers without a record: empty ones, and counts of 0. */
const NOTHING = /^(\[\]|""|null|"0\\n"|\[("\D+0",?)+\])$/

/** How many cases a reader gets for one change. It can have about a thousand. */
const MOST_CASES = EXHAUSTIVE ? 200 : 2
const random = seededRandom(SEED)

/** A sample of the calls at which a change can begin, each with the two ways to make it. */
function casesFor(calls: number): { first: number; isSpread: boolean }[] {
  const all = Array.from({ length: 2 * calls }, (_, n) => ({
    first: n >> 1,
    isSpread: n % 2 === 1,
  }))
  while (all.length > MOST_CASES) all.splice(Math.floor(random() * all.length), 1)
  return all
}

function reset(template: string): void {
  for (const dir of [home, join(work, 'out')]) rmSync(dir, { recursive: true, force: true })
  cpSync(template, home, { recursive: true })
  mkdirSync(join(work, 'out'))
}

describe.each(Object.entries(CHANGES))('while a broker %s', (name, changeOf) => {
  const template = busyBroker(name === 'swaps segments')
  const change = changeOf()
  let altered: ReadonlySet<string> | undefined

  /** @param run returns the faults of one run */
  async function expectRightAtAnyCall(
    run: () => Promise<() => Promise<string[]> | string[]>,
  ): Promise<void> {
    const paths = (altered ??= alteredBy(change, template))
    const faults: string[] = []
    const runWith = async (what: string, before: (n: number) => void): Promise<number> => {
      reset(template)
      let judge = (): Promise<string[]> | string[] => []
      const calls = await intercepted(paths, before, async () => void (judge = await run()))
      for (const fault of await judge()) faults.push(`${what}: ${fault}`)
      return calls
    }
    const calls = await runWith('unchanged', () => undefined)
    for (const { first, isSpread } of casesFor(calls)) {
      await runWith(
        `call ${first}${isSpread ? ', spread' : ''}`,
        stepping(change, home, first, isSpread),
      )
    }
    expect(faults.slice(0, 3), `${faults.length} faults`).toEqual([])
  }

  const row = Object.keys(CHANGES).indexOf(name)
  it.each(partOfRow(row, READERS, 4).map((each) => [each.name, each] as const))(
    '%s',
    async (_, reader) => {
      const answerOf = async ({ answer }: Outcome): Promise<string> =>
        JSON.stringify(await answer?.())
      /** By the number of steps that the broker has made; undefined if the reader then fails. */
      const atMoment = memoized(async (count: number) => {
        reset(template)
        for (const step of change.steps.slice(0, count)) step(home)
        const outcome = await reader.run()
        return outcome.exitStatus === 0 ? answerOf(outcome) : undefined
      })
      const last = change.steps.length
      await expectRightAtAnyCall(async () => {
        const outcome = await reader.run()
        return async () => {
          const { exitStatus, stderr } = outcome
          const fault = `status ${exitStatus}: ${stderr.replaceAll(home, '').slice(0, 600)}`
          if (exitStatus === 1 && reader.mayFail === true) return []
          if (exitStatus === 3 || /\b(lost|damaged?|corrupt)\b/.test(stderr)) return [fault]
          if (exitStatus !== 0) {
            // Held files do not hide a truncation.
            const isTruncated = name.startsWith('truncates') && stderr.includes('while it was read')
            return isTruncated || (await atMoment(last)) === undefined ? [] : [fault]
          }
          if (outcome.answer === undefined) return []
          const answer = await answerOf(outcome)
          // The topic was gone before the read began.
          if (name === 'removes the partition' && NOTHING.test(answer)) return []
          for (const count of [0, last, ...change.steps.keys()])
            if ((await atMoment(count)) === answer) return []
          return [`no moment has ${answer}; ${fault}`]
        }
      })
    },
  )

  it('--follow of several partitions', async () => {
    await expectRightAtAnyCall(async () => {
      const sources = partitionSourcesOf(new Source(diskFileSystem, logDirs)).filter(({ topic }) =>
        [TOPIC, 'other'].includes(topic),
      )
      const merged = mergedSource(sources, 'time')
      const pass = await merged.open({ follow: true })
      const offsets: number[] = []
      let notes = ''
      for (let poll = 0; poll < 3; poll++, pass.refresh()) {
        await consume(pass, merged, {
          follow: true,
          skipDamaged: false,
          yieldToEventLoop: () => undefined,
          onNote: (text) => void (notes += text),
          onOmission: ({ text }) => expect.fail(text),
          take: ({ source, records }) => {
            for (const { value } of records())
              if (source?.topic === TOPIC) offsets.push(placeOf(value))
            return true
          },
        })
      }
      pass.close()
      // After a truncation, the records that take the place of others are delivered too.
      const again = offsets.findIndex(isRepeated)
      const once = again >= 0 && notes.includes('was truncated') ? offsets.slice(0, again) : offsets
      return () => faultsOf(once, notes, change)
    })
  })
})

describe('--latest-per-key beside a compaction', () => {
  const KEYS = ['a', 'b', 'c']
  const run = async (dir: string, line: string, stdin = ''): Promise<CommandRun> => {
    const [name = '', ...flags] = line.split(' ')
    return runCommand(await commandNamed(name), [dir, ...flags], { stdin })
  }
  /** Each record gets a segment. */
  const append = (dir: string, keys: string[]) =>
    run(
      dir,
      'append -K : --batch-size 1 --config segment.bytes=100',
      keys.map((key) => `${key}:v\n`).join(''),
    )

  /** The sorted keys and the status of each run in which the log is compacted before another call of the file system. */
  async function outcomesWith(laterKeys: string[]): Promise<Set<string>> {
    const [before = '', after = '', dir = ''] = [1, 2, 3].map(() => join(temporaryDir(), 't-0'))
    await append(before, [...KEYS, ...KEYS])
    cpSync(before, after, { recursive: true })
    await append(after, laterKeys)
    const compacted = await run(after, 'compact --config cleanup.policy=compact --no-backup')
    expect(compacted.exitStatus).toBe(0)
    const paths = new Set([dir, ...readdirSync(before).map((name) => join(dir, name))])
    const outcomes = new Set<string>()
    const compact = () => {
      rmSync(dir, { recursive: true })
      mkdirSync(dir)
      for (const name of readdirSync(after)) linkSync(join(after, name), join(dir, name))
    }
    for (let at = 0, calls = 1; at < calls; at++) {
      rmSync(dir, { recursive: true, force: true })
      cpSync(before, dir, { recursive: true })
      calls = await intercepted(
        paths,
        (n) => n === at && compact(),
        async () => {
          const { stdout, exitStatus } = await run(dir, 'read --latest-per-key --json')
          const keys = Array.from(stdout.matchAll(/"key":\s*"([a-c])"/g), ([, key]) => key)
          outcomes.add(exitStatus === 0 ? keys.toSorted().join('') : `status ${exitStatus}`)
        },
      )
    }
    return outcomes
  }

  it('gives every key if newer records replace those that it has yet to read', async () => {
    expect(await outcomesWith([...KEYS, 'z'])).toEqual(new Set(['abc']))
  })

  it('gives every key if the newer records are in the active segment', async () => {
    expect(await outcomesWith(['a'])).toEqual(new Set(['abc']))
  })
})

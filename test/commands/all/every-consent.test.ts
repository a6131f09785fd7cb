// Every command that writes, without a terminal and without consent, on every kind of damage and loss.
// killed-imports.crash.test.ts kills those that are all or nothing.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import { commandClasses } from '../../support/command-classes.ts'
import { DAMAGES, FIXTURES } from '../../support/fixtures.ts'
import { LOG_HARMS, type LogHarm } from '../../support/dirs/log-harms.ts'
import { smallLogDir } from '../../support/dirs/small-log-dir.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { partitionsIn } from '../../support/dirs/unservable.ts'
import { addressOf, source } from '../../support/mirrored.ts'
import { partOfRow } from '../../support/part.ts'
import { newStateDirectory, newTarget, smallBackup } from '../../support/restore.ts'
import { type CommandRun, runCommand, shellWords } from '../../support/run-command.ts'

const COMMANDS = await commandClasses()

/** The commands that have no case, and why. */
const WITHOUT_CASE: Record<string, string> = {
  'It writes only to standard output or a socket.':
    'assign completion:bash completion:fish completion:powershell completion:zsh diff dump ' +
    'dump-index epochs help info metadata offsets partition-of producers read segments stats ' +
    'stream topics transactions verify version',
  'It writes only to directories that it creates.':
    'bench bench:open bench:read bench:stream bench:verify bench:write',
}

/** A command line, and the offsets that it names for removal. */
type Writer = readonly [line: string, names?: (offset: number) => boolean]

const WRITERS: readonly Writer[] = [
  ['adopt DIR --into OUT'],
  ['adopt DIR --into OUT --link'],
  ['append DIR --value v'],
  ['append ROOT --topic TOPIC --partitions 2 --value v'],
  ['compact DIR --config cleanup.policy=compact --config min.compaction.lag.ms=999999999999999'],
  ['copy DIR OUT'],
  ['copy INTACT ROOT --topic TOPIC'],
  ['erase DIR --offset 2', (offset) => offset === 2],
  ['erase DIR --offset 2 --yes', (offset) => offset === 2],
  ['export DIR --output OUT --format csv'],
  ['import DIR ROWS'],
  ['recover DIR'],
  ['recover DIR --no-backup --recovery-point 0'],
  ['recover ROOT'],
  ['recover DIR --salvage OUT'],
  ['recover DIR --from TWIN'],
  ['redact DIR --output OUT'],
  ['reindex DIR'],
  ['reindex ROOT'],
  ['report DIR --html OUT'],
  ['restore ROOT --topic TOPIC --bootstrap-server TARGET'],
  ['retain DIR --config retention.ms=-1 --config retention.bytes=999999999'],
  ['retain ROOT --topic TOPIC --config retention.ms=-1 --config retention.bytes=999999999'],
  ['truncate DIR --to-offset 70', (offset) => offset >= 68],
  ['truncate DIR --before-offset 3', (offset) => offset < 3],
  ['serve ROOT'],
]

function copyOf(dir: string): string {
  const copy = join(temporaryDir(), basename(dir))
  cpSync(dir, copy, { recursive: true, preserveTimestamps: true })
  return copy
}

/** The intact records by their offsets, as a reader gets them that continues after damage. */
async function validRecords(dir: string): Promise<Map<number, string>> {
  const flags = ['--skip-damaged', '--isolation=read_uncommitted', '--format=ndjson']
  const { stdout } = await runCommand(COMMANDS.get('read'), [dir, ...flags])
  const records =
    stdout.match(/.+/g)?.map((line) => JSON.parse(line) as Record<string, never>) ?? []
  return new Map(records.map(({ offset, key, value }) => [offset, JSON.stringify([key, value])]))
}

async function served(argv: readonly string[]): Promise<CommandRun> {
  const ready = join(temporaryDir(), 'ready')
  let isOver = false
  const flags = ['--listen=127.0.0.1:0', '--ready-file', ready]
  const running = runCommand(COMMANDS.get('serve'), [...argv, ...flags])
  void running.finally(() => (isOver = true))
  await vi.waitUntil(() => isOver || existsSync(ready), { timeout: 60_000, interval: 5 })
  if (!isOver) process.emit('SIGTERM')
  return running
}

/** @param dir a partition directory, alone in its temporary directory with what lies beside it */
async function expectNothingTaken([line, names]: Writer, dir: string): Promise<CommandRun> {
  const logDir = dirname(dir)
  const words: Record<string, () => string | Promise<string>> = {
    DIR: () => dir,
    ROOT: () => logDir,
    TOPIC: () => basename(dir).replace(/-\d+$/, ''),
    OUT: () => join(temporaryDir(), 'out'),
    INTACT: () => join(FIXTURES, 'broker-4.1.0/keyed-0'),
    TWIN: () => copyOf(logDir),
    ROWS: () => {
      const path = join(temporaryDir(), 'rows.csv')
      writeFileSync(path, 'key,value\nk,v\n')
      return path
    },
    EXPORT: () => {
      const path = join(temporaryDir(), 'export.csv')
      writeFileSync(path, 'topic,partition,offset,key,value\npayments,0,0,a,v\npayments,1,0,b,v\n')
      return path
    },
    TARGET: async () => (newStateDirectory(), (await newTarget()).bootstrap),
  }
  const [id, ...argv] = await Promise.all(
    shellWords(line).map(async (word) => (await words[word]?.()) ?? word),
  )
  const [records, files] = [await validRecords(dir), dirState(logDir)]
  const run = await (id === 'serve' ? served(argv) : runCommand(COMMANDS.get(id), argv))
  expect(run.output, line).not.toMatch(/KAFKATS_INTERNAL|This is unexpected/)
  // A refusal must be about the directory. A line with a wrong argument would take nothing either.
  const isAboutIt = [logDir, dir].some((path) => run.output.includes(basename(path)))
  expect(run.exitStatus !== 2 || isAboutIt, `${line}: ${run.output}`).toBe(true)
  const left = await validRecords(dir)
  const taken = [...records].filter(([at, text]) => left.get(at) !== text && !names?.(at))
  if (taken.length === 0) return run
  if (id === 'serve' && run.exitStatus === 0) {
    // Like Kafka, a broker cuts a log at damage after a crash. It keeps a backup.
    expect(existsSync(join(logDir, '.kafka_cleanshutdown')), run.output).toBe(true)
    expect(readdirSync(logDir, { recursive: true }).join(), run.output).toMatch(
      /kafkats-cut-|-stray/,
    )
    return run
  }
  expect(run.exitStatus, `${line} has taken ${taken.length} records: ${run.output}`).not.toBe(0)
  expect(dirState(logDir), line).toEqual(files)
  return run
}

const STOPS: Record<string, LogHarm> = {
  'after a clean stop': () => undefined,
  'after a crash': (dir) => {
    rmSync(join(dirname(dir), '.kafka_cleanshutdown'))
    rmSync(join(dirname(dir), 'recovery-point-offset-checkpoint'))
  },
}

const HARMS = Object.entries(LOG_HARMS).flatMap(([what, harm]) =>
  Object.entries(STOPS).map(([when, stop]): [string, LogHarm] => [
    `${what} ${when}`,
    (dir) => (harm(dir), stop(dir)),
  ]),
)

function harmed(logDir: string, partition: string, harm: LogHarm): string {
  const dir = join(copyOf(logDir), partition)
  harm(dir)
  return dir
}

/** The directories with partitions in `fixtures/cases`. */
function reportedCases(): string[] {
  const cases = temporaryDir()
  for (const name of readdirSync(join(FIXTURES, 'cases'))) {
    const from = join(FIXTURES, 'cases', name)
    if (name.endsWith('.tar.gz')) execFileSync('tar', ['-xzf', from, '-C', cases])
    else cpSync(from, join(cases, name), { recursive: true })
  }
  const below = readdirSync(cases, { recursive: true, encoding: 'utf8' })
  const partitions = below.filter((path) => /-\d+$/.test(path)).map((path) => join(cases, path))
  return [...new Set(partitions.map(dirname))].filter((it) => partitionsIn(it).length > 0).sort()
}

const SMALL = smallLogDir(2, { 'internal.segment.bytes': '800' })
const SCENES: readonly (readonly [name: string, make: () => string])[] = [
  ...DAMAGES.map(({ name, before }) => [name, () => copyOf(before)] as const),
  ...reportedCases().map(
    (logDir) => [basename(logDir), () => join(copyOf(logDir), partitionsIn(logDir)[0])] as const,
  ),
  ...HARMS.map(([name, harm]) => [name, () => harmed(SMALL, 'payments-0', harm)] as const),
]

it.each(SCENES.map(([name, make], row) => [name, make, row] as const))(
  '%s',
  async (_, make, row) => {
    for (const writer of partOfRow(row, WRITERS, 13)) await expectNothingTaken(writer, make())
  },
)

/** These are refused as a whole, before the first partition changes. */
const TO_TOPIC: readonly Writer[] = [
  ['append ROOT --topic TOPIC --value v'],
  ['copy INTACT ROOT --topic TOPIC'],
  ['import ROOT EXPORT'],
  ['import ROOT ROWS --topic TOPIC'],
]
const OF_SEVERAL: readonly Writer[] = [
  ...TO_TOPIC,
  ['adopt ROOT --into OUT'],
  ['copy ROOT OUT'],
  ['erase ROOT --topic TOPIC --key none --yes'],
  ...WRITERS.filter(([line]) => /^(recover|reindex|restore|retain|serve) ROOT/.test(line)),
]

describe('a later partition counts as the first does', () => {
  it.each(HARMS.map(([name, harm], row) => [name, harm, row] as const))(
    '%s',
    async (_, harm, row) => {
      for (const writer of partOfRow(row, OF_SEVERAL, OF_SEVERAL.length)) {
        const first = await expectNothingTaken(writer, harmed(SMALL, 'payments-0', harm))
        const dir = harmed(SMALL, 'payments-1', harm)
        const files = dirState(dirname(dir))
        const { exitStatus, output } = await expectNothingTaken(writer, dir)
        expect(exitStatus, `${writer[0]}: ${output}`).toBe(first.exitStatus)
        if (exitStatus !== 0 && TO_TOPIC.includes(writer))
          expect(dirState(dirname(dir)), writer[0]).toEqual(files)
      }
    },
  )
})

it.each([...new Set([...WRITERS, ...OF_SEVERAL])])('%s works on a sound log', async (...writer) => {
  const { exitStatus, output } = await expectNothingTaken(writer, join(copyOf(SMALL), 'payments-0'))
  expect(exitStatus, output).toBe(0)
})

/** These write only to partitions of their own kind. */
const OTHERS: Record<string, (harm: LogHarm) => Promise<void>> = {
  async groups(harm) {
    const logDir = await smallBackup()
    const reset = 'groups ROOT --group g --topic t --reset-offsets --to-latest --execute'
    for (let n = 0; n < 2; n++) {
      const sound = await expectNothingTaken([reset], join(logDir, '__consumer_offsets-1'))
      expect(sound.exitStatus, sound.output).toBe(0)
    }
    await expectNothingTaken([reset], harmed(logDir, '__consumer_offsets-1', harm))
  },
  async mirror(harm) {
    const broker = await source({ dir: copyOf(SMALL) })
    const line = `mirror ROOT --once --keep forever --bootstrap-server ${addressOf(broker)}`
    const logDir = temporaryDir()
    const sound = await expectNothingTaken([line], join(logDir, 'payments-0'))
    expect(sound.exitStatus, sound.output).toBe(0)
    await expectNothingTaken([line], harmed(logDir, 'payments-0', harm))
  },
}

describe.each(Object.entries(OTHERS))('%s', (_, test) => {
  it.each(partOfRow(0, HARMS, 7))('%s', (_, harm) => test(harm))
})

it('every command has a case, or a reason to have none', () => {
  const tested = new Set([...WRITERS.map(([line]) => line.split(' ')[0]), ...Object.keys(OTHERS)])
  const excepted = Object.values(WITHOUT_CASE).flatMap((ids) => ids.split(' '))
  expect([...tested, ...excepted].sort()).toEqual([...COMMANDS.keys()].sort())
})

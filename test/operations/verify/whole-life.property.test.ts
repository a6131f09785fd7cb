/**
 * A healthy log is never accused. A program and a broker take a log through seeded lives, and
 * `verify` and `read` look at it after a sample of the file operations, or after each with EXHAUSTIVE=1.
 * A life has appends, rolls, restarts, retention, deleted records, compaction and truncation.
 * `verify` must have no warning beside the writer, and neither command may find a loss in a copy.
 * `test/interop/restarted-cleaner.test.ts` runs both while a restarted Kafka compacts.
 */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, test } from 'vitest'
import { NotAPartitionError } from '../../../src/base/errors.ts'
import Reindex from '../../../src/commands/reindex.ts'
import type { Steps } from '../../../src/base/concurrency/steps.ts'
import { readRecords, verify } from '../../../src/operations/index.ts'
import { truncateEnd } from '../../../src/operations/truncate/run.ts'
import { runInBackground } from '../../../src/server/scheduling/background.ts'
import type { ConfigProperties, Log } from '../../../src/storage/index.ts'
import { seededRandom } from '../../support/fault-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { watchDisk } from '../../support/dirs/watched-disk.ts'
import { isTaken, SEED } from '../../support/part.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'
import { verified } from '../../support/verified.ts'
import { all, opened } from '../../open-log/opened.ts'

const ONE_OF = 47
const PARTITION = 'events-0'
const STEPS = ['restart', 'clean up', 'delete records', 'truncate'] as const
const SMALL = { 'segment.bytes': 500, 'segment.index.bytes': 240, 'index.interval.bytes': 100 }
const RETAINED = { 'retention.ms': -1, 'retention.bytes': 1500 }
const COMPACTED = { 'cleanup.policy': 'compact,delete', 'min.cleanable.dirty.ratio': 0 }
const POLICIES = { retained: RETAINED, compacted: { ...RETAINED, ...COMPACTED } }

/** An open log. Each of its records has a batch of its own. */
interface Writer {
  readonly log: Pick<Log, 'logStartOffset' | 'logEndOffset'>
  append(record: { key: string; value: string; timestamp: number }): Promise<unknown>
  cleanUp(): Promise<unknown>
  deleteRecords(offset: bigint): Promise<unknown>
  truncate(offset: bigint): Promise<unknown>
  close(): Promise<void>
}

type Open = (home: string, config: ConfigProperties) => Promise<Writer>

const program: Open = async (home, config) => {
  const { log } = await opened(join(home, PARTITION), { config })
  return {
    log,
    append: (record) => log.append(record),
    // A program's log is cleaned up after each roll, and when it is opened.
    cleanUp: () => log.flush(),
    deleteRecords: (beforeOffset) => log.deleteRecords({ beforeOffset }),
    truncate: (toOffset) => log.truncate({ toOffset }),
    close: () => log.close(),
  }
}

const broker: Open = async (dir, config) => {
  const brokerConfig = { 'log.cleaner.enable': 'false' }
  const running = await served({ dir, config, brokerConfig, topics: { events: {} } })
  const { logs } = running.services
  const log = logs.logs.get(PARTITION)?.log as Log
  const run = async (steps: Steps<unknown>) => {
    await runInBackground(steps)
    while (log.pending !== undefined) await log.pending
  }
  return {
    log,
    append: (record) => running.seed('events', [record]),
    cleanUp: async () => {
      await run(logs.cleanDirtyInSteps())
      await run(logs.deleteOldSegmentsInSteps())
      await logs.checkpointHighWatermarksAsync()
    },
    deleteRecords: (offset) => Promise.resolve(log.deleteRecords(offset)),
    // A broker truncates only as a follower, and no request makes a single node do so.
    truncate: (offset) =>
      Promise.resolve(truncateEnd(log, { dir, displayPath: dir }, offset, undefined)),
    close: () => running.close(),
  }
}

/** Appends before each step, and takes every kind of step equally often. */
async function live(
  open: () => Promise<Writer>,
  whenClosed: () => Promise<void>,
  random: () => number,
): Promise<void> {
  const below = (count: number | bigint) => Math.floor(random() * Number(count))
  const steps = [...STEPS, ...STEPS, ...STEPS]
  let writer = await open()
  let timestamp = Date.now() - 60_000
  while (steps.length > 0) {
    // A run of one key lets the cleaner empty whole segments, and take the ends of others.
    const isRun = random() < 0.5
    for (let count = 1 + below(12); count > 0; count--) {
      const key = isRun ? 'hot' : `key ${below(40)}`
      await writer.append({ key, value: 'x'.repeat(below(60)), timestamp: timestamp++ })
    }
    const { logStartOffset: start, logEndOffset: end } = writer.log
    const offset = start + BigInt(below(end - start + 1n))
    const [step] = steps.splice(below(steps.length), 1)
    if (step === 'clean up') await writer.cleanUp()
    if (step === 'delete records') await writer.deleteRecords(offset)
    if (step === 'truncate') await writer.truncate(offset)
    if (step !== 'restart') continue
    await writer.close()
    await whenClosed()
    writer = await open()
  }
  await writer.cleanUp()
  await writer.close()
  await whenClosed()
}

/** By path below the directory. A copy does not need the locks, nor the large indexes of the metadata log. */
function filesIn(home: string): Map<string, Buffer> {
  const names = readdirSync(home, { recursive: true, encoding: 'utf8' })
  const files = names.filter((name) => !/-0$|\.lock|metadata-0.*index$/.test(name))
  return new Map(files.map((name) => [name, readFileSync(join(home, name))]))
}

/** All that `verify` and `read` hold against the copy of a log. */
async function accusationsOf(home: string, files: ReadonlyMap<string, Buffer>): Promise<string[]> {
  rmSync(home, { recursive: true })
  for (const [name, bytes] of files) {
    mkdirSync(dirname(join(home, name)), { recursive: true })
    writeFileSync(join(home, name), bytes)
  }
  const dir = join(home, PARTITION)
  const texts: string[] = []
  const { findings } = await verify(dir)
  await all(readRecords(dir, { onNote: (text) => texts.push(text) })).catch((error: Error) => {
    // A truncation of all records removes the segments before it creates one. That is status 1.
    const isEmptied =
      error instanceof NotAPartitionError &&
      !readdirSync(dir).some((name) => /\.log(\.swap)?$/.test(name))
    texts.push(isEmptied ? error.message : `read fails: ${error.message}`)
  })
  for (const { severity, code, message } of findings) {
    // This note lists the gaps that any compacted log has.
    if (code !== 'N2-offset-gap') texts.push(`${severity} ${code}: ${message}`)
  }
  return texts.filter((text) => /^(read fails|error|fatal)|\b(lost|lose|loss)\b/.test(text))
}

const LIVES = Object.entries({ program, broker }).flatMap(([name, open]) =>
  Object.entries(POLICIES).map(([kind, policy]) => ({ name, open, kind, policy })),
)

test.each(LIVES)(
  'the $kind log of a $name is never accused',
  async ({ open, kind, policy }) => {
    const [home, copy] = [temporaryDir(), temporaryDir()]
    const dir = join(home, PARTITION)
    const config = Object.fromEntries(
      Object.entries({ ...SMALL, ...policy }).map(([name, value]) => [name, String(value)]),
    )
    await (await open(home, config)).close()
    const found: string[] = []
    const copies: { operation: string; files: Map<string, Buffer> }[] = []
    const operations: string[] = []
    const warningsOf = (when: string) =>
      verified([dir])
        .findings.filter(({ severity }) => severity !== 'info')
        .map(({ code, message }) => `${when}: ${code}: ${message}`)
    watchDisk(home, (name) => {
      if (!isTaken(operations.push(name), ONE_OF)) return
      const operation = `${operations.length} ${name}`
      copies.push({ operation, files: filesIn(home) })
      found.push(...warningsOf(`beside ${operation}`))
    })
    const whenClosed = async () => {
      found.push(...warningsOf(`closed after ${operations.length}`))
      const flags = Object.entries(SMALL).map(([name, value]) => `--config=${name}=${value}`)
      const { exitStatus, output } = await runCommand(Reindex, [dir, '--dry-run', ...flags])
      if (exitStatus !== 0) found.push(`closed after ${operations.length}: ${output}`)
    }

    await live(() => open(home, config), whenClosed, seededRandom(SEED))
    for (const { operation, files } of copies)
      for (const text of await accusationsOf(copy, files)) found.push(`after ${operation}: ${text}`)
    expect(found).toEqual([])
    expect(operations.some((name) => name.endsWith('.log.deleted'))).toBe(true)
    expect(operations.some((name) => name.endsWith('.log.swap'))).toBe(kind === 'compacted')
  },
  600_000,
)

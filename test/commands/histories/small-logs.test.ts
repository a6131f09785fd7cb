// Builds every log that up to two steps can produce, or four with EXHAUSTIVE=1, and reads each from
// every offset and every time.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, rmSync, statSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { PassSelection } from '../../../src/read/partition/listing-pass.ts'
import { ListingReader } from '../../../src/read/partition/listing-reader.ts'
import {
  diskFileSystem as fs,
  readLogDirState,
  snapshotFileName,
} from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { EXHAUSTIVE, partOfRow } from '../../support/part.ts'
import { commandNamed } from '../../support/readers.ts'
import {
  flagsOf,
  ISOLATIONS,
  rightReads,
  rowsIn,
  type Start,
  startsIn,
} from '../../support/repair-model/reads.ts'
import { SmallLog, STEPS } from '../../support/repair-model/small-log.ts'
import { runCommand } from '../../support/run-command.ts'
import { logPlace } from '../../../src/sources/locate/log-place.ts'

const MAX_STEPS = EXHAUSTIVE ? 4 : 2

/** The read-only commands that look at a partition, and a truncation that must change nothing either. @param out a directory for what they write */
function commandLines({ dir, logDir, now }: SmallLog, out: string): string[][] {
  return [
    ['adopt', dir, '--into', join(out, 'adopted')],
    ['copy', dir, join(out, 'copy')],
    ['diff', dir, dir],
    ['dump', dir],
    ['dump-index', dir],
    ['epochs', dir],
    ['export', dir, '--last=1', '--skip-damaged', '--isolation=read_uncommitted'],
    ['groups', logDir],
    ['info', dir],
    ['offsets', dir],
    ['producers', dir],
    ['read', dir, '--last=1', '--json', '--isolation=read_uncommitted'],
    ['recover', dir, '--dry-run', '--verbose', `--now=${now}`],
    ['redact', dir, '--output', join(out, 'redacted')],
    ['report', dir, '--html', join(out, 'report.html')],
    ['segments', dir],
    ['stats', dir],
    ['stream', dir, '--to=-'],
    ['topics', logDir],
    ['transactions', dir],
    ['truncate', dir, '--to-offset=99', `--now=${now}`],
    ['verify', logDir, '--deep', '--fail-on=warning'],
  ]
}

/** The records as `read` selects them, and whatever else the pass reports. Parsing flags would take most of the time. */
function read(
  { dir }: SmallLog,
  { offset, timestamp, last }: Start,
  isolation: PassSelection['isolation'],
) {
  const pass = new ListingReader(logPlace({ fs, dir }), readLogDirState(fs, dir)).read({
    startOffset: offset === undefined ? undefined : BigInt(offset),
    startTimestamp: timestamp === undefined ? undefined : BigInt(timestamp),
    last,
    isolation,
  })
  const found = []
  for (let event = pass.next(); event !== undefined; event = pass.next()) {
    // An erased batch may look like a placeholder, which counts only in a mirror.
    if (event.kind === 'gap' && event.isFilled === true) continue
    if (event.kind !== 'batch') {
      found.push(event)
      break
    }
    for (const { offset, timestamp, key, value } of event.records())
      found.push({
        offset: Number(offset),
        timestamp: Number(timestamp),
        key: String(key),
        value: String(value),
      })
  }
  pass.close()
  return found
}

function expectReads(log: SmallLog, starts: Start[], what: string): void {
  for (const start of starts) {
    for (const isolation of ISOLATIONS) {
      const message = `${what}: read ${flagsOf(start).join()} ${isolation}`
      expect
        .soft(rightReads(log.model, start, isolation), message)
        .toContainEqual(read(log, start, isolation))
    }
  }
}

/** @param row selects a sample of the commands */
async function check(log: SmallLog, what: string, row: number): Promise<void> {
  const out = `${log.logDir}.out`
  mkdirSync(out)
  const starts = startsIn(log.model)
  expectReads(log, starts, what)
  for (const [name = '', ...argv] of partOfRow(row, commandLines(log, out), 13)) {
    const run = await runCommand(await commandNamed(name), argv)
    expect.soft(run.exitStatus, `${what}: ${name}\n${run.output}`).toBe(0)
    expect.soft(run.stderr, `${what}: ${name}`).not.toMatch(/damage|corrupt|corrected|contradict/i)
    if (name === 'export' || name === 'read')
      expect(rightReads(log.model, { last: 1 }, 'read_uncommitted')).toEqual([rowsIn(run.stdout)])
  }
  // A broker that is still running, or was killed, has left no snapshot at the log end.
  const open = log.copyTo(join(out, 'open'))
  rmSync(join(open.dir, snapshotFileName(BigInt(log.model.end))), { force: true })
  expectReads(
    open,
    starts.filter((start) => 'offset' in start),
    `${what}, not closed`,
  )
  rmSync(out, { recursive: true })
}

function digestOf({ logDir, model }: SmallLog): string {
  const hash = createHash('sha256').update(JSON.stringify(model))
  for (const name of readdirSync(logDir, { recursive: true, encoding: 'utf8' }).sort()) {
    const path = join(logDir, name)
    if (statSync(path).isFile()) hash.update(name).update(readFileSync(path))
  }
  return hash.digest('hex')
}

describe.each([
  ['alone', false, Math.min(MAX_STEPS, 3)],
  ['in a log directory', true, MAX_STEPS],
])('a partition %s', (_, isLogDirectory, maxSteps) => {
  /** The fewest steps that have made each log. Sequences that give the same bytes are checked and continued once. */
  const seen = new Map<string, number>()

  async function visit(before: SmallLog, steps: string[]): Promise<void> {
    const log = before.copyTo(`${before.logDir}x`)
    await STEPS[steps.at(-1) ?? '']?.(log)
    const digest = digestOf(log)
    const fewest = seen.get(digest) ?? Infinity
    seen.set(digest, Math.min(fewest, steps.length))
    if (fewest === Infinity) {
      await check(log, steps.join(', '), seen.size)
      expect.soft(digestOf(log), `${steps.join(', ')}: the files afterwards`).toBe(digest)
    }
    if (steps.length < Math.min(fewest, maxSteps))
      for (const step of Object.keys(STEPS)) await visit(log, [...steps, step])
    rmSync(log.logDir, { recursive: true })
  }

  it.each(Object.keys(STEPS))(
    'is healthy after all sequences that begin with: %s',
    async (step) => {
      await visit(SmallLog.empty(join(temporaryDir(), 'data'), isLogDirectory), [step])
    },
  )
})

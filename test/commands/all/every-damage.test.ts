import {
  cpSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { batchesIn } from '../../../src/records/batches.ts'
import {
  MAGIC_POSITION,
  RECORD_BATCH_OVERHEAD,
  SIZE_POSITION,
} from '../../../src/records/layout.ts'
import { diskFileSystem, logFileName, segmentBases } from '../../../src/storage/index.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { lookingLines, lookingLogDirLines } from '../../support/command-lines.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { unpackedFixture } from '../../support/dirs/unpacked.ts'
import { followPrintedHints } from '../../support/dirs/hints.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { partOfRow } from '../../support/part.ts'
import {
  type Named,
  outcomeOf,
  READERS,
  Refusal,
  logDirWith,
  runLine,
} from '../../support/readers.ts'
import { copyAsBroker } from '../../support/dirs/replicas.ts'
import { newTarget } from '../../support/restore.ts'
import { adopt } from '../../support/whole-steps.ts'

/** Changes the bytes of a segment. @param starts the positions of its batches */
type Harm = (bytes: Buffer, starts: readonly number[]) => Buffer

const middle = (starts: readonly number[]): number => starts[starts.length >> 1] ?? 0

function withSize(
  choose: (starts: readonly number[]) => number | undefined,
  size: (before: number) => number,
): Harm {
  return (bytes, starts) => {
    const at = (choose(starts) ?? 0) + SIZE_POSITION
    bytes.writeInt32BE(size(bytes.readInt32BE(at)), at)
    return bytes
  }
}

function flipped(position: number): Harm {
  return (bytes, starts) => {
    const at = middle(starts) + position
    bytes.writeUInt8(bytes.readUInt8(at) ^ 0x40, at)
    return bytes
  }
}

const TORN_BYTES = 70
const RECORD_READERS = 'copy diff dump export read exportRecords() readRecords()'
const CHECKERS = `${RECORD_READERS} info redact report stats verify info() verify()`
const WALKERS = `${CHECKERS} segments topics transactions topics()`
const END_READERS = `${WALKERS} epochs offsets producers stream`

/** Each has the segment that it is in, and the readers that must report it. The others may give the answer of the intact log instead. */
const DAMAGES: Readonly<Record<string, readonly ['first' | 'last', Harm, string]>> = {
  'a size beyond the file': ['first', flipped(SIZE_POSITION), WALKERS],
  'a size beyond the last file': ['last', flipped(SIZE_POSITION), WALKERS],
  'a size that is too small': ['first', withSize(middle, () => 3), WALKERS],
  'a size that ends in the last batch': [
    'last',
    withSize(
      (starts) => starts.at(-2),
      (size) => size + 9,
    ),
    WALKERS,
  ],
  'a last batch whose size is too large': [
    'last',
    withSize(
      (starts) => starts.at(-1),
      (size) => size + 64,
    ),
    END_READERS,
  ],
  'an unknown magic in the last indexed batch': [
    'last',
    (bytes, starts) => flipped(MAGIC_POSITION)(bytes, starts.slice(-1)),
    END_READERS,
  ],
  'a last indexed batch whose size is too small': [
    'last',
    withSize(
      (starts) => starts.at(-1),
      () => 3,
    ),
    END_READERS,
  ],
  'an unknown magic': ['first', flipped(MAGIC_POSITION), WALKERS],
  'a changed record': ['first', flipped(RECORD_BATCH_OVERHEAD + 8), CHECKERS],
  'a zeroed header': [
    'first',
    (bytes, starts) => bytes.fill(0, middle(starts), middle(starts) + RECORD_BATCH_OVERHEAD),
    WALKERS,
  ],
  'a cut segment before the last': [
    'first',
    (bytes) => bytes.subarray(0, -10),
    `${WALKERS} stream`,
  ],
  'a torn tail': [
    'last',
    (bytes) => Buffer.concat([bytes, bytes.subarray(0, TORN_BYTES)]),
    RECORD_READERS,
  ],
  'a tail of zeros': [
    'last',
    (bytes) => Buffer.concat([bytes, Buffer.alloc(4096)]),
    RECORD_READERS,
  ],
}
/** To these, a tail is the end of the log. */
const SUMMARIES =
  'epochs groups offsets producers segments stats topics transactions groups() topics()'
const CHOOSERS = 'adopt export groups read topics exportRecords() readRecords() topics()'

const readersNamed = (names: string) =>
  Object.entries(READERS).filter(([name]) => names.split(' ').includes(name))

const TOPIC = 'orders-none'
const intact = logDirWith(temporaryDir(), [`${TOPIC}-0`, '__consumer_offsets-0'])
const answers = new Map<string, number>()

function namedFor(reader: string, logDir: string): Named {
  if (reader === 'copy') return { paths: [join(logDir, `${TOPIC}-0`)] }
  return reader === 'serve' ? { paths: [logDir] } : { paths: [logDir], topic: TOPIC }
}

function harmed(which: 'first' | 'last', harm: Harm): string {
  const logDir = temporaryDir()
  cpSync(intact, logDir, { recursive: true })
  const dir = join(logDir, `${TOPIC}-0`)
  const path = join(
    dir,
    logFileName(segmentBases(diskFileSystem, dir).at(which === 'first' ? 0 : -1) ?? 0n),
  )
  const bytes = readFileSync(path)
  writeFileSync(
    path,
    harm(
      bytes,
      Array.from(batchesIn(bytes), ({ place }) => place.position ?? 0),
    ),
  )
  return logDir
}

const statusOf = async (...words: string[]): Promise<number> =>
  (await runLine(words.map(shellQuoted).join(' '))).exitStatus

/** Expects the plan of a restore to have the status of `verify`, and returns that. */
async function expectRestoreToAgree(logDir: string, topic = TOPIC): Promise<number> {
  const { flags } = await newTarget()
  const status = await statusOf('verify', logDir, '--topic', topic)
  expect(await statusOf('restore', logDir, '--topic', topic, '--dry-run', ...flags)).toBe(status)
  return status
}

/** An error on stderr, or a finding of `verify`. */
const ERROR_LABEL = /^Error: |^ {2}(error|fatal) [A-Z]\d+-/m

/**
 * Expects each command to print an error if its status is 3, and none if it is 0.
 * @param row selects a sample of the commands; without it all run
 */
async function expectLabelsToAgree(logDir: string, row?: number): Promise<void> {
  const dir = join(logDir, `${TOPIC}-0`)
  const out = temporaryDir()
  const brokers = temporaryDir()
  copyAsBroker(logDir, join(brokers, 'broker1'), 1)
  copyAsBroker(intact, join(brokers, 'broker2'), 2)
  const { flags } = await newTarget()
  const lines = [
    ...lookingLines(dir, join(intact, `${TOPIC}-0`)),
    ...lookingLogDirLines(logDir),
    ['verify', logDir, '--fail-on=warning'],
    ['diff', logDir, intact],
    ['diff', brokers],
    ['dump-index', dir, '--check', '--format=kafka'],
    ['export', dir, '--skip-damaged'],
    ['report', logDir, '--html=-'],
    ['copy', dir, join(out, 'copy-0'), '--skip-damaged'],
    ['redact', dir, '--output', join(out, 'redacted')],
    ['adopt', dir, '--into', join(out, 'adopted')],
    ['recover', copyFixture(logDir), '--from', logDir, '--accept-loss'],
    ['restore', logDir, '--dry-run', '--skip-damaged', ...flags],
  ]
  const taken = row === undefined ? lines : partOfRow(row, lines, 11)
  for (const line of taken.map((words) => words.map(shellQuoted).join(' '))) {
    const { exitStatus, stdout, stderr } = await runLine(line)
    const failureText = `${line}\n${stderr}`
    if (logDir === intact) expect.soft(exitStatus, failureText).toBe(0)
    if (exitStatus === 0 || exitStatus === 3)
      expect.soft(ERROR_LABEL.test(`${stdout}\n${stderr}`), failureText).toBe(exitStatus === 3)
  }
}

it('errors and statuses agree on an intact log', () => expectLabelsToAgree(intact))

describe.each(Object.entries(DAMAGES))('%s', (damage, [which, harm, reporters]) => {
  const logDir = harmed(which, harm)
  const before = dirState(logDir)
  const row = Object.keys(DAMAGES).indexOf(damage)

  it.each(partOfRow(row, Object.entries(READERS), 7))('%s', async (name, reader) => {
    const outcome = await outcomeOf(reader, namedFor(name, logDir))
    const isEnd = damage.includes('tail') && SUMMARIES.split(' ').includes(name)
    if (!isEnd && (outcome instanceof Refusal || reporters.split(' ').includes(name))) {
      expect(outcome, String(outcome)).toMatchObject({ exitStatus: 3 })
    } else {
      answers.set(name, answers.get(name) ?? (await reader.answer(namedFor(name, intact))))
      // The answer of info is the size of the files.
      const tornBytes = name.startsWith('info') && damage === 'a torn tail' ? TORN_BYTES : 0
      expect(outcome).toBe((answers.get(name) ?? 0) + tornBytes)
    }
    expect(dirState(logDir)).toEqual(before)
  })

  it('errors and statuses agree', () => expectLabelsToAgree(logDir, row))

  it('restore agrees with verify', () => expectRestoreToAgree(logDir))

  const cluster = temporaryDir()
  copyAsBroker(logDir, join(cluster, 'broker1'), 1)
  copyAsBroker(intact, join(cluster, 'broker2'), 2)

  it.each(partOfRow(row, readersNamed(CHOOSERS), 8))(
    '%s of two brokers takes the intact replica, or names it',
    async (name, reader) => {
      const outcome = await outcomeOf(reader, namedFor(name, cluster))
      if (outcome instanceof Refusal && !damage.includes('tail')) {
        expect(outcome.exitStatus).toBe(3)
        expect(outcome.message).toContain(join('broker2', `${TOPIC}-0`))
      } else expect(outcome).toBe(await reader.answer(namedFor(name, intact)))
    },
  )

  it('the commands that hints print succeed', async () => {
    expect(await followPrintedHints(harmed(which, harm))).toEqual([])
  })
})

/** The files of a segment, whose name ends as a pattern says. */
const filesOf = (dir: string, base: bigint, suffix = /./): string[] =>
  readdirSync(dir)
    .filter((name) => name.startsWith(logFileName(base).slice(0, 20)) && suffix.test(name))
    .map((name) => join(dir, name))

const without = (base: bigint, suffix?: RegExp) => (dir: string) => {
  for (const path of filesOf(dir, base, suffix)) rmSync(path)
}

const cutAfterFirstBatch = (base: bigint) => (dir: string) => {
  const path = join(dir, logFileName(base))
  const [first] = batchesIn(readFileSync(path))
  truncateSync(path, first?.sizeInBytes)
}

async function changed(change: (dir: string) => unknown): Promise<string> {
  const logDir = copyFixture(intact)
  await change(join(logDir, `${TOPIC}-0`))
  return logDir
}

it('a last indexed batch that is cut short ends the log before it', async () => {
  const dir = join(
    harmed('last', (bytes) => bytes.subarray(0, -10)),
    `${TOPIC}-0`,
  )
  const offsets = await runLine(`offsets ${shellQuoted(dir)} --json`)
  expect(JSON.parse(offsets.stdout)).toMatchObject({ logEndOffset: 1975 })
  expect(offsets.stderr).not.toContain('begins with damage')
  const read = await runLine(`read ${shellQuoted(dir)} --count`)
  expect([read.stdout, read.exitStatus]).toEqual(['1975\n', 3])
})

const GAP_READERS = `${WALKERS.replace(' redact', '')} adopt stream`
const EDGE_READERS = `${GAP_READERS} epochs offsets producers`
/** These count the findings, or show them in a page. */
const COUNTERS = 'info info() report'

/** Each has the offsets that are lost, and the readers that must name them. */
const LOSSES: Readonly<Record<string, readonly [(dir: string) => void, string, string]>> = {
  'a lost first log': [without(0n, /log$/), '0 to 449', EDGE_READERS],
  'a lost first segment': [without(0n), '0 to 449', EDGE_READERS],
  'a lost middle log': [without(900n, /log$/), '900 to 1349', GAP_READERS],
  'a lost middle segment': [without(900n), '900 to 1349', GAP_READERS],
  'a lost last log': [without(1800n, /log$/), '1800 to 1999', EDGE_READERS],
  'a lost last segment': [without(1800n), '1800 to 1999', EDGE_READERS],
  'a middle segment cut at a batch': [cutAfterFirstBatch(900n), '925 to 1349', GAP_READERS],
  'a last segment cut at a batch': [cutAfterFirstBatch(1800n), '1825 to 1999', EDGE_READERS],
  'a lost directory': [(dir) => rmSync(dir, { recursive: true }), 'lost', EDGE_READERS],
}

describe.each(Object.entries(LOSSES))('%s', async (loss, [change, offsets, reporters]) => {
  const logDir = await changed(change)
  const before = dirState(logDir)
  const row = Object.keys(LOSSES).indexOf(loss)

  it.each(partOfRow(row, readersNamed(reporters), 5))('%s', async (name, reader) => {
    const named =
      loss === 'a lost directory' && name === 'copy' ? { paths: [logDir] } : namedFor(name, logDir)
    const outcome = await outcomeOf(reader, named)
    expect(outcome, String(outcome)).toMatchObject({ exitStatus: 3 })
    const isNamed = !COUNTERS.split(' ').includes(name)
    expect(String(outcome).replace(/\s+/g, ' ')).toContain(isNamed ? offsets : '')
    expect(dirState(logDir)).toEqual(before)
  })

  it('errors and statuses agree', () => expectLabelsToAgree(logDir, row))

  it('restore, and recover from an intact copy', async () => {
    expect(await expectRestoreToAgree(logDir)).toBe(3)
    expect(await statusOf('recover', logDir, '--topic', TOPIC, '--from', intact, '--dry-run')).toBe(
      3,
    )
  })
})

const after = (command: string) =>
  changed(async (dir) => {
    const run = await runLine(command.replace('DIR', shellQuoted(dir)))
    expect(run.exitStatus, run.output).toBe(0)
  })

function adopted(fixture: string): string {
  const logDir = temporaryDir()
  adopt([copyFixture(fixture)], logDir)
  return logDir
}

/** Each gives a log directory and a topic from which offsets were removed on purpose. */
const REMOVALS: Readonly<Record<string, () => Promise<readonly [string, string]>>> = {
  retention: async () => [
    await after(
      'retain DIR --config retention.ms=-1 --config retention.bytes=100000 --yes --no-backup',
    ),
    TOPIC,
  ],
  erase: async () => [await after('erase DIR --offset 400-1400 --yes --no-backup'), TOPIC],
  'a broker that is deleting': async () => [
    await changed((dir) => {
      for (const path of filesOf(dir, 0n)) renameSync(path, `${path}.deleted`)
    }),
    TOPIC,
  ],
  'a broker that has halted while it deleted': async () => [
    await changed((dir) => {
      for (const path of filesOf(dir, 0n, /log$/)) renameSync(path, `${path}.deleted`)
    }),
    TOPIC,
  ],
  'compaction before an adoption without metadata': () =>
    Promise.resolve([adopted('cleaner-mid/compacted-0'), 'compacted']),
  compaction: () => Promise.resolve([copyFixture('broker-4.1.0'), 'compacted']),
  DeleteRecords: () => Promise.resolve([copyFixture('broker-4.1.0'), 'trimmed']),
}

async function expectNoLoss(row: number, logDir: string, topic: string): Promise<string> {
  for (const [name, reader] of partOfRow(row, readersNamed(EDGE_READERS), 7)) {
    const named =
      name === 'copy'
        ? { paths: [join(logDir, `${topic}-0`)] }
        : { paths: [logDir], topic, partition: 0 }
    const outcome = await outcomeOf(reader, named)
    expect(outcome, `${name}: ${String(outcome)}`).toBeTypeOf('number')
  }
  expect(await expectRestoreToAgree(logDir, topic)).toBe(0)
  return (await runLine(`read ${shellQuoted(logDir)} --topic ${topic} --count`)).stderr
}

it.each(Object.entries(REMOVALS))('%s is no loss to any reader', async (name, make) => {
  const row = Object.keys(REMOVALS).indexOf(name)
  expect(await expectNoLoss(row, ...(await make()))).not.toContain('lost')
})

it('tiering is no loss to any reader, but some refuse the local part', async () => {
  const logDir = join(unpackedFixture('tiered/aiven-plain'), 'aiven-plain/broker-1')
  for (const [name, reader] of readersNamed(EDGE_READERS)) {
    const named =
      name === 'copy'
        ? { paths: [join(logDir, 'orders-0')] }
        : { paths: [logDir], topic: 'orders', partition: 0 }
    const outcome = await outcomeOf(reader, named)
    if (/^(adopt|copy|export|read|stream|.*Records\(\))$/.test(name))
      expect(outcome, name).toMatchObject({ exitStatus: 2 })
    else expect(outcome, `${name}: ${String(outcome)}`).toBeTypeOf('number')
  }
})

/** Each leaves offsets whose fate is unknown. */
const DOUBTS: Readonly<Record<string, (dir: string) => Promise<unknown>>> = {
  'a first segment that is gone since before the last load': (dir) => {
    without(0n)(dir)
    return statusOf('recover', dir, '--accept-loss')
  },
  'a segment that is gone beside an erasure': async (dir) => {
    await statusOf('erase', dir, '--offset=500', '--yes', '--no-backup')
    without(900n)(dir)
  },
}

it.each(Object.entries(DOUBTS))('%s gets a note and fails no command', async (name, change) => {
  const logDir = await changed(change)
  const row = Object.keys(DOUBTS).indexOf(name)
  expect(await expectNoLoss(row, logDir, TOPIC)).toContain('possibly lost')
  expect(await statusOf('recover', logDir, '--from', copyFixture(logDir), '--dry-run')).toBe(0)
  const { stdout } = await runLine(`verify ${shellQuoted(logDir)}`)
  expect(stdout.replace(/\s+/g, ' ')).toContain('possibly lost')
})

it.each(['read', 'export', 'stats', 'segments', 'dump', 'verify'])(
  'segments that are named by hand are no loss to %s',
  async (command) => {
    const dir = join(await changed(without(900n)), `${TOPIC}-0`)
    const logs = [450n, 1350n].map((base) => shellQuoted(join(dir, logFileName(base))))
    const { exitStatus, stderr } = await runLine(`${command} ${logs.join(' ')}`)
    expect(exitStatus).toBe(0)
    expect(stderr).not.toContain('900')
  },
)

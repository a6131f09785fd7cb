/** Two log directories of a running broker, and what Kafka does to the files of one partition in them, step by step. */
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { CLEAN_SHUTDOWN_NAME, logFileName, snapshotFileName } from '../../../src/storage/index.ts'
import { FIXTURES } from '../fixtures.ts'
import { appendCopies } from './metadata-topic.ts'
import { type NumberedBatch, numberedBatch, recordsOf, writeNumberedLog } from './numbered-log.ts'
import { temporaryDir } from './temporary.ts'
import { adopt } from '../whole-steps.ts'

/** A group in the offsets of the fixture reads this topic. */
export const TOPIC = 'orders-none'
export const PARTITION = `${TOPIC}-0`
const INDEX_BYTES = 1200
const SEGMENT_SUFFIXES = ['.log', '.index', '.timeindex', '.txnindex']

const plain = (at: number, count = 2): NumberedBatch => ({
  at,
  times: Array.from({ length: count }, (_, n) => 10 * (at + n)),
})
const SEGMENTS: readonly (readonly NumberedBatch[])[] = [
  [plain(0), plain(2), plain(4)],
  [plain(6), plain(8), plain(10)],
  [
    plain(12),
    { ...plain(14), transaction: 'open' },
    { ...plain(16, 1), transaction: 'ABORT' },
    plain(17, 1),
  ],
  [plain(18), plain(20), plain(22)],
]
const END = 24

export const RECORDS = recordsOf(SEGMENTS.flat())

export interface Change {
  /** Each is one call of the broker. They are run in the directory that holds `d1` and `d2`. */
  readonly steps: readonly ((home: string) => void)[]
  /** Whether a record of {@link RECORDS} is still there afterwards. */
  readonly keeps: (offset: number) => boolean
}

const stem = (base: number): string => logFileName(BigInt(base)).slice(0, -'.log'.length)
const inPartition = (home: string, name = ''): string => join(home, 'd1', PARTITION, name)

/** The files of a closed partition with these segments, by name. */
function filesOf(segments: readonly (readonly NumberedBatch[])[]): Map<string, Buffer> {
  const dir = writeNumberedLog(join(temporaryDir(), PARTITION), segments)
  return new Map(readdirSync(dir).map((name) => [name, readFileSync(join(dir, name))]))
}

const inFile = (name: string, change: (path: string) => void) => (home: string) =>
  change(inPartition(home, name))
const renamed = (from: string, to: string) => (home: string) => {
  if (existsSync(inPartition(home, from)))
    renameSync(inPartition(home, from), inPartition(home, to))
}
const deleting = (base: number) =>
  [...SEGMENT_SUFFIXES, '.snapshot'].map((suffix) =>
    renamed(stem(base) + suffix, `${stem(base)}${suffix}.deleted`),
  )
const preallocated = (bytes: Buffer = Buffer.alloc(0)): Buffer =>
  Buffer.concat([bytes], INDEX_BYTES)

function removeDeleted(home: string): void {
  for (const name of readdirSync(inPartition(home)))
    if (name.endsWith('.deleted')) rmSync(inPartition(home, name))
}

function replace(path: string, text: string): void {
  writeFileSync(`${path}.tmp`, text)
  renameSync(`${path}.tmp`, path)
}

/** Gives the partition an offset in the checkpoints of a log directory, or takes its line out. */
const checkpointing =
  (logDir: string, names: readonly string[], offset?: number) => (home: string) => {
    for (const name of names) {
      const path = join(home, logDir, `${name}-offset-checkpoint`)
      const old = existsSync(path) ? readFileSync(path, 'utf8').split('\n').slice(2, -1) : []
      const lines = old.filter((line) => !line.startsWith(`${TOPIC} 0 `))
      if (offset !== undefined) lines.push(`${TOPIC} 0 ${offset}`)
      replace(path, ['0', lines.length, ...lines, ''].join('\n'))
    }
  }
const ENDS = ['recovery-point', 'replication']

/** @param isCompacted the topic is compacted, and not only deleted */
export function busyBroker(isCompacted: boolean): string {
  const [home, from] = [temporaryDir(), temporaryDir()]
  const dirs = [
    writeNumberedLog(join(from, PARTITION), SEGMENTS),
    writeNumberedLog(join(from, 'other-0'), [[plain(0)]]),
    join(FIXTURES, 'broker-4.1.0', '__consumer_offsets-0'),
  ]
  adopt(dirs, join(home, 'd1'), { config: isCompacted ? { 'cleanup.policy': 'compact' } : {} })
  rmSync(join(home, 'd1', CLEAN_SHUTDOWN_NAME))
  rmSync(inPartition(home, snapshotFileName(BigInt(END))))
  for (const suffix of ['.index', '.timeindex'])
    truncateSync(inPartition(home, stem(18) + suffix), INDEX_BYTES)
  checkpointing('d1', ['recovery-point'], 18)(home)
  mkdirSync(join(home, 'd2'))
  const meta = readFileSync(join(home, 'd1', 'meta.properties'), 'utf8')
  writeFileSync(
    join(home, 'd2', 'meta.properties'),
    meta.replace(/directory\.id=.*/, 'directory.id=c2Vjb25kLWRpc2stLS0tLQ'),
  )
  checkpointing('d2', ENDS)(home)
  renameSync(join(home, 'd1', 'other-0'), join(home, 'd2', 'other-0'))
  return home
}

function appending(base: number, batch: NumberedBatch): Change['steps'] {
  const bytes = numberedBatch(batch)
  return [bytes.subarray(0, 40), bytes.subarray(40)].map((part) =>
    inFile(`${stem(base)}.log`, (path) => appendFileSync(path, part)),
  )
}

function roll(): Change['steps'] {
  const closed = filesOf([...SEGMENTS.slice(0, -1), [...(SEGMENTS.at(-1) ?? []), plain(END)]])
  const asClosed = (name: string) =>
    inFile(name, (path) => writeFileSync(path, closed.get(name) ?? '', { flag: 'r+' }))
  const trimmed = (name: string) =>
    inFile(name, (path) => truncateSync(path, closed.get(name)?.length))
  const indexes = ['.index', '.timeindex'].map((suffix) => stem(18) + suffix)
  const snapshot = snapshotFileName(BigInt(END + 2))
  return [
    ...appending(18, plain(END)),
    ...indexes.flatMap((name) => [asClosed(name), trimmed(name)]),
    inFile(`${stem(END + 2)}.log`, (path) => writeFileSync(path, '')),
    ...['.index', '.timeindex'].map((suffix) =>
      inFile(stem(END + 2) + suffix, (path) => writeFileSync(path, preallocated())),
    ),
    inFile(snapshot, (path) => writeFileSync(path, closed.get(snapshot) ?? '')),
    ...appending(END + 2, plain(END + 2)),
    checkpointing('d1', ENDS, END + 2),
  ]
}

/** The cleaner keeps the given batches of the first two segments in one. */
function swap(kept: readonly NumberedBatch[]): Change['steps'] {
  const cleaned = filesOf([kept])
  const names = ['.log', '.index', '.timeindex'].map((suffix) => stem(0) + suffix)
  return [
    ...names.map((name) =>
      inFile(`${name}.cleaned`, (path) => writeFileSync(path, cleaned.get(name) ?? '')),
    ),
    ...names.map((name) => renamed(`${name}.cleaned`, `${name}.swap`)),
    ...deleting(0),
    ...deleting(6),
    ...names.map((name) => renamed(`${name}.swap`, name)),
    checkpointing('d1', ['cleaner'], 12),
    removeDeleted,
  ]
}

/** A follower truncates to offset 8, and then copies other batches from its new leader. */
function truncation(copied: readonly NumberedBatch[]): Change['steps'] {
  const cut = filesOf([SEGMENTS[0] ?? [], [plain(6)]])
  return [
    ...deleting(18),
    ...deleting(12),
    ...['.index', '.timeindex'].map((suffix) =>
      inFile(stem(6) + suffix, (path) => writeFileSync(path, preallocated(), { flag: 'r+' })),
    ),
    inFile(`${stem(6)}.log`, (path) => truncateSync(path, cut.get(`${stem(6)}.log`)?.length)),
    checkpointing('d1', ENDS, 8),
    ...copied.flatMap((batch) => appending(6, { ...batch, isReplacement: true })),
    removeDeleted,
  ]
}

const DELETED = `${PARTITION}.0123456789abcdef0123456789abcdef-delete`
const FUTURE = DELETED.replace('-delete', '-future')
const setAside = (home: string): void => renameSync(inPartition(home), join(home, 'd1', DELETED))
const removeAside = (home: string): void => rmSync(join(home, 'd1', DELETED), { recursive: true })

function removeTopic(home: string): void {
  appendCopies(join(home, 'd1'), ({ type, value }) =>
    type === 'TopicRecord' && value.name === TOPIC
      ? { type: 'RemoveTopicRecord', value: { topicId: value.topicId } }
      : undefined,
  )
}

const all = (): boolean => true

export const CHANGES: Readonly<Record<string, () => Change>> = {
  appends: () => ({ steps: appending(18, plain(END)), keeps: all }),
  'rolls and trims the indexes': () => ({ steps: roll(), keeps: all }),
  'deletes segments': () => ({
    steps: [
      ...deleting(0),
      ...deleting(6),
      inFile('leader-epoch-checkpoint', (path) => replace(path, '0\n1\n0 12\n')),
      removeDeleted,
    ],
    keeps: (offset) => offset >= 12,
  }),
  'swaps segments': () => ({
    steps: swap([plain(2), plain(8)]),
    keeps: (offset) => offset >= 12 || [2, 3, 8, 9].includes(offset),
  }),
  truncates: () => ({ steps: truncation([]), keeps: (offset) => offset < 8 }),
  'truncates and appends': () => ({
    steps: truncation([plain(8, 7), plain(15, 9)]),
    keeps: (offset) => offset < 8,
  }),
  'removes the partition': () => ({
    steps: [removeTopic, setAside, checkpointing('d1', ENDS), removeAside],
    keeps: () => false,
  }),
  'moves the partition': () => ({
    steps: [
      (home) => cpSync(inPartition(home), join(home, 'd2', FUTURE), { recursive: true }),
      (home) => renameSync(join(home, 'd2', FUTURE), join(home, 'd2', PARTITION)),
      setAside,
      checkpointing('d1', ENDS),
      checkpointing('d2', ['replication'], END),
      removeAside,
    ],
    keeps: all,
  }),
}

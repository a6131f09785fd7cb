/** Whatever looks like a log is read, or is named. */
import { execFileSync } from 'node:child_process'
import { createCipheriv } from 'node:crypto'
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { createSync } from 'tar'
import { describe, expect, test } from 'vitest'
import { openLog } from '../../../src/index.ts'
import { changeStored } from '../../support/mirrored.ts'
import * as operations from '../../../src/operations/index.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { logFileName, MIRROR_NAME } from '../../../src/storage/index.ts'
import { lookingLines, lookingLogDirLines } from '../../support/command-lines.ts'
import { CountingFileSystem } from '../../support/counting-file-system.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { needLinux } from '../../support/linux.ts'
import { EXHAUSTIVE, partOfRow, skipUnlessTaken } from '../../support/part.ts'
import { commandNamed, logDirWith } from '../../support/readers.ts'
import { zipOf } from '../../support/remote/made-zip.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'

const PARTITION = 'keyed-0'
const FIRST = logFileName(0n)
const OWN = readFileSync(join(FIXTURES, 'broker-4.1.0', PARTITION, FIRST))
const LATER = logFileName(900_000n)
const HIDDEN = 'a record that is passed over'

function segmentAt(baseOffset: bigint, value = HIDDEN): Buffer {
  const builder = new BatchBuilder({ baseOffset })
  builder.append(1767225600000n, { key: null, value: Buffer.from(value) })
  return builder.build() ?? Buffer.alloc(0)
}

const SEGMENT = segmentAt(900_000n)
const TEXT = Buffer.from(`INFO Rolled new log segment ${FIRST}\n`)

type Files = Readonly<Record<string, Buffer>>

function put(dir: string, files: Files): string {
  for (const [name, bytes] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true })
    writeFileSync(join(dir, name), bytes)
  }
  return dir
}

function tarOf(files: Files): Buffer {
  const [cwd, file] = [put(temporaryDir(), files), join(temporaryDir(), 'a.tar')]
  createSync({ cwd, file }, Object.keys(files))
  return readFileSync(file)
}

const zipped = (files: Files): Buffer =>
  zipOf(
    Object.entries(files).map(([name, bytes]) => ({ name, bytes })),
    'deflated',
  )

/** The name of each first file, or of its directory, is in the note. */
const LOGS: Readonly<Record<string, () => Files>> = {
  'a gzipped segment': () => ({ [`${LATER}.gz`]: gzipSync(SEGMENT) }),
  'a segment with a suffix': () => ({ [`${LATER}.bak`]: SEGMENT }),
  'a renamed segment': () => ({ 'saved segment': SEGMENT }),
  'a renamed and gzipped segment': () => ({ 'part.gz': gzipSync(SEGMENT) }),
  'a large batch': () => ({ large: segmentAt(900_000n, HIDDEN.repeat(5000)) }),
  'another log with the same offsets': () => ({ [`${FIRST}.gz`]: gzipSync(segmentAt(0n)) }),
  'a freely named log': () => ({ [`outbox/${LATER}`]: SEGMENT }),
  'a directory of gzipped segments': () => ({ [`saved/${LATER}.gz`]: gzipSync(SEGMENT) }),
  'a directory of partitions': () => ({ [`old/orders-0/${LATER}`]: SEGMENT }),
  'a log some levels below': () => ({ [`var/lib/kafka/data/orders-0/${LATER}`]: SEGMENT }),
  'a volume that is named like a partition': () => ({ [`disk-1/data/a-0/${LATER}`]: SEGMENT }),
  'a tar archive': () => ({ 'a.tar': tarOf({ README: TEXT, [`orders-0/${LATER}`]: SEGMENT }) }),
  'a gzipped tar archive': () => ({ 'b.tgz': gzipSync(tarOf({ [LATER]: SEGMENT })) }),
  'a zip archive': () => ({ 'c.zip': zipped({ README: TEXT, [LATER]: SEGMENT }) }),
  'an archive of a renamed segment': () => ({ 'd.zip': zipped({ 'seg.log': SEGMENT }) }),
  'an archive some levels below': () => ({ 'x/y/e.tar': tarOf({ 'seg.bak': SEGMENT }) }),
}

const OTHERS: Readonly<Record<string, () => Files>> = {
  'a text': () => ({ 'server.log.1': TEXT, [`${LATER}.csv`]: TEXT, empty: Buffer.alloc(0) }),
  'a gzipped text': () => ({ 'server.log.gz': gzipSync(TEXT) }),
  'another binary file': () => ({
    'core.1': Buffer.from('00000018667479706d703432'.repeat(9), 'hex'),
  }),
  'a gzipped index': () => ({ [`${LATER.replace('log', 'timeindex')}.gz`]: gzipSync(SEGMENT) }),
  'an empty gzipped segment': () => ({ [`${LATER}.gz`]: gzipSync('') }),
  'a directory of other files': () => ({ 'logs/2026/server.log': TEXT }),
  'archives of other files': () => ({
    'logs.tgz': gzipSync(tarOf({ 'server.log': TEXT })),
    'logs.zip': zipped({ 'server.log': TEXT }),
  }),
  'a backup of a repair': () => ({ [`backups/kafkats-cut-20260101T000000Z/${LATER}`]: SEGMENT }),
}

/** These get no note only inside their partition. */
const TWINS: Readonly<Record<string, () => Files>> = {
  'a gzipped twin': () => ({ [`${FIRST}.gz`]: gzipSync(OWN) }),
  'a zipped twin': () => ({ [`${FIRST}.zip`]: zipped({ [FIRST]: OWN }) }),
  'a deleted segment': () => ({ [`${LATER}.deleted`]: SEGMENT }),
  'a renamed twin': () => ({ 'copy.bak': OWN }),
  'the end of a segment': () => ({ end: OWN.subarray(12 + OWN.readInt32BE(8)) }),
}

const merged = (kinds: typeof LOGS): Files =>
  Object.assign({}, ...Object.values(kinds).map((files) => files())) as Files

const partitionsIn = (dir: string): string => {
  cpSync(copyFixture(`broker-4.1.0/${PARTITION}`), join(dir, PARTITION), { recursive: true })
  return dir
}
const logDirectoryIn = (dir: string): string => logDirWith(dir, [PARTITION])

/** How the directory is made, what is named of it, and where the entry lies. */
const PLACES: readonly [place: string, make: (dir: string) => string, string, string][] = [
  ['a partition', partitionsIn, PARTITION, PARTITION],
  ['a directory of partitions', partitionsIn, '.', '.'],
  ['a partition of a directory', partitionsIn, '.', PARTITION],
  ['a log directory', logDirectoryIn, '.', '.'],
  ['a partition of a log directory', logDirectoryIn, '.', PARTITION],
]

async function kafkats([name = '', ...argv]: readonly string[]) {
  return runCommand(await commandNamed(name), argv)
}

const notesIn = (stderr: string): string[] =>
  stderr.match(/^Note: .*(like a log|like logs|not unpack).*/gm) ?? []

/** Runs the command of a note. Only a shell expands a pattern. */
async function followed(note = '') {
  const line = /"kafkats (.*?)" /.exec(note)?.[1] ?? ''
  const words = line.includes('*')
    ? execFileSync('bash', ['-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' })
        .trim()
        .split('\n')
    : shellWords(line)
  return kafkats(words[0] === 'read' ? [...words, '--template=%s\\n'] : words)
}

/** Every command that reads a partition or a log directory. */
function linesOver(named: string, isPartition: boolean): readonly (readonly string[])[] {
  const at = (name: string): string => join(temporaryDir(), name)
  const ofBoth = [
    ['copy', named, at('copy')],
    ['copy', named, at('copy'), '--topic=keyed', '--partitions=1'],
    ['redact', named, '--output', at('copy')],
    ['adopt', named, '--into', at('root')],
    ['report', named, '--html', at('report.html')],
    ['verify', named, '--topic=keyed'],
    ['read', named, '--topic=keyed', '--count'],
  ]
  if (isPartition) {
    const other = join(FIXTURES, 'broker-4.1.0', PARTITION)
    return [
      ...lookingLines(named, other),
      ['info', named],
      ['recover', named, '--from', other, '--dry-run'],
      ['transactions', join(named, FIRST)],
      ...ofBoth,
    ]
  }
  return [
    ...lookingLogDirLines(named),
    ['topics', named, '--topic=keyed'],
    ['metadata', named],
    ['dump', named],
    ['dump-index', named],
    ['diff', named, partitionsIn(temporaryDir())],
    ['stream', named, '--topic=keyed', '--to=-'],
    ['retain', named, '--config=retention.ms=1000', '--dry-run'],
    ['erase', named, '--topic=keyed', '--offset=2', '--dry-run'],
    ['serve', named, '--read-only', '--port=0', '--', process.execPath, '-e', ''],
    ...ofBoth,
  ]
}

describe.each(PLACES)('in %s', (place, make, namedPart, part) => {
  const row = PLACES.findIndex(([name]) => name === place)
  const isPartition = namedPart === PARTITION
  function scene(files: Files): string {
    const dir = temporaryDir()
    make(dir)
    put(join(dir, part), files)
    return join(dir, namedPart)
  }
  const quiet = { ...OTHERS, ...(part === PARTITION && TWINS) }
  const count = async (named: string) => kafkats(['read', named, '--count', '--skip-damaged'])

  test.each(Object.entries(LOGS))('%s is named, with a command that reads it', async (_, files) => {
    skipUnlessTaken(3)
    const named = scene({})
    const before = await count(named)
    put(isPartition ? named : join(named, part), files())
    const { stdout, stderr, exitStatus } = await count(named)
    expect([stdout, exitStatus]).toEqual([before.stdout, 0])
    const [note, ...others] = notesIn(stderr)
    expect(others).toEqual([])
    expect(note).toContain(Object.keys(files())[0]?.split('/')[0])
    const taken = await followed(note)
    expect([taken.exitStatus, notesIn(taken.stderr)]).toEqual([0, []])
    expect(taken.stdout).toContain(HIDDEN)
  })

  test('other files get no note', async () => {
    expect(await count(scene(merged(quiet)))).toMatchObject({ stderr: '', exitStatus: 0 })
  })

  test('each function of the library gives the note to onNote', async () => {
    const named = scene({ [`${FIRST}.gz`]: gzipSync(segmentAt(0n)) })
    const output = join(temporaryDir(), 'records.ndjson')
    const calls: ((options: { onNote: (text: string) => void }) => Promise<unknown>)[] = [
      (options) => operations.exportRecords(named, { ...options, output }),
      async (options) => {
        for await (const record of operations.readRecords(named, options)) return record
      },
      (options) => operations.info(named, options),
      (options) => operations.verify(named, options),
      (options) => operations.recover(named, { ...options, dryRun: true }),
    ]
    for (const readOnly of isPartition ? [true, false] : [])
      calls.push(async (options) => (await openLog(named, { ...options, readOnly })).close())
    for (const call of isPartition ? [] : [operations.topics, operations.groups])
      calls.push((options) => call(named, options))
    for (const call of calls) {
      const notes: string[] = []
      await call({ onNote: (text) => notes.push(`Note: ${text}`) })
      expect(notesIn(notes.join('\n')), String(call)).toHaveLength(1)
    }
  })

  const alone = EXHAUSTIVE ? Object.entries(LOGS) : []
  test.each([['all kinds', () => merged(LOGS)] as const, ...alone])(
    'every command prints one note on %s and keeps its status, unless it needs those records',
    async (kind, files) => {
      // Both have the other files, because no broker starts on a log directory with their directories.
      const [without, named] = [scene(merged(quiet)), scene({ ...merged(quiet), ...files() })]
      // With --topic the partitions of other topics are not searched.
      const isOtherTopic = part === '.' && kind.includes('named like a partition')
      const before = linesOver(without, isPartition)
      const lines = [...linesOver(named, isPartition).entries()]
      // The four places that are named by a directory share one list of commands.
      for (const [n, line] of isPartition ? lines : partOfRow(row, lines, 4)) {
        const expected = await kafkats(before[n] ?? [])
        const { stderr, output, exitStatus } = await kafkats(line)
        const title = `${line.join(' ')}\n${stderr}`
        expect(notesIn(expected.stderr), `${line[0]} ${expected.stderr}`).toEqual([])
        if (
          output.includes('the source is incomplete') ||
          (line[0] === 'report' && exitStatus === 1)
        ) {
          expect(line[0], title).toMatch(/^(read|export|copy|stream|adopt|verify|report)$/)
          expect(exitStatus, title).not.toBe(0)
          continue
        }
        expect(exitStatus, title).toBe(expected.exitStatus)
        if (make === partitionsIn && line[0] === 'metadata') continue
        if (isOtherTopic && line.includes('--topic=keyed')) continue
        expect(notesIn(stderr), title).toHaveLength(1)
      }
    },
  )
})

const ORDERS = { [`orders-0/${FIRST}`]: segmentAt(0n, 'read') }
const SAVED = { 'saved/seg.bak': SEGMENT }

test.each<[string, () => string]>([
  ['the parent of a cluster', () => put(threeNodes(), SAVED)],
  ['the parent of a cluster, by itself', () => put(threeNodes(), { 'suspect.log': SEGMENT })],
  [
    'an archive, beside its partitions',
    () => {
      const files = { [`data/orders-0/${FIRST}`]: segmentAt(0n, 'read'), ...SAVED }
      return join(put(temporaryDir(), { 'a.tgz': gzipSync(tarOf(files)) }), 'a.tgz')
    },
  ],
  [
    'an archive, inside a partition',
    () => {
      const files = { ...ORDERS, [`orders-0/${LATER}.gz`]: gzipSync(SEGMENT) }
      return join(put(temporaryDir(), { 'a.zip': zipped(files) }), 'a.zip')
    },
  ],
  [
    'a directory of gzipped segments',
    () =>
      put(temporaryDir(), {
        [`${FIRST}.gz`]: gzipSync(segmentAt(0n, 'read')),
        [`${LATER}.zip`]: zipped({ [LATER]: SEGMENT }),
      }),
  ],
  [
    'a directory of gzipped partitions',
    () => put(temporaryDir(), { [`a-0/${FIRST}.gz`]: gzipSync(OWN), ...SAVED }),
  ],
  [
    'a gzipped partition of a log directory',
    () => put(logDirectoryIn(temporaryDir()), { [`a-0/${LATER}.gz`]: gzipSync(SEGMENT) }),
  ],
  [
    "a directory that a segment with Kafka's name makes a partition",
    () => put(temporaryDir(), { [FIRST]: OWN, [`kafka/data/a-0/${LATER}`]: SEGMENT }),
  ],
  [
    'a partition whose segment is shorter than its twin',
    () => {
      const first = segmentAt(0n, 'read')
      const twin = gzipSync(Buffer.concat([first, SEGMENT]))
      return put(temporaryDir(), { [`a-0/${FIRST}`]: first, [`a-0/${FIRST}.gz`]: twin })
    },
  ],
  [
    'a partition, although its gzip is damaged',
    () => put(temporaryDir(), { ...ORDERS, 'orders-0/a.gz': gzipSync(SEGMENT).subarray(0, -3) }),
  ],
])('a log in %s is named', async (_, make) => {
  const { stdout, stderr, exitStatus } = await kafkats([
    'read',
    make(),
    '--template=%s\\n',
    '--skip-damaged',
  ])
  expect(exitStatus, stderr).toBe(0)
  expect(stdout).not.toContain(HIDDEN)
  const [note, ...others] = notesIn(stderr)
  expect(others).toEqual([])
  expect((await followed(note)).stdout).toContain(HIDDEN)
})

describe.each(['.snapshot/daily.0', '.zfs/snapshot/monday', '.Trash-1000/files'])('%s', (aside) => {
  const deleted = { [`${aside}/deleted-0/${LATER}`]: SEGMENT }

  test('with a topic that was deleted since is no part of a directory', async () => {
    const dir = put(temporaryDir(), { ...ORDERS, ...deleted })
    const { stdout, stderr, exitStatus } = await kafkats(['read', dir, '--count'])
    expect([stdout, exitStatus, notesIn(stderr).length]).toEqual(['1\n', 0, 1])
    expect((await kafkats(['verify', dir])).exitStatus).toBe(0)
  })

  test('is a directory like any other if it is named', async () => {
    const dir = join(temporaryDir(), aside)
    put(dir, { ...ORDERS, [`old/deleted-0/${LATER}`]: SEGMENT })
    expect((await kafkats(['read', dir, '--count'])).exitStatus).toBe(2)
  })

  test('has no replicas of the cluster beside it', async () => {
    skipUnlessTaken(3)
    const dir = threeNodes()
    const line = ['read', dir, '--topic=quiet', '--count']
    cpSync(threeNodes(), join(dir, aside), { recursive: true })
    const { stderr } = await kafkats(line)
    expect(stderr).toContain(`quiet-0 from ${join(dir, 'node-1')}`)
    expect(notesIn(stderr)).toHaveLength(1)
    expect((await kafkats(['verify', dir])).exitStatus).toBe(0)
    for (const node of [1, 2, 3]) rmSync(join(dir, `node-${node}`), { recursive: true })
    expect((await kafkats(line)).stdout).toBe('300\n')
  })
})

describe('a file with offsets beyond the log end', () => {
  const LAST = logFileName(1800n)
  const orders = (): string => copyFixture('broker-4.1.0/orders-none-0')

  test.each([
    [`${LAST}.orig`, 1500],
    [`${LAST}.gz`, 1500],
    ['saved', 1900],
  ])('%s is a spare copy after a truncation to %d', async (name, end) => {
    const dir = orders()
    const bytes = readFileSync(join(dir, LAST))
    put(dir, { [name]: name.endsWith('.gz') ? gzipSync(bytes) : bytes })
    await kafkats(['truncate', dir, `--to-offset=${end}`])
    const { exitStatus, stdout, stderr } = await kafkats(['read', dir, '--count'])
    expect([exitStatus, stdout, notesIn(stderr).length]).toEqual([0, `${end}\n`, 1])
    expect((await kafkats(['verify', dir])).exitStatus).toBe(0)
  })

  test('is missed if it was only renamed, even without any other file of its segment', async () => {
    const dir = orders()
    renameSync(join(dir, LAST), join(dir, `${LAST}.orig`))
    expect((await kafkats(['read', dir, '--count'])).exitStatus).toBe(3)
    for (const name of readdirSync(dir))
      if (/^0+(1800\.(time)?index|\d+\.snapshot)$/.test(name)) rmSync(join(dir, name))
    expect((await kafkats(['read', dir, '--count'])).exitStatus).toBe(2)
  })
})

describe('a renamed segment with a damaged beginning', () => {
  const bytesAt = (base: bigint): Buffer =>
    readFileSync(join(FIXTURES, 'broker-4.1.0/orders-none-0', logFileName(base)))

  test.each<[string, (bytes: Buffer) => Buffer]>([
    ['a wrong checksum', (bytes) => bytes.fill('damage', 300, 306)],
    ['a wrong header', (bytes) => bytes.fill('damage', 0, 30)],
    ['a sector of zeros', (bytes) => bytes.fill(0, 0, 512)],
  ])('fails the read of its directory: %s', async (_, harm) => {
    for (const [first, status] of [
      ['seg1', 3],
      [FIRST, 2],
    ] as const) {
      const dir = put(temporaryDir(), { [first]: bytesAt(0n), seg2: harm(bytesAt(450n)) })
      const { exitStatus, stderr } = await kafkats(['read', dir, '--count'])
      expect([exitStatus, stderr]).toEqual([status, expect.stringContaining('seg2')])
    }
  })

  test('is not taken for other files, even if they hold a batch', async () => {
    const capture = Buffer.concat([Buffer.alloc(40, 1), SEGMENT, Buffer.alloc(99, 1)])
    const index = readFileSync(
      join(FIXTURES, 'broker-4.1.0/orders-none-0', FIRST.replace('log', 'index')),
    )
    for (const first of ['seg1', FIRST]) {
      const dir = put(temporaryDir(), { [first]: bytesAt(0n), capture, index, README: TEXT })
      expect(await kafkats(['read', dir, '--count'])).toMatchObject({
        exitStatus: 0,
        stdout: '450\n',
        stderr: '',
      })
    }
  })
})

test('what is named too is not left out', async () => {
  const files = {
    ...ORDERS,
    ...SAVED,
    [`outbox/${FIRST}`]: OWN,
    'orders-0/a.gz': gzipSync(SEGMENT),
  }
  const dir = put(temporaryDir(), files)
  const paths = ['.', 'saved', 'outbox', 'orders-0/a.gz'].map((name) => join(dir, name))
  expect(notesIn((await kafkats(['read', ...paths, '--count'])).stderr)).toEqual([])
})

test('the command for many segments is short, and takes no twin', async () => {
  needLinux()
  const names = Array.from({ length: 200 }, (_, n) => 900_000n + BigInt(n))
  const files = names.map(
    (base) => [`a-0/${logFileName(base)}.gz`, gzipSync(segmentAt(base))] as const,
  )
  const dir = put(temporaryDir(), { ...Object.fromEntries(files), [`a-0/${FIRST}`]: OWN })
  const [note] = notesIn((await kafkats(['read', dir, '--count', '--skip-damaged'])).stderr)
  expect(note).toContain('/*.log.gz" reads them')
  expect((await followed(note)).stdout).toBe(`${HIDDEN}\n`.repeat(200))
  put(dir, { [`a-0/${FIRST}.gz`]: gzipSync(OWN) })
  const [withTwin] = notesIn((await kafkats(['read', dir, '--count', '--skip-damaged'])).stderr)
  expect(withTwin).toContain('reads the first of them')
  expect((await followed(withTwin)).stdout).toBe(`${HIDDEN}\n`.repeat(50))
})

test('what kafkats cannot look into is named with the reason', async () => {
  const noise = createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16))
  const dir = put(temporaryDir(), {
    ...ORDERS,
    [`orders-0/${LATER}.zst`]: Buffer.from('28b52ffd0000', 'hex'),
    'large.tar': tarOf({ heap: noise.update(Buffer.alloc(5_000_000)), [LATER]: SEGMENT }),
  })
  const [note, ...others] = notesIn(
    (await kafkats(['read', dir, '--count', '--skip-damaged'])).stderr,
  )
  expect(others).toEqual([])
  expect(note).toMatch(/does not unpack that format; "zstd -dc .*\.zst'? \| kafkats read -"/)
  expect(note).toMatch(/large.tar is left out, and too large to search/)
  expect((await followed(note)).stdout).toContain(HIDDEN)
})

test.each([
  ['orders-0/seg.log.zst', 1],
  ['450.log.zst', 1],
  ['server.log.zst', 0],
])('%s is judged by its name, and its command stays on one line', async (name, count) => {
  const dir = put(temporaryDir(), { ...ORDERS, [name]: Buffer.from('28b52ffd0000', 'hex') })
  const { stderr } = await runCommand(await commandNamed('read'), [dir], { columns: 30 })
  expect(stderr.match(/"zstd -dc .* \| kafkats read -"/g) ?? []).toHaveLength(count)
})

test.each(['suspect.log', `${FIRST}.gz`])(
  '%s does not hide a log directory further down, but may lie beside a backup',
  async (name) => {
    const segment = { [name]: name.endsWith('.gz') ? gzipSync(OWN) : OWN }
    for (const below of ['a', 'a/b', 'a/b/c']) {
      const dir = put(temporaryDir(), segment)
      logDirectoryIn(join(dir, below))
      const { stderr, exitStatus } = await kafkats(['verify', dir])
      expect([exitStatus, stderr]).toEqual([1, expect.stringContaining(join(dir, below))])
    }
    const dir = put(temporaryDir(), { ...segment, ...OTHERS['a backup of a repair']?.() })
    expect((await kafkats(['verify', dir])).exitStatus).toBe(0)
  },
)

test('a healthy log directory is searched without a call of the file system', () => {
  const counting = new CountingFileSystem()
  const source = new Source(counting.fs, [join(FIXTURES, 'broker-4.1.0')], {
    onNote: (text) => expect.fail(text),
  })
  source.logs()
  const before = counting.calls.length
  source.noteSkippedEntries()
  expect(counting.calls.slice(before)).toEqual([])
})

describe('a guess about which files are one log', () => {
  const files = { [FIRST]: segmentAt(0n), [logFileName(1n)]: segmentAt(1n) }
  const GUESS = /2 files in .* are taken for the segments of one partition/g
  const APART = /are each taken as a log of its own; .* unpack those into one directory/g

  test.each([
    ['Downloads', {}, 1],
    ['orders-0', {}, 0],
    ['events', { 'leader-epoch-checkpoint': Buffer.from('0\n0\n') }, 0],
  ])("is said for Kafka's names in %s unless that confirms it", async (name, beside, count) => {
    const dir = put(join(temporaryDir(), name), { ...files, ...beside })
    for (const paths of [[dir], Object.keys(files).map((file) => join(dir, file))]) {
      for (const command of ['read', 'export', 'verify', 'transactions', 'offsets']) {
        const { stderr } = await kafkats([command, ...paths])
        expect(stderr.match(GUESS) ?? [], `${command} ${stderr}`).toHaveLength(count)
      }
    }
  })

  test.each<[string, string[], number]>([
    ['segments', [FIRST, logFileName(1n)], 1],
    ['parts of a partition', [`a-0/${FIRST}`, `a-0/${logFileName(1n)}`], 1],
    ['renamed segments', ['x.log', 'y.log'], 1],
    ['two partitions', [`a-0/${FIRST}`, `a-1/${logFileName(1n)}`], 0],
  ])('is said for archives of %s if they can be one log', async (_, names, count) => {
    for (const [suffix, pack] of [['zip', zipped] as const, ['tar', tarOf] as const]) {
      const archives = names.map(
        (name, n) => [`${n}.${suffix}`, pack({ [name]: segmentAt(BigInt(n)) })] as const,
      )
      const dir = put(temporaryDir(), Object.fromEntries(archives))
      const { stderr } = await kafkats(['read', ...archives.map(([name]) => join(dir, name))])
      expect(stderr.match(APART) ?? [], stderr).toHaveLength(count)
    }
  })
})

describe('what a mirror has recorded', () => {
  const GAP = /the mirror lacks records of keyed that the cluster has deleted/g
  const LOSS = /the mirror has lost offsets 900000 to 900000 of keyed-0/g

  function mirrorWithGaps(): string {
    const logDir = put(logDirectoryIn(temporaryDir()), { [MIRROR_NAME]: Buffer.from('{}') })
    const lost = { partition: 0, firstOffset: 900_000n, lastOffset: 900_000n, timestamp: 1 }
    changeStored(logDir, 'keyed', { lastGapTimestamp: 2, lostOffsets: [lost] })
    return logDir
  }

  test('is said once by each command that takes its records', async () => {
    const logDir = mirrorWithGaps()
    const taking = ['read', 'export', 'copy', 'adopt', 'stream']
    const lines = [...linesOver(logDir, false), ['read', join(logDir, PARTITION)]]
    for (const line of lines.filter(([name]) => name !== 'groups' && name !== 'metadata')) {
      const { output } = await kafkats(line)
      const text = output.replaceAll('The mirror', 'the mirror')
      const notes = taking.includes(line[0] ?? '') ? [/offset 900000 is lost from/g] : [GAP, LOSS]
      for (const note of notes) expect(text.match(note), line.join(' ')).toHaveLength(1)
    }
  })

  test('is not said of another topic, or of a segment that is back', async () => {
    const logDir = put(mirrorWithGaps(), ORDERS)
    expect((await kafkats(['read', logDir, '--topic=orders'])).stderr).not.toContain('mirror')
    put(logDir, { [`${PARTITION}/${LATER}`]: SEGMENT })
    for (const command of ['verify', 'info'])
      expect((await kafkats([command, logDir])).output).not.toMatch(/has lost offsets/)
  })
})

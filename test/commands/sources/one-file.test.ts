import { cpSync, readdirSync, readFileSync, writeFileSync, mkdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { createSync } from 'tar'
import { describe, expect, it, test } from 'vitest'
import { info, verify } from '../../../src/operations/index.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { isTaken } from '../../support/part.ts'
import { commandNamed } from '../../support/readers.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'

const BROKER = join(FIXTURES, 'broker-4.1.0')
const PAYMENTS = join(BROKER, 'payments-0/00000000000000000020')
const LOG = readFileSync(`${PAYMENTS}.log`)
const INDEX = readFileSync(`${PAYMENTS}.index`)
const SNAPSHOT = join(
  FIXTURES,
  'quorum/changes/__cluster_metadata-0/00000000000000002073-0000000002.checkpoint',
)

/** Runs a command on a path, or on bytes in standard input. */
async function run(
  line: string,
  input: string | Buffer,
  ...more: readonly string[]
): Promise<CommandRun> {
  const [name = '', ...flags] = line.split(' ')
  const [path, options] = typeof input === 'string' ? [input, {}] : ['-', { stdin: input }]
  const result = await runCommand(await commandNamed(name), [path, ...more, ...flags], options)
  // The directory in which a file is mounted is never shown.
  expect(name === 'stream' ? result.stderr : result.output).not.toMatch(
    /(log|bak|gz|stdin|index|attachment)![/\\]/,
  )
  return result
}

/** Writes files into a new directory, and returns the path of the first. */
function saved(files: Readonly<Record<string, Buffer | string>>): string {
  const dir = join(temporaryDir(), 'ticket')
  mkdirSync(dir)
  for (const [name, bytes] of Object.entries(files)) writeFileSync(join(dir, name), bytes)
  return join(dir, Object.keys(files)[0] ?? '')
}

function flipped(at: number): Buffer {
  const bytes = Buffer.from(LOG)
  bytes.writeUint8(bytes.readUint8(at) ^ 1, at)
  return bytes
}

/** A segment from its second batch on, and the base offset of that. */
function withoutFirst(path: string): readonly [Buffer, bigint] {
  const bytes = readFileSync(join(FIXTURES, path, logFileName(0n)))
  return [bytes.subarray(12 + bytes.readInt32BE(8)), bytes.readBigInt64BE() + 1n]
}

/** The status and the output without names and durations. */
function outcomeOf({ stdout, exitStatus }: CommandRun): unknown {
  const named =
    /"(file|path|segment|partition|command|hint|seconds)": ?("(\\.|[^"])*"|[\d.]+)| \(.*\)(?=",?\n)/g
  return { exitStatus, stdout: stdout.replaceAll(named, '') }
}

const COMPACTED = readFileSync(join(BROKER, 'compacted-0', logFileName(2538n)))
const SEGMENTS: Readonly<Record<string, readonly [bytes: Buffer, baseOffset: bigint]>> = {
  'an intact': [LOG, 20n],
  'a damaged': [flipped(8000), 20n],
  'an initially damaged': [flipped(70), 20n],
  'an empty': [Buffer.alloc(0), 0n],
  'a compacted': [COMPACTED, COMPACTED.readBigInt64BE()],
  'a legacy': withoutFirst('legacy/v1-gzip-0'),
}
const FORMS: Readonly<Record<string, (bytes: Buffer, name: string) => string | Buffer>> = {
  'seg.log': (bytes) => saved({ 'seg.log': bytes }),
  attachment: (bytes) => saved({ attachment: bytes }),
  ' (1).log': (bytes, name) => saved({ [name.replace('.', ' (1).')]: bytes }),
  '.log.bak': (bytes, name) => saved({ [`${name}.bak`]: bytes }),
  '.log.gz': (bytes, name) => saved({ [`${name}.gz`]: gzipSync(bytes) }),
  'a pipe': (bytes) => bytes,
  'a gzipped pipe': (bytes) => gzipSync(bytes),
}
const COMMANDS = [
  'read --format=ndjson',
  'read --format=ndjson --skip-damaged --isolation=read_committed',
  'export --last=3',
  'dump --format=ndjson --deep-iteration',
  'dump-index --format=ndjson --check',
  'stream --to=-',
  ...'verify info segments stats offsets epochs producers transactions'
    .split(' ')
    .map((name) => `${name} --json`),
]

describe.each(Object.entries(SEGMENTS))('%s segment', (kind, [bytes, baseOffset]) => {
  // Every run gives each form to each command, and the seed chooses the kind of segment.
  const kinds = Object.keys(SEGMENTS)
  const lines = COMMANDS.filter((_, at) => isTaken(at + kinds.indexOf(kind), kinds.length))

  test.each(lines)('gives %s the same in every form', async (line) => {
    const name = logFileName(baseOffset)
    // Nothing tells the base offset of an empty file.
    const outcome = async (input: string | Buffer): Promise<unknown> => {
      const result = await run(line, input)
      const stdout =
        bytes.length > 0 ? result.stdout : result.stdout.replace(/ *"baseOffset": 0,\n/, '')
      return outcomeOf({ ...result, stdout })
    }
    const expected = await outcome(saved({ [name]: bytes }))
    for (const [form, make] of Object.entries(FORMS))
      expect(await outcome(make(bytes, name)), form).toEqual(expected)
  })
})

describe('a renamed log', () => {
  it('says where its base offset comes from, and keeps its own name', async () => {
    const path = saved({ '2026.log': LOG })
    const notes: string[] = []
    expect(await info(path, { onNote: (text) => notes.push(text) })).toMatchObject({
      path,
      facts: { baseOffset: 20n },
      problems: [],
    })
    expect(notes).toEqual([`${path} gets its base offset 20 from its first batch`])
  })

  it.each([3, 9, 16])('loses only its first batch if byte %i of that is false', async (at) => {
    const line = 'read --skip-damaged --count --isolation=read_uncommitted'
    expect(await run(line, flipped(at))).toMatchObject({ stdout: '138\n', exitStatus: 3 })
  })

  it('is read by itself in a partition, with the decoder of its topic', async () => {
    const log = join(copyFixture('broker-4.1.0/__consumer_offsets-0'), logFileName(0n))
    const { stdout } = await run('read', log)
    cpSync(log, `${log}.bak`)
    writeFileSync(log, '')
    expect(await run('read', `${log}.bak`)).toMatchObject({ output: stdout, exitStatus: 0 })
  })

  it('does not keep verify from taking all entries for their directory', async () => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    writeFileSync(join(dir, 'a.bak'), LOG)
    expect(await verify(readdirSync(dir).map((name) => join(dir, name)))).toMatchObject({
      partitions: 1,
    })
  })

  it('is not repaired, and its hint leads to a repair that works', async () => {
    const path = saved({ 'seg.log': LOG.subarray(0, 9000) })
    const before = dirState(dirname(path))
    expect((await run('recover --yes', path)).exitStatus).not.toBe(0)
    const { stdout } = await run('verify', path)
    expect(dirState(dirname(path))).toEqual(before)
    const [, dir = '', file = ''] = /"kafkats recover (\S+)".* as (\S+)/.exec(stdout) ?? []
    cpSync(path, join(dirname(path), file))
    expect((await run('recover --yes', join(dirname(path), dir))).exitStatus).toBe(0)
  })
})

describe('a renamed index', () => {
  const line = 'dump-index --type=offset --format=ndjson'

  it.each([
    { 'seg.index': INDEX, 'seg.log': LOG },
    { '1.index': INDEX, '1.log': LOG },
    { 'seg.idx': INDEX, 'seg.log.gz': gzipSync(LOG) },
    { 'copy.index': INDEX, [logFileName(20n)]: LOG, [logFileName(0n)]: COMPACTED },
    { '00000000000000000020.index.bak': INDEX, [logFileName(20n)]: LOG },
  ])('has absolute offsets beside its log (%#)', async (files) => {
    expect(outcomeOf(await run(`${line} --check`, saved(files)))).toEqual(
      outcomeOf(await run(`${line} --check`, `${PAYMENTS}.index`)),
    )
  })

  it('keeps the offset in its name beside the log of another segment', async () => {
    const other = readFileSync(join(BROKER, 'payments-0', logFileName(0n)))
    const { stdout } = await run(line, saved({ '20.index': INDEX, '20.log': other }))
    expect(stdout).toContain('"entry":0,"offset":29,')
  })

  it('has them also if compaction has removed the first batches', async () => {
    const index = Buffer.from(INDEX)
    for (let at = 0; at < index.length; at += 8) index.writeInt32BE(index.readInt32BE(at) + 15, at)
    const result = await run(line, saved({ 'seg.index': index, 'seg.log': LOG }))
    expect(result.stderr).toContain('base offset 5 from seg.log')
    expect(outcomeOf(result)).toEqual(outcomeOf(await run(line, `${PAYMENTS}.index`)))
  })

  it('says that its offsets are relative without it, and proves no loss', async () => {
    const path = saved({ 'seg.index': INDEX })
    const { stdout, stderr, exitStatus } = await run(line, path)
    expect(stdout).toContain('"entry":0,"offset":9,')
    expect(stderr).toContain('offsets are relative')
    expect(exitStatus).toBe(0)
    expect((await run('verify', path)).exitStatus).toBe(1)
  })
})

test.each(
  [
    ...['index', 'timeindex', 'txnindex', 'snapshot'].map((suffix) => `${PAYMENTS}.${suffix}`),
    ...[
      'payments-0/leader-epoch-checkpoint',
      'payments-0/partition.metadata',
      'meta.properties',
      'recovery-point-offset-checkpoint',
    ].map((name) => join(BROKER, name)),
    SNAPSHOT,
  ].map((path) => [basename(path), path]),
)('%s is known without any name', async (_, path) => {
  const { fileKind, entries } = (await info(path)).facts
  const { facts } = await info(saved({ attachment: readFileSync(path) }))
  expect([facts['fileKind'], facts['entries'], facts['baseOffset']]).toEqual([
    fileKind,
    entries,
    undefined,
  ])
})

test('a snapshot of the metadata is read and verified in any form', async () => {
  const bytes = readFileSync(SNAPSHOT)
  const expected = JSON.parse((await run('metadata --json', SNAPSHOT)).stdout) as object
  expect(JSON.parse((await run('metadata --json', gzipSync(bytes))).stdout)).toEqual({
    ...expected,
    endOffset: -1,
    epoch: -1,
  })
  for (const name of [basename(SNAPSHOT), 'attachment']) {
    expect((await run('verify', saved({ [name]: bytes }))).exitStatus).toBe(0)
    expect((await run('verify', saved({ [name]: bytes.subarray(0, 900) }))).exitStatus).toBe(3)
  }
})

const TEXT = '[2026-01-01 10:00:00,000] INFO Kafka Server started\n'

describe.each(['read', 'dump', 'dump-index', 'verify', 'info', 'stats', 'offsets'])(
  '%s',
  (line) => {
    it('says what a foreign file is', async () => {
      for (const [input, what] of [
        [saved({ 'server.log': TEXT }), 'server.log is not a segment: it is text'],
        [gzipSync(TEXT.repeat(10_000)), '/dev/stdin is not a segment: it is text'],
        [saved({ 'seg.log.zst': Buffer.from('28b52ffd0058', 'hex') }), 'zstd -dc'],
        [Buffer.from('89504e470d0a1a0a0000000d', 'hex'), 'is not a Kafka file'],
      ] as const) {
        const { stderr, exitStatus } = await run(line, input)
        expect(stderr).toContain(what)
        expect(exitStatus).toBe(1)
      }
    })

    it('exits with 3 for a stream that was cut', async () => {
      for (const size of [8, 12, 24, 70, 80, 9000]) {
        const { output, exitStatus } = await run(line, LOG.subarray(0, size))
        expect(output).toContain(`was cut inside a batch, after ${size} bytes`)
        expect(exitStatus).toBe(3)
      }
      const { output, exitStatus } = await run(line, gzipSync(LOG).subarray(0, -4))
      expect(output).toContain('unexpected end of file')
      expect(exitStatus).toBe(3)
    })
  },
)

test('the records before a cut are delivered', async () => {
  expect(
    (await run('read --count --isolation=read_uncommitted', LOG.subarray(0, 9000))).stdout,
  ).toBe('76\n')
})

test('dump continues after a text among its files', async () => {
  const { stdout, exitStatus } = await run('dump', saved({ 'server.log': TEXT }), `${PAYMENTS}.log`)
  expect(stdout).toContain('20..20')
  expect(exitStatus).toBe(1)
})

test.each([
  ['verify', ['keyed-0'], 512],
  [
    'verify --topic=payments',
    ['meta.properties', 'keyed-0/partition.metadata', 'payments-0'],
    2048,
  ],
])(
  '%s names the cut of an archive that ends before what it looks for',
  async (line, names, size) => {
    const tar = Buffer.concat([...createSync({ cwd: BROKER }, names)])
    const { stderr, exitStatus } = await run(line, tar.subarray(0, size))
    expect(stderr).toContain('/dev/stdin is truncated')
    expect(exitStatus).toBe(3)
  },
)

test.each([
  ['index', 101],
  ['timeindex', 50],
  ['txnindex', 110],
])('a piped .%s that ends inside an entry is a damaged index', async (suffix, size) => {
  const bytes = readFileSync(`${PAYMENTS}.${suffix}`).subarray(0, size)
  const line = 'dump-index --format=ndjson'
  const piped = await run(line, bytes)
  expect(piped.stdout).toContain('"entry":2,')
  expect(piped.exitStatus).toBe(3)
})

test('a gzipped file of which nothing can be decompressed is not called empty', async () => {
  const { stderr, exitStatus } = await run('read', gzipSync(LOG).subarray(0, 12))
  expect(stderr).not.toContain('is empty')
  expect(exitStatus).toBe(3)
})

test('a terminal is not waited for', async () => {
  const { stderr } = await runCommand(await commandNamed('read'), ['-'], { terminal: true })
  expect(stderr).toContain('standard input is a terminal')
})

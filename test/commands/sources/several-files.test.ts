import { spawnSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { createSync } from 'tar'
import { describe, expect, it, test } from 'vitest'
import { BatchBuilder, buildEndTransactionMarker } from '../../../src/records/batch-builder.ts'
import { openSource } from '../../../src/sources/mount/open-source.ts'
import { walkToEnd } from '../../../src/sources/operation.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { commandNamed } from '../../support/readers.ts'
import { zipOf } from '../../support/remote/made-zip.ts'
import { newTarget } from '../../support/restore.ts'
import { type CommandRun, runCommand } from '../../support/run-command.ts'
import { isTaken, skipUnlessTaken } from '../../support/part.ts'
import { needLinux } from '../../support/linux.ts'
import { BIN } from '../../support/run-bin.ts'

const BROKER = join(FIXTURES, 'broker-4.1.0')
const FIRST = logFileName(0n)
const ALL = '--isolation=read_uncommitted'
const COMMITTED = 'read --isolation=read_committed --template=%o\\n'

type Files = readonly { readonly name: string; readonly bytes: Buffer }[]

/** Runs a command on paths, or on bytes in standard input. Its stderr comes as one line. */
async function run(line: string, input: readonly string[] | Buffer): Promise<CommandRun> {
  const [name = '', ...flags] = line.split(' ')
  const [paths, options] = Buffer.isBuffer(input) ? [['-'], { stdin: input }] : [input, {}]
  const result = await runCommand(await commandNamed(name), [...paths, ...flags], options)
  // The directories in which files are mounted are never shown.
  expect(result.output).not.toMatch(/joined!|(log|gz)![/\\]/)
  return { ...result, stderr: result.stderr.replaceAll(/\s+/g, ' ') }
}

async function printed(line: string, input: readonly string[] | Buffer): Promise<string> {
  const { stdout, stderr, exitStatus } = await run(line, input)
  expect(exitStatus, `${line}: ${stderr}`).toBe(0)
  return stdout
}

function filesOf(partition: string, suffix = '.log'): Files {
  return readdirSync(join(BROKER, partition))
    .filter((name) => name.endsWith(suffix))
    .sort()
    .map((name) => ({ name, bytes: readFileSync(join(BROKER, partition, name)) }))
}

function saved(files: Files, directory = 'ticket'): string[] {
  const dir = join(temporaryDir(), directory)
  mkdirSync(dir, { recursive: true })
  for (const { name, bytes } of files) writeFileSync(join(dir, name), bytes)
  return files.map(({ name }) => join(dir, name))
}

const dirOf = ([first = '']: readonly string[]): string[] => [dirname(first)]
const gzipped = (files: Files): Files =>
  files.map(({ name, bytes }) => ({ name: `${name}.gz`, bytes: gzipSync(bytes) }))
/** The order of these names is not that of the offsets. */
const renamed = (files: Files): Files =>
  files.map(({ bytes }, at) => ({ name: `part-${files.length - at}.log`, bytes }))

function tarOf(files: Files): string[] {
  const [cwd = ''] = dirOf(dirOf(saved(files)))
  const file = join(cwd, 'ticket.tgz')
  createSync({ cwd, file, gzip: true }, ['ticket'])
  return [file]
}

const README = { name: 'server.log', bytes: Buffer.from('INFO started\n') }
const FORMS: Readonly<Record<string, (files: Files) => string[]>> = {
  named: saved,
  gzipped: (files) => saved(gzipped(files)),
  renamed: (files) => saved(renamed(files)),
  'partly gzipped': (files) => saved([...gzipped(files.slice(0, -1)), ...files.slice(-1)]),
  'gzipped in a directory': (files) => dirOf(saved([...gzipped(files), README])),
  'renamed in a directory': (files) => dirOf(saved(renamed(files))),
  'gzipped in a tar archive': (files) => tarOf(gzipped(files)),
  'renamed in a zip archive': (files) =>
    saved([{ name: 'ticket.zip', bytes: zipOf(renamed(files), 'deflated') }]),
}

const PAYMENTS = filesOf('payments-0')
/** They begin at 0, 20, 172, 174 and 326. Transactions are open at the end of each. */
const FIVE = PAYMENTS.slice(0, 5)

describe.each([
  ['payments-0', 500],
  ['compacted-0', 2900],
])('the segments of %s', (partition, offset) => {
  // The later segments of payments-0 repeat what its first twelve have.
  const files = filesOf(partition).slice(0, process.env['EXHAUSTIVE'] === '1' ? undefined : 12)
  const template = '--template=%o,%k,%s\\n'
  async function outcomeOf(paths: readonly string[]): Promise<unknown> {
    const copy = join(temporaryDir(), partition)
    // One segment spares the copy most of its syncs.
    await printed('copy --config=segment.ms=9000000000000', [...paths, copy])
    const transactions = [JSON.parse(await printed('transactions --json', paths)) as object].flat()
    const { ok, records } = JSON.parse(await printed('verify --json', paths)) as Record<
      string,
      unknown
    >
    return {
      committed: await printed(`${COMMITTED} --offset=${offset}`, paths),
      latest: await printed(`read --latest-per-key ${template}`, paths),
      exported: (await printed('export --isolation=read_committed', paths)).match(/"offset":.*/g),
      copied: await printed(`read --isolation=read_committed ${template}`, [copy]),
      transactions: transactions.map((each) => ({ ...each, partition })),
      verdict: { ok, records },
    }
  }
  let expected: unknown

  test.each(Object.entries(FORMS))('are that partition if they are %s', async (_, form) => {
    skipUnlessTaken(2)
    expected ??= await outcomeOf(dirOf(saved(files)))
    expect(await outcomeOf(form(files))).toEqual(expected)
  })
})

// The seed chooses half of the forms.
describe.each(Object.entries(FORMS).filter((_, at) => isTaken(at, 2)))(
  'segments that are %s',
  (_, form) => {
    it('commit no transaction across a gap, and lose nothing in it', async () => {
      const paths = form(FIVE.toSpliced(2, 1))
      const all = (await printed(COMMITTED, dirOf(saved(FIVE)))).split('\n')
      const decided = all.filter((each) => Number(each) < 154 || Number(each) > 173)
      const { stdout, stderr, exitStatus } = await run(COMMITTED, paths)
      expect([stdout.split('\n'), exitStatus]).toEqual([decided, 0])
      expect(stderr).toContain('offsets 154 to 171 are in doubt')
      const copy = join(temporaryDir(), 'payments-0')
      const refused = await run('copy', [...paths, copy])
      expect([refused.exitStatus, existsSync(copy)]).toEqual([2, false])
      expect(refused.stderr).toMatch(/offset 154 .* is undecided.* --skip-damaged/)
      await printed('copy --skip-damaged', [...paths, copy])
      expect(await printed(COMMITTED, [copy])).toBe(stdout)
      await printed('verify', paths)
    })

    it('are damaged if one before the last is cut', async () => {
      const paths = form(
        FIVE.map((it, at) => (at === 1 ? { ...it, bytes: it.bytes.subarray(0, 9000) } : it)),
      )
      expect((await run('verify', paths)).exitStatus).toBe(3)
      const { stdout, stderr, exitStatus } = await run(
        `read --latest-per-key --count ${ALL}`,
        paths,
      )
      expect([stdout, stderr.match(/Error:/g)?.length, exitStatus]).toEqual(['0\n', 1, 3])
      const skipping = await run('read --latest-per-key --skip-damaged --template=%o\\n', paths)
      expect(skipping.stdout).toMatch(/^3\d\d$/m)
      expect(skipping.exitStatus).toBe(3)
    })
  },
)

const producer = { producerId: 1n, producerEpoch: 0 }
const record = (baseOffset: bigint, isTransactional = false): Buffer => {
  const sender = isTransactional && { ...producer, baseSequence: Number(baseOffset) }
  const builder = new BatchBuilder({ baseOffset, isTransactional, ...sender })
  builder.append(1n, { key: Buffer.from(`${baseOffset}`), value: Buffer.from('v') })
  return builder.build() ?? Buffer.alloc(0)
}
const commitAt = (baseOffset: bigint, producerEpoch = 0): Buffer =>
  buildEndTransactionMarker(
    { type: 'COMMIT', coordinatorEpoch: 0 },
    { ...producer, producerEpoch, timestamp: 1n, baseOffset },
  )
/** Such a directory is read as it is, and its files are not joined. */
const copied = (files: Files): string[] => dirOf(saved(files, 'payments-0'))

describe('a directory of copied segments with a gap', () => {
  const withGap = (...later: Buffer[]): Files => [
    { name: FIRST, bytes: Buffer.concat([record(0n), record(1n, true)]) },
    { name: logFileName(10n), bytes: Buffer.concat(later) },
  ]

  it.each([
    ['the next marker of its producer is a commit', [record(10n, true), commitAt(11n)], '0 10 '],
    ['it has ended there, and no abort is in sight', [record(10n), commitAt(11n, 2)], '0 10 '],
  ])('does not commit a transaction because %s', async (_, later, expected) => {
    const paths = copied(withGap(...later))
    const { stdout, stderr } = await run(COMMITTED, paths)
    expect(stdout.replaceAll('\n', ' ')).toBe(expected)
    expect(stderr).toMatch(/offset 1 is in doubt.* counts as aborted/)
    expect((await run('transactions', paths)).stderr).toContain('counts as aborted')
    const copy = join(temporaryDir(), 'payments-0')
    const refused = await run('copy', [...paths, copy])
    expect([refused.exitStatus, existsSync(copy)]).toEqual([2, false])
    expect(refused.stderr).toMatch(/offset 1 .* is undecided.* --skip-damaged/)
    await printed('copy --skip-damaged', [...paths, copy])
    expect(await printed('read --template=%o\\n', [copy])).toBe(stdout)
  })

  it('is restored only with --skip-damaged, and without the undecided records', async () => {
    const [paths, target] = [copied(withGap(record(10n, true), commitAt(11n))), await newTarget()]
    const refused = await target.restore(...paths)
    expect([refused.exitStatus, refused.stderr]).toEqual([2, expect.stringContaining('undecided')])
    expect(target.broker.services.metadata.image.topics.size).toBe(0)
    expect((await target.restore(...paths, '--skip-damaged')).exitStatus).toBe(0)
    expect(target.broker.logs.logs.get('payments-0')?.log.logEndOffset).toBe(2n)
  })

  it('commits a transaction if the epoch of a marker proves that it is its own', async () => {
    const paths = copied(withGap(record(10n, true), commitAt(11n, 1)))
    expect(await printed(COMMITTED, paths)).toBe('0\n1\n10\n')
    await printed('copy', [...paths, temporaryDir()])
  })

  it('lets a transaction continue if the files of a writer show that the log is whole', async () => {
    const epochs = { name: 'leader-epoch-checkpoint', bytes: Buffer.from('0\n1\n0 0\n') }
    const paths = copied([...withGap(record(10n, true), commitAt(11n)), epochs])
    expect(await printed(COMMITTED, paths)).toBe('0\n1\n10\n')
    await printed('copy', [...paths, temporaryDir()])
  })
})

describe.each(['named', 'gzipped', 'renamed in a directory', 'copied'])(
  'a compacted log, %s,',
  (form) => {
    it.each([
      ['commits no transaction across a gap that the cleaner has not reached', 4n, '0 2 3 10 ', 2],
      ['keeps a transaction at a gap if the cleaner has kept it', 5n, '0 2 3 5 10 ', 0],
    ])('%s', async (_, offset, expected, status) => {
      const paths = (FORMS[form] ?? copied)([
        { name: FIRST, bytes: Buffer.concat([record(0n), record(2n)]) },
        { name: logFileName(3n), bytes: Buffer.concat([record(3n), record(offset, true)]) },
        { name: logFileName(10n), bytes: Buffer.concat([record(10n, true), commitAt(11n)]) },
      ])
      const copy = join(temporaryDir(), 'payments-0')
      expect((await run('copy', [...paths, copy])).exitStatus).toBe(status)
      if (status !== 0) await printed('copy --skip-damaged', [...paths, copy])
      for (const input of [paths, [copy]])
        expect((await printed(COMMITTED, input)).replaceAll('\n', ' ')).toBe(expected)
    })
  },
)

it('counts the copied segments of a compacted log whose cleaner has kept a transaction', async () => {
  const paths = copied([
    { name: FIRST, bytes: Buffer.concat([record(0n), record(2n, true)]) },
    { name: logFileName(10n), bytes: Buffer.concat([record(10n, true), commitAt(11n)]) },
  ])
  expect(await printed('read --count', paths)).toBe('3\n')
})

describe('named segments', () => {
  it('keep their order, their names and their limits', async () => {
    const paths = saved(gzipped(FIVE.slice(0, 2))).toReversed()
    const [first, second] = gzipped(FIVE).map(({ name }) => name)
    expect(await printed('read -n1 --template=%t:%o,', paths)).toBe(`${second}:22,${first}:0,`)
    expect(await printed('read --last=1 --template=%o,', paths)).toBe('171,19,')
    const latest = `read --latest-per-key --count ${ALL}`
    expect(await printed(latest, paths)).toBe(await printed(latest, paths.toReversed()))
  })

  it('say when it is a guess that they belong together', async () => {
    expect((await run('read', saved(gzipped(FIVE)))).stderr).toContain('5 files in')
    expect(
      (await run(`read --topic=payments ${ALL}`, saved(gzipped(FIVE), 'payments-0'))).stderr,
    ).toBe('')
  })

  it('refuse an offset outside all of them, and note a gap that matters', async () => {
    const paths = [20n, 174n].map((base) => join(BROKER, 'payments-0', logFileName(base)))
    for (const offset of [19, 327])
      expect((await run(`read --offset=${offset}`, paths)).stderr).toContain(
        'begins at 20 and ends at 326',
      )
    expect((await run('read --offset=172', paths)).stderr).toContain('gap at offset 172')
    expect((await run('read --latest-per-key', paths)).stderr).toContain(
      'gap at offsets 172 to 173',
    )
    expect((await run(COMMITTED, paths)).stderr).toBe('')
    await printed('copy', [...paths, temporaryDir()])
  })

  it('stay apart if they overlap', async () => {
    const paths = saved(renamed([...filesOf('keyed-0'), ...filesOf('keyed-0')]))
    const line = 'read --latest-per-key --template=%o,'
    const { stdout, stderr } = await run(line, paths)
    expect(stdout).toBe((await printed(line, paths.slice(1))).repeat(2))
    expect(stderr).toContain('overlap, so each')
    expect((await run(line, dirOf(paths))).stderr).toContain('is not one partition')
  })

  it('are one log after a broker has deleted them', async () => {
    const dir = copyFixture('broker-4.1.0/payments-0')
    for (const { name } of FIVE) renameSync(join(dir, name), join(dir, `${name}.deleted`))
    const paths = FIVE.map(({ name }) => join(dir, `${name}.deleted`))
    const copy = join(temporaryDir(), 'payments-0')
    await printed('copy', [...paths, copy])
    const line = `${COMMITTED} --latest-per-key --until-offset=300`
    const expected = await printed(line, dirOf(saved(FIVE)))
    expect([await printed(line, paths), await printed(line, [copy])]).toEqual([expected, expected])
  })

  it('are produced to a topic, streamed and summed up as one log', async () => {
    const paths = saved(gzipped(FIVE))
    const [dir, logDir] = [dirOf(paths), temporaryDir()]
    expect((await run('copy --topic=new --partitions=1', [...paths, logDir])).exitStatus).toBe(2)
    await printed('copy --topic=new --partitions=1', [...saved(gzipped(PAYMENTS)), logDir])
    expect(await printed('read --count', [logDir])).toBe('1711\n')
    expect(await printed('stream --to=-', paths)).toBe(await printed('stream --to=-', dir))
    expect(JSON.parse(await printed('offsets --json', paths))).toMatchObject(
      [20, 172, 174, 307, 326].map((lastStableOffset) => ({ lastStableOffset })),
    )
  })

  it('give a resumed export each record once', async () => {
    const [paths, file] = [saved(FIVE, 'payments-0'), join(temporaryDir(), 'out.ndjson')]
    await printed(`export --until-offset=200 ${ALL}`, [...paths, '-o', file])
    await printed(`export --resume ${ALL}`, [...paths, '-o', file])
    expect(readFileSync(file, 'utf8')).toBe(await printed(`export ${ALL}`, paths))
  })
})

describe('a directory of gzipped files', () => {
  it('has its indexes and checkpoints, and keeps its name in every command', async () => {
    const dir = dirOf(saved(gzipped(filesOf('keyed-0', '')), 'all/keyed-0'))
    for (const line of [
      'info',
      'verify --fail-on=warning',
      'dump',
      'dump-index',
      'segments',
      'report -o -',
    ])
      for (const paths of [dir, dirOf(dir)]) await printed(line, paths)
  })

  it('gets no output in place of its files, or under the name of a segment', async () => {
    const files = gzipped([...FIVE, ...filesOf('payments-0', 'checkpoint')])
    // With a wrong checksum, the contents do not tell that this is a segment.
    for (const { bytes } of files.slice(0, 1)) bytes.writeInt32LE(0, bytes.length - 8)
    const [dir = ''] = dirOf(saved(files))
    const line = `export --format=ndjson --force --skip-damaged ${ALL}`
    const next = logFileName(900n)
    for (const name of [`${FIRST}.gz`, 'leader-epoch-checkpoint.gz', next, `${next}.gz`])
      expect((await run(line, [dir, '-o', join(dir, name)])).stderr).toContain('cannot write')
    await run(line, [dir, '-o', join(dir, 'out.ndjson.gz')])
    expect(readdirSync(dir)).toHaveLength(files.length + 1)
    for (const { name, bytes } of files) expect(readFileSync(join(dir, name))).toEqual(bytes)
  })

  it('is read by its names if it has an ordinary segment', async () => {
    const dir = dirOf(saved([...FIVE.slice(0, 1), ...gzipped(FIVE.slice(1))]))
    expect((await run(`read --count ${ALL}`, dir)).exitStatus).toBe(2)
    const { stdout, stderr } = await run(`read --count --skip-damaged ${ALL}`, dir)
    expect(stdout).toBe('20\n')
    expect(stderr).toMatch(/^Note: .*0020\.log\.gz, .* look like logs, but are left out/)
  })

  it('is not read without a segment that cannot be unpacked', async () => {
    const packed = { name: `${logFileName(328n)}.zst`, bytes: Buffer.from('28b52ffd0058', 'hex') }
    const { stderr, exitStatus } = await run('read', dirOf(saved([...gzipped(FIVE), packed])))
    expect(stderr).toContain('zstd -dc')
    expect(exitStatus).toBe(1)
  })
})

test.each(['verify', 'read', 'dump', 'dump-index'])('%s takes no zeros for a log', async (line) => {
  for (const bytes of [Buffer.alloc(12), gzipSync(Buffer.alloc(10_240))]) {
    const { stderr, exitStatus } = await run(line, bytes)
    expect(stderr).toContain('holds only zeros')
    expect(exitStatus).toBe(1)
  }
})

describe('a note names', () => {
  const path = join(BROKER, 'orders-none-0', FIRST)
  const log = readFileSync(path)

  it.each(['verify', 'read', 'dump'])('a terminal as the cause in %s', async (line) => {
    const changed = (bytes: Buffer): Buffer =>
      Buffer.from(bytes.toString('latin1').replaceAll('\n', '\r\n'), 'latin1')
    const archive = changed(readFileSync(tarOf([{ name: FIRST, bytes: log }])[0] ?? ''))
    for (const input of [
      changed(log),
      archive,
      saved([{ name: FIRST, bytes: changed(log) }]),
      saved([{ name: 'a.tgz', bytes: archive }]),
    ])
      expect((await run(line, input)).stderr.match(/through a terminal/g)).toHaveLength(1)
    expect((await run(line, log.subarray(0, 9000))).stderr).not.toContain('terminal')
  })

  it('--max-bytes only if that hides a part of the range', async () => {
    const noteFor = async (range: string): Promise<string> =>
      (await run(`dump --max-bytes=8KiB ${range}`, [path])).stderr
    expect(await noteFor('--offset=300')).toContain('beyond --max-bytes')
    expect(await noteFor('--offset=99999')).toContain('no batch is in this range')
    expect(await noteFor('--until-offset=1')).toBe('')
  })

  it('--input batches for a segment that is appended as lines', async () => {
    for (const file of [path, ...saved(gzipped(filesOf('keyed-0')))]) {
      const { stderr } = await run('append', [join(temporaryDir(), 'orders-0'), file])
      expect(stderr).toContain('--input batches')
    }
  })

  it.each([
    ['__consumer_offsets-0', 'offsets'],
    ['__transaction_state-0', 'transactions'],
    ['__cluster_metadata-0', 'metadata'],
    ['keyed-0', undefined],
  ])('the decoder of a piped %s', async (partition, decoder) => {
    const { stderr } = await run('read -n1', readFileSync(join(BROKER, partition, FIRST)))
    expect(/--decoder (\S+)/.exec(stderr)?.[1]).toBe(decoder)
  })
})

test('metadata reads the segments from offset 0 on, and no others', async () => {
  const path = join(BROKER, '__cluster_metadata-0', FIRST)
  const bytes = readFileSync(path)
  const cut = 12 + bytes.readInt32BE(8)
  const parts = saved([
    { name: 'a.log', bytes: bytes.subarray(0, cut) },
    { name: 'b.log', bytes: bytes.subarray(cut) },
  ])
  const stateOf = async (input: readonly string[] | Buffer): Promise<object> => ({
    ...(JSON.parse(await printed('metadata --json --topic=payments', input)) as object),
    clusterId: null,
    copies: [],
  })
  const expected = await stateOf([BROKER])
  for (const input of [[path], gzipSync(bytes), parts, dirOf(parts)])
    expect(await stateOf(input)).toEqual(expected)
  for (const input of [parts.slice(1), [join(BROKER, 'keyed-0', FIRST)]])
    expect((await run('metadata', input)).exitStatus).toBe(2)
})

test('copy does not keep the files of all its segments open', () => {
  needLinux()
  const paths = [...saved(gzipped(PAYMENTS)), temporaryDir()]
  const script = 'ulimit -n 100 && exec "$@"'
  const args = ['-c', script, 'sh', process.execPath, BIN, 'copy', ...paths]
  expect(spawnSync('sh', args, { encoding: 'utf8' })).toMatchObject({ status: 0 })
})

test('the event loop turns for each small gzipped segment, so that its decompressor is released', async () => {
  const paths = saved(gzipped(PAYMENTS))
  const open = async (): Promise<void> =>
    (await openSource(paths, { runWalk: (walk) => walkToEnd(walk) })).close()
  // The first opening loads modules, which takes turns too.
  await open()
  let turns = 0
  const count = (): void => {
    turns++
    immediate = setImmediate(count)
  }
  let immediate = setImmediate(count)
  await open()
  clearImmediate(immediate)
  expect(turns).toBeGreaterThanOrEqual(paths.length)
})

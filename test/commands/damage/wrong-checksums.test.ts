// Every command that prints or copies records, on every kind of source with a wrong checksum.
// A run takes a sample of the combinations, or all with EXHAUSTIVE=1.
import { execFileSync } from 'node:child_process'
import { cpSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { openLog } from '../../../src/index.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { CRC_POSITION } from '../../../src/records/layout.ts'
import { startBroker } from '../../../src/server/index.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { commandClasses } from '../../support/command-classes.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { smallLogDir } from '../../support/dirs/small-log-dir.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import {
  flip,
  logsOf,
  nth,
  removeSegment,
  storedBatches,
} from '../../support/dirs/written-replicas.ts'
import { isTaken } from '../../support/part.ts'
import { zipEntriesOf, zipOf } from '../../support/remote/made-zip.ts'
import { startS3Server } from '../../support/remote/s3-server.ts'
import { TieredSet } from '../../support/remote/tiered-fixtures.ts'
import { newTarget } from '../../support/restore.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const COMMANDS = await commandClasses()
const INTACT = smallLogDir()
const top = temporaryDir()
const { endpoint } = await startS3Server(top)

/** It takes the place of the value of one record. Only the checksum reveals that. */
const ALTERED = 'q!z'

/** The offset of that record. Readers have faster ways for batches after the first. */
const PLACES = {
  'a middle batch': 25,
  'the first of a segment': 21,
  'a transaction': 33,
  'the last batch': 77,
}

interface Source {
  /** They name one partition. */
  readonly words: string
  readonly stdin?: Buffer
}

function once<T>(make: () => T): () => T {
  let made: T | undefined
  return () => (made ??= make())
}

/** Each kind of source, made on first use. */
function sourcesWith(offset: number) {
  const name = `data-${offset}`
  const [logDir, dir] = [join(top, name), join(top, name, 'payments-0')]
  cpSync(INTACT, logDir, { recursive: true })
  const { path } =
    storedBatches(dir).findLast((batch) => batch.offset <= offset) ?? expect.unreachable()
  const segment = readFileSync(path)
  segment.write(ALTERED, segment.indexOf(`v${offset}\0`))
  writeFileSync(path, segment)
  const kinds: Record<string, () => Source | Promise<Source>> = {
    disk: () => ({ words: `'${dir}'` }),
    segment: () => ({ words: `'${path}'` }),
    stream: () => ({ words: '-', stdin: segment }),
    gzip: () => ({ words: '-', stdin: gzipSync(segment) }),
    tar: once(() => {
      execFileSync('tar', ['-czf', `${name}.tar.gz`, name], { cwd: top })
      return { words: `'${logDir}.tar.gz/payments-0'` }
    }),
    zip: once(() => {
      writeFileSync(`${logDir}.zip`, zipOf(zipEntriesOf(logDir), 'deflated'))
      return { words: `'${logDir}.zip/payments-0'` }
    }),
    bucket: () => ({ words: `s3://${name}/payments-0 --s3-endpoint=${endpoint}` }),
    tiered,
    cluster: once(async () => {
      const broker = await startBroker({ dir: logDir, port: 0, readOnly: true })
      atEndOfFile(() => broker.close())
      return { words: `--bootstrap-server=127.0.0.1:${broker.address.port} --topic=payments` }
    }),
  }
  return { dir, path, kinds }
}

/** Kafka wrote this one. The stored checksum of a batch in its bucket is wrong. */
const tiered = once((): Source => {
  const set = new TieredSet('local-tiered-storage')
  const object = set.object('orders', 0, '.log')
  const bytes = readFileSync(object)
  const at = (nth([...batchesIn(bytes)], 1).place.position ?? 0) + CRC_POSITION
  bytes.writeUInt8(bytes.readUInt8(at) ^ 1, at)
  writeFileSync(object, bytes)
  return { words: `'${set.path('broker-1/orders-0')}' --remote '${set.bucket}'` }
})

const NAMED = 'disk segment tar zip bucket tiered'
const FILES = `${NAMED} stream gzip`
const ALL = `${FILES} cluster`
const DIRECTORIES = 'disk tar zip bucket tiered'

/**
 * A command line, the kinds of source that it takes, and its exit status if that is not 3. `%`
 * stands for the source, `@` for an empty directory and `TARGET` for an empty cluster.
 */
const LINES: readonly (readonly [line: string, kinds: string, status?: number])[] = [
  ['read %', ALL],
  ['read % --json', ALL],
  ['read % --template=%s', ALL],
  ['read % --count', ALL],
  ['read % --isolation=read_committed', ALL],
  ['read % --last=1000', ALL],
  ['read % --latest-per-key', ALL],
  ['read % --value-regex=.', ALL],
  ['read % --merge=time', ALL],
  ['read % --skip-damaged', ALL],
  ['export %', ALL],
  ['export % --output=@/out.csv', ALL],
  ['export % --output=@/out.parquet --compression=none', ALL],
  ['export % --skip-damaged', ALL],
  ['dump %', FILES],
  ['dump % --format=kafka', FILES],
  ['copy % @/copy', FILES],
  ['copy % @/copy --compression=gzip', FILES],
  ['copy % @/copy --skip-damaged', FILES],
  ['copy % @/copy --topic=t --partitions=2', FILES],
  ['copy % TARGET --topic=t', FILES],
  // An append counts the damage as input that it refuses.
  ['append @/t-0 % --input=batches --as=follower', 'segment stream', 1],
  ['restore % TARGET', NAMED],
  ['mirror @/mirror % --once --keep=0', 'cluster'],
  ['report % --html=@/report.html --samples=100', DIRECTORIES],
  ['diff OTHER %', 'disk tar zip bucket'],
  ['stats %', FILES],
  ['verify %', FILES],
]

/** The manual says that these pass damage on. Their copies must keep the wrong checksum. */
const PASSING: readonly (readonly [line: string, kinds: string])[] = [
  ['adopt % --into=@/copy --accept-loss', DIRECTORIES],
  ['redact % --output=@/copy', FILES],
  ['stream % --to=-', FILES],
]

/** These rewrite a log, and must give no altered record a valid checksum. */
const REWRITING = [
  'compact % --config=cleanup.policy=compact --yes --no-backup',
  'erase % --offset=24 --yes --no-backup',
  'truncate % --to-offset=27 --yes --no-backup',
]

/** These print the records of an internal topic. */
const INTERNAL = [
  ['groups %', '__consumer_offsets-0'],
  ['transactions %', '__transaction_state-0'],
  ['metadata %', '__cluster_metadata-0'],
] as const

/** The commands that are in none of these lists, and why. */
const WITHOUT_CASE: Record<string, string> = {
  'It has a test of its own below.': 'recover',
  'It is the cluster of these tests. As in Kafka, its consumers check the checksums.': 'serve',
  'It prints no record, and copies none.':
    'dump-index epochs info offsets producers reindex retain segments topics',
  'It reads no log.':
    'assign completion:bash completion:fish completion:powershell completion:zsh ' +
    'help import partition-of version',
  'It only measures.': 'bench bench:open bench:read bench:stream bench:verify bench:write',
}

it('every command has a case, or a reason to have none', () => {
  const lines = [...[...LINES, ...PASSING, ...INTERNAL].map(([line]) => line), ...REWRITING]
  const tested = new Set(lines.map((line) => line.split(' ')[0]))
  const excepted = Object.values(WITHOUT_CASE).flatMap((ids) => ids.split(' '))
  expect([...tested, ...excepted].sort()).toEqual([...COMMANDS.keys()].sort())
})

async function run(line: string, { words, stdin }: Source, out = '') {
  const target = line.includes('TARGET') ? await newTarget({ topics: { t: {} } }) : undefined
  const whole = line
    .replace('TARGET', target?.flags.join(' ') ?? '')
    .replace('OTHER', `'${join(INTACT, 'payments-0')}'`)
    .replace(/%(?= |$)/, words)
  const [id = '', ...argv] = shellWords(whole).map((word) => word.replace('@', out))
  return runCommand(COMMANDS.get(id) ?? expect.unreachable(), argv, { ...(stdin && { stdin }) })
}

const at = (path: string): Source => ({ words: `'${path}'` })

function partitionIn(logDir: string): string {
  return join(
    logDir,
    readdirSync(logDir).find((name) => /^(payments|orders|stdin)/.test(name)) ?? '',
  )
}

function contentsOf(dir: string): string {
  const paths = readdirSync(dir, { recursive: true, encoding: 'utf8' }).map((name) =>
    join(dir, name),
  )
  return paths.map((path) => (statSync(path).isFile() ? readFileSync(path, 'latin1') : '')).join()
}

let count = 0

/**
 * Every run takes the cases that differ in one way from `read` of a middle batch on a disk or a
 * cluster, and a sample of the others. A bucket is slow to open.
 */
function isInRun(place: string, kind: string, line: string): boolean {
  const traits = [
    place === 'a middle batch',
    kind === 'disk' || kind === 'cluster',
    line === 'read %',
  ]
  return traits.filter(Boolean).length >= 2 || isTaken(count++, kind === 'bucket' ? 41 : 7)
}

function casesOf(place: string, lines: typeof LINES) {
  return lines.flatMap(([line, kinds, status = 3]) =>
    kinds
      .split(' ')
      .filter((kind) => isInRun(place, kind, line))
      .map((kind) => [kind, line, status] as const),
  )
}

describe.each(Object.entries(PLACES))('%s', (place, offset) => {
  const { dir, path, kinds } = sourcesWith(offset)
  const sourceOf = (kind: string) => (kinds[kind] ?? expect.unreachable())()

  it.each(casesOf(place, LINES))('%s: %s', async (kind, line, status) => {
    const out = temporaryDir()
    const { exitStatus, output, stdout } = await run(line, await sourceOf(kind), out)
    expect(output).toMatch(/crc|checksum|is damaged|does not pass verification/)
    expect(exitStatus, output).toBe(status)
    expect(stdout + contentsOf(out)).not.toContain(ALTERED)
  })

  // `adopt` takes a wrong last batch for a torn one, and says that it has removed it.
  if (place !== 'the last batch') {
    it.each(casesOf(place, PASSING))('%s: %s', async (kind, line) => {
      const out = temporaryDir()
      const { exitStatus, output, stdoutBytes } = await run(line, await sourceOf(kind), out)
      expect(exitStatus, output).toBe(0)
      // `stream` hands the bytes to the kernel unread, and its receiver checks them.
      if (!line.startsWith('stream')) expect(output).toMatch(/is damaged in|1 damaged/)
      const copy = line.includes('@')
        ? at(partitionIn(join(out, 'copy')))
        : { words: '-', stdin: stdoutBytes }
      expect((await run('verify %', copy)).output).toContain('crc differs')
    })
  }

  it('the functions of the library', async () => {
    const error = { code: 'KAFKATS_CORRUPT_BATCH' }
    const all = async (records: AsyncIterable<{ value: unknown }>) => {
      for await (const { value } of records) expect(String(value)).not.toBe(ALTERED)
    }
    await expect(all(readRecords(dir))).rejects.toMatchObject(error)
    const output = join(temporaryDir(), 'out.ndjson')
    await expect(exportRecords(dir, { output })).rejects.toMatchObject(error)
    await using log = await openLog(dir, { readOnly: true })
    await expect(all(log.read())).rejects.toMatchObject(error)
    await expect(log.get(offset)).rejects.toMatchObject(error)
  })

  if (place !== 'a middle batch') return

  it("get of a log's writer, which goes through the index", async () => {
    await using log = await openLog(copyFixture(dir))
    await expect(log.get(offset)).rejects.toMatchObject({ code: 'KAFKATS_CORRUPT_BATCH' })
  })

  it.each(REWRITING)('%s', async (line) => {
    const copy = copyFixture(dir)
    await run(line, at(copy))
    const { output, stdout } = await run('read % --skip-damaged', at(copy))
    expect(stdout).not.toContain(ALTERED)
    expect(output).toContain(line.startsWith('truncate') ? 'v23' : 'crc differs')
  })

  it('recover --salvage leaves the batch out, and says so', async () => {
    const out = temporaryDir()
    expect((await run('recover % --salvage=@', at(dir), out)).output).toContain('crc differs')
    expect(contentsOf(out)).toContain('v28')
    expect(contentsOf(out)).not.toContain(ALTERED)
  })

  it('recover --from does not take the batch', async () => {
    const copy = copyFixture(dir)
    removeSegment(join(copy, basename(path)))
    const { exitStatus, output } = await run('recover @ --from % --no-backup', at(dir), copy)
    expect(output).toContain('24 to 27')
    expect(exitStatus).toBe(3)
    expect(contentsOf(copy)).not.toContain(ALTERED)
  })

  it('a mirror that copies a lost segment again', async () => {
    const out = temporaryDir()
    const intact = await served({ dir: INTACT, readOnly: true })
    const line = 'mirror @ % --once --keep=0'
    await run(line, { words: `--bootstrap-server=${intact.bootstrapServers.join()}` }, out)
    removeSegment(nth(logsOf(join(out, 'payments-0')), 1))
    const { exitStatus, output } = await run(line, await sourceOf('cluster'), out)
    expect(output).toContain('crc differs')
    expect(exitStatus).toBe(3)
    expect(contentsOf(out)).not.toContain(ALTERED)
  })
})

it.each(INTERNAL)('%s, with a wrong checksum in %s', async (line, name) => {
  const logDir = temporaryDir()
  const fixture = join(FIXTURES, 'broker-4.1.0')
  cpSync(fixture, logDir, { recursive: true, filter: (path) => !/\/[a-z][^/]*-\d$/.test(path) })
  flip(nth(storedBatches(join(logDir, name)), 2), CRC_POSITION)
  const { exitStatus, output } = await run(line, at(logDir))
  expect(output).toContain('crc differs')
  expect(exitStatus).toBe(3)
})

import {
  appendFileSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { hostname } from 'node:os'
import { basename, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import Dump from '../../../src/commands/dump.ts'
import Read from '../../../src/commands/read.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { Log } from '../../../src/storage/log/log.ts'
import { copyFixture, DAMAGES, FIXTURES, partitionFixture } from '../../support/fixtures.ts'
import { BIN, runBin } from '../../support/run-bin.ts'
import { runCommand, type CommandRun, shellWords } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { needLinux } from '../../support/linux.ts'

const { folder: KEYED } = partitionFixture('broker-4.1.0/keyed-0')
const { folder: PAYMENTS } = partitionFixture('broker-4.1.0/payments-0')
const { folder: TRIMMED } = partitionFixture('broker-4.1.0/trimmed-0')
const { folder: COMPACTED } = partitionFixture('broker-4.1.0/compacted-0')
const ALL = ['--isolation', 'read_uncommitted']
const SEGMENT = '00000000000000000000.log'

/** Runs `read` and prints offsets only. */
/** `onOffset` is called when an offset has been printed. */
async function offsets(
  argv: readonly string[],
  onOffset: Readonly<Record<string, () => void>> = {},
): Promise<{ offsets: bigint[]; run: CommandRun }> {
  const onStdout = (text: string): void => {
    for (const line of text.split('\n')) onOffset[line]?.()
  }
  const run = await runCommand(Read, [...argv, '--template', '%o\\n'], { onStdout })
  const lines = run.stdout.split('\n').filter((line) => line !== '')
  return { offsets: lines.map(BigInt), run }
}

interface Text {
  readonly key: string | null
  readonly value: string | null
}

/** A new partition, a batch for each list of records, at times 1000, 1001 … */
function partition(...batches: (readonly Text[])[]): string {
  const dir = join(temporaryDir(), 'letters-0')
  const log = Log.open(dir, { now: () => 1000n })
  let timestamp = 1000n
  for (const records of batches) {
    const builder = new BatchBuilder()
    for (const { key, value } of records) {
      builder.append(timestamp++, {
        key: key === null ? null : Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
      })
    }
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
  }
  log.close()
  return dir
}

const abc = (): string =>
  partition([
    { key: 'a', value: '1' },
    { key: null, value: null },
    { key: '', value: '3' },
  ])

describe('where reading begins and ends', () => {
  test('the log start of the log directory, inside a batch', async () => {
    const found = await offsets([TRIMMED])
    expect(found.offsets[0]).toBe(137n)
    expect(found.offsets.at(-1)).toBe(399n)
    expect(found.run.exitStatus).toBe(0)
  })

  test('--offset, --until-offset (not included) and -n', async () => {
    expect((await offsets([KEYED, '--offset', '80'])).offsets).toEqual([
      80n,
      81n,
      82n,
      83n,
      84n,
      85n,
      86n,
    ])
    expect((await offsets([KEYED, '--offset', '3', '--until-offset', '6'])).offsets).toEqual([
      3n,
      4n,
      5n,
    ])
    expect((await offsets([KEYED, '--offset', 'earliest', '-n', '2'])).offsets).toEqual([0n, 1n])
    expect((await offsets([KEYED, '-n', '0'])).offsets).toEqual([])
    expect((await offsets([KEYED, '--offset', 'latest'])).offsets).toEqual([])
    expect((await offsets([KEYED, '--offset', '87'])).offsets).toEqual([])
  })

  test.each([
    [KEYED, '88'],
    [TRIMMED, '136'],
  ])('%s --offset %s is outside the log', async (dir, offset) => {
    const { run } = await offsets([dir, '--offset', offset])
    expect(run).toMatchObject({ exitStatus: 1, stdout: '' })
    expect(run.stderr).toContain(`offset ${offset} is outside the log`)
    expect(run.stderr).toContain('[OFFSET_OUT_OF_RANGE]')
  })

  test('--timestamp has the records of that time or later', async () => {
    const dir = abc()
    expect((await offsets([dir, '--timestamp', '1001'])).offsets).toEqual([1n, 2n])
    expect((await offsets([dir, '--timestamp', '0'])).offsets).toEqual([0n, 1n, 2n])
    expect((await offsets([dir, '--timestamp', '1003'])).offsets).toEqual([])
    expect((await offsets([dir, '--timestamp', '1970-01-01T00:00:01.002Z'])).offsets).toEqual([2n])
  })

  test('--until-timestamp has the records before that time', async () => {
    expect((await offsets([abc(), '--until-timestamp', '1002'])).offsets).toEqual([0n, 1n])
    expect((await offsets([abc(), '--until-timestamp', '1'])).offsets).toEqual([])
  })

  test('--last counts records, over segments, gaps and markers', async () => {
    const all = (await offsets([COMPACTED])).offsets
    for (const n of [0, 1, 7, 100, all.length, all.length + 1]) {
      const { offsets: last } = await offsets([COMPACTED, '--last', String(n)])
      expect(last).toEqual(n === 0 ? [] : all.slice(-n))
    }
    const data = (await offsets([PAYMENTS])).offsets
    expect((await offsets([PAYMENTS, '--last', '3'])).offsets).toEqual(data.slice(-3))
    const trimmed = (await offsets([TRIMMED])).offsets
    expect((await offsets([TRIMMED, '--last', '260'])).offsets).toEqual(trimmed.slice(-260))
    expect((await offsets([TRIMMED, '--until-offset', '150', '--last', '5'])).offsets).toEqual([
      145n,
      146n,
      147n,
      148n,
      149n,
    ])
  })

  test('one segment', async () => {
    const { offsets: found } = await offsets([
      join(PAYMENTS, '..', 'trimmed-0', '00000000000000000189.log'),
    ])
    expect(found[0]).toBe(189n)
    expect(found.length).toBeGreaterThan(10)
    expect(found.length).toBeLessThan(211)
  })

  test('start flags exclude each other', async () => {
    const { run } = await offsets([KEYED, '--offset', '1', '--last', '2'])
    expect(run.exitStatus).toBe(2)
  })
})

describe('transactions', () => {
  test('read_committed prints what the engine returns', async () => {
    const log = Log.open(PAYMENTS, { readOnly: true })
    const wanted: bigint[] = []
    for (const batch of log.batches({ isolation: 'read_committed' })) {
      if (!batch.isControl) for (const record of batch.records()) wanted.push(record.offset)
    }
    log.close()
    const all = (await offsets([PAYMENTS, ...ALL])).offsets
    const { offsets: found } = await offsets([PAYMENTS, '--isolation', 'read_committed'])
    expect(found).toEqual(wanted)
    expect((await offsets([PAYMENTS])).offsets).toEqual(wanted)
    expect(found.length).toBeLessThan(all.length)
    // from the middle on, where a producer snapshot is the start
    const from = all[1800] ?? 0n
    const middle = await offsets([
      PAYMENTS,
      '--isolation',
      'read_committed',
      '--offset',
      String(from),
    ])
    expect(middle.offsets).toEqual(wanted.filter((offset) => offset >= from))
    const last = await offsets([PAYMENTS, '--isolation', 'read_committed', '--last', '200'])
    expect(last.offsets).toEqual(wanted.slice(-200))
  })

  test('an open transaction ends it', async () => {
    const { folder: dir } = partitionFixture('crash/ledger-0')
    const all = (await offsets([dir, ...ALL])).offsets
    const { offsets: found } = await offsets([dir, '--isolation', 'read_committed'])
    // fixtures/crash/state-before.json: producer 2 has a transaction open since 288
    expect(found.at(-1)).toBe(all.findLast((offset) => offset < 288n))
    expect(all.at(-1)).toBe(322n)
  })

  test('control records only with --control', async () => {
    const { stdout } = await runCommand(Read, [PAYMENTS, '--last', '1', '--control'])
    expect(stdout).toMatch(/^2641 {2}2026-\S+ {2}<COMMIT of producer 10, epoch \d+>\n$/)
    const data = (await offsets([PAYMENTS])).offsets
    expect((await offsets([PAYMENTS, '--control'])).offsets.length).toBeGreaterThan(data.length)
  })
})

describe('formats', () => {
  test('human-readable text', async () => {
    expect((await runCommand(Read, [abc()])).stdout).toMatchInlineSnapshot(`
      "0  1970-01-01T00:00:01.000Z  a  1
      1  1970-01-01T00:00:01.001Z  ∅  ∅
      2  1970-01-01T00:00:01.002Z    3
      "
    `)
  })

  test('ndjson, and encodings', async () => {
    const { stdout } = await runCommand(Read, [
      abc(),
      ...['--format', 'ndjson', '-n', '1', '--encoding', 'hex', '--key-encoding', 'base64'],
    ])
    expect(stdout).toBe(
      '{"offset":0,"timestamp":1000,"timestampType":"CreateTime","key":"YQ==","value":"31","headers":[],"partitionLeaderEpoch":0,"keyEncoding":"base64","valueEncoding":"hex","headerEncoding":"hex"}\n',
    )
  })

  test('templates', async () => {
    const { stdout } = await runCommand(Read, [abc(), '--template', '%t-%p %o %T %k=%s\\n'])
    expect(stdout).toBe('letters-0 0 1000 a=1\nletters-0 1 1001 =\nletters-0 2 1002 =3\n')
    const wrong = await runCommand(Read, [abc(), '--template', '%z'])
    expect(wrong).toMatchObject({ exitStatus: 2, stdout: '' })
    const alone = await runCommand(Read, [abc(), '--format', 'template'])
    expect(alone.exitStatus).toBe(2)
  })

  test('several partitions are distinguished', async () => {
    const text = await runCommand(Read, [abc(), abc(), '-n', '1'])
    expect(text.stdout).toMatch(/^==> letters-0 <==\n0 .*\n\n==> letters-0 <==\n0 .*\n$/)
    const logDir = join(FIXTURES, 'broker-4.1.0')
    const json = await runCommand(Read, [logDir, '--format', 'ndjson', '-n', '1'])
    const names = json.stdout
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as { topic: string; partition: number })
      .map(({ topic, partition }) => `${topic}-${partition}`)
    const own = names.filter((name) => !name.startsWith('__'))
    expect(own).toContain('orders-zstd-0')
    expect(names.slice(0, own.length)).toEqual([...own].sort())
  })
})

describe('damage', () => {
  const SOUND = ['as-is', 'bad-snapshot', 'index-not-multiple', 'no-epochs', 'no-indexes']

  test.each(DAMAGES.filter(({ name }) => SOUND.includes(name)))(
    '$name hides no record',
    async ({ before }) => {
      const { offsets: found, run } = await offsets([before, ...ALL])
      expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
      expect(found).toHaveLength(305)
    },
  )

  test.each([
    ['flip-mid-segment', 174n, 'byte 846, offset 175) [CORRUPT_MESSAGE]'],
    ['flip-last-batch', 317n, 'crc differs'],
    ['torn-tail', 317n, 'the last 454 bytes are an incomplete batch'],
    ['torn-header', 322n, 'the last 10 bytes are an incomplete batch'],
    ['zero-tail', 322n, 'the last 700 bytes are zeros'],
  ])('%s: what is before it is printed, then the error', async (name, last, message) => {
    const damage = DAMAGES.find((candidate) => candidate.name === name)
    const { offsets: found, run } = await offsets([damage?.before ?? '', ...ALL])
    expect(found.at(-1)).toBe(last)
    expect(run.stderr).toContain(message)
    expect(run.exitStatus).toBe(3)
  })

  test.each(['torn-tail', 'torn-header', 'zero-tail'])(
    '%s: --skip-damaged leaves out the end, and continues with the next partition',
    async (name) => {
      const damage = DAMAGES.find((candidate) => candidate.name === name)
      const sound = partition([{ key: 'k', value: 'v' }])
      const { offsets: found, run } = await offsets([damage?.before ?? '', sound, '--skip-damaged'])
      expect(found.at(-1)).toBe(0n)
      expect(run.stderr).toMatch(/^Error: left out the end of the log: the last \d+ bytes are/)
      expect(run.stderr.match(/Error/g)).toHaveLength(1)
      expect(run.exitStatus).toBe(3)
    },
  )

  test('--skip-damaged continues after it, and reports what it left out', async () => {
    const damage = DAMAGES.find(({ name }) => name === 'flip-mid-segment')
    const { offsets: found, run } = await offsets([damage?.before ?? '', '--skip-damaged', ...ALL])
    expect(found).toHaveLength(300)
    expect(found.at(-1)).toBe(322n)
    expect(run.stderr).toMatch(/^Error: skipped 166 bytes at byte 846 of [^\n]+\.log: crc differs/)
    expect(run.exitStatus).toBe(3)
  })

  const many = (): string =>
    partition(...Array.from({ length: 5 }, (_, i) => [{ key: 'k', value: `value ${i}` }]))

  test('an absurd length field in the middle', async () => {
    const dir = many()
    const path = join(dir, SEGMENT)
    const bytes = readFileSync(path)
    const size = 12 + bytes.readInt32BE(8)
    bytes.writeInt32BE(0x7fffffff, size * 2 + 8)
    writeFileSync(path, bytes)
    const { offsets: found, run } = await offsets([dir])
    expect(found).toEqual([0n, 1n])
    expect(run.exitStatus).toBe(3)
    const skipped = await offsets([dir, '--skip-damaged'])
    // No checksum covers the length, and one value fits: --salvage copies the batch, too.
    expect(skipped.offsets).toEqual([0n, 1n, 2n, 3n, 4n])
    expect(skipped.run.stderr).toContain(
      `corrected batchLength 2147483647 to ${size - 12}, the only value that fits, at byte ${size * 2} of `,
    )
    expect(skipped.run.exitStatus).toBe(3)
  })

  test('a wrong length field that swallows batches', async () => {
    const dir = many()
    const path = join(dir, SEGMENT)
    const bytes = readFileSync(path)
    const size = 12 + bytes.readInt32BE(8)
    bytes.writeInt32BE(size * 2 - 12 + 5, size + 8)
    writeFileSync(path, bytes)
    expect((await offsets([dir, '--skip-damaged'])).offsets).toEqual([0n, 1n, 2n, 3n, 4n])
  })

  test('a record whose offset cannot be right is named, with the command that shows it', async () => {
    const dir = join(FIXTURES, 'cases/first-batch-below-its-segment/t-0')
    const { offsets: found, run } = await offsets([dir, '--skip-damaged'])
    expect(found).toHaveLength(42)
    const [, line = ''] = /"kafkats dump ([^"]+)" still shows a record there/.exec(run.stderr) ?? []
    const { stdout } = await runCommand(Dump, shellWords(line))
    expect(stdout).toMatch(/offset 1 .*\n +key +42\n +value +42\n/)
  })

  test('an offset that no checksum covers', async () => {
    const dir = many()
    const path = join(dir, SEGMENT)
    const bytes = readFileSync(path)
    const size = 12 + bytes.readInt32BE(8)
    bytes.writeBigInt64BE(-5n, size)
    writeFileSync(path, bytes)
    const { offsets: found, run } = await offsets([dir])
    expect(found).toEqual([0n])
    expect(run.stderr).toContain("a batch's offsets -5 to -5 are below")
    expect((await offsets([dir, '--skip-damaged'])).offsets).toEqual([0n, 2n, 3n, 4n])
  })

  test('an unknown codec, and a payload that does not decompress', async () => {
    for (const [attributes, message] of [
      [5, 'compression id 5 is unknown'],
      [1, 'gzip'],
    ] as const) {
      const dir = many()
      const path = join(dir, SEGMENT)
      const bytes = readFileSync(path)
      const size = 12 + bytes.readInt32BE(8)
      const batch = bytes.subarray(size, size * 2)
      batch.writeInt16BE(attributes, 21)
      const { crc32c } = await import('../../../src/base/bytes/checksum.ts')
      batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
      writeFileSync(path, bytes)
      const { offsets: found, run } = await offsets([dir])
      expect(found).toEqual([0n])
      expect(run.stderr).toContain(message)
      expect(run.exitStatus).toBe(3)
      const skipped = await offsets([dir, '--skip-damaged'])
      expect(skipped.offsets).toEqual([0n, 2n, 3n, 4n])
      expect(skipped.run.exitStatus).toBe(3)
    }
  })

  test('none of a batch is printed when its last record is damaged', async () => {
    const dir = partition(
      [{ key: null, value: 'x' }],
      Array.from({ length: 10 }, () => ({ key: null, value: 'y' })),
    )
    const path = join(dir, SEGMENT)
    const bytes = readFileSync(path)
    const start = 12 + bytes.readInt32BE(8)
    const batch = bytes.subarray(start)
    batch.writeInt32BE(11, 57)
    const { crc32c } = await import('../../../src/base/bytes/checksum.ts')
    batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
    writeFileSync(path, bytes)
    const { offsets: found, run } = await offsets([dir])
    expect(found).toEqual([0n])
    expect(run.exitStatus).toBe(3)
  })

  test('a batch larger than allowed after decompression', async () => {
    const { folder: dir } = partitionFixture('broker-4.1.0/orders-gzip-0')
    const { run } = await offsets([dir, '--max-decompressed-bytes', '1KiB'])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('1024')
  })

  test('an incomplete end is not damage while a writer is active', async () => {
    const dir = many()
    truncateSync(join(dir, SEGMENT), readFileSync(join(dir, SEGMENT)).length - 3)
    const owner = { pid: process.pid, host: hostname(), startTime: '' }
    writeFileSync(join(dir, '.lock'), JSON.stringify(owner))
    const { offsets: found, run } = await offsets([dir])
    expect(found).toEqual([0n, 1n, 2n, 3n])
    expect(run.exitStatus).toBe(0)
    expect(run.stderr).toContain('Note: the log ends inside a batch, which is being written')
    writeFileSync(join(dir, '.lock'), JSON.stringify({ ...owner, pid: 2 ** 22 + 1 }))
    expect((await offsets([dir])).run.exitStatus).toBe(3)
  })
})

describe('paths', () => {
  test('nothing there', async () => {
    const run = await runCommand(Read, ['/nowhere/orders-0'])
    expect(run).toMatchObject({ exitStatus: 1, stdout: '' })
    expect(run.stderr).toContain('/nowhere/orders-0: no such file or directory')
  })

  test("a file that is not Kafka's", async () => {
    const path = join(temporaryDir(), 'notes.txt')
    writeFileSync(path, 'hello')
    const run = await runCommand(Read, [path])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('is not a segment')
    const index = await runCommand(Read, [join(KEYED, '00000000000000000000.index')])
    expect(index.exitStatus).toBe(1)
    expect(index.stderr).toContain('kafkats dump')
  })

  test('a .log file with anything in it', async () => {
    const dir = join(temporaryDir(), 'x-0')
    mkdirSync(dir)
    writeFileSync(join(dir, SEGMENT), 'this is not a log at all and never was one of them')
    const run = await runCommand(Read, [dir])
    expect(run).toMatchObject({ exitStatus: 3, stdout: '' })
  })

  test('a directory without a log', async () => {
    const run = await runCommand(Read, [temporaryDir()])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('holds no segment')
  })

  test('an empty log', async () => {
    const dir = partition()
    expect((await offsets([dir])).run).toMatchObject({ exitStatus: 0, stdout: '', stderr: '' })
    expect((await offsets([dir, '--last', '3'])).run.exitStatus).toBe(0)
  })

  test('a directory is not changed', async () => {
    const dir = copyFixture('crash/ledger-0')
    const list = async (): Promise<string[]> => {
      const { readdirSync } = await import('node:fs')
      return readdirSync(dir).map(
        (name) => `${name} ${readFileSync(join(dir, name)).toString('base64')}`,
      )
    }
    const before = await list()
    await runCommand(Read, [dir, '--isolation', 'read_committed', '--timestamp', '0'])
    expect(await list()).toEqual(before)
  })
})

describe('-f', () => {
  const append = (dir: string, value: string, roll = false): void => {
    const log = Log.open(dir, { now: () => 1000n })
    const builder = new BatchBuilder()
    builder.append(2000n, { key: null, value: Buffer.from(value) })
    if (roll) log.roll()
    log.appendAsLeader(builder.build() ?? Buffer.alloc(0))
    log.close()
  }

  test('continues with what is appended, over new segments, until it has enough', async () => {
    const dir = abc()
    const reading = offsets([dir, '-f', '--offset', '2', '-n', '4'], {
      2: () => append(dir, 'x'),
      3: () => append(dir, 'y', true),
      4: () => append(dir, 'z'),
    })
    expect((await reading).offsets).toEqual([2n, 3n, 4n, 5n])
  })

  test('continues after a truncation with what is there then', async () => {
    const dir = abc()
    const { offsets: found, run } = await offsets([dir, '-f', '-n', '6'], {
      2: () => {
        append(dir, 'x')
        append(dir, 'y')
      },
      4: () => {
        const log = Log.open(dir, { now: () => 1000n })
        log.truncateTo(3n)
        log.close()
        append(dir, 'z')
      },
    })
    expect(found).toEqual([0n, 1n, 2n, 3n, 4n, 3n])
    expect(run.stderr).toBe(`Note: ${basename(dir)} was truncated; reading continues at offset 3\n`)
  })

  test('waits for a directory that was deleted', async () => {
    const dir = abc()
    const { offsets: found, run } = await offsets([dir, '-f', '-n', '5'], {
      2: () => {
        rmSync(dir, { recursive: true })
        setTimeout(() => {
          append(dir, 'x')
          append(dir, 'y')
        }, 300)
      },
    })
    expect(found).toEqual([0n, 1n, 2n, 0n, 1n])
    expect(run.stderr).toBe(
      `Note: ${dir} is gone; waiting until it exists again\n` +
        `Note: ${dir} exists again; reading continues at offset 0\n`,
    )
  })

  test('continues at the new log start if segments were deleted before they were read', async () => {
    const dir = abc()
    const { offsets: found } = await offsets([dir, '-f', '-n', '4'], {
      2: () => {
        for (const value of ['x', 'y', 'z']) append(dir, value, true)
        for (const name of readdirSync(dir)) {
          if (/^0+[034]\./.test(name)) rmSync(join(dir, name))
        }
      },
    })
    expect(found).toEqual([0n, 1n, 2n, 5n])
  })

  test('follows several partitions at once', async () => {
    const [a, b] = [abc(), partition()]
    const { offsets: found } = await offsets([a, b, '-f', '-n', '5'], {
      2: () => append(b, 'x'),
      0: () => append(b, 'y'),
    })
    expect(found.toSorted()).toEqual([0n, 0n, 1n, 1n, 2n])
  })

  test('waits for the other half of a batch', async () => {
    const dir = abc()
    const whole = readFileSync(join(abc(), SEGMENT))
    whole.writeBigInt64BE(3n, 0)
    appendFileSync(join(dir, SEGMENT), whole.subarray(0, 40))
    const reading = offsets([dir, '-f', '-n', '6'], {
      2: () => appendFileSync(join(dir, SEGMENT), whole.subarray(40)),
    })
    const { offsets: found, run } = await reading
    expect(found).toEqual([0n, 1n, 2n, 3n, 4n, 5n])
    expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
  })

  test('with read_committed a transaction comes when it is decided', async () => {
    const dir = join(temporaryDir(), 'txn-0')
    const log = Log.open(dir, { now: () => 1000n })
    const data = (baseSequence?: number): Buffer => {
      const builder = new BatchBuilder(
        baseSequence === undefined
          ? {}
          : { producerId: 1n, producerEpoch: 0, baseSequence, isTransactional: true },
      )
      builder.append(1000n, { key: null, value: Buffer.from('v') })
      return builder.build() ?? Buffer.alloc(0)
    }
    const { buildEndTransactionMarker } = await import('../../../src/records/batch-builder.ts')
    const end = (type: 'COMMIT' | 'ABORT'): void => {
      log.appendAsLeader(
        buildEndTransactionMarker(
          { type, coordinatorEpoch: 0 },
          { producerId: 1n, producerEpoch: 0, timestamp: 1000n },
        ),
        { origin: 'coordinator' },
      )
    }
    log.appendAsLeader(data()) // 0
    log.appendAsLeader(data(0)) // 1
    const reading = offsets([dir, '-f', '-n', '3', '--isolation', 'read_committed'], {
      0: () => {
        end('COMMIT') // 2
        log.appendAsLeader(data(1)) // 3
        end('ABORT') // 4
        log.appendAsLeader(data(2)) // 5
      },
      1: () => {
        end('COMMIT')
        log.close()
      },
    })
    expect((await reading).offsets).toEqual([0n, 1n, 5n])
  })

  test('ends at an interrupt, status 0', async () => {
    needLinux()
    const child = spawn(process.execPath, [BIN, 'read', abc(), '-f'], {
      env: { ...process.env, NODE_ENV: 'production' },
    })
    await once(child.stdout, 'data')
    child.kill('SIGINT')
    expect(await once(child, 'close')).toEqual([0, null])
  })
})

test('a closed pipe ends it quietly', async () => {
  needLinux()
  const { folder: dir } = partitionFixture('broker-4.1.0/orders-none-0')
  const script = `node ${shellQuoted(BIN)} read ${shellQuoted(dir)} | head -n 1; echo "status \${PIPESTATUS[0]}" >&2`
  const child = spawn('bash', ['-c', script], { env: { ...process.env, NODE_ENV: 'production' } })
  const err: Buffer[] = []
  const out: Buffer[] = []
  child.stderr.on('data', (chunk: Buffer) => err.push(chunk))
  child.stdout.on('data', (chunk: Buffer) => out.push(chunk))
  await once(child, 'close')
  expect(Buffer.concat(out).toString()).toMatch(/^0 {2}\S+Z {2}customer/)
  expect(Buffer.concat(err).toString()).toBe('status 0\n')
})

test('a closed pipe ends --follow, which has nothing to write', async () => {
  needLinux()
  const script = `node ${shellQuoted(BIN)} read ${shellQuoted(abc())} -f | head -n 1; echo "status \${PIPESTATUS[0]}" >&2`
  const child = spawn('bash', ['-c', script], { env: { ...process.env, NODE_ENV: 'production' } })
  const err: Buffer[] = []
  child.stderr.on('data', (chunk: Buffer) => err.push(chunk))
  child.stdout.resume()
  await once(child, 'close')
  expect(Buffer.concat(err).toString()).toBe('status 0\n')
})

test('the help fits 80 columns', async () => {
  const { stdout } = await runBin(['read', '--help'])
  const long = stdout.split('\n').filter((line) => line.length > 80)
  expect(long).toEqual([])
  expect(stdout).toContain('EXAMPLES')
})

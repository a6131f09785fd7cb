import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, it, vi } from 'vitest'
import Adopt from '../../../src/commands/adopt.ts'
import Append from '../../../src/commands/append.ts'
import Dump from '../../../src/commands/dump.ts'
import DumpIndex from '../../../src/commands/dump-index.ts'
import Info from '../../../src/commands/info.ts'
import Read from '../../../src/commands/read.ts'
import Recover from '../../../src/commands/recover.ts'
import Report from '../../../src/commands/report.ts'
import Segments from '../../../src/commands/segments.ts'
import Stats from '../../../src/commands/stats.ts'
import Verify from '../../../src/commands/verify.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import { requireLogDir } from '../../../src/sources/locate/destinations/require-log-dir.ts'
import { infoOf } from '../../../src/operations/summary/info.ts'
import { writeRecordBatchHeader } from '../../../src/records/batch-builder.ts'
import { batchAt } from '../../../src/records/batches.ts'
import { RECORD_BATCH_OVERHEAD } from '../../../src/records/layout.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { sourceAt } from '../../support/dirs/on-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { jbodNode, unpackedFixture } from '../../support/dirs/unpacked.ts'
import { runCommand } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const FIRST_LOG = '00000000000000000000.log'
const STRICT = ['--deep', '--fail-on', 'warning']

function flipByte(file: string, position: number): void {
  const bytes = readFileSync(file)
  bytes.writeUInt8(bytes.readUInt8(position) ^ 0xff, position)
  writeFileSync(file, bytes)
}

/** The header of a batch of one offset that has lost its record. */
function emptyBatch(fields: Partial<Parameters<typeof writeRecordBatchHeader>[1]>): Buffer {
  const header = Buffer.alloc(RECORD_BATCH_OVERHEAD)
  writeRecordBatchHeader(header, {
    ...{ baseOffset: 0n, lastOffsetDelta: 0, partitionLeaderEpoch: 0, attributes: 0 },
    ...{ baseTimestamp: -1n, maxTimestamp: 1000n, recordsCount: 0 },
    ...{ producerId: -1n, producerEpoch: -1, baseSequence: -1 },
    ...fields,
  })
  return header
}

describe('a path is known by its content', () => {
  it.each(['data-0', 'backup-2026-03-14', 'volume'])(
    '%s with a log directory in it',
    async (name) => {
      const { top } = jbodNode()
      const volume = join(top, name)
      renameSync(join(top, 'data-0'), volume)
      for (const command of [Verify, Info, Read, Append]) {
        const { stderr, exitStatus } = await runCommand(command, [volume], { stdin: 'a\n' })
        if (command !== Append || name !== 'volume')
          expect(stderr).toContain(`${volume}/kafka-log1`)
        expect(exitStatus).not.toBe(0)
      }
      expect(() => requireLogDir(volume, diskFileSystem)).toThrow(
        'neither a partition nor a log directory',
      )
      expect(readdirSync(volume)).toEqual(['kafka-log1'])
    },
  )

  it('a directory of volumes, and an empty one', async () => {
    const { top, first, second } = jbodNode()
    expect((await runCommand(Verify, [top])).stderr).toContain(`'${first}' and '${second}'`)
    mkdirSync(join(top, 'data-2/lost+found'), { recursive: true })
    expect((await runCommand(Verify, [join(top, 'data-2')])).exitStatus).toBe(1)
  })

  it("Redpanda's files are foreign", async () => {
    const file = join(temporaryDir(), 'kafka/orders/0_4/0-1-v1.log')
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, Buffer.alloc(100, 7))
    for (const path of [file, dirname(file), join(file, '../../../..')]) {
      for (const command of [Dump, Verify, Info, Recover]) {
        const { stderr, exitStatus } = await runCommand(command, [path])
        expect(stderr).toContain("is Redpanda's")
        expect(exitStatus).toBe(1)
      }
    }
  })

  it('a copy under another name has the findings of the partition, and their hints work', async () => {
    const findingsOf = async (dir: string): Promise<string> => {
      const { stdout } = await runCommand(Verify, [dir, '--json'])
      const { findings } = JSON.parse(stdout) as { findings: Finding[] }
      return JSON.stringify(findings).replaceAll(dir, 'DIR')
    }
    const dir = copyFixture('crash/ledger-0')
    flipByte(join(dir, FIRST_LOG), 100)
    const expected = await findingsOf(dir)
    expect(expected).toContain('P2-recovery-removes')
    const copy = join(dirname(dir), 'ledger.orig')
    renameSync(dir, copy)
    expect(await findingsOf(copy)).toBe(expected)
    const saved = join(temporaryDir(), 'saved')
    expect((await runCommand(Recover, [copy, '--salvage', saved])).exitStatus).toBe(0)
    expect(readdirSync(saved)).toEqual(['ledger.orig-0'])
    expect((await runCommand(Recover, [copy, '--accept-loss'])).exitStatus).toBe(0)
    expect((await runCommand(Verify, [copy, ...STRICT])).exitStatus).toBe(0)
  })

  it('adopt brings back a topic that was deleted', async () => {
    const logDir = join(unpackedFixture('directories/deleted-topic'), 'kafka-logs')
    const dirs = readdirSync(logDir).flatMap((name) =>
      name.endsWith('-delete') ? join(logDir, name) : [],
    )
    const into = join(temporaryDir(), 'new')
    expect((await runCommand(Adopt, [...dirs, '--into', into])).exitStatus).toBe(0)
    expect((await runCommand(Read, [into, '--topic', 'audit', '--count'])).stdout).toBe('20\n')
  })
})

describe('no alarm for', () => {
  it('the line ends of a Kafka on Windows', async () => {
    const logDir = join(unpackedFixture('directories/windows'), 'kafka-logs')
    const { stdout, exitStatus } = await runCommand(Verify, [logDir, ...STRICT, '--verbose'])
    expect(stdout).not.toMatch(/E1-format|K8-metadata-edited/)
    expect(exitStatus).toBe(0)
  })

  it('a partition that was copied alone after DeleteRecords', async () => {
    const dir = join(temporaryDir(), 't-0')
    for (const stdin of ['a\n', 'b\n', 'c\n']) await runCommand(Append, [dir], { stdin })
    for (const start of [1, 2, 3]) {
      writeFileSync(join(dir, 'leader-epoch-checkpoint'), `0\n1\n0 ${start}\n`)
      expect((await runCommand(Verify, [dir, ...STRICT])).exitStatus).toBe(0)
    }
  })

  it('a control batch that the cleaner has emptied', async () => {
    const dir = join(temporaryDir(), 't-0')
    const producer = ['--producer-id', '7', '--transactional', '--commit']
    expect((await runCommand(Append, [dir, ...producer], { stdin: 'a\n' })).exitStatus).toBe(0)
    const log = readFileSync(join(dir, FIRST_LOG))
    const data = log.subarray(0, batchAt(log).sizeInBytes)
    const { producerId, producerEpoch, maxTimestamp } = batchAt(log.subarray(data.length))
    const fields = { baseOffset: 1n, attributes: 0x30, producerId, producerEpoch, maxTimestamp }
    writeFileSync(join(dir, FIRST_LOG), Buffer.concat([data, emptyBatch(fields)]))
    const { stdout, exitStatus } = await runCommand(Verify, [dir, ...STRICT, '--verbose'])
    expect(stdout).not.toContain('S3-')
    expect(exitStatus).toBe(0)
  })

  it.each([1, 2, 3, 4])('an empty batch that names codec %i', async (attributes) => {
    const dir = join(temporaryDir(), 't-0')
    await runCommand(Append, [dir], { stdin: 'a\n' })
    const data = readFileSync(join(dir, FIRST_LOG))
    data.writeBigInt64BE(1n)
    writeFileSync(join(dir, FIRST_LOG), Buffer.concat([emptyBatch({ attributes }), data]))
    for (const command of [Segments, Stats]) {
      const { stdout, exitStatus } = await runCommand(command, [dir, '--json'])
      expect(stdout).toContain('"records": 1,')
      expect(exitStatus).toBe(0)
    }
  })
})

describe('what a person reads last', () => {
  it('dump-index --check ends with a total over all segments', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const check = async (): Promise<string> =>
      (await runCommand(DumpIndex, [dir, '--check'])).stdout
    expect(await check()).toMatch(/\nTotal: checked \d+ entries of 5 segments: all intact\n$/)
    flipByte(join(dir, '00000000000000000000.index'), 7)
    expect(await check()).toMatch(/of 5 segments: \d+ problems? in 1 segment\n$/)
  })

  it('info and the report say that a broker would delete all records', async () => {
    const { first } = jbodNode()
    const deletes =
      /would delete all records of orders-0 and orders-2 after .*log\.initial\.task\.delay\.ms/
    const later = Date.parse('2030-01-01')
    expect(infoOf(sourceAt([first]), BigInt(later)).notes.join()).toMatch(deletes)
    expect(infoOf(sourceAt([first]), 0n).notes.join()).not.toContain('deletes')
    const page = join(temporaryDir(), 'report.html')
    await runCommand(Report, [first, '--html', page, '--now', String(later)])
    expect(/<header>[^]*<\/header>/.exec(readFileSync(page, 'utf8'))?.[0]).toMatch(deletes)
  })

  it('serve begins retention after log.initial.task.delay.ms', async () => {
    const start = async (delay: string, interval: string): Promise<() => bigint | undefined> => {
      const dir = join(temporaryDir(), 'data')
      await runCommand(Append, [join(dir, 't-0'), '--now', '1000'], { stdin: 'a\n' })
      const broker = await served({
        dir,
        brokerConfig: {
          'log.initial.task.delay.ms': delay,
          'log.retention.check.interval.ms': interval,
        },
      })
      broker.services.logs.updateConfig('t', { 'retention.ms': '1' })
      return () => broker.logs.logs.get('t-0')?.log.logStartOffset
    }
    const delayed = await start('86400000', '1')
    const prompt = await start('50', '300000')
    await vi.waitFor(() => expect(prompt()).toBe(1n), 30_000)
    expect(delayed()).toBe(0n)
  })

  it('the report marks where the damage is', async () => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const pageOf = async (): Promise<string> => {
      const page = join(temporaryDir(), 'report.html')
      await runCommand(Report, [dir, '--html', page])
      return readFileSync(page, 'utf8')
    }
    expect(await pageOf()).not.toContain('<line class="damage"')
    const [, second = ''] = readdirSync(dir).filter((name) => name.endsWith('.log'))
    flipByte(join(dir, second), 100)
    const page = await pageOf()
    expect(page).toContain(`Damage: ${second}, byte 0, offset `)
    expect(page).toMatch(/<line class="damage" x1="2\d(\.\d+)?%"/)
  })

  it('recover asks a question, and prints no error before it', async () => {
    const dir = copyFixture('crash/ledger-0')
    flipByte(join(dir, FIRST_LOG), 100)
    const { stderr, exitStatus } = await runCommand(Recover, [dir], {
      terminal: true,
      stdin: 'y\n',
    })
    expect(stderr).toMatch(
      /Recovery would remove .*\.\nAccept this loss, and keep what is removed in a backup\? /,
    )
    expect(stderr).not.toMatch(/Error|nothing was changed/)
    expect(exitStatus).toBe(0)
  })
})

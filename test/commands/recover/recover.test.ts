import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parseJsonExact } from '../../../src/render/json.ts'
import Recover from '../../../src/commands/recover.ts'
import Verify from '../../../src/commands/verify.ts'
import type { RepairResult } from '../../../src/operations/repair/result.ts'
import type { SalvageResult } from '../../../src/operations/recover/salvage.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { Log } from '../../../src/storage/log/log.ts'
import {
  encodeSnapshotEntries,
  readSnapshotFile,
  writeSnapshotFile,
} from '../../../src/storage/producers/snapshot.ts'
import { copyFixture, FIXTURES } from '../../support/fixtures.ts'
import { dirState } from '../../support/dirs/state.ts'
import { dirBytes } from '../../support/dirs/repaired.ts'
import { runCommand } from '../../support/run-command.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

const NOW = ['--now', '2026-01-01T00:00:00Z']
const LEDGER = ['--config', 'segment.index.bytes=1024', '--config', 'index.interval.bytes=512']
const damaged = (name: string): string => join(FIXTURES, 'damaged', name, 'before/ledger-0')

/** Offset and bytes of every batch of a directory that is intact. */
function batchesOf(dir: string): string[] {
  const log = Log.open(dir, { readOnly: true })
  const batches: string[] = []
  for (const batch of log.batches()) {
    batch.ensureValid()
    batches.push(`${batch.baseOffset} ${batch.buffer.toString('hex')}`)
  }
  log.close()
  return batches
}

/** Flips one bit of a file. */
function flip(path: string, position: number): void {
  const bytes = readFileSync(path)
  bytes.writeUInt8(bytes.readUInt8(position) ^ 4, position)
  writeFileSync(path, bytes)
}

describe('recover', () => {
  it('describes in words what a dry run found', async () => {
    const dir = damaged('torn-tail')
    const run = await runCommand(Recover, [dir, '--dry-run', '--verbose', ...LEDGER, ...NOW])
    expect(run.exitStatus).toBe(3)
    expect(run.stdout.replaceAll(dir, 'ledger-0')).toMatchInlineSnapshot(`
      "ledger-0: no valid record would be lost; the log has offsets 0 to 317.
        00000000000000000318.log: truncated at byte 0: the last batch is not complete (454 bytes)
        ledger-0: the transaction of producer 2 is open and may have lost its marker, so read_committed consumers cannot pass offset 288; if it still hangs in the running cluster, "kafkats transactions --bootstrap-server HOST:PORT --abort-hanging --execute" ends it, and hides its records
        ledger-0: the transaction of producer 1 is open and may have lost its marker, so read_committed consumers cannot pass offset 293; if it still hangs in the running cluster, "kafkats transactions --bootstrap-server HOST:PORT --abort-hanging --execute" ends it, and hides its records

      Files that would change:
        00000000000000000318.index      truncated  1024 -> 0 bytes
        00000000000000000318.log        truncated  454 -> 0 bytes
        00000000000000000318.timeindex  truncated  1020 -> 0 bytes

      454 bytes of the log would be removed, which leaves 3 segments.
      Nothing was touched.
      "
    `)
  })

  it('changes nothing a second time', async () => {
    const dir = copyFixture(damaged('flip-mid-segment'))
    const first = await runCommand(Recover, [dir, '--no-backup', '--yes', ...LEDGER, ...NOW])
    expect(first.exitStatus).toBe(0)
    const repaired = dirBytes(dir)
    const second = await runCommand(Recover, [dir, '--dry-run', ...LEDGER, ...NOW])
    expect(second.exitStatus).toBe(0)
    expect(second.stdout).toContain(': nothing would change;')
    expect(dirBytes(dir)).toEqual(repaired)
  })

  it.each([
    { answer: 'n\n', flags: [], isAsked: true, isDone: false },
    { answer: '', flags: [], isAsked: true, isDone: false },
    { answer: 'yes\n', flags: [], isAsked: true, isDone: true },
    { answer: '', flags: ['--accept-loss'], isAsked: false, isDone: true },
  ])(
    'asks in a terminal before valid records go: $answer $flags',
    async ({ answer, flags, isAsked, isDone }) => {
      const dir = copyFixture(damaged('flip-mid-segment'))
      const before = dirBytes(dir)
      const run = await runCommand(Recover, [dir, ...flags, ...LEDGER, ...NOW], {
        stdin: answer,
        terminal: true,
      })
      expect(run.stderr.includes('135 of ledger-0')).toBe(isAsked)
      expect(run.exitStatus).toBe(isDone ? 0 : 3)
      expect(run.stdout.includes('135 valid records were removed')).toBe(isDone)
      if (!isDone) expect(dirBytes(dir)).toEqual(before)
    },
  )

  it('does not ask if no valid record goes', async () => {
    const dir = copyFixture(damaged('torn-tail'))
    const run = await runCommand(Recover, [dir, ...LEDGER, ...NOW], { terminal: true })
    expect(run).toMatchObject({ exitStatus: 0, stderr: '' })
  })

  it('repairs every partition of a log directory, and reports the one it cannot', async () => {
    const logDir = join(temporaryDir(), 'root')
    mkdirSync(logDir)
    for (const name of ['payments-0', 'keyed-0']) {
      cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
    }
    cpSync(damaged('torn-tail'), join(logDir, 'ledger-0'), { recursive: true })
    writeFileSync(join(logDir, 'keyed-0', 'leader-epoch-checkpoint'), 'nonsense\n')
    writeFileSync(
      join(logDir, 'recovery-point-offset-checkpoint'),
      '0\n2\npayments 0 2642\nledger 0 0\n',
    )
    const run = await runCommand(Recover, [logDir, '--json', ...NOW])
    expect(run.exitStatus).toBe(3)
    const results = parseJsonExact(run.stdout) as readonly (RepairResult & { error?: unknown })[]
    expect(results.map(({ partition }) => partition)).toEqual(
      ['keyed-0', 'ledger-0', 'payments-0'].map((name) => join(logDir, name)),
    )
    expect(results[0]?.error).toMatchObject({
      code: 'KAFKATS_CORRUPT_CHECKPOINT',
      hint: expect.stringContaining('kafkats reindex') as string,
    })
    expect(results[1]?.bytesRemoved).toBeGreaterThan(0)
    expect(results[2]).toMatchObject({ bytesRemoved: 0, logEndOffset: 2642 })
    const points = readFileSync(join(logDir, 'recovery-point-offset-checkpoint'), 'utf8')
    expect(points).toContain(`ledger 0 ${results[1]?.logEndOffset}`)
    expect(points).toContain('payments 0 2642')
    expect(readdirSync(logDir).sort()).toEqual([
      'keyed-0',
      'ledger-0',
      'payments-0',
      'recovery-point-offset-checkpoint',
    ])
  })

  it('ends a dry run with a summary, and does not take for damage what every start does', async () => {
    const logDir = temporaryDir()
    for (const name of ['orders-none-0', 'payments-0', 'recovery-point-offset-checkpoint']) {
      cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
    }
    const flags = ['--dry-run', '--verbose', '--config', 'index.interval.bytes=1024', ...NOW]
    const kept = await runCommand(Recover, [logDir, ...flags])
    expect(kept.stdout).toContain('leader-epoch-checkpoint  rewritten  15 -> 8 bytes')
    expect(kept.stdout).toContain('A broker changes the same files when it recovers a log.')
    expect(kept.stdout).toMatch(/\n2 partitions: 2 with nothing to repair\n/)
    expect(kept.exitStatus).toBe(0)
    cpSync(damaged('flip-mid-segment'), join(logDir, 'ledger-0'), { recursive: true })
    const cut = await runCommand(Recover, [logDir, ...flags])
    expect(cut.stdout).toMatch(
      /\n3 partitions: 1 to repair, 2 with nothing to repair\. 135 valid records would be lost\n/,
    )
    expect(cut.exitStatus).toBe(3)
  })

  it('counts files that were deleted from the log together', async () => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    for (const suffix of ['log', 'index', 'timeindex']) {
      writeFileSync(join(dir, `00000000000000000000.${suffix}.deleted`), 'four')
    }
    const run = await runCommand(Recover, [dir, '--dry-run', '--verbose', ...NOW])
    expect(run.stdout).toContain(
      '  3 files *.deleted: they were already deleted from the log (12 bytes)',
    )
    expect(run.stdout).toMatch(/^ {2}3 files \*\.deleted +removed +12 bytes$/m)
    expect(run.stdout).not.toContain('.log.deleted')
  })

  it.each<[string, string, string, (dir: string, logDir: string) => void]>([
    [
      'a file that was deleted from the log',
      '00000000000000000000.log.deleted',
      'removed',
      (dir) => writeFileSync(join(dir, '00000000000000000000.log.deleted'), 'x'),
    ],
    [
      'the snapshot of the first segment',
      '00000000000000000450.snapshot',
      'removed',
      (dir, logDir) => {
        writeFileSync(join(logDir, 'log-start-offset-checkpoint'), '0\n1\norders-none 0 450\n')
        writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n1\n0 450\n')
      },
    ],
    [
      'an epoch without a record',
      'leader-epoch-checkpoint',
      'rewritten',
      (dir, logDir) => {
        rmSync(dir, { recursive: true })
        Log.open(dir).close()
        writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n1\norders-none 0 0\n')
        writeFileSync(join(dir, 'leader-epoch-checkpoint'), '0\n1\n0 0\n')
      },
    ],
  ])('a start also removes %s', async (_, file, change, prepare) => {
    const logDir = temporaryDir()
    for (const name of ['orders-none-0', 'recovery-point-offset-checkpoint']) {
      cpSync(join(FIXTURES, 'broker-4.1.0', name), join(logDir, name), { recursive: true })
    }
    const dir = join(logDir, 'orders-none-0')
    prepare(dir, logDir)
    const flags = ['--dry-run', '--json', '--config', 'index.interval.bytes=1024', ...NOW]
    const run = await runCommand(Recover, [dir, ...flags])
    expect(parseJsonExact(run.stdout)).toMatchObject({
      filesChanged: expect.arrayContaining([
        expect.objectContaining({ file: join(dir, file), change, isRoutine: true }),
      ]) as unknown,
    })
    expect(run.exitStatus).toBe(0)
  })

  it.each([
    ['for a day', '2025-12-31T00:00:00Z', 0],
    ['for less than a day', '2025-12-31T00:00:01Z', 3],
  ])('a start also forgets a producer that was silent %s: status %s', async (_, time, status) => {
    const dir = copyFixture('broker-4.1.0/orders-none-0')
    const snapshot = join(dir, '00000000000000002000.snapshot')
    const [known] = readSnapshotFile(diskFileSystem, snapshot)
    if (known === undefined) throw new Error('no producer')
    const silent = { ...known, producerId: 77n, timestamp: BigInt(Date.parse(time)) }
    writeSnapshotFile(diskFileSystem, snapshot, [encodeSnapshotEntries([known, silent])])
    const flags = ['--dry-run', '--json', '--config', 'index.interval.bytes=1024', ...NOW]
    const run = await runCommand(Recover, [dir, ...flags])
    expect(parseJsonExact(run.stdout)).toMatchObject({
      filesChanged: expect.arrayContaining([
        expect.objectContaining({ file: snapshot, sizeBefore: 102, sizeAfter: 56 }),
      ]) as unknown,
    })
    expect(run.exitStatus).toBe(status)
  })

  it('has the partitions of a log directory that a broker keeps, and its checkpoints as they are', async () => {
    const logDir = temporaryDir()
    const source = join(FIXTURES, 'broker-4.1.0')
    const deleted = `keyed-0.${'0'.repeat(32)}-delete`
    cpSync(join(source, 'keyed-0'), join(logDir, deleted), { recursive: true })
    for (const name of ['__cluster_metadata-0', 'recovery-point-offset-checkpoint']) {
      cpSync(join(source, name), join(logDir, name), { recursive: true })
    }
    const before = [dirBytes(logDir), dirBytes(join(logDir, deleted))]
    const run = await runCommand(Recover, [logDir, '--json', ...NOW])
    expect(parseJsonExact(run.stdout)).toMatchObject([
      { partition: join(logDir, '__cluster_metadata-0') },
    ])
    expect([dirBytes(logDir), dirBytes(join(logDir, deleted))]).toEqual(before)
  })

  it('leaves the directory alone while another writer has it', async () => {
    const dir = copyFixture('broker-4.1.0/keyed-0')
    const log = Log.open(dir)
    const plan = await runCommand(Recover, [dir, '--dry-run'])
    const run = await runCommand(Recover, [dir])
    log.close()
    expect([plan.exitStatus, plan.stderr]).toEqual([0, expect.stringContaining('has to wait')])
    expect(run.exitStatus).toBe(1)
    expect(run.stderr).toContain('open for writing')
  })

  it('creates an empty log in a directory that has lost all its logs, as a broker would', async () => {
    const dir = join(temporaryDir(), 'lost-0')
    mkdirSync(dir)
    writeFileSync(join(dir, '00000000000000000005.index'), Buffer.alloc(8))
    const run = await runCommand(Recover, [dir, '--accept-loss', ...NOW])
    expect(run.exitStatus).toBe(0)
    expect(readdirSync(dir)).toContain('00000000000000000000.log')
  })

  it('requires a directory', async () => {
    const file = join(damaged('torn-tail'), '00000000000000000000.log')
    const run = await runCommand(Recover, [file])
    expect(run.exitStatus).toBe(2)
    expect(run.stderr).toContain('is a file')
  })
})

it('says which offsets it trusts because of the recovery point', async () => {
  const logDir = copyFixture('broker-4.1.0')
  const dir = join(logDir, 'orders-zstd-0')
  const trusting = await runCommand(Recover, [dir, '--dry-run', ...NOW])
  expect(trusting.stdout).toContain('Offsets below 1800 were not checked')
  const all = await runCommand(Recover, [dir, '--dry-run', '--recovery-point', '0', ...NOW])
  expect(all.stdout).not.toContain('not checked')
})

it.each([
  ['orders-00', '0\n1\norders 0 87\n'],
  ['my orders-0', '0\n0\n'],
])(
  'recovers a directory %j of a log directory once, and notes what can be read again',
  async (name, lines) => {
    const logDir = temporaryDir()
    const checkpoint = join(logDir, 'recovery-point-offset-checkpoint')
    writeFileSync(checkpoint, '0\n0\n')
    renameSync(copyFixture('broker-4.1.0/keyed-0'), join(logDir, name))
    expect((await runCommand(Recover, [join(logDir, name), ...NOW])).exitStatus).toBe(0)
    expect(readFileSync(checkpoint, 'utf8')).toBe(lines)
    const again = await runCommand(Recover, [join(logDir, name), '--dry-run', ...NOW])
    expect(again.exitStatus).toBe(0)
  },
)

it('a segment that recovery splits loses no bytes', async () => {
  const dir = join(FIXTURES, 'cases/read-overflowed-segment/t-0')
  const { stdout } = await runCommand(Recover, [dir, '--dry-run', ...NOW])
  expect(stdout).toContain('it was split at offset')
  expect(stdout).toContain(': no record would change, only ')
})

describe('recover --salvage', () => {
  it('ends with 3 if it could copy nothing', async () => {
    const dir = copyFixture(damaged('torn-tail'))
    for (const name of readdirSync(dir).filter((each) => each.endsWith('.log'))) {
      writeFileSync(join(dir, name), Buffer.alloc(500, 1))
    }
    const run = await runCommand(Recover, [dir, '--salvage', join(temporaryDir(), 'salvaged')])
    expect(run.exitStatus).toBe(3)
  })

  it('keeps every valid batch before and after the damage', async () => {
    const source = copyFixture('broker-4.1.0/payments-0')
    const sound = batchesOf(source)
    const log = join(source, '00000000000000000000.log')
    flip(log, readFileSync(log).readInt32BE(8) + 12 + 80) // in the second batch
    const before = dirBytes(source)
    const dir = join(temporaryDir(), 'salvaged')
    const run = await runCommand(Recover, [source, '--salvage', dir, '--json', ...NOW])
    expect(run.exitStatus).toBe(0)
    const result = parseJsonExact(run.stdout) as SalvageResult
    expect(dirBytes(source)).toEqual(before)
    expect(result.salvaged).toBe(join(dir, 'payments-0'))
    expect(result.lostBytes).toMatchObject([{ file: log }])
    expect(result.missingOffsets).toHaveLength(1)
    const kept = batchesOf(result.salvaged)
    expect(kept).toHaveLength(result.batches)
    expect(sound.filter((batch) => !kept.includes(batch))).toHaveLength(1)
    expect(kept.every((batch) => sound.includes(batch))).toBe(true)
    const again = Log.open(result.salvaged, { cleanShutdown: false })
    expect(again.loadFindings).toEqual([])
    expect(Number(again.logEndOffset)).toBe(2642)
    again.close()
  })

  it('copies an intact partition as it is, with its shape', async () => {
    const source = join(FIXTURES, 'broker-4.1.0/orders-none-0')
    const dir = join(temporaryDir(), 'copy-3')
    const run = await runCommand(Recover, [source, '--salvage', dir, ...NOW])
    expect(run.stdout).toContain('Nothing is missing.')
    const logs = (dir: string): Record<string, string> =>
      Object.fromEntries(Object.entries(dirBytes(dir)).filter(([name]) => name.endsWith('.log')))
    expect(logs(dir)).toEqual(logs(source))
  })

  it('names a segment that is gone, and writes nothing in a dry run', async () => {
    const source = damaged('missing-middle-log')
    const dir = join(temporaryDir(), 'salvaged')
    const run = await runCommand(Recover, [source, '--salvage', dir, '--dry-run'])
    expect(run.stdout).toContain('the file is missing, and only its index is left')
    expect(run.stdout).toContain('160 to 317')
    expect(readdirSync(join(dir, '..'))).toEqual([])
  })

  it('copies the damaged partitions of a log directory, each in turn', async () => {
    const logDir = temporaryDir()
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), '0\n0\n')
    const from = (name: string, to: string): void =>
      renameSync(copyFixture(`damaged/${name}/before/ledger-0`), join(logDir, to))
    from('flip-mid-segment', 'ledger-0')
    from('missing-middle-log', 'ledger-1')
    from('txnindex-garbage', 'ledger-2') // only files beside the logs are damaged
    renameSync(copyFixture('broker-4.1.0/payments-0'), join(logDir, 'payments-0'))
    const before = dirState(logDir)
    const dir = join(temporaryDir(), 'salvaged')
    const run = await runCommand(Recover, [logDir, '--salvage', dir, '--json', ...NOW])
    expect(run.exitStatus).toBe(0)
    expect(dirState(logDir)).toEqual(before)
    expect(parseJsonExact(run.stdout)).toMatchObject([
      { partition: join(logDir, 'ledger-0'), salvaged: join(dir, 'ledger-0'), batches: 78 },
      { partition: join(logDir, 'ledger-1'), salvaged: join(dir, 'ledger-1') },
      { partition: join(logDir, 'ledger-2'), salvaged: join(dir, 'ledger-2'), lostBytes: [] },
    ])
    expect(run.stderr).toContain('intact partitions, not copied: 1')
    expect(readdirSync(dir)).toEqual(['ledger-0', 'ledger-1', 'ledger-2'])
    expect((await runCommand(Verify, [join(dir, 'ledger-2')])).stdout).toContain('Intact')
    const again = await runCommand(Recover, [logDir, '--salvage', dir])
    expect(again.exitStatus).toBe(2)
  })

  it('says that it copied nothing of an intact log directory', async () => {
    const dir = join(temporaryDir(), 'salvaged')
    const logDir = copyFixture('broker-4.1.0')
    const run = await runCommand(Recover, [logDir, '--salvage', dir, ...NOW])
    expect(run.stderr).toContain('nothing was copied')
    expect(run.exitStatus).toBe(1)
  })

  it('does not write into a directory that holds something', async () => {
    const dir = temporaryDir()
    writeFileSync(join(dir, 'mine'), '')
    const run = await runCommand(Recover, [damaged('torn-tail'), '--salvage', dir])
    expect(run.exitStatus).toBe(2)
    expect(readdirSync(dir)).toEqual(['mine'])
  })
})

describe('recover of a log directory', () => {
  it('prints what is wrong with a file of the root once', async () => {
    const logDir = copyFixture('broker-4.1.0')
    writeFileSync(join(logDir, 'recovery-point-offset-checkpoint'), Buffer.alloc(40))
    const { exitStatus, stderr } = await runCommand(Recover, [logDir])
    expect(exitStatus).toBe(3)
    expect(stderr.match(/Error: /g)).toHaveLength(1)
    expect(stderr).toContain('concerns 16 other partitions, too')
  })

  it('says why the records of a log go that is to begin after its end', async () => {
    const logDir = copyFixture('broker-4.1.0')
    writeFileSync(join(logDir, 'log-start-offset-checkpoint'), '0\n1\norders-none 0 5000\n')
    const { stdout } = await runCommand(Recover, [join(logDir, 'orders-none-0'), '--accept-loss'])
    expect(stdout).toContain('empty, ends at 5000 (last was 1999)')
    expect(stdout).toContain('2,000 valid records were removed, because the log begins at 5000 now')
  })
})

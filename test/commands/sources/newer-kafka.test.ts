import { existsSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import Append from '../../../src/commands/append.ts'
import Verify from '../../../src/commands/verify.ts'
import { METADATA_DIR_NAME } from '../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { batchesIn } from '../../../src/records/batches.ts'
import { startBroker } from '../../../src/server/index.ts'
import type { Finding } from '../../../src/sources/finding.ts'
import { logFileName } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { lookingLines, lookingLogDirLines } from '../../support/command-lines.ts'
import { copyFixture } from '../../support/fixtures.ts'
import {
  editBatches,
  editMetadata,
  makeUnknown,
  raiseMetadataVersion,
} from '../../support/dirs/newer-kafka.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { threeNodes } from '../../support/dirs/three-nodes.ts'
import { partOfRow } from '../../support/part.ts'
import { commandNamed } from '../../support/readers.ts'
import { runCommand } from '../../support/run-command.ts'
import { succeeds } from '../../support/succeeds.ts'

const FIRST_LOG = logFileName(0n)
const WAYS = ['version', 'type', 'frame'] as const
const ALARM = /from a backup|restore the|is damaged|not start|move \S+ away|stray/

async function run(name: string, ...argv: string[]) {
  const { exitStatus, output } = await runCommand(await commandNamed(name), argv)
  return { exitStatus, text: output.replace(/\s+/g, ' ') }
}

/** The codes of what is worse than a note, and of the notes on a newer Kafka. */
async function codesOf(...argv: string[]): Promise<string[]> {
  const { stdout } = await runCommand(Verify, [...argv, '--json'])
  const codes = (JSON.parse(stdout) as { findings: Finding[] }).findings
    .filter(({ severity, code }) => severity !== 'info' || /^(L24|K42|K43)/.test(code))
    .map(({ code }) => code.slice(0, code.indexOf('-')))
  return [...new Set(codes)].sort()
}

async function smallLogDir(config: Record<string, string> = {}): Promise<string> {
  const logDir = temporaryDir()
  const topics = { a: { config: { 'retention.ms': '-1', ...config } }, b: {} }
  await (await startBroker({ dir: logDir, topics })).close()
  for (const value of ['1', '2', '3'])
    await succeeds(Append, join(logDir, 'a-0'), '--key=k', `--value=${value}`)
  return logDir
}

/** The checksums of all batches in the segments and snapshots of a directory. */
function batchesOf(dir: string): number[] {
  return readdirSync(dir)
    .filter((name) => /\.(log|checkpoint)$/.test(name))
    .flatMap((name) => Array.from(batchesIn(readFileSync(join(dir, name))), ({ crc }) => crc))
}

describe('a metadata record', () => {
  it.each(WAYS)('with an unknown %s is a note, whichever record it is', async (way) => {
    const logDir = copyFixture('broker-4.1.0')
    raiseMetadataVersion(logDir)
    expect(await codesOf(logDir)).toEqual(['K42'])
    const file = join(logDir, METADATA_DIR_NAME, FIRST_LOG)
    const intact = readFileSync(file)
    const types = new Set<string>()
    editMetadata(logDir, (type) => types.add(type))
    types.delete('metadata.version')
    // It comes before the metadata.version.
    types.delete('BeginTransactionRecord')
    expect(types.size).toBeGreaterThan(10)
    for (const type of partOfRow(WAYS.indexOf(way), [...types], WAYS.length)) {
      writeFileSync(file, intact)
      makeUnknown(logDir, type, way)
      expect(await codesOf(logDir), type).toEqual(['K42', 'K43'])
    }
  })

  it.each(WAYS)('with an unknown %s is damage under a known metadata.version', async (way) => {
    const logDir = await smallLogDir()
    makeUnknown(logDir, 'TopicRecord', way)
    expect(await codesOf(logDir)).toEqual(['K22'])
  })

  it('that cannot concern partitions hides no lost one', async () => {
    const logDir = copyFixture('broker-4.1.0')
    raiseMetadataVersion(logDir)
    makeUnknown(logDir, 'ProducerIdsRecord', 'version')
    rmSync(join(logDir, 'keyed-3'), { recursive: true })
    expect(await codesOf(logDir)).toEqual(['K26', 'K42', 'K43'])
  })

  it('that contradicts the others is damage if nothing unknown comes before it', async () => {
    const logDir = await smallLogDir()
    raiseMetadataVersion(logDir)
    editMetadata(logDir, (type, value) => type === 'TopicRecord' && value.fill(7, 6, 10))
    expect(await codesOf(logDir)).toEqual(['K22', 'K42'])
  })

  it('of an unknown type may have created the topics', async () => {
    const logDir = await smallLogDir()
    raiseMetadataVersion(logDir)
    for (const type of ['TopicRecord', 'PartitionRecord', 'PartitionChangeRecord'])
      makeUnknown(logDir, type, 'type')
    expect(await codesOf(logDir)).toEqual(['K42', 'K43'])
    expect((await run('recover', logDir)).text).not.toMatch(ALARM)
  })

  it('hides no damage after it', async () => {
    const logDir = copyFixture('broker-4.1.0')
    raiseMetadataVersion(logDir)
    makeUnknown(logDir, 'RegisterBrokerRecord', 'version')
    rmSync(join(logDir, 'orders-none-0', logFileName(450n)))
    expect(await codesOf(logDir)).toContain('N8')
    const file = join(logDir, METADATA_DIR_NAME, FIRST_LOG)
    const bytes = readFileSync(file)
    writeFileSync(file, bytes.fill(1, bytes.length - 3000, bytes.length - 2990))
    expect(await codesOf(join(logDir, METADATA_DIR_NAME))).toEqual(expect.arrayContaining(['P2']))
  })

  it('makes no command speak of damage', async () => {
    const logDir = await smallLogDir()
    raiseMetadataVersion(logDir)
    makeUnknown(logDir, 'TopicRecord', 'version')
    const dir = join(logDir, 'a-0')
    const others = [
      ['metadata', logDir],
      ['retain', logDir, '--topic=a', '--config=retention.ms=1', '--dry-run'],
      ['recover', join(logDir, METADATA_DIR_NAME), '--dry-run'],
      ['recover', logDir, '--only-voter', '--dry-run'],
      ['serve', logDir, '--port=0'],
    ]
    for (const [name = '', ...argv] of [
      ...lookingLogDirLines(logDir),
      ...lookingLines(dir, dir),
      ...others,
    ]) {
      if (name === 'stream') continue
      const { exitStatus, text } = await run(name, ...argv)
      expect(text, name).not.toMatch(ALARM)
      expect(exitStatus, text).toBeLessThan(2)
    }
    expect((await run('verify', logDir)).text).not.toContain('can start')
    // Without the configs, any topic may be compacted.
    const whole = await run('retain', logDir, '--config=retention.ms=1', '--dry-run')
    expect(whole.exitStatus).toBe(3)
    expect(whole.text).not.toMatch(ALARM)
  })
})

describe('a snapshot with an unknown record', () => {
  function newerLogDir(): { logDir: string; dir: string; snapshot: string } {
    const logDir = copyFixture('quorum/changes')
    raiseMetadataVersion(logDir)
    makeUnknown(logDir, 'TopicRecord', 'version')
    const dir = join(logDir, METADATA_DIR_NAME)
    return { logDir, dir, snapshot: join(dir, '00000000000000002073-0000000002.checkpoint') }
  }

  it('is intact, unless it has lost its end', async () => {
    const { dir, snapshot } = newerLogDir()
    expect((await codesOf(dir)).filter((code) => code.startsWith('K'))).toEqual(['K42', 'K43'])
    const lone = join(temporaryDir(), '00000000000000002073-0000000002.checkpoint')
    writeFileSync(lone, readFileSync(snapshot))
    expect(await codesOf(lone)).toEqual(['K42', 'K43'])
    truncateSync(snapshot, readFileSync(snapshot).length - 10)
    expect(await codesOf(dir)).toContain('K21')
  })

  it('is kept by every repair', async () => {
    const { dir } = newerLogDir()
    const before = batchesOf(dir)
    const copy = join(temporaryDir(), METADATA_DIR_NAME)
    for (const [name = '', ...flags] of [
      ['recover', '--salvage', copy],
      ['recover'],
      ['recover', '--from', copy],
      ['reindex'],
    ]) {
      const { exitStatus, text } = await run(name, dir, ...flags)
      expect(exitStatus, text).toBe(0)
      expect(batchesOf(dir), text).toEqual(before)
    }
    expect(batchesOf(copy)).toEqual(before)
  })
})

it('no node is advised to give up its newer metadata for an older copy', async () => {
  const top = threeNodes()
  const [newest, stale] = [join(top, 'node-1'), join(top, 'node-3')]
  for (const logDir of [newest, join(top, 'node-2')]) {
    raiseMetadataVersion(logDir)
    makeUnknown(logDir, 'PartitionRecord', 'version')
  }
  const before = batchesOf(join(newest, METADATA_DIR_NAME))
  for (const [name = '', ...argv] of [
    ['metadata', top],
    ['topics', top],
    ['recover', newest, '--only-voter', '--broker-is-stopped', '--from', stale],
  ]) {
    const { exitStatus, text } = await run(name, ...argv)
    expect(text).toContain('a newer Kafka wrote')
    expect(text).not.toMatch(ALARM)
    expect(exitStatus, text).toBe(1)
  }
  expect(batchesOf(join(newest, METADATA_DIR_NAME))).toEqual(before)
})

it('restore asks before it does without the configs', async () => {
  const logDir = await smallLogDir()
  raiseMetadataVersion(logDir)
  makeUnknown(logDir, 'ConfigRecord', 'version')
  const broker = await startBroker({ dir: temporaryDir(), port: 0 })
  atEndOfTest(() => broker.close())
  const argv = [logDir, `--bootstrap-server=127.0.0.1:${broker.address.port}`]
  const refused = await run('restore', ...argv)
  expect(refused).toMatchObject({
    exitStatus: 1,
    text: expect.stringContaining('--skip-damaged') as string,
  })
  const done = await run('restore', ...argv, '--skip-damaged')
  expect(done.exitStatus, done.text).toBe(0)
  expect(refused.text + done.text).not.toMatch(/is damaged|repair it/)
})

it("a producer's marker of an unknown type is a note, and ends the repairs that replay it", async () => {
  const logDir = copyFixture('broker-4.1.0')
  const dir = join(logDir, 'payments-0')
  editBatches(dir, (batch) => {
    for (const { key } of batch.isControl ? batch.records() : []) if (key?.[3] === 1) key[3] = 99
  })
  expect(await codesOf(dir)).toContain('L18')
  raiseMetadataVersion(logDir)
  expect(await codesOf(dir)).toEqual(['K42', 'L24'])
  rmSync(join(logDir, '.kafka_cleanshutdown'))
  rmSync(join(dir, '00000000000000000020.index'))
  expect(await codesOf(dir)).toEqual(['I1', 'K42', 'L24'])
  const before = batchesOf(dir)
  const copy = join(temporaryDir(), 'payments-0')
  for (const [name = '', ...flags] of [['recover'], ['recover', '--salvage', copy], ['reindex']]) {
    const { exitStatus, text } = await run(name, dir, ...flags)
    expect(text).toContain('a newer Kafka wrote')
    expect(exitStatus).toBe(1)
  }
  expect([batchesOf(dir), existsSync(copy)]).toEqual([before, false])
})

it('a config beyond the known limits is a note', async () => {
  const logDir = await smallLogDir({ 'compression.type': 'zstd' })
  editMetadata(
    logDir,
    (_, value) => value.includes('zstd') && value.write('next', value.indexOf('zstd')),
  )
  expect(await codesOf(logDir)).toEqual(['K34'])
  raiseMetadataVersion(logDir)
  expect(await codesOf(logDir)).toEqual(['K42', 'K43'])
})

describe.each([
  ['control type', 'L18', 0x20],
  ['codec', 'L13', 0x07],
  ['attribute', 'L13', 0x80],
])('a batch with an unknown %s', (what, code, bits) => {
  async function withBatch(): Promise<{ logDir: string; dir: string; crc: number }> {
    const logDir = await smallLogDir({ 'cleanup.policy': 'compact' })
    const dir = join(logDir, 'a-0')
    await succeeds(Append, dir, '--key=abcd', '--value=v')
    await succeeds(Append, dir, '--key=k', '--value=4')
    await succeeds(
      Append,
      dir,
      '--key=k',
      '--value=5',
      '--config=segment.ms=1',
      `--timestamp=${Date.now() + 60_000}`,
    )
    editBatches(dir, ({ baseOffset, buffer }) => {
      if (baseOffset !== 3n) return
      buffer.writeInt32BE(99, buffer.indexOf('abcd'))
      buffer[22] = buffer.readUInt8(22) | bits
    })
    return { logDir, dir, crc: Number(batchesOf(dir)[3]) }
  }

  it('is a note only under a newer metadata.version', async () => {
    const { logDir, dir } = await withBatch()
    const lines = [[logDir], [logDir, '--deep'], [dir], [join(dir, FIRST_LOG)]]
    for (const argv of lines) expect(await codesOf(...argv)).toEqual([code])
    raiseMetadataVersion(logDir)
    for (const argv of lines) expect(await codesOf(...argv)).toEqual(['K42', 'L24'])
    if (code === 'L18') expect(await codesOf(logDir, '--threads=2')).toEqual(['K42', 'L24'])
  })

  it('is kept by every repair', async () => {
    const { logDir, dir, crc } = await withBatch()
    raiseMetadataVersion(logDir)
    const copy = join(temporaryDir(), 'a-0')
    for (const [name = '', ...flags] of [
      ['recover', '--salvage', copy],
      ['recover', '--recovery-point=0'],
      ['recover', '--from', copy],
      ['reindex'],
      ['retain', '--yes'],
      ['erase', '--offset=0', '--yes'],
      ['compact', '--yes'],
    ]) {
      const { exitStatus, text } = await run(name, dir, ...flags)
      // What has to decode or append the batch refuses.
      const isRefused = what === 'codec' && (name === 'compact' || flags.includes(copy))
      expect(exitStatus !== 0, text).toBe(isRefused)
      expect(batchesOf(dir), text).toContain(crc)
      expect(text).not.toMatch(ALARM)
    }
    expect(existsSync(copy) && batchesOf(copy).includes(crc)).toBe(what !== 'codec')
    expect(existsSync(copy)).toBe(what !== 'codec')
  })
})

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { randomUuid } from '../../../src/base/bytes/uuid.ts'
import { shellQuoted } from '../../../src/base/text/shell-quoted.ts'
import { exportRecords, readRecords } from '../../../src/operations/index.ts'
import { startBroker } from '../../../src/server/index.ts'
import {
  diskFileSystem,
  logFileName,
  PARTITION_METADATA_NAME,
  writePartitionMetadata,
} from '../../../src/storage/index.ts'
import { writeNumberedLog } from '../../support/dirs/numbered-log.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { withPieces } from '../../support/pieces.ts'
import { runLine } from '../../support/readers.ts'

const REPLACED = 'the topic t was deleted and created again'

/** Two segments of one record each. The values of a replacement begin with `w`. */
function writePartition(dir: string, isReplacement = false): void {
  const segments = [0, 1].map((at) => [{ at, times: [at], isReplacement }])
  writeNumberedLog(dir, segments)
  const metadata = { version: 0, topicId: randomUuid() }
  writePartitionMetadata(diskFileSystem, join(dir, PARTITION_METADATA_NAME), metadata)
}

/** A directory with `a-0` and `t-0`, in which `t-0` is changed when the last segment of a partition is first opened. */
function changedAt(partition: string, change = replace): { logDir: string; out: string } {
  const home = temporaryDir()
  const logDir = join(home, 'data')
  for (const name of ['a-0', 't-0']) writePartition(join(logDir, name))
  writePartition(join(home, 't-0'), true)
  const open = diskFileSystem.open.bind(diskFileSystem)
  const spy = vi.spyOn(diskFileSystem, 'open').mockImplementation((path, mode) => {
    if (path === join(logDir, partition, logFileName(1n))) {
      spy.mockRestore()
      renameSync(join(logDir, 't-0'), join(home, 'deleted'))
      change(home)
    }
    return open(path, mode)
  })
  onTestFinished(() => spy.mockRestore())
  return { logDir, out: join(home, 'out') }
}

function replace(home: string): void {
  renameSync(join(home, 't-0'), join(home, 'data', 't-0'))
}

describe.each([
  ['before its turn', 'a-0'],
  ['while it is read', 't-0'],
])('a topic that is replaced %s', (_, partition) => {
  it.each([
    'read ROOT',
    'read ROOT --count',
    'read ROOT --merge time',
    'read ROOT --last 1 --value-regex .',
    'read ROOT --latest-per-key',
    'read ROOT --skip-damaged',
    'read ROOT/a-0 ROOT/t-0',
    'export ROOT',
    'export ROOT -o OUT.parquet',
    'copy ROOT OUT',
    'redact ROOT --output OUT',
  ])('fails "%s"', async (words) => {
    const { logDir, out } = changedAt(partition)
    const line = words.replace(/(ROOT|OUT)(\S*)/g, (_, name, rest: string) =>
      shellQuoted((name === 'ROOT' ? logDir : out) + rest),
    )
    const { exitStatus, stdout, stderr } = await runLine(line)
    expect(stderr).toContain(REPLACED)
    expect(exitStatus).toBe(1)
    expect(stdout).not.toMatch(/\bw\d\b/)
    expect([join(out, 't-0'), `${out}.parquet`].filter((it) => diskFileSystem.exists(it))).toEqual(
      [],
    )
  })

  it('is left out of a dump that has shown none of it', async () => {
    const { logDir } = changedAt(partition)
    const { exitStatus, stdout, stderr } = await runLine(
      `dump ${shellQuoted(logDir)} --print-data-log`,
    )
    expect([exitStatus, stderr]).toEqual([0, expect.stringContaining('t-0 was deleted')])
    expect(stdout).not.toContain('t-0')
  })

  it('fails a read on several threads', async () => {
    const { logDir } = changedAt(partition)
    const read = () => runLine(`read ${shellQuoted(logDir)} --threads 2`)
    const { result } = await withPieces(50, 'ahead', read)
    expect([result.exitStatus, result.stderr]).toEqual([1, expect.stringContaining(REPLACED)])
    expect(result.stdout).not.toMatch(/\bw\d\b/)
  })

  it('fails a restore', async () => {
    const broker = await startBroker()
    onTestFinished(() => broker.close())
    const { logDir } = changedAt(partition)
    const run = await runLine(`restore ${shellQuoted(logDir)} -b ${broker.bootstrapServers.join()}`)
    expect([run.exitStatus, run.stderr]).toEqual([1, expect.stringContaining(REPLACED)])
  })

  it('rejects readRecords()', async () => {
    const records = Readable.from(readRecords(changedAt(partition).logDir))
    await expect(records.toArray()).rejects.toThrow(REPLACED)
  })

  it('rejects exportRecords()', async () => {
    const { logDir, out } = changedAt(partition)
    await expect(exportRecords(logDir, { output: `${out}.ndjson` })).rejects.toThrow(REPLACED)
  })
})

it('takes a new log without a topic id for a deletion', async () => {
  const { logDir } = changedAt('a-0', (home) => {
    mkdirSync(join(home, 'data', 't-0'))
    writeFileSync(join(home, 'data', 't-0', logFileName(0n)), '')
  })
  const { stderr } = await runLine(`read ${shellQuoted(logDir)}`)
  expect(stderr).toContain('t-0 was deleted while it was read')
})

it('reads a partition that has only lost the file with its topic id', async () => {
  const { logDir } = changedAt('a-0', (home) => {
    rmSync(join(home, 'deleted', PARTITION_METADATA_NAME))
    renameSync(join(home, 'deleted'), join(home, 'data', 't-0'))
  })
  expect(await runLine(`read ${shellQuoted(logDir)} --count`)).toMatchObject({
    exitStatus: 0,
    stdout: '4\n',
  })
})

it('--follow reads the new topic', async () => {
  const { logDir } = changedAt('a-0')
  const run = await runLine(`read ${shellQuoted(logDir)} --follow -c 4 --template '%t %s,'`)
  expect(run).toMatchObject({ exitStatus: 0, stdout: 'a v0,t w0,a v1,t w1,' })
})

import { join } from 'node:path'
import { expect, test } from 'vitest'
import { appendToLogDir } from '../../../src/operations/append/log-dir.ts'
import { JournaledAppend, rollBackSameCommand, journalsIn } from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { INDEX_CONFIG, NOW } from '../../support/dirs/written-replicas.ts'
import { rowOf } from '../../support/input.ts'
import { isTaken } from '../../support/part.ts'

const ROOT = temporaryDir()
const COMMAND = 'import rows.csv'
const LOSSES = [
  { data: 'none', names: 'all' },
  { data: 'all', names: 'none' },
  { data: 'none', names: 'removals' },
  { data: 'prefix', names: 'all' },
  { data: 'subset', names: 'all' },
  { data: 'subset', names: 'prefix' },
] as const

/** Appends a batch to each partition in each round. A segment takes three of them. */
async function append(
  fs: FaultFileSystem,
  partitions: readonly string[],
  rounds: number,
): Promise<void> {
  const listed = new JournaledAppend(fs, { logDir: ROOT }, COMMAND)
  const { failure } = await appendToLogDir(
    ROOT,
    'as-exported',
    {
      config: { ...INDEX_CONFIG, 'segment.bytes': '600' },
      now: () => NOW,
      fs: listed,
      journal: listed,
      command: 'import',
      brokerIsStopped: true,
      compressionType: 'none',
      fsync: 'end',
      onNote: () => undefined,
    },
    async (sink) => {
      for (let round = 0; round < rounds; round++) {
        for (const partition of partitions)
          sink.add(rowOf({ partition, timestamp: NOW, key: null, value: Buffer.alloc(100, 'v') }))
        await sink.flush()
      }
    },
  )
  expect(failure).toBeUndefined()
  listed.finish()
}

function filesBelow(fs: FaultFileSystem, dir: string): string[] {
  return fs
    .list(dir)
    .map((name) => join(dir, name))
    .flatMap((path) => (fs.stat(path)?.isDirectory === true ? filesBelow(fs, path) : path))
}

function segmentsOf(fs: FaultFileSystem): Record<string, string> {
  const paths = filesBelow(fs, ROOT).filter((path) => path.endsWith('.log'))
  return Object.fromEntries(paths.map((path) => [path, fs.readFile(path, 1000).toString('hex')]))
}

test('after a power loss at any operation an append is whole, or can be taken back', async () => {
  const fs = new FaultFileSystem()
  await append(fs, ['t-0', 't-1'], 1)
  const before = segmentsOf(fs)
  const crashes: [FaultFileSystem, string][] = []
  fs.onOperation = (operation, seed, path) => {
    for (const [n, loss] of LOSSES.entries())
      if (isTaken(seed + n, 2))
        crashes.push([fs.powerLoss({ ...loss, seed }), `${operation} of ${path}, loss ${n}`])
  }
  await append(fs, ['t-1', 't-2'], 5)
  const whole = segmentsOf(fs)
  let unfinishedCount = 0
  for (const [after, when] of crashes) {
    if (journalsIn(after, ROOT).length === 0) {
      expect([before, whole], when).toContainEqual(segmentsOf(after))
      continue
    }
    unfinishedCount++
    // The locks name this process, which a power loss would have ended.
    for (const path of filesBelow(after, ROOT))
      if (path.endsWith('.lock')) after.open(path, 'read-write').truncate(0)
    expect(rollBackSameCommand(after, ROOT, COMMAND, {}), when).toBe(true)
    const again = after.powerLoss({ data: 'none', names: 'none', seed: 0 })
    expect(segmentsOf(again), when).toEqual(before)
    expect(again.list(ROOT), when).toEqual(['t-0', 't-1'])
  }
  expect(unfinishedCount).toBeGreaterThan(100)
  const durable = fs.powerLoss({ data: 'none', names: 'none', seed: 0 })
  expect([segmentsOf(durable), durable.list(ROOT)]).toEqual([whole, ['t-0', 't-1', 't-2']])
})

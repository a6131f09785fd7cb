import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import type { TopicState } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { NodeLayout } from '../../../src/kafka/internal-topics/placement/node-layout.ts'
import { appendToLogDir } from '../../../src/operations/append/log-dir.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  diskFileSystem,
  LOG_START_OFFSET_CHECKPOINT_NAME,
  readLogDirState,
  replaceFile,
} from '../../../src/storage/index.ts'
import { openAfterHoles } from '../../support/open-after-holes.ts'
import { FaultFileSystem } from '../../support/fault-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { INDEX_CONFIG, NOW } from '../../support/dirs/written-replicas.ts'
import { rowOf } from '../../support/input.ts'

/** The append leaves out the first partition, continues the second and creates the third. */
const NAMES = ['t-0', 't-1', 't-2']
const ENDS_BEFORE = [1n, 1n, 0n]
const ENDS_AFTER = [1n, 2n, 1n]
const OPTIONS = { config: INDEX_CONFIG, now: () => NOW }

/** Appends a record to each partition, and returns those that are reported as appended. */
async function append(
  fs: FaultFileSystem,
  logDir: string,
  names = NAMES.slice(1),
): Promise<{ reported?: string[]; failure?: unknown }> {
  // Only a single replica gets its high watermark checkpointed.
  const partitions = new Map(NAMES.map((_, n) => [n, { replicas: [1] }]))
  const topic = vi
    .spyOn(NodeLayout.prototype, 'topic')
    .mockReturnValue({ partitions } as unknown as TopicState)
  try {
    const { totals, failure } = await appendToLogDir(
      logDir,
      'as-exported',
      {
        ...OPTIONS,
        fs,
        command: 'append',
        brokerIsStopped: true,
        compressionType: 'none',
        fsync: 'never',
        onNote: () => undefined,
      },
      async (sink) => {
        for (const partition of names)
          sink.add(rowOf({ partition, timestamp: NOW, key: null, value: Buffer.alloc(100, 'v') }))
        await sink.flush()
      },
    )
    return { reported: totals.map(({ partition }) => partition), failure }
  } catch (error) {
    if (error instanceof StorageIoError) return { failure: error }
    throw error
  } finally {
    topic.mockRestore()
  }
}

/** An append recognizes a log directory on the real disk, and writes to the one in memory. */
async function closedLogDir(): Promise<[FaultFileSystem, string]> {
  const [fs, logDir] = [new FaultFileSystem(), temporaryDir()]
  fs.makeDirectory(logDir)
  for (const name of NAMES) diskFileSystem.makeDirectory(join(logDir, name))
  for (const each of [fs, diskFileSystem])
    replaceFile(each, join(logDir, CLEAN_SHUTDOWN_NAME), Buffer.alloc(0))
  // This keeps it a log directory while the append has removed the marker.
  replaceFile(fs, join(logDir, LOG_START_OFFSET_CHECKPOINT_NAME), Buffer.from('0\n0\n'))
  expect(await append(fs, logDir, NAMES.slice(0, 2))).toEqual({ reported: ['t-0', 't-1'] })
  return [fs.processDeath(), logDir]
}

/** Opens the logs as a broker does, checks that the log directory claims no more than they have, and returns their ends. */
function started(fs: FaultFileSystem, logDir: string, when: string): bigint[] {
  return NAMES.map((name, n) => {
    const dir = join(logDir, name)
    const {
      recoveryPoint = 0n,
      highWatermark = 0n,
      cleanShutdown = false,
    } = readLogDirState(fs, dir) ?? {}
    const lock = { isAlive: () => false }
    const log = openAfterHoles(dir, { ...OPTIONS, fs, recoveryPoint, cleanShutdown, lock })
    let end = 0n
    for (const batch of log.batches({ isolation: 'log_end' })) {
      batch.ensureValid()
      expect(batch.baseOffset, when).toBe(end++)
    }
    log.close()
    for (const offset of [recoveryPoint, highWatermark]) {
      expect(cleanShutdown ? [end] : [ENDS_BEFORE[n], end], `${name}, ${when}`).toContain(offset)
    }
    expect([ENDS_BEFORE[n], ENDS_AFTER[n]], `${name}, ${when}`).toContain(end)
    return end
  })
}

test('no power loss leaves a checkpoint or a clean marker that the logs contradict', async () => {
  const [fs, logDir] = await closedLogDir()
  const crashes: [FaultFileSystem, string][] = []
  fs.onOperation = (operation, seed, path) => {
    for (const loss of [
      { data: 'none', names: 'all' },
      { data: 'all', names: 'none' },
      { data: 'none', names: 'removals' },
      { data: 'subset', names: 'prefix' },
    ] as const)
      crashes.push([fs.powerLoss({ ...loss, seed }), `${operation} of ${path}, ${loss.names}`])
  }
  expect(await append(fs, logDir)).toEqual({ reported: ['t-1', 't-2'] })
  for (const [after, when] of crashes) started(after, logDir, when)
  const durable = fs.powerLoss({ data: 'none', names: 'removals', seed: 0 })
  expect(durable.exists(join(logDir, CLEAN_SHUTDOWN_NAME))).toBe(true)
  expect(started(durable, logDir, 'the end')).toEqual(ENDS_AFTER)
})

test('any failed operation is reported, and a power loss keeps what the other partitions have appended', async () => {
  const [closed, logDir] = await closedLogDir()
  const counted = closed.processDeath()
  await append(counted, logDir)
  let keptCount = 0
  for (let failing = 1; failing <= counted.operations; failing++) {
    const fs = closed.processDeath()
    fs.failWhen((_, n) => n === failing)
    const { reported, failure } = await append(fs, logDir)
    const when = `operation ${failing}`
    expect(failure, when).toBeInstanceOf(StorageIoError)
    const ends = started(fs.powerLoss({ data: 'none', names: 'all', seed: 0 }), logDir, when)
    for (const [n, name] of NAMES.entries()) {
      // The last steps throw instead of reporting, and by then all partitions are closed.
      const isAppended = reported?.includes(name) ?? true
      // The error names the partition that could not be flushed.
      if (isAppended && String(failure).includes(join(logDir, name))) continue
      expect(ends[n], `${name}, ${when}`).toBe((isAppended ? ENDS_AFTER : ENDS_BEFORE)[n])
      if (reported?.includes(name) === true) keptCount++
    }
  }
  expect(keptCount).toBeGreaterThan(0)
})

/** A small partition on a disk in memory, for tests that interrupt or disturb a repair. */
import type { RepairOptions } from '../../../src/operations/repair/run-repair.ts'
import { BatchBuilder } from '../../../src/records/batch-builder.ts'
import { type FileSystem, PartitionWriter, replaceFile } from '../../../src/storage/index.ts'
import { FaultFileSystem } from '../fault-file-system.ts'
import { INDEX_CONFIG, logsOf, NOW, nth, writeReplica } from './written-replicas.ts'

export const DIR = '/data/events-0'
export const TARGET = { dir: DIR, displayPath: DIR }
export const BACKUP = `${DIR}/kafkats-cut-20260101T000000Z`
export const CLEAN_MARKER = '/data/.kafka_cleanshutdown'
export const REPLICA = { segmentBytes: 1200, batches: 18 }

/** The system knows no locks of files in memory. */
const NO_BROKER = {
  brokerIsStopped: true,
  lockProbe: { locks: () => undefined, inode: () => 0n, lock: () => 'unavailable' as const },
}

/** Offsets 0 to 49 in a few segments, in a log directory that was closed cleanly. */
export function closedDisk(): FaultFileSystem {
  const fs = new FaultFileSystem()
  writeReplica(DIR, { fs, ...REPLICA })
  return fs.processDeath()
}

/** Leaves what a broker does that dies while it merges the first two segments. */
export function leaveSwap(fs: FileSystem): void {
  const merged = logsOf(DIR, fs).slice(0, 2)
  for (const suffix of ['index', 'timeindex']) {
    const path = nth(merged, 0).replace(/log$/, suffix)
    replaceFile(fs, `${path}.swap`, fs.readFile(path, Infinity))
  }
  replaceFile(
    fs,
    `${nth(merged, 0)}.swap`,
    Buffer.concat(merged.map((path) => fs.readFile(path, Infinity))),
  )
}

export function repairOptions(fs: FileSystem, own: Partial<RepairOptions> = {}): RepairOptions {
  const config = { ...INDEX_CONFIG, ...own.config }
  return { fs, now: NOW, dryRun: false, backup: true, ...NO_BROKER, ...own, config }
}

/** Gives up the locks that a crash has left, because their owner is this process, which lives on. */
export function restarted(fs: FaultFileSystem): FaultFileSystem {
  fs.remove('/data/.lock')
  const lock = `${DIR}/.lock`
  if (fs.exists(lock)) {
    fs.remove(lock)
    fs.open(lock, 'create').close()
  }
  return fs
}

/** What is certain to be on the disk. */
export function durable(fs: FaultFileSystem): FaultFileSystem {
  return restarted(fs.powerLoss({ data: 'none', names: 'none', seed: 0 }))
}

/** The bytes of the files whose paths match, without locks. */
export function filesOf(fs: FaultFileSystem, pattern = /./): Record<string, string> {
  return Object.fromEntries(
    Object.entries(fs.contents()).filter(([path]) => pattern.test(path) && !path.includes('.lock')),
  )
}

export function openWriter(fs: FileSystem, dir = DIR): PartitionWriter {
  return PartitionWriter.open(dir, { fs, config: INDEX_CONFIG, now: () => NOW, ...NO_BROKER })
}

export function appendTo(writer: PartitionWriter): void {
  const builder = new BatchBuilder({})
  builder.append(NOW, { key: null, value: Buffer.from('newer') })
  writer.log.appendAsLeader(builder.build() ?? Buffer.alloc(0), { leaderEpoch: 0 })
}

export function appendRecord(fs: FileSystem, dir = DIR): void {
  const writer = openWriter(fs, dir)
  appendTo(writer)
  writer.close({ flush: false })
}

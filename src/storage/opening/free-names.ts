/**
 * Decides where a log may have a free name, which is any name that is not `topic-partition`. Kafka
 * knows no such logs, but a program that uses kafkats as a library may call its log `events`. The
 * rules keep a mistyped path from becoming a new log.
 */
import { basename, dirname, resolve } from 'node:path'
import { bestEffort, ifIntact } from '../../base/machine-failure.ts'
import { META_PROPERTIES_NAME } from '../checkpoints/meta-properties.ts'
import { isDirectory } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  isIgnoredInEmptyDir,
  isLeftByWriter,
  parseFileName,
  parsePartitionDir,
} from '../files/names.ts'
import { belongsToLogDir, isLogDir } from '../locks/log-dir-state.ts'
import { holdsSegments, isConfirmedLogWithSegments } from './log-detection.ts'

/**
 * The reason why a directory cannot be a log. In a message, `reason` follows the directory's path.
 */
export interface NameRefusal {
  readonly reason: string
  readonly hint: string
}

/**
 * Returns why a directory that is not named like a partition cannot be a log, or undefined if it
 * can. It can if it holds segments, does not exist yet, or holds only what a killed writer leaves.
 * A new log must be neither in a broker's log directory nor inside another log, and must not be
 * named like one of Kafka's files.
 */
export function freeNameRefusal(fs: FileSystem, path: string): NameRefusal | undefined {
  const dir = resolve(path)
  const hint = 'give the directory of one partition, such as data/orders-0'
  if (fs.exists(dir) && !isDirectory(fs, dir)) return { reason: 'is not a directory', hint }
  if (fs.exists(dir) && isLogDir(fs, dir)) return { reason: 'is a log directory', hint }
  if (holdsSegments(fs, dir)) return undefined
  const logDir = [dirname(dir), dirname(dirname(dir))].find((each) => isLogDir(fs, each))
  if (logDir !== undefined && !holdsProgramLogs(fs, logDir))
    return {
      reason: `is not named topic-partition, as it must be in the log directory ${logDir}`,
      hint,
    }
  if (parseFileName(basename(dir)) !== undefined || basename(dir) === META_PROPERTIES_NAME)
    return { reason: "is named like a file of Kafka's", hint }
  const parent = existingParent(fs, dir)
  if (isConfirmedLogWithSegments(fs, parent))
    return {
      reason: `is inside the log ${parent}`,
      hint: 'give that log, or a directory outside it',
    }
  if (!fs.exists(dir)) return undefined
  const others = fs
    .list(dir)
    .filter(
      (name) =>
        parseFileName(name) === undefined && !isLeftByWriter(name) && !isIgnoredInEmptyDir(name),
    )
  if (others.length === 0) return undefined
  const partition = others.find(
    (name) => parsePartitionDir(name) !== undefined && isDirectory(fs, resolve(dir, name)),
  )
  if (partition !== undefined) return { reason: `holds partitions, such as ${partition}`, hint }
  return {
    reason: `holds no segment but other files, such as ${others[0]}`,
    hint: 'give a new or an empty directory for a new log',
  }
}

/**
 * Returns the names of the logs in a directory that are not named like partitions. An unreadable
 * entry such as `lost+found` is no log.
 */
export function freelyNamedLogsIn(
  fs: FileSystem,
  dir: string,
  names: readonly string[] = ifIntact(() => fs.list(dir)) ?? [],
): string[] {
  return names.filter(
    (name) =>
      parsePartitionDir(name) === undefined &&
      bestEffort(() => isConfirmedLogWithSegments(fs, resolve(dir, name))) === true,
  )
}

/**
 * Whether a log directory also holds a program's logs with free names, as after `serve` was started
 * on the program's directory. Kafka does not start with such a directory anyway, so further free
 * names do no harm.
 */
export function holdsProgramLogs(fs: FileSystem, logDir: string): boolean {
  return freelyNamedLogsIn(fs, logDir).some((name) => !belongsToLogDir(fs, logDir, name))
}

function existingParent(fs: FileSystem, dir: string): string {
  const parent = dirname(dir)
  return parent === dir || fs.exists(parent) ? parent : existingParent(fs, parent)
}

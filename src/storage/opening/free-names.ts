import { basename, dirname, resolve } from 'node:path'
import { META_PROPERTIES_NAME } from '../checkpoints/meta-properties.ts'
import { isFolder } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import {
  isInEmptyFolder,
  LEADER_EPOCH_CHECKPOINT_NAME,
  OWN_CHECKPOINT_NAME,
  parseFileName,
  parsePartitionFolder,
} from '../files/names.ts'
import { segmentBases } from '../files/segment-bases.ts'
import { dataRootOf, isDataRoot } from '../locks/data-root.ts'

/** What kafkats adds to a partition: its lock, its checkpoint and its backups. */
const OWN_NAME = new RegExp(`^(([.]lock|${OWN_CHECKPOINT_NAME})([.]|$)|kafkats-cut-)`)

/** Why a directory cannot be a log. The reason follows its path in a message. */
export interface NameRefusal {
  readonly reason: string
  readonly hint: string
}

/**
 * Decides whether a directory that is not named like a partition can be a log. Outside a log
 * directory it can, if it is new, holds segments, or holds only what a killed writer leaves. A new log
 * is neither inside another nor named like a file of one.
 */
export function freeNameRefusal(fs: FileSystem, path: string): NameRefusal | undefined {
  const dir = resolve(path)
  const hint = 'give the directory of one partition, such as data/orders-0'
  if (fs.exists(dir) && !isFolder(fs, dir)) return { reason: 'is not a directory', hint }
  if (fs.exists(dir) && isDataRoot(fs, dir)) return { reason: 'is a log directory', hint }
  const root = dataRootOf(fs, dir) ?? dataRootOf(fs, dirname(dir))
  if (root !== undefined)
    return {
      reason: `is not named topic-partition, as it must be in the log directory ${root}`,
      hint,
    }
  if (fs.exists(dir) && segmentBases(fs, dir).length > 0) return undefined
  if (parseFileName(basename(dir)) !== undefined || basename(dir) === META_PROPERTIES_NAME)
    return { reason: "is named like a file of Kafka's", hint }
  const parent = existingParent(fs, dir)
  if (isLogFolder(fs, parent))
    return {
      reason: `is inside the log ${parent}`,
      hint: 'give that log, or a directory outside it',
    }
  if (!fs.exists(dir)) return undefined
  const others = fs
    .list(dir)
    .filter(
      (name) => parseFileName(name) === undefined && !OWN_NAME.test(name) && !isInEmptyFolder(name),
    )
  if (others.length === 0) return undefined
  const partition = others.find(
    (name) => parsePartitionFolder(name) !== undefined && isFolder(fs, resolve(dir, name)),
  )
  if (partition !== undefined) return { reason: `holds partitions, such as ${partition}`, hint }
  return {
    reason: `holds no segment but other files, such as ${others[0]}`,
    hint: 'give a new or an empty directory for a new log',
  }
}

/** Whether a directory is a log, and not only a place to which segments were copied. */
export function isLogFolder(fs: FileSystem, dir: string): boolean {
  if (!isFolder(fs, dir)) return false
  const isMarked =
    parsePartitionFolder(basename(dir)) !== undefined ||
    fs.exists(resolve(dir, LEADER_EPOCH_CHECKPOINT_NAME))
  return isMarked && segmentBases(fs, dir).length > 0
}

function existingParent(fs: FileSystem, dir: string): string {
  const parent = dirname(dir)
  return parent === dir || fs.exists(parent) ? parent : existingParent(fs, parent)
}

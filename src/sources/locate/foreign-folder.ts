/**
 * Keeps commands from creating a directory that would stop a broker from starting: a directory in a
 * log directory that is not a partition, or a second directory for a partition that lives
 * elsewhere.
 */
import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  type FileSystem,
  holdsProgramLogs,
  isDataRoot,
  parsePartitionFolder,
} from '../../storage/index.ts'
import type { NodeLookup } from '../../internal-topics/placement/node-layout.ts'
import { whereaboutsText } from '../../internal-topics/placement/notes.ts'
import { nodeAround } from './resolve-path.ts'

/**
 * Throws InvalidArgumentError if `dir` is a log directory or lies in one, because brokers refuse to
 * start when a log directory contains a directory that is not a partition. A partition directory
 * and anything inside it are allowed.
 *
 * @param option the flag that named the directory, for the hint. Undefined if it was an argument.
 */
export function refuseStrangerInDataRoot(fs: FileSystem, folder: string, option?: string): void {
  for (let path = resolve(folder); ; path = dirname(path)) {
    const parent = dirname(path)
    if (parent === path) return
    const root = isDataRoot(fs, path) ? path : isDataRoot(fs, parent) ? parent : undefined
    if (root === undefined) continue
    if (root === parent && parsePartitionFolder(basename(path)) !== undefined) return
    if (holdsProgramLogs(fs, root)) return
    throw new InvalidArgumentError(
      `${folder} is in the log directory ${root}: brokers refuse to start when it holds a directory that is not a partition`,
      {
        file: folder,
        hint: `name a directory elsewhere${option === undefined ? '' : ` with ${option}`}`,
      },
    )
  }
}

/**
 * Like {@link refuseForeignDir}, for a directory that the command creates if it is missing. An
 * existing directory is accepted. A new partition directory is also refused if the metadata log
 * places that partition elsewhere.
 */
export function refuseNewStranger(
  fs: FileSystem,
  folder: string,
  option?: string,
  nodes?: NodeLookup,
): void {
  if (fs.exists(resolve(folder))) return
  refuseStrangerInDataRoot(fs, folder, option)
  refuseSecondDirectory(fs, folder, nodes)
}

/**
 * Throws InvalidArgumentError if the metadata log places the partition on another disk or broker.
 * Kafka does not start with a partition in two log directories, and renames a partition that
 * belongs on other brokers to `-stray`.
 */
function refuseSecondDirectory(
  fs: FileSystem,
  folder: string,
  nodes: NodeLookup | undefined,
): void {
  const partition = parsePartitionFolder(basename(resolve(folder)))
  const absent = partition && nodeAround(fs, folder, nodes)?.absenceOf(partition)
  if (absent === undefined || absent.whereabouts.kind === 'missing') return
  const { name, whereabouts } = absent
  throw new InvalidArgumentError(
    `${folder} was not created, because ${name} is ${whereaboutsText(whereabouts)}`,
    {
      file: folder,
      hint:
        whereabouts.kind === 'other-brokers'
          ? `broker ${whereabouts.brokers.join(', ')} has it; --bootstrap-server writes to the running cluster`
          : `name the directory ${name} there; Kafka does not start with a partition in two log directories`,
    },
  )
}

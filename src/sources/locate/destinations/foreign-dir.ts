/**
 * Keeps commands from creating a directory that would stop a broker from starting: a directory in a
 * log directory that is not a partition, or a second directory for a partition that lives
 * elsewhere.
 */
import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  type FileSystem,
  holdsProgramLogs,
  isLogDir,
  parsePartitionDir,
} from '../../../storage/index.ts'
import type { NodeLookup } from '../../../kafka/internal-topics/placement/node-layout.ts'
import { locationText } from '../../../kafka/internal-topics/placement/notes.ts'
import { nodeLayoutOf } from '../resolve-path.ts'

/**
 * Throws InvalidArgumentError if `dir` is a log directory or lies in one, because brokers refuse to
 * start when a log directory contains a directory that is not a partition. A partition directory
 * and anything inside it are allowed.
 *
 * @param option the flag that named the directory, for the hint. Undefined if it was an argument.
 */
export function refuseForeignDir(fs: FileSystem, dir: string, option?: string): void {
  for (let path = resolve(dir); ; path = dirname(path)) {
    const parent = dirname(path)
    if (parent === path) return
    const logDir = isLogDir(fs, path) ? path : isLogDir(fs, parent) ? parent : undefined
    if (logDir === undefined) continue
    if (logDir === parent && parsePartitionDir(basename(path)) !== undefined) return
    if (holdsProgramLogs(fs, logDir)) return
    throw new InvalidArgumentError(
      `${dir} is in the log directory ${logDir}: brokers refuse to start when it holds a directory that is not a partition`,
      {
        file: dir,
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
export function refuseNewForeignDir(
  fs: FileSystem,
  dir: string,
  option?: string,
  nodes?: NodeLookup,
): void {
  if (fs.exists(resolve(dir))) return
  refuseForeignDir(fs, dir, option)
  refuseSecondDirectory(fs, dir, nodes)
}

/**
 * Throws InvalidArgumentError if the metadata log places the partition on another disk or broker.
 * Kafka does not start with a partition in two log directories, and renames a partition that
 * belongs on other brokers to `-stray`.
 */
function refuseSecondDirectory(fs: FileSystem, dir: string, nodes: NodeLookup | undefined): void {
  const partition = parsePartitionDir(basename(resolve(dir)))
  const absent = partition && nodeLayoutOf(fs, dir, nodes)?.absenceOf(partition)
  if (absent === undefined || absent.location.kind === 'missing') return
  const { name, location } = absent
  throw new InvalidArgumentError(
    `${dir} was not created, because ${name} is ${locationText(location)}`,
    {
      file: dir,
      hint:
        location.kind === 'other-brokers'
          ? `broker ${location.brokers.join(', ')} has it; --bootstrap-server writes to the running cluster`
          : `name the directory ${name} there; Kafka does not start with a partition in two log directories`,
    },
  )
}

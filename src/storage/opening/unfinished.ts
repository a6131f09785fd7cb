/**
 * Several directories cannot get their names in one step. While they get them, `kafkats-unfinished` has a list of them, so that
 * half a copy is never taken for a whole one. It is a JSON object of the form `{ "PARTITION": { "SEGMENT.log": BYTES } }`.
 */
import { basename, dirname, join, resolve } from 'node:path'
import { crc32 } from '../../base/bytes/checksum.ts'
import { NotAPartitionError } from '../../base/errors.ts'
import { ifReadable } from '../../base/machine-failure.ts'
import { isPlain } from '../../base/text/options.ts'
import { isFolder, replaceFile } from '../files/file-operations.ts'
import type { FileSystem } from '../files/file-system.ts'
import { LOG_SUFFIX, parsePartitionFolder, UNFINISHED_NAME } from '../files/names.ts'

const LIST_NAME = /^partitions-\d+\.json$/
const MAX_LIST_BYTES = 256 * 1024 * 1024

/** The list of a command that has not given all its partitions their names. */
export interface UnfinishedCopy {
  readonly path: string
  /** The size of each `.log` file, by the name of its partition and its own. */
  readonly partitions: Readonly<Record<string, unknown>>
}

/**
 * Writes the list of some complete partitions into each `kafkats-unfinished` that has one of them, durably.
 * @param onPath is told each path before it is written
 */
export function listUnfinished(
  fs: FileSystem,
  staged: readonly string[],
  onPath: (path: string) => void,
): void {
  const partitions = Object.fromEntries(staged.map((dir) => [basename(dir), logSizesIn(fs, dir)]))
  const bytes = Buffer.from(`${JSON.stringify(partitions)}\n`)
  // Commands that write other partitions may use the same directory.
  const name = `partitions-${crc32(Buffer.from(basename(staged[0] ?? '')))}.json`
  for (const holder of new Set(staged.map((dir) => dirname(dir)))) {
    onPath(join(holder, name))
    replaceFile(fs, join(holder, name), bytes)
    fs.syncDirectory(dirname(holder))
  }
}

/** The lists in the `kafkats-unfinished` of a directory. */
export function unfinishedCopiesIn(fs: FileSystem, dir: string): readonly UnfinishedCopy[] {
  const holder = join(dir, UNFINISHED_NAME)
  const names = ifReadable(() => (isFolder(fs, holder) ? fs.list(holder) : [])) ?? []
  return names
    .filter((name) => LIST_NAME.test(name))
    .map((name) => join(holder, name))
    .map((path) => ({ path, partitions: readList(fs, path) }))
}

/** A list that is damaged, or has just been removed, names no partition. */
function readList(fs: FileSystem, path: string): UnfinishedCopy['partitions'] {
  const text = ifReadable(() => fs.readFile(path, MAX_LIST_BYTES).toString()) ?? ''
  try {
    const list: unknown = JSON.parse(text)
    return isPlain(list) ? list : {}
  } catch {
    return {}
  }
}

export function isListedIn({ partitions }: UnfinishedCopy, dir: string): boolean {
  return Object.hasOwn(partitions, basename(dir))
}

/** Whether a directory has only such segments as the copy has written. Anything else is somebody's data. */
export function isAsListed(fs: FileSystem, { partitions }: UnfinishedCopy, dir: string): boolean {
  const listed = partitions[basename(dir)]
  return (
    isPlain(listed) &&
    Object.entries(logSizesIn(fs, dir)).every(([name, size]) => listed[name] === size)
  )
}

function logSizesIn(fs: FileSystem, dir: string): Record<string, number | undefined> {
  const names = fs.list(dir).filter((name) => name.endsWith(LOG_SUFFIX))
  return Object.fromEntries(names.map((name) => [name, fs.stat(join(dir, name))?.size]))
}

/** Throws NotAPartitionError for a partition of an unfinished copy, and for a directory that has one. */
export function refuseUnfinished(fs: FileSystem, shown: string, dir = resolve(shown)): void {
  // No command writes there, and each look would be a request.
  if (fs.mounts?.isOverNetwork(dir) === true) return
  const beside = unfinishedCopiesIn(fs, dirname(dir)).filter((each) => isListedIn(each, dir))
  refuseAny(shown, [...unfinishedCopiesIn(fs, dir), ...beside])
}

/** The same for the entries of a directory. A partition directory that existed before the copy has the list in itself. */
export function refuseUnfinishedAmong(
  fs: FileSystem,
  { dir, shown }: { readonly dir: string; readonly shown: string },
  names: readonly string[],
): void {
  if (fs.mounts?.isOverNetwork(dir) === true) return
  for (const name of names)
    if (parsePartitionFolder(name) !== undefined)
      refuseAny(shown, unfinishedCopiesIn(fs, join(dir, name)))
}

function refuseAny(shown: string, [copy]: readonly UnfinishedCopy[]): void {
  if (copy === undefined) return
  throw new NotAPartitionError(`the copy in ${shown} is unfinished`, {
    file: shown,
    hint: `wait for the command that writes it, or run that command again; to take the copy as it is, remove ${copy.path}`,
  })
}

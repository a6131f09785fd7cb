/**
 * Handles case-insensitive disks, as on macOS and Windows, which find a name in any letter case.
 * Kafka learns its partitions by listing a log directory. So the topic of a partition, and its
 * entry in each checkpoint, must be spelled as the disk has stored the name, and not as the user
 * has typed it.
 */
import { existsSync, lstatSync, realpathSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseFileName, parsePartitionDir } from './names.ts'
import { diskFileSystem } from './disk.ts'

/**
 * Returns the path of a partition directory, or of a file in one, with its last two names in their
 * stored letter case. Links are not followed.
 */
export function inStoredCase(path: string): string {
  const absolute = resolve(path)
  const parent = dirname(absolute)
  const names = [storedName(parent), storedName(absolute)]
  if (names[0] === basename(parent) && names[1] === basename(absolute)) return path
  const stored = join(dirname(parent), ...names)
  return isAbsolute(path) ? stored : relativeIfExact(stored)
}

/**
 * Throws InvalidArgumentError if the disk resolves `dir` to the directory of another topic, whose
 * name differs only in letter case.
 */
export function refuseOtherCase(dir: string): void {
  const [name, stored] = [basename(dir), storedName(dir)]
  if (name === stored) return
  throw new InvalidArgumentError(
    `${name} and ${stored} differ only in letter case, which this disk ignores`,
    { file: dir, hint: 'spell the topic as it is stored, or write it to another directory' },
  )
}

/**
 * Returns a relative path only if it resolves to exactly this spelling. On Windows the working
 * directory also keeps the letter case that was typed.
 */
function relativeIfExact(absolute: string): string {
  const path = relative('.', absolute)
  return resolve(path) === absolute ? path : absolute
}

/**
 * Returns the last name of a path in its stored letter case. Only the names of partition
 * directories and their files are looked up.
 */
function storedName(path: string): string {
  const name = basename(path)
  const lower = name.toLowerCase()
  if ((parsePartitionDir(lower) ?? parseFileName(lower)) === undefined) return name
  const other = name === lower ? name.toUpperCase() : lower
  if (other === name || !existsSync(join(dirname(path), other)) || !existsSync(path)) return name
  const names = candidates(path)
  return names.includes(name) ? name : (names.find((each) => each.toLowerCase() === lower) ?? name)
}

/**
 * Returns names among which the stored name of `path` is. realpath(3) saves a listing for each of
 * many partitions, but it follows a link, and on Linux it repeats the typed name. The parent is
 * listed in those cases.
 */
function candidates(path: string): readonly string[] {
  try {
    if (process.platform !== 'linux' && !lstatSync(path).isSymbolicLink())
      return [basename(realpathSync.native(path))]
  } catch {
    // Some drivers of Windows lack the call.
  }
  return diskFileSystem.list(dirname(path))
}

/**
 * The disks of macOS and Windows find a name in any letter case. Kafka lists a log directory, so the topic of a partition, and
 * with it the entry in each checkpoint, is the name that the disk has stored.
 */
import { existsSync, lstatSync, realpathSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, relative, resolve } from 'node:path'
import { InvalidArgumentError } from '../../base/errors.ts'
import { parseFileName, parsePartitionFolder } from './names.ts'
import { diskFileSystem } from './disk.ts'

/** The path of a partition directory, or of something in one, with both names as they are stored. Links are not followed. */
export function inStoredCase(path: string): string {
  const absolute = resolve(path)
  const parent = dirname(absolute)
  const names = [storedName(parent), storedName(absolute)]
  if (names[0] === basename(parent) && names[1] === basename(absolute)) return path
  const stored = join(dirname(parent), ...names)
  return isAbsolute(path) ? stored : relativeIfExact(stored)
}

/** Throws InvalidArgumentError if the disk takes a partition directory for that of another topic. */
export function refuseOtherCase(dir: string): void {
  const [name, stored] = [basename(dir), storedName(dir)]
  if (name === stored) return
  throw new InvalidArgumentError(
    `${name} and ${stored} differ only in letter case, which this disk ignores`,
    { file: dir, hint: 'spell the topic as it is stored, or write it to another directory' },
  )
}

/** On Windows the working directory keeps the letter case that was typed too. */
function relativeIfExact(absolute: string): string {
  const path = relative('.', absolute)
  return resolve(path) === absolute ? path : absolute
}

function storedName(path: string): string {
  const name = basename(path)
  const lower = name.toLowerCase()
  if ((parsePartitionFolder(lower) ?? parseFileName(lower)) === undefined) return name
  const other = name === lower ? name.toUpperCase() : lower
  if (other === name || !existsSync(join(dirname(path), other)) || !existsSync(path)) return name
  const names = candidates(path)
  return names.includes(name) ? name : (names.find((each) => each.toLowerCase() === lower) ?? name)
}

/** realpath(3) saves a listing for each of many partitions, but it follows a link, and on Linux it repeats what was typed. */
function candidates(path: string): readonly string[] {
  try {
    if (process.platform !== 'linux' && !lstatSync(path).isSymbolicLink())
      return [basename(realpathSync.native(path))]
  } catch {
    // Some drivers of Windows lack the call.
  }
  return diskFileSystem.list(dirname(path))
}

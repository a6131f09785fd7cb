/**
 * Finds out which file a path names, however the path is spelled. Inode numbers are `bigint`,
 * because some file systems use all 64 bits.
 */
import { type BigIntStats, lstatSync, readlinkSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname, isAbsolute, join, resolve, sep } from 'node:path'
import { errorCodeOf, isSystemError } from './system-errors.ts'

/** The maximum number of symbolic links that Linux follows in one path. */
const MAX_LINKS = 40
const UNREACHABLE = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES', 'EPERM', 'ENAMETOOLONG']

/**
 * Calls `look`, and returns undefined if its path is missing or inaccessible to this user. The code
 * that later opens the path reports the reason.
 */
export function ifReachable<T>(look: () => T): T | undefined {
  try {
    return look()
  } catch (error) {
    if (UNREACHABLE.includes(errorCodeOf(error) ?? '')) return undefined
    throw error
  }
}

/**
 * Returns the stats of the file that a path leads to, following symbolic links, or undefined if it
 * is missing or inaccessible.
 */
export function findFile(path: string): BigIntStats | undefined {
  return ifReachable(() => statSync(path, { bigint: true }))
}

/** Like {@link findFile}, but returns the stats of a symbolic link itself. */
export function findEntry(path: string): BigIntStats | undefined {
  return ifReachable(() => lstatSync(path, { bigint: true }))
}

export function isSameFile(a: BigIntStats | undefined, b: BigIntStats | undefined): boolean {
  return a !== undefined && b !== undefined && a.ino === b.ino && a.dev === b.dev
}

/**
 * Returns the absolute path with the symbolic links among its directories resolved. The last
 * component may be a link, or missing.
 */
export function inRealDirectory(path: string): string {
  try {
    return join(realpathSync.native(dirname(path)), basename(path))
  } catch (error) {
    // Some drives of Windows refuse the call even for a directory that exists.
    if (isSystemError(error)) return resolve(path)
    throw error
  }
}

/**
 * Returns the path, followed by the target of each symbolic link in the chain that starts there.
 */
export function linkChain(path: string): string[] {
  const chain = [path]
  for (let link = path; chain.length <= MAX_LINKS && findEntry(link)?.isSymbolicLink() === true;) {
    const target = readlinkSync(link)
    // `join` would drop a `..` together with the link before it.
    link = isAbsolute(target) ? target : dirname(inRealDirectory(link)) + sep + target
    chain.push(link)
  }
  return chain
}

/**
 * Recognizes the paths of standalone files: streams, and files that lack Kafka's names, so that
 * only their contents show what they are. This file is separate from the code that reads them
 * (sources/mount/standalone-files.ts), so that ordinary commands need not load that code.
 */
import { lstatSync, realpathSync, statSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { parseFileName } from '../../storage/index.ts'
import { isRedpandaName } from '../locate/nested-log-dirs.ts'
import { FIXED_NAMES } from '../locate/files/dump-target.ts'
import { parseObjectName } from '../tiered/object-names.ts'
import { isInStore } from './store-paths.ts'

/**
 * The name of `-` in messages, on every platform. Unlike `-`, it can begin a path into an archive.
 */
export const STDIN_PATH = '/dev/stdin'

/** A stream, or a file whose name does not identify it. */
export interface StandalonePath {
  /** The path for messages. */
  readonly displayPath: string
  /** The path of the file after symbolic links were followed, or undefined for a stream. */
  readonly file: string | undefined
  /**
   * Whether the file was found in a named directory and not named itself. The directory then gets
   * one note for all its files.
   */
  readonly isFound?: boolean
}

/** Whether Kafka, its tiered storage or Redpanda gives files such a name. */
export function isKnownName(name: string): boolean {
  return (
    FIXED_NAMES.includes(name) ||
    isRedpandaName(name) ||
    (parseFileName(name) ?? parseObjectName(name)?.segmentId) !== undefined
  )
}

/**
 * Returns the standalone file that a path names or leads into, with the remainder of the path in
 * `rest`. Returns undefined for directories, buckets, files with Kafka's names, and archives that
 * are named as such.
 */
export function findStandalonePath(
  path: string,
): (StandalonePath & { readonly rest: string }) | undefined {
  if (isInStore(path)) return undefined
  for (
    let displayPath = path;
    displayPath !== dirname(displayPath);
    displayPath = dirname(displayPath)
  ) {
    const stat = ifThere(() => statSync(displayPath))
    if (stat?.isDirectory() === true) return undefined
    const rest = path.slice(displayPath.length)
    if (path === '-') return { displayPath: STDIN_PATH, file: undefined, rest }
    const file = stat?.isFile() === true ? ifThere(() => realpathSync(displayPath)) : undefined
    if (file !== undefined) {
      if (isKnownName(basename(file))) return undefined
      // As everywhere, a link to a file stands for that file.
      return {
        displayPath: lstatSync(displayPath).isSymbolicLink() ? file : displayPath,
        file,
        rest,
      }
    }
    if (displayPath === STDIN_PATH || stat?.isFIFO() === true) return { displayPath, file, rest }
  }
  return undefined
}

function ifThere<T>(look: () => T): T | undefined {
  try {
    return look()
  } catch {
    // The code that later opens the path reports the error.
    return undefined
  }
}

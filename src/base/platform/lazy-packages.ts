/**
 * Loads the packages of codecs and hashes at their first use, which may be days after the process
 * has started.
 */
import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { nodeRequire, warnIfMoved } from './packaged-files.ts'

const paths = new Map<string, string>()

/**
 * Returns the path of a package's entry file. An absolute path resolves to itself. Throws Node's
 * error, after which a later call may succeed.
 */
export function resolvePackage(name: string): string {
  let path = paths.get(name)
  if (path === undefined) {
    warnIfMoved()
    // If Node has no free descriptor to read a package.json, it caches that file as missing for
    // good. Fail before that happens.
    requireDescriptor()
    paths.set(name, (path = nodeRequire.resolve(name)))
  }
  return path
}

export function loadPackage(name: string): unknown {
  return nodeRequire(resolvePackage(name))
}

/** Throws EMFILE or ENFILE if no file descriptor is free. */
function requireDescriptor(): void {
  try {
    closeSync(openSync(devNull, 'r'))
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === 'EMFILE' || code === 'ENFILE') throw error
  }
}

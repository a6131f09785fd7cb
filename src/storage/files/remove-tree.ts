import { join } from 'node:path'
import type { FileSystem } from './file-system.ts'

const NAMES_PER_STEP = 1000

/** Removes a directory with everything in it. The target of a symbolic link stays. */
export function removeTree(fs: FileSystem, dir: string): void {
  const steps = removeTreeInSteps(fs, dir)
  while (steps.next().done !== true);
}

/**
 * Works as {@link removeTree}, with a step for each file. Others may be removing the same tree
 * meanwhile.
 */
export function* removeTreeInSteps(fs: FileSystem, path: string): Generator<void, void, void> {
  let names: readonly string[] = []
  for (let hasMore = true; hasMore;) {
    if (fs.stat(path)?.isDirectory !== true) return fs.remove(path)
    const before = new Set(names)
    // A name that is not UTF-8 cannot be removed and is listed again, so the loop ends when a
    // listing has no new name.
    names = fs.list(path, NAMES_PER_STEP)
    hasMore = names.length >= NAMES_PER_STEP && names.some((name) => !before.has(name))
    for (const name of names) {
      yield
      yield* removeTreeInSteps(fs, join(path, name))
    }
  }
  fs.removeDirectory(path)
}

/**
 * Works as {@link removeTree}, but ignores errors. It is for cleaning up after a failure, which
 * remains the one to report.
 */
export function tryRemoveTree(fs: FileSystem, dir: string): void {
  try {
    if (fs.exists(dir)) removeTree(fs, dir)
  } catch {
    // The caller reports its earlier failure.
  }
}

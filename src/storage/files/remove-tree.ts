import { join } from 'node:path'
import type { FileSystem } from './file-system.ts'

/** Removes a folder with everything in it; what a symbolic link leads to stays. */
export function removeTree(fs: FileSystem, dir: string): void {
  const steps = removeTreeInSteps(fs, dir)
  while (steps.next().done !== true);
}

/** {@link removeTree} with a step for each file. Others may remove the same meanwhile. */
export function* removeTreeInSteps(fs: FileSystem, path: string): Generator<void, void, void> {
  if (fs.stat(path)?.isDirectory !== true) return fs.remove(path)
  for (const name of fs.list(path)) {
    yield
    yield* removeTreeInSteps(fs, join(path, name))
  }
  fs.removeDirectory(path)
}

/** The same after a failure, which is the one to report if this fails too. */
export function tryRemoveTree(fs: FileSystem, dir: string): void {
  try {
    if (fs.exists(dir)) removeTree(fs, dir)
  } catch {
    // As the caller wants it.
  }
}

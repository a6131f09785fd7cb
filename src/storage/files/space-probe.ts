import { join } from 'node:path'
import type { FileSystem } from './file-system.ts'
import { isOutOfSpace } from './io-errors.ts'

const PROBE_NAME = '.space.tmp'
/** More than what the recovery of a log writes. */
const PROBE_BYTES = 256 * 1024

/** Whether a file in the directory can be written, and has space: writes one and removes it. */
export function takesData(fs: FileSystem, dir: string): boolean {
  return failureOfProbe(fs, dir) === undefined
}

/** Whether that fails for lack of space. */
export function isDiskFull(fs: FileSystem, dir: string): boolean {
  return isOutOfSpace(failureOfProbe(fs, dir))
}

function failureOfProbe(fs: FileSystem, dir: string): unknown {
  const path = join(dir, PROBE_NAME)
  try {
    try {
      const file = fs.open(path, 'create')
      try {
        file.write(Buffer.alloc(PROBE_BYTES), 0)
      } finally {
        file.close()
      }
    } finally {
      fs.remove(path)
    }
    return undefined
  } catch (error) {
    return error
  }
}

/**
 * Tests whether a disk has space, usually by writing a small file and removing it again. A broker
 * asks before it reopens a log that has failed on a full disk.
 */
import { accessSync, constants, statfsSync } from 'node:fs'
import { join } from 'node:path'
import { closeAfter } from '../../base/close-after.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { errorCodeOf, isSystemError } from '../../base/platform/system-errors.ts'
import type { FileSystem } from './file-system.ts'
import { isOutOfSpace } from './io-errors.ts'

const PROBE_NAME = '.space.tmp'
/** The size of the probe file, which is more than the recovery of a log writes. */
const PROBE_BYTES = 256 * 1024

/** Whether a probe file can be written in the directory. */
export function canWriteData(fs: FileSystem, dir: string): boolean {
  return failureOfProbe(fs, dir) === undefined
}

/** Whether writing a probe file in the directory fails for lack of space. */
export function isDiskFull(fs: FileSystem, dir: string): boolean {
  return isOutOfSpace(failureOfProbe(fs, dir))
}

/**
 * Works as {@link isDiskFull} for a command that may not write, by asking statfs(2). A read-only
 * mount reports no free space, but does not count as full.
 */
export function looksFull(dir: string): boolean {
  try {
    const { blocks, bavail, bsize } = statfsSync(dir)
    // File systems that mount a bucket may report no sizes. `bavail` leaves out the blocks that are
    // reserved for root, which do not help a broker.
    return blocks > 0 && bavail * bsize < PROBE_BYTES && !isReadOnly(dir)
  } catch (error) {
    if (isSystemError(error)) return false
    throw error
  }
}

function isReadOnly(dir: string): boolean {
  try {
    accessSync(dir, constants.W_OK)
    return false
  } catch (error) {
    return errorCodeOf(error) === 'EROFS'
  }
}

function failureOfProbe(fs: FileSystem, dir: string): unknown {
  const path = join(dir, PROBE_NAME)
  try {
    try {
      closeAfter(fs.open(path, 'create'), (file) => file.write(zeroedBuffer(PROBE_BYTES), 0))
    } finally {
      fs.remove(path)
    }
    return undefined
  } catch (error) {
    return error
  }
}

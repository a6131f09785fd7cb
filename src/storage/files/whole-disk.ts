/** Syncs a whole disk with syncfs(2), where that call can be trusted. */
import * as fs from 'node:fs'
import { release } from 'node:os'
import { getSystemErrorName } from 'node:util'
import { linuxCalls } from '../../base/platform/linux.ts'
import { type DiskType, diskTypeOf } from './disk-type.ts'
import type { OpenDisk } from './file-system.ts'
import { withStorageIoError, syncError } from './io-errors.ts'

/** The first version of Linux in which syncfs reports failed writes. */
const REPORTS_FAILURES_SINCE = [5, 8] as const

/**
 * The file systems whose syncfs writes everything and reports a failure. FUSE does not pass the
 * call on to its server, overlayfs does not see the failed writes of the layer below it, and some
 * versions of ZFS report success on a suspended pool. Network file systems are left out too.
 */
const TRUSTED_TYPES: readonly DiskType[] = ['ext4', 'xfs', 'btrfs', 'tmpfs']

/** Implements `FileSystem.openDisk` for the real disk. */
export function openDisk(path: string): OpenDisk | undefined {
  const calls = linuxCalls()
  if (calls === undefined || !isKernelSince(REPORTS_FAILURES_SINCE)) return undefined
  const type = withStorageIoError('examine the disk of', path, () => diskTypeOf(path))
  if (!TRUSTED_TYPES.includes(type)) return undefined
  const device = deviceOf(path)
  const fd = withStorageIoError('open', path, () => fs.openSync(path, fs.constants.O_RDONLY))
  return {
    contains: (other) => deviceOf(other) === device,
    sync: () => {
      try {
        const result = calls.syncfs(fd)
        if (result !== 0) {
          const code = getSystemErrorName(result)
          throw Object.assign(new Error(`${code}: syncfs`), { code })
        }
        // Before Linux 5.17, only fsync reports that the file system's journal could not be
        // written.
        fs.fsyncSync(fd)
      } catch (error) {
        throw syncError('sync the disk of', path, error)
      }
    },
    close: () => {
      fs.closeSync(fd)
    },
  }
}

function deviceOf(path: string): bigint | undefined {
  const options = { bigint: true, throwIfNoEntry: false } as const
  return withStorageIoError('examine', path, () => fs.statSync(path, options))?.dev
}

function isKernelSince([major, minor]: readonly [number, number]): boolean {
  const [its = 0, itsMinor = 0] = release().split('.').map(Number)
  return its > major || (its === major && itsMinor >= minor)
}

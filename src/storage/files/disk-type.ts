import * as fs from 'node:fs'

/** The magic numbers of statfs(2) on Linux. ext2 and ext3 share that of ext4. */
const TYPES = [
  [0xef53, 'ext4'],
  [0x58465342, 'xfs'],
  [0x9123683e, 'btrfs'],
  [0x2fc12fc1, 'zfs'],
  [0x01021994, 'tmpfs'],
  [0x858458f6, 'ramfs'],
  [0x794c7630, 'overlayfs'],
  [0x6969, 'nfs'],
  [0x65735546, 'fuse'],
] as const

export type DiskType = (typeof TYPES)[number][1] | 'unknown'

/** Returns the type of the file system that a path is on. Throws the system's error. */
export function diskTypeOf(path: string): DiskType {
  const { type } = fs.statfsSync(path)
  return TYPES.find(([magic]) => magic === type)?.[1] ?? 'unknown'
}

/** Whether a file system of this type has no disk, so that an fsync does nothing. */
export function isInMemory(type: string): boolean {
  return type === 'tmpfs' || type === 'ramfs'
}

const LOCAL_TYPES: readonly DiskType[] = ['ext4', 'xfs', 'btrfs', 'zfs', 'tmpfs']

/**
 * Whether a file system of this type is mounted by only one kernel at a time, which therefore knows
 * of every change and lock of its files.
 */
export function isLocal(type: DiskType): boolean {
  return LOCAL_TYPES.includes(type)
}

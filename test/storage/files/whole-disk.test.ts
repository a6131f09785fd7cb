import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { join } from 'node:path'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { linuxCalls } from '../../../src/base/platform/linux.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'

const EXT4 = 0xef53
const host = { release: '', type: 0 }

function isTrusted(): boolean {
  const disk = diskFileSystem.openDisk?.(temporaryDir())
  disk?.close()
  return disk !== undefined
}

describe('a sync of the whole disk', () => {
  beforeEach(() => {
    needLinux()
    Object.assign(host, { release: '6.1.0', type: EXT4 })
    vi.spyOn(os, 'release').mockImplementation(() => host.release)
    vi.spyOn(fs, 'statfsSync').mockImplementation(() => ({ type: host.type }) as fs.StatsFs)
    syncBuiltinESMExports()
    return () => {
      vi.restoreAllMocks()
      syncBuiltinESMExports()
    }
  })

  it.each([
    ['4.18.0-553.el8_10.x86_64', false],
    ['5.4.0-200-generic', false],
    ['5.7.19', false],
    ['5.8.0', true],
    ['5.10.230-223.amzn2.x86_64', true],
    ['6.1.0-28-amd64', true],
  ])('on Linux %s is trusted: %s', (release, expected) => {
    host.release = release
    expect(isTrusted()).toBe(expected)
  })

  it.each([
    ['ext4', true, EXT4],
    ['XFS', true, 0x58465342],
    ['Btrfs', true, 0x9123683e],
    ['tmpfs', true, 0x01021994],
    ['ZFS', false, 0x2fc12fc1],
    ['overlayfs', false, 0x794c7630],
    ['FUSE', false, 0x65735546],
    ['NFS', false, 0x6969],
    ['SMB', false, 0xfe534d42],
    ['9p', false, 0x01021997],
  ])('on %s is trusted: %s', (_, expected, type) => {
    host.type = type
    expect(isTrusted()).toBe(expected)
  })

  it('reaches the system, and holds only the paths of its own disk', () => {
    const dir = temporaryDir()
    const disk = diskFileSystem.openDisk?.(dir)
    expect([dir, '/proc', join(dir, 'missing')].map((path) => disk?.contains?.(path))).toEqual([
      true,
      false,
      false,
    ])
    expect(() => disk?.sync()).not.toThrow()
    disk?.close()
    expect(() => disk?.sync()).toThrow(/EBADF/)
  })

  it('throws if a write has failed', () => {
    vi.spyOn(linuxCalls() ?? expect.unreachable(), 'syncfs').mockReturnValue(
      -os.constants.errno.EIO,
    )
    const disk = diskFileSystem.openDisk?.(temporaryDir())
    expect(() => disk?.sync()).toThrow(StorageIoError)
    disk?.close()
  })
})

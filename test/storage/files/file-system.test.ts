import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { diskFileSystem as disk } from '../../../src/storage/files/disk.ts'
import { replaceFile } from '../../../src/storage/files/file-operations.ts'
import { osErrorCode } from '../../../src/storage/files/io-errors.ts'
import { removeTree } from '../../../src/storage/files/remove-tree.ts'
import { needLinux } from '../../support/linux.ts'

let dir: string
beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), 'kafkats-fs-'))
})
afterEach(() => fs.rmSync(dir, { recursive: true, force: true }))

function failure(operation: () => unknown): StorageIoError {
  try {
    operation()
  } catch (error) {
    if (error instanceof StorageIoError) return error
    throw error
  }
  throw new Error('nothing was thrown')
}

describe('an open file', () => {
  test('writes at positions, reads back, and reads short only at the end', () => {
    const file = disk.open(join(dir, 'a'), 'create')
    file.write(Buffer.from('hello'), 3)
    expect(file.size()).toBe(8)
    const target = Buffer.alloc(10, 0xff)
    expect(file.read(target, 1, 9, 0)).toBe(8)
    expect(target.subarray(1, 9).toString()).toBe('\0\0\0hello')
    expect(file.read(target, 0, 4, 8)).toBe(0)
    file.truncate(4)
    expect(file.size()).toBe(4)
    file.truncate(6)
    expect(file.size()).toBe(6)
    file.sync()
    file.close()
    file.close()
  })

  test('writev takes more buffers than one system call does, and empty ones', () => {
    const file = disk.open(join(dir, 'a'), 'create-new')
    const buffers = Array.from({ length: 3000 }, (_, i) => Buffer.from(i % 3 === 0 ? '' : `${i};`))
    file.writev(buffers, 2)
    file.writev([], 0)
    file.close()
    expect(fs.readFileSync(join(dir, 'a'))).toEqual(Buffer.concat([Buffer.alloc(2), ...buffers]))
  })

  test('is of no use after close', () => {
    const file = disk.open(join(dir, 'a'), 'create')
    file.close()
    expect(file.fd).toBe(-1)
    expect(failure(() => file.size()).message).toContain('is closed')
    expect(failure(() => file.write(Buffer.from('x'), 0)).file).toBe(join(dir, 'a'))
  })
})

describe('open', () => {
  test('read and read-write never create', () => {
    for (const mode of ['read', 'read-write'] as const) {
      const error = failure(() => disk.open(join(dir, 'none'), mode))
      expect(error.message).toBe(
        `cannot open ${join(dir, 'none')}: no such file or directory (ENOENT)`,
      )
      expect(osErrorCode(error)).toBe('ENOENT')
      expect(error.hint).toBe('Check the path.')
    }
    expect(disk.list(dir)).toEqual([])
  })

  test('create-new refuses an existing file, create keeps its content', () => {
    fs.writeFileSync(join(dir, 'a'), 'abc')
    expect(osErrorCode(failure(() => disk.open(join(dir, 'a'), 'create-new')))).toBe('EEXIST')
    const file = disk.open(join(dir, 'a'), 'create')
    expect(file.size()).toBe(3)
    file.close()
  })

  test('refuses what is not a regular file, without waiting', () => {
    needLinux()
    fs.mkdirSync(join(dir, 'folder'))
    execFileSync('mkfifo', [join(dir, 'fifo')])
    fs.writeFileSync(join(dir, 'elsewhere'), 'x')
    fs.symlinkSync(join(dir, 'elsewhere'), join(dir, 'link'))
    expect(failure(() => disk.open(join(dir, 'folder'), 'read')).message).toContain('a directory')
    expect(failure(() => disk.open(join(dir, 'fifo'), 'read')).message).toContain('a FIFO')
    expect(failure(() => disk.open(join(dir, 'fifo'), 'read-write')).message).toContain('a FIFO')
    expect(failure(() => disk.open('/dev/null', 'read')).message).toContain('a device')
    expect(failure(() => disk.open(join(dir, 'link'), 'read')).message).toContain('symbolic link')
    expect(failure(() => disk.open(join(dir, 'link'), 'create')).hint).toContain('leads to')
    expect(failure(() => disk.copy(join(dir, 'fifo'), join(dir, 'b'))).message).toContain('FIFO')
  })
})

describe('folders', () => {
  test('list is sorted; remove forgives what is missing', () => {
    disk.makeDirectory(join(dir, 'x/y'))
    disk.makeDirectory(join(dir, 'x/y'))
    for (const name of ['b', 'B', 'a']) fs.writeFileSync(join(dir, 'x', name), name)
    expect(disk.list(join(dir, 'x'))).toEqual(['B', 'a', 'b', 'y'])
    disk.remove(join(dir, 'x/a'))
    disk.remove(join(dir, 'x/a'))
    disk.removeDirectory(join(dir, 'x/y'))
    disk.removeDirectory(join(dir, 'x/y'))
    expect(osErrorCode(failure(() => disk.removeDirectory(join(dir, 'x'))))).toBe('ENOTEMPTY')
    disk.syncDirectory(join(dir, 'x'))
    expect(disk.list(join(dir, 'x'))).toEqual(['B', 'b'])
  })

  test('rename, link, copy and times', () => {
    fs.writeFileSync(join(dir, 'a'), 'abc')
    disk.link(join(dir, 'a'), join(dir, 'b'))
    disk.copy(join(dir, 'a'), join(dir, 'c'))
    expect(osErrorCode(failure(() => disk.copy(join(dir, 'a'), join(dir, 'c'))))).toBe('EEXIST')
    disk.rename(join(dir, 'a'), join(dir, 'd'))
    disk.setModified(join(dir, 'd'), 1_700_000_000_123)
    expect(disk.exists(join(dir, 'a'))).toBe(false)
    expect(disk.stat(join(dir, 'a'))).toBeUndefined()
    expect(disk.stat(join(dir, 'd/below'))).toBeUndefined()
    expect(disk.stat(join(dir, 'd'))).toMatchObject({ size: 3, isFile: true, isDirectory: false })
    expect(Math.round(disk.stat(join(dir, 'b'))?.mtimeMs ?? 0)).toBe(1_700_000_000_123)
  })

  test('a broken symbolic link exists and is one', () => {
    fs.symlinkSync(join(dir, 'nowhere'), join(dir, 'link'))
    expect(disk.exists(join(dir, 'link'))).toBe(true)
    expect(disk.stat(join(dir, 'link'))?.isSymbolicLink).toBe(true)
  })
})

describe.runIf(process.getuid?.() === 0)('what root creates', () => {
  const ownersOf = (...paths: readonly string[]): readonly string[] =>
    paths.map((path) => {
      const { uid, gid } = fs.statSync(join(dir, path))
      return `${path} ${uid}:${gid}`
    })

  test('belongs to the owner of its directory', () => {
    fs.writeFileSync(join(dir, 'kept'), 'of root')
    fs.chownSync(dir, 12, 34)
    for (const mode of ['create', 'create-new'] as const) disk.open(join(dir, mode), mode).close()
    disk.open(join(dir, 'kept'), 'create').close()
    disk.copy(join(dir, 'kept'), join(dir, 'copy'))
    replaceFile(disk, join(dir, 'replaced'), Buffer.from('new'))
    disk.makeDirectory(join(dir, 'a/b/c'))
    expect(
      ownersOf('create', 'create-new', 'kept', 'copy', 'replaced', 'a', 'a/b', 'a/b/c'),
    ).toEqual([
      'create 12:34',
      'create-new 12:34',
      'kept 0:0',
      'copy 12:34',
      'replaced 12:34',
      'a 12:34',
      'a/b 12:34',
      'a/b/c 12:34',
    ])
  })

  test('stays as it is in a directory of root', () => {
    fs.chownSync(dir, 0, 34)
    disk.open(join(dir, 'a'), 'create').close()
    expect(ownersOf('a')).toEqual(['a 0:0'])
  })
})

describe('whole files', () => {
  test('readFile refuses a larger file than allowed', () => {
    fs.writeFileSync(join(dir, 'a'), 'abcd')
    expect(disk.readFile(join(dir, 'a'), 4).toString()).toBe('abcd')
    expect(failure(() => disk.readFile(join(dir, 'a'), 3)).message).toContain('it has 4 bytes')
  })

  test('replaceFile leaves the new bytes only, also over a stale .tmp', () => {
    fs.writeFileSync(join(dir, 'a'), 'a long old content')
    fs.writeFileSync(join(dir, 'a.tmp'), 'an even longer left-over of an earlier attempt')
    replaceFile(disk, join(dir, 'a'), Buffer.from('new'))
    expect(disk.list(dir)).toEqual(['a'])
    expect(fs.readFileSync(join(dir, 'a'), 'utf8')).toBe('new')
  })

  test('a file that has not changed since it was synced is not synced again', () => {
    const sync = vi.spyOn(fs, 'fsyncSync')
    syncBuiltinESMExports()
    try {
      const file = disk.open(join(dir, 'a'), 'create-new')
      const syncs = [
        () => undefined,
        () => undefined,
        () => file.write(Buffer.from('a'), 0),
        () => undefined,
        () => file.writev([Buffer.from('b')], 1),
        () => file.truncate(1),
      ].map((change) => {
        change()
        sync.mockClear()
        file.sync()
        return sync.mock.calls.length
      })
      expect(syncs).toEqual([1, 0, 1, 0, 1, 1])
      file.close()
    } finally {
      sync.mockRestore()
      syncBuiltinESMExports()
    }
  })

  test('replaceFile goes through write, sync, rename and directory sync, in this order', () => {
    const steps: string[] = []
    const spied = {
      ...disk,
      open: (path: string, mode: 'create-new') => {
        const file = disk.open(path, mode)
        return {
          path,
          fd: file.fd,
          read: file.read.bind(file),
          writev: file.writev.bind(file),
          truncate: file.truncate.bind(file),
          size: file.size.bind(file),
          write: (bytes: Uint8Array, at: number) => (steps.push('write'), file.write(bytes, at)),
          sync: () => (steps.push('sync'), file.sync()),
          close: () => (steps.push('close'), file.close()),
        }
      },
      rename: (from: string, to: string) => (steps.push('rename'), disk.rename(from, to)),
      syncDirectory: (path: string) => (steps.push('sync directory'), disk.syncDirectory(path)),
    }
    replaceFile(spied, join(dir, 'a'), Buffer.from('new'))
    expect(steps).toEqual(['write', 'sync', 'close', 'rename', 'sync directory'])
  })
})

test('a large directory is removed a thousand names at a time', () => {
  for (let i = 0; i < 2500; i++) fs.writeFileSync(join(dir, `f${i}`), '')
  using list = vi.spyOn(disk, 'list')
  removeTree(disk, dir)
  expect(list.mock.results.map(({ value }) => (value as string[]).length)).toEqual([
    1000, 1000, 500,
  ])
  expect(fs.existsSync(dir)).toBe(false)
})

import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import type { FileSystem } from '../../../src/storage/files/file-system.ts'
import { OpeningFileSystem } from '../../../src/storage/files/opening-file-system.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'

/** A directory with the file `a`, and the calls that reach the disk. */
function watched(): { fs: OpeningFileSystem; dir: string; a: string; b: string; calls: string[] } {
  const dir = join(temporaryDir(), 'orders-0')
  mkdirSync(dir)
  writeFileSync(join(dir, 'a'), 'one')
  const calls: string[] = []
  const below: FileSystem = {
    ...diskFileSystem,
    entries: (path) => (calls.push('list'), diskFileSystem.entries?.(path)),
    stat: (path) => (calls.push('stat'), diskFileSystem.stat(path)),
  }
  return { fs: new OpeningFileSystem(below, dir), dir, a: join(dir, 'a'), b: join(dir, 'b'), calls }
}

test('asks the disk once for the directory and for a file in it, and not for one that is not there', () => {
  const { fs, dir, a, b, calls } = watched()
  for (let i = 0; i < 3; i++) {
    expect(fs.exists(b)).toBe(false)
    expect(fs.stat(a)?.size).toBe(3)
    expect(fs.list(dir)).toEqual(['a'])
  }
  expect(calls).toEqual(['list', 'stat'])
})

test('opening a file for writing adds no name, and changes no other file', () => {
  const { fs, dir, a, b, calls } = watched()
  writeFileSync(b, 'two')
  fs.list(dir)
  expect(fs.stat(b)?.size).toBe(3)
  fs.open(a, 'create').close()
  fs.list(dir)
  expect(fs.stat(b)?.size).toBe(3)
  expect(calls).toEqual(['list', 'stat'])
})

test('asks nothing more to tell a file from a directory', () => {
  const { fs, dir, a, b, calls } = watched()
  mkdirSync(b)
  expect([fs.exists(a), fs.stat(a)?.isFile]).toEqual([true, true])
  expect(calls).toEqual(['list'])
  expect([fs.exists(b), fs.stat(b)?.isFile]).toEqual([true, false])
  expect(fs.exists(join(dir, 'b', 'c'))).toBe(false)
})

test.each<[string, (fs: OpeningFileSystem, a: string, b: string) => void, string[]]>([
  ['a new file', (fs, _, b) => fs.open(b, 'create').close(), ['a', 'b']],
  ['a renamed file', (fs, a, b) => fs.rename(a, b), ['b']],
  ['a removed file', (fs, a) => fs.remove(a), []],
  ['a link', (fs, a, b) => fs.link(a, b), ['a', 'b']],
  ['a copy', (fs, a, b) => fs.copy(a, b), ['a', 'b']],
  ['a new directory', (fs, _, b) => fs.makeDirectory(b), ['a', 'b']],
])('sees %s', (_, change, names) => {
  const { fs, dir, a, b } = watched()
  fs.list(dir)
  const before = [fs.exists(a), fs.exists(b)]
  change(fs, a, b)
  expect(before).toEqual([true, false])
  expect([fs.exists(a), fs.exists(b)]).toEqual([names.includes('a'), names.includes('b')])
  expect(fs.list(dir)).toEqual(names)
})

test('a file that it makes or removes costs no second listing', () => {
  const { fs, dir, a, b, calls } = watched()
  fs.list(dir)
  fs.open(b, 'create').close()
  fs.remove(a)
  expect(fs.list(dir)).toEqual(['b'])
  fs.open(a, 'create-new').close()
  expect(fs.list(dir)).toEqual(['a', 'b'])
  expect(calls).toEqual(['list'])
})

test('believes nothing of a change that failed', () => {
  const { fs, dir, b } = watched()
  mkdirSync(join(dir, 'c'))
  fs.list(dir)
  expect(() => fs.open(b, 'read-write')).toThrow(/ENOENT/)
  expect(fs.list(dir)).toEqual(['a', 'c'])
  expect(() => fs.remove(join(dir, 'c'))).toThrow(/cannot remove/)
  expect(fs.list(dir)).toEqual(['a', 'c'])
})

test('sees what is written to a file that it opened', () => {
  const { fs, a, b } = watched()
  expect(fs.stat(a)?.size).toBe(3)
  const file = fs.open(a, 'read-write')
  expect(fs.stat(a)?.size).toBe(3)
  file.write(Buffer.from('more'), 3)
  expect(fs.stat(a)?.size).toBe(7)
  fs.rename(a, b)
  file.truncate(1)
  expect(fs.stat(b)?.size).toBe(1)
  file.close()
})

test('remembers nothing once the opening has succeeded', () => {
  const { fs, dir, a, b } = watched()
  fs.list(dir)
  fs.stat(a)
  fs.succeed()
  writeFileSync(b, '')
  writeFileSync(a, 'longer')
  expect(fs.list(dir)).toEqual(['a', 'b'])
  expect(fs.stat(a)?.size).toBe(6)
})

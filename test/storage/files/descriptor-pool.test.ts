import { randomBytes } from 'node:crypto'
import {
  existsSync,
  fstatSync,
  readFileSync,
  renameSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import * as fc from 'fast-check'
import { describe, expect, it, type MockInstance, vi } from 'vitest'
import { StorageIoError } from '../../../src/base/errors.ts'
import { DescriptorPool } from '../../../src/storage/files/descriptor-pool.ts'
import { diskFileSystem } from '../../../src/storage/files/disk.ts'
import { ForwardingFileSystem } from '../../../src/storage/files/forwarding.ts'
import { storageIoError } from '../../../src/storage/files/io-errors.ts'
import type { OpenDisk, OpenFile, OpenMode } from '../../../src/storage/files/file-system.ts'
import { replaceFile } from '../../../src/storage/files/file-operations.ts'
import { failing, onFailingDisk } from '../../support/durability/failing-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'

const MAX_OPEN = 4

function textOf(file: OpenFile): string {
  const bytes = Buffer.alloc(file.size())
  file.read(bytes, 0, bytes.length, 0)
  return bytes.toString('latin1')
}

const FILE = fc.nat({ max: 11 })
const STEP = fc.oneof(
  fc.record({
    kind: fc.constant('append' as const),
    file: FILE,
    text: fc.string({ minLength: 1 }),
  }),
  fc.record({ kind: fc.constant('cut' as const), file: FILE }),
  fc.record({ kind: fc.constant('rename' as const), file: FILE }),
  fc.record({ kind: fc.constant('reopen' as const), file: FILE }),
)

it('files behave as if each had its own descriptor, and few are open', async () => {
  await fc.assert(
    fc.property(fc.array(STEP, { minLength: 20, maxLength: 80 }), (steps) => {
      const dir = temporaryDir()
      const pool = new DescriptorPool(diskFileSystem, MAX_OPEN)
      const files = Array.from({ length: 12 }, (_, i) => {
        const path = join(dir, `${i}`)
        return { path, file: pool.open(path, 'create-new'), text: '' }
      })
      for (const [n, step] of steps.entries()) {
        const each = files[step.file]
        if (each === undefined) continue
        if (step.kind === 'append') {
          const bytes = Buffer.from(step.text, 'latin1')
          each.file.write(bytes, each.text.length)
          each.text += bytes.toString('latin1')
        } else if (step.kind === 'cut') {
          each.text = each.text.slice(0, each.text.length >> 1)
          each.file.truncate(each.text.length)
        } else if (step.kind === 'rename') {
          const to = `${each.path}.${n}`
          pool.rename(each.path, to)
          each.path = to
        } else {
          each.file.close()
          each.file = pool.open(each.path, 'read-write')
        }
        expect(pool.openCount).toBeLessThanOrEqual(MAX_OPEN)
      }
      for (const { file, path, text } of files) {
        expect(file.path).toBe(path)
        expect(textOf(file)).toBe(text)
        file.close()
        expect(readFileSync(path, 'latin1')).toBe(text)
      }
      expect(pool.openCount).toBe(0)
    }),
    { numRuns: 20 },
  )
})

it('a file that is being sent keeps its descriptor', () => {
  const dir = temporaryDir()
  const pool = new DescriptorPool(diskFileSystem, MAX_OPEN)
  const sent = pool.open(join(dir, 'sent'), 'create')
  const release = sent.pin?.()
  const { fd } = sent
  const others = Array.from({ length: 20 }, (_, i) => pool.open(join(dir, `${i}`), 'create'))
  for (const other of others) other.size()
  expect(sent.fd).toBe(fd)
  sent.close()
  diskFileSystem.remove(sent.path)
  expect(textOf(sent)).toBe('')
  release?.()
  expect(() => sent.size()).toThrow(StorageIoError)
  for (const other of others) other.close()
})

it('another file at the path is refused, not written to', () => {
  const dir = temporaryDir()
  const pool = new DescriptorPool(diskFileSystem, 1)
  const path = join(dir, 'a')
  const file = pool.open(path, 'create')
  const other = pool.open(join(dir, 'b'), 'create')
  other.size()
  writeFileSync(join(dir, 'new'), 'new')
  renameSync(join(dir, 'new'), path)
  expect(() => file.write(Buffer.from('x'), 0)).toThrow('another file has taken the place')
  expect(readFileSync(path, 'utf8')).toBe('new')
})

it('gives descriptors up if the system has none left for others', () => {
  let free = 3
  class ScarceFileSystem extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      if (free === 0) {
        throw storageIoError(
          'open',
          path,
          Object.assign(new Error('none left'), { code: 'EMFILE' }),
        )
      }
      const file = super.open(path, mode)
      free--
      return Object.assign(Object.create(file) as OpenFile, {
        size: () => file.size(),
        close: () => {
          free++
          file.close()
        },
      })
    }
  }
  const dir = temporaryDir()
  const pool = new DescriptorPool(new ScarceFileSystem(diskFileSystem), 100)
  const files = Array.from({ length: 9 }, (_, i) => pool.open(join(dir, `${i}`), 'create'))
  for (const file of files) expect(file.size()).toBe(0)
  for (const file of files) file.close()
  expect(free).toBe(3)
})

describe('a file that grows', () => {
  /** The syncs in the background that have begun, and what they end with. */
  const begun: { readonly succeed: () => void }[] = []

  function growing(): { readonly file: OpenFile; readonly write: () => void } {
    begun.length = 0
    class SlowDisk extends ForwardingFileSystem {
      override open(path: string, mode: OpenMode): OpenFile {
        return Object.assign(super.open(path, mode), {
          syncAhead: () =>
            new Promise<void>((succeed) => {
              begun.push({ succeed })
            }),
        })
      }
    }
    const pool = new DescriptorPool(new SlowDisk(diskFileSystem), MAX_OPEN)
    const file = pool.open(join(temporaryDir(), 'log'), 'create-new')
    const bytes = Buffer.alloc(20 * 1024 * 1024)
    return { file, write: () => file.write(bytes, 0) }
  }

  it('is synced in the background now and then', async () => {
    const { file, write } = growing()
    write()
    expect(begun).toHaveLength(0)
    for (let i = 0; i < 4; i++) write()
    expect(begun).toHaveLength(1)
    expect(file.syncing).toBeDefined()
    begun[0]?.succeed()
    await file.syncing
    await nextTurn()
    expect(file.syncing).toBeUndefined()
    write()
    expect(begun).toHaveLength(2)
    begun[1]?.succeed()
    file.close()
  })

  it('does not hide that this has failed, although others need its descriptor', async () => {
    needLinux()
    const dir = temporaryDir()
    await onFailingDisk(dir, failing(/log$/), async () => {
      const pool = new DescriptorPool(diskFileSystem, 1, { earlySyncBytes: 3 })
      const file = pool.open(join(dir, 'log'), 'create-new')
      file.write(Buffer.from('abc'), 0)
      await file.syncing
      const others = ['a', 'b', 'c'].map((name) => pool.open(join(dir, name), 'create-new'))
      expect(() => file.sync()).toThrow(/cannot sync .*EIO/)
      for (const each of [file, ...others]) each.close()
    })
  })
})

describe('a large file that is removed', () => {
  /** @returns whether its last descriptor was closed in the background */
  async function isFreedAside(
    remove: (pool: DescriptorPool, path: string) => void,
    writtenBytes = 2 ** 21,
  ): Promise<boolean> {
    let isAside = false
    class Disk extends ForwardingFileSystem {
      override open(path: string, mode: OpenMode): OpenFile {
        const file = super.open(path, mode)
        const closeAside = (): Promise<void> => {
          isAside = true
          file.close()
          return Promise.resolve()
        }
        return Object.assign(file, { closeInBackground: closeAside })
      }
    }
    const path = join(temporaryDir(), 'large')
    writeFileSync(path, randomBytes(writtenBytes), { flush: true })
    truncateSync(path, 1e9)
    remove(new DescriptorPool(new Disk(diskFileSystem), MAX_OPEN), path)
    expect(existsSync(path)).toBe(false)
    await nextTurn()
    return isAside
  }

  it('is gone at once, and freed in the background', async () => {
    expect(await isFreedAside((pool, path) => pool.remove(path))).toBe(true)
  })

  it('holds no descriptor if it is nearly all a hole', async () => {
    expect(await isFreedAside((pool, path) => pool.remove(path), 100)).toBe(false)
  })

  it('is freed at once if that is what it is removed for', async () => {
    const remove = (pool: DescriptorPool, path: string): void =>
      pool.freeAtOnce(() => pool.remove(path))
    expect(await isFreedAside(remove)).toBe(false)
  })
})

it('files of a MiB are freed in the background while few wait for that', async () => {
  let asideCount = 0
  class Disk extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      const closeAside = (): Promise<void> => {
        asideCount++
        return Promise.resolve(file.close())
      }
      return Object.assign(file, { closeInBackground: closeAside })
    }
  }
  const path = join(temporaryDir(), 'segment')
  const pool = new DescriptorPool(new Disk(diskFileSystem), 24)
  for (const expected of [3, 6]) {
    for (let i = 0; i < 5; i++) {
      writeFileSync(path, randomBytes(2 ** 20), { flush: true })
      pool.remove(path)
    }
    await nextTurn()
    expect(asideCount).toBe(expected)
  }
})

it('a file that is replaced aside is freed in the background', async () => {
  const linksAtClose: number[] = []
  class Disk extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      const closeAside = (): Promise<void> => {
        linksAtClose.push(fstatSync(file.fd).nlink)
        return Promise.resolve(file.close())
      }
      return Object.assign(file, { closeInBackground: closeAside })
    }
  }
  const path = join(temporaryDir(), 'checkpoint')
  const pool = new DescriptorPool(new Disk(diskFileSystem), MAX_OPEN)
  for (const text of ['old', 'new'])
    await pool.replaceInBackground(path, [Buffer.from(text)], () => true)
  expect([readFileSync(path, 'utf8'), linksAtClose]).toEqual(['new', [0]])
})

describe('many syncs', () => {
  /** Counts what is synced: files, directories and disks. */
  class CountedSyncs extends ForwardingFileSystem {
    readonly synced: string[] = []
    canSyncDisks = true

    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      file.sync = () => this.synced.push(path)
      return file
    }

    override syncDirectory(dir: string): void {
      this.synced.push(dir)
    }

    override openDisk(): OpenDisk | undefined {
      if (!this.canSyncDisks) return undefined
      return { sync: () => this.synced.push('disk'), close: () => undefined }
    }
  }

  /** Writes and syncs so many files, each with its directory. */
  function writeAll(pool: DescriptorPool, count: number): void {
    const dir = temporaryDir()
    for (let i = 0; i < count; i++) {
      pool.withDeferredSyncs(() => {
        const file = pool.open(join(dir, `${i}`), 'create-new')
        file.write(Buffer.from('text'), 0)
        file.sync()
        file.close()
        pool.syncDirectory(dir)
      })
    }
  }

  it('become one for the disk', () => {
    const disk = new CountedSyncs(diskFileSystem)
    const pool = new DescriptorPool(disk, MAX_OPEN)
    writeAll(pool, 500)
    const { length } = disk.synced
    expect(length).toBeLessThan(200)
    pool.syncDisk()
    pool.syncDisk()
    expect(disk.synced.slice(length)).toEqual(['disk'])
    // A file that replaces another, and all that is not for later, is synced at once.
    replaceFile(pool, join(temporaryDir(), 'checkpoint'), Buffer.from('text'))
    pool.withDeferredSyncs(() =>
      replaceFile(pool, join(temporaryDir(), 'checkpoint'), Buffer.from('text')),
    )
    expect(disk.synced.slice(length + 1).map((path) => basename(path))).toEqual([
      'checkpoint.tmp',
      expect.any(String),
      'checkpoint.tmp',
    ])
  })

  it('stay what they are if there are few, or the system cannot sync a disk', () => {
    const disk = new CountedSyncs(diskFileSystem)
    writeAll(new DescriptorPool(disk, MAX_OPEN), 20)
    expect(disk.synced).toHaveLength(40)
    disk.canSyncDisks = false
    writeAll(new DescriptorPool(disk, MAX_OPEN), 500)
    expect(disk.synced).toHaveLength(1040)
  })
})

it('closes the files of a long log in turns, and stays within its descriptors meanwhile', async () => {
  const closes: MockInstance[] = []
  class Watched extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      const file = super.open(path, mode)
      closes.push(vi.spyOn(file, 'close'))
      return file
    }
  }
  const openCount = (): number => closes.filter(({ mock }) => mock.calls.length === 0).length
  const path = join(temporaryDir(), 'file')
  writeFileSync(path, '')
  const pool = new DescriptorPool(new Watched(diskFileSystem), 700)
  const open = (length: number): OpenFile[] => Array.from({ length }, () => pool.open(path, 'read'))
  const files = open(700)
  pool.closeInTurns(() => files.forEach((file) => file.close()))
  expect(openCount()).toBe(500)
  const others = open(250)
  expect(openCount()).toBe(500)
  for (const file of others) file.close()
  await nextTurn()
  expect(openCount()).toBe(50)
  await nextTurn()
  expect(openCount()).toBe(0)
})

it('gives descriptors up for a file that is replaced aside', async () => {
  const dir = temporaryDir()
  class Scarce extends ForwardingFileSystem {
    override open(path: string, mode: OpenMode): OpenFile {
      if (pool.openCount === 0) return super.open(path, mode)
      throw storageIoError('open', path, Object.assign(new Error('none left'), { code: 'EMFILE' }))
    }
  }
  const pool: DescriptorPool = new DescriptorPool(new Scarce(diskFileSystem), 100)
  const file = pool.open(join(dir, 'log'), 'create')
  await pool.replaceInBackground(join(dir, 'checkpoint'), [Buffer.from('new')], () => true)
  expect(readFileSync(join(dir, 'checkpoint'), 'utf8')).toBe('new')
  file.close()
})

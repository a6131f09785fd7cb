import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { beforeEach, describe, expect, it, vi } from 'vitest'
import { diskFileSystem, type OpenFile, syncInBackground } from '../../../src/storage/index.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { failing, onFailingDisk } from '../../support/durability/failing-disk.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { needLinux } from '../../support/linux.ts'

beforeEach(needLinux)

const ioError = (): Error => Object.assign(new Error('EIO'), { code: 'EIO' })

function opened(dir = temporaryDir()): OpenFile {
  const file = diskFileSystem.open(join(dir, 'file'), 'create')
  atEndOfTest(() => file.close())
  return file
}

function replace(name: 'fsync' | 'fsyncSync' | 'writeSync', call: (...args: never[]) => unknown) {
  const spy = vi.spyOn(fs, name).mockImplementation(call as never)
  syncBuiltinESMExports()
  const restore = (): void => (spy.mockRestore(), syncBuiltinESMExports())
  atEndOfTest(restore)
  return restore
}

describe.each(['sync', 'syncAhead'] as const)('after a failed %s', (method) => {
  const sync = (file: OpenFile): Promise<void> => Promise.try(() => file[method]?.())

  async function afterPowerCut(failures: number, work: (dir: string) => Promise<void>) {
    const dir = temporaryDir()
    fs.writeFileSync(join(dir, 'file'), 'old ')
    const cut = await onFailingDisk(dir, failing(/file$/, failures), () => work(dir))
    return fs.readFileSync(join(cut.dir, 'file'), 'utf8')
  }

  it('the bytes are on the disk, and the file takes no more', async () => {
    const stored = await afterPowerCut(1, async (dir) => {
      const file = opened(dir)
      file.write(Buffer.from('new'), 4)
      await expect(sync(file)).rejects.toThrow(/cannot sync .*EIO/)
      await expect(sync(file)).rejects.toThrow(/cannot sync .*EIO/)
      expect(() => file.write(Buffer.from('!'), 7)).toThrow(/cannot sync .*EIO/)
    })
    expect(stored).toBe('old new')
  })

  it('the next writer syncs them if the disk still fails, also those of an earlier one', async () => {
    const stored = await afterPowerCut(2, async (dir) => {
      fs.appendFileSync(join(dir, 'file'), 'other ')
      const file = opened(dir)
      file.write(Buffer.from('new'), 10)
      await expect(sync(file)).rejects.toThrow('EIO')
      await sync(opened(dir))
    })
    expect(stored).toBe('old other new')
  })

  it('no sync of the file succeeds until they could be written again', async () => {
    const stored = await afterPowerCut(1, async (dir) => {
      const file = opened(dir)
      file.write(Buffer.from('new'), 4)
      const write = fs.writeSync as (...args: unknown[]) => number
      const restore = replace('writeSync', (fd: number, ...rest) => {
        if (fs.fstatSync(fd).ino === file.inode) throw ioError()
        return write(fd, ...rest)
      })
      await expect(sync(file)).rejects.toThrow('EIO')
      await expect(sync(opened(dir))).rejects.toThrow('EIO')
      restore()
      await sync(opened(dir))
    })
    expect(stored).toBe('old new')
  })

  it('preallocated space stays a hole', async () => {
    await afterPowerCut(1, async (dir) => {
      const file = opened(dir)
      file.truncate(10_000_000)
      await expect(sync(file)).rejects.toThrow('EIO')
      expect(fs.statSync(file.path).blocks * 512).toBeLessThan(1_000_000)
    })
  })
})

describe('while a sync runs in the background', () => {
  function held(): { readonly fd: number; readonly end: (error?: Error) => void }[] {
    const begun: ReturnType<typeof held> = []
    replace('fsync', (fd: number, end: () => void) => begun.push({ fd, end }))
    return begun
  }

  it('later ones wait for it, and share the next', async () => {
    const [begun, file] = [held(), opened()]
    const first = [syncInBackground(file), syncInBackground(file)]
    file.write(Buffer.from('new'), 0)
    const later = Promise.all([syncInBackground(file), syncInBackground(file)])
    await nextTurn()
    expect(begun).toHaveLength(1)
    begun[0]?.end()
    await Promise.all(first)
    expect(await Promise.race([later, nextTurn('waiting')])).toBe('waiting')
    begun[1]?.end()
    await later
    expect(begun).toHaveLength(2)
  })

  it('one that waits shares its failure', async () => {
    const [begun, file] = [held(), opened()]
    const first = syncInBackground(file)
    file.write(Buffer.from('new'), 0)
    const outcomes = Promise.allSettled([first, syncInBackground(file)])
    begun[0]?.end(ioError())
    await nextTurn()
    begun[1]?.end()
    expect(await outcomes).toMatchObject([{ status: 'rejected' }, { status: 'rejected' }])
  })

  it('one that cannot wait has a descriptor that is older than the first, also after a rename', async () => {
    const file = opened()
    fs.renameSync(file.path, `${file.path}.moved`)
    let openBefore: string[] = []
    let end = (): void => undefined
    replace('fsync', (_: number, done: () => void) => {
      openBefore = fs.readdirSync('/proc/self/fd').filter((fd) => {
        const stats = fs.statSync(`/proc/self/fd/${fd}`, { throwIfNoEntry: false })
        return stats?.ino === file.inode
      })
      end = done
    })
    const used: number[] = []
    replace('fsyncSync', (fd: number) => used.push(fd))
    const running = syncInBackground(file)
    file.sync()
    expect(openBefore.map(Number).filter((fd) => fd !== file.fd)).toEqual(used)
    expect(used).toHaveLength(1)
    end()
    await running
    expect(() => fs.fstatSync(used[0] ?? -1)).toThrow('EBADF')
  })

  it('the file may be closed', async () => {
    const [begun, file] = [held(), opened()]
    const { fd } = file
    const running = syncInBackground(file)
    file.close()
    expect(fs.fstatSync(fd).isFile()).toBe(true)
    begun[0]?.end()
    await running
    expect(file.fd).toBe(-1)
  })
})

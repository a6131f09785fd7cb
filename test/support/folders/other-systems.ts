import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { resolve, sep } from 'node:path'
import { onTestFinished, vi } from 'vitest'

/** Makes `node:fs` and `process.platform` behave as on another system until the test ends. Paths keep their slashes. */
export const IMITATIONS = {
  'this system': (): void => undefined,
  exFAT: (): void =>
    imitate(process.platform, () => {
      vi.spyOn(fs, 'linkSync').mockImplementation(() => refuse('EPERM', 'link'))
    }),
  macOS: (): void => imitate('darwin', withoutProc),
  Windows: (): void => imitate('win32', asWindows),
}

function imitate(platform: string, change: () => void): void {
  const own = process.platform
  Object.defineProperty(process, 'platform', { value: platform })
  change()
  syncBuiltinESMExports()
  onTestFinished(() => {
    Object.defineProperty(process, 'platform', { value: own })
    vi.restoreAllMocks()
    syncBuiltinESMExports()
  })
}

function refuse(code: string, syscall: string): never {
  throw Object.assign(new Error(`${code}: ${syscall}`), { code, errno: -1, syscall })
}

function withoutProc(): void {
  const { readFileSync } = fs
  vi.spyOn(fs, 'readFileSync').mockImplementation((path, options) =>
    String(path).startsWith('/proc/') ? refuse('ENOENT', 'open') : readFileSync(path, options),
  )
}

/** Only what is open for writing can be synced. No open file can be replaced, and no directory with one renamed. */
function asWindows(): void {
  withoutProc()
  const { openSync, closeSync, fsyncSync, renameSync } = fs
  const open = new Map<number, { path: string; isWritable: boolean }>()
  vi.spyOn(fs, 'openSync').mockImplementation((path, flags, mode) => {
    const fd = openSync(path, flags, mode)
    const { O_RDWR, O_WRONLY } = fs.constants
    const isWritable =
      typeof flags === 'number' ? (flags & (O_RDWR | O_WRONLY)) !== 0 : flags !== 'r'
    open.set(fd, { path: resolve(String(path)), isWritable })
    return fd
  })
  vi.spyOn(fs, 'closeSync').mockImplementation((fd) => {
    open.delete(fd)
    closeSync(fd)
  })
  vi.spyOn(fs, 'fsyncSync').mockImplementation((fd) =>
    open.get(fd)?.isWritable === false ? refuse('EPERM', 'fsync') : fsyncSync(fd),
  )
  vi.spyOn(fs, 'renameSync').mockImplementation((...paths) => {
    const [from, to] = [resolve(String(paths[0])), resolve(String(paths[1]))]
    const files = [...open.values()]
    if (files.some(({ path }) => path === to || path.startsWith(from + sep)))
      refuse('EPERM', 'rename')
    renameSync(from, to)
    for (const file of files) if (file.path === from) file.path = to
  })
}

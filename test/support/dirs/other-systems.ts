import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename, dirname, join, resolve, sep } from 'node:path'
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

/** Below a directory, names are found in any letter case and keep their first spelling, until the test ends. */
export function ignoreLetterCase(top: string, platform: string): void {
  const { existsSync, readdirSync } = fs
  const stored = (path: string): string => {
    if (!path.startsWith(top + sep) || existsSync(path)) return path
    const [dir, name] = [stored(dirname(path)), basename(path)]
    const names = existsSync(dir) ? readdirSync(dir) : []
    return join(dir, names.find((each) => each.toLowerCase() === name.toLowerCase()) ?? name)
  }
  const wrap = (object: object, name: string): void => {
    const calls = object as Record<string, (...all: unknown[]) => unknown>
    const call = calls[name]
    vi.spyOn(calls, name).mockImplementation((...all) =>
      call?.(...all.map((each) => (typeof each === 'string' ? stored(each) : each))),
    )
  }
  imitate(platform, () => {
    const names = 'access exists link lstat mkdir open readdir rename rm rmdir stat unlink utimes'
    for (const name of names.split(' ')) wrap(fs, `${name}Sync`)
    wrap(fs.realpathSync, 'native')
  })
}

/** On a system without `/proc`, every `open` with a flag fails as `codeNow` says, until the test ends. */
export function failOpenWith(
  platform: string,
  flag: number,
  codeNow: () => string | undefined,
): void {
  const { openSync } = fs
  imitate(platform, () => {
    withoutProc()
    vi.spyOn(fs, 'openSync').mockImplementation((path, flags, mode) => {
      const code = (Number(flags) & flag) === 0 ? undefined : codeNow()
      return code === undefined ? openSync(path, flags, mode) : refuse(code, 'open')
    })
  })
}

/** Linux without `/proc`, until the test ends. */
export function unmountProc(): void {
  imitate('linux', () => {
    withoutProc()
    const missing = (): never => refuse('ENOENT', 'uv_resident_set_memory')
    Object.assign(vi.spyOn(process, 'memoryUsage').mockImplementation(missing), { rss: missing })
  })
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

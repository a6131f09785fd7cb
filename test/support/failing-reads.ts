/** Makes reads fail below the engine's file system, so that code which calls Node itself meets the failure too. */
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, resolve } from 'node:path'
import { replaceProperty } from './run-command.ts'

/**
 *   EIO      a file opens and its reads fail; a directory can be entered, and its listing fails
 *   EACCES   a file does not open; a directory can be neither listed nor entered
 */
export type ReadFailure = 'EIO' | 'EACCES'

type Call = (...args: unknown[]) => unknown

/** Runs `work` while the paths that `isFailing` chooses cannot be read. It gets absolute paths. */
export async function withFailingReads<T>(
  code: ReadFailure,
  isFailing: (path: string) => boolean,
  work: () => Promise<T>,
): Promise<T> {
  const opened = new Map<unknown, string>()
  const pathOf = (file: unknown): string =>
    typeof file === 'number' ? (opened.get(file) ?? '/') : resolve(String(file))
  const isBehindDenied = (path: string): boolean =>
    code === 'EACCES' && path !== dirname(path) && isDenied(dirname(path))
  const isDenied = (path: string): boolean =>
    code === 'EACCES' && (isFailing(path) || isBehindDenied(path))
  const isUnreadable = (path: string): boolean => isFailing(path) || isBehindDenied(path)

  const wrap = (name: keyof typeof fs, wrapper: (real: Call) => Call): (() => void) =>
    replaceProperty(fs, name, Object.assign(wrapper(fs[name] as Call), fs[name]))
  const fail = (name: keyof typeof fs, fails: (path: string) => boolean): (() => void) =>
    wrap(name, (real) => (file, ...rest) => {
      if (!fails(pathOf(file))) return real(file, ...rest)
      throw Object.assign(new Error(`${code}: ${name} failed`), { code, errno: -1, syscall: name })
    })
  const restore = [
    wrap('openSync', (real) => (file, ...rest) => {
      const fd = real(file, ...rest)
      opened.set(fd, pathOf(file))
      return fd
    }),
    wrap('closeSync', (real) => (fd) => (opened.delete(fd), real(fd))),
    wrap('close', (real) => (fd, done) => (opened.delete(fd), real(fd, done))),
    fail('openSync', isDenied),
    ...(['lstatSync', 'statSync'] as const).map((name) => fail(name, isBehindDenied)),
    ...(['readSync', 'readvSync', 'readFileSync', 'copyFileSync'] as const).map((name) =>
      fail(name, isUnreadable),
    ),
    ...(['readdirSync', 'opendirSync'] as const).map((name) => fail(name, isUnreadable)),
  ]
  syncBuiltinESMExports()
  try {
    return await work()
  } finally {
    for (const each of restore.toReversed()) each()
    syncBuiltinESMExports()
  }
}

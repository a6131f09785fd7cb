import { closeSync, cpSync, openSync, readdirSync, readSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import type { OpenLogOptions, StoredRecord } from '../../src/index.ts'
import { openRecordLog } from '../../src/open-log/open.ts'
import { diskFileSystem, type FileSystem, type OpenFile } from '../../src/storage/index.ts'
import { atEndOfTest } from '../support/cleanup.ts'
import { temporaryDir } from '../support/dirs/temporary.ts'
import { verified } from '../support/verified.ts'

export const newDir = () => join(temporaryDir(), 'events-0')

/** A log that is closed after the test, with its notes. */
export async function opened(dir = newDir(), options: OpenLogOptions = {}, fs?: FileSystem) {
  const notes: string[] = []
  const log = await openRecordLog(dir, { onNote: (text) => notes.push(text), ...options }, fs)
  atEndOfTest(() => log.close().catch(() => undefined))
  return { log, dir, notes }
}

export async function all<T>(items: AsyncIterable<T>, into: T[] = []) {
  for await (const item of items) into.push(item)
  return into
}

export async function valuesOf(records: AsyncIterable<StoredRecord>) {
  return (await all(records)).map(({ value }) => String(value))
}

export const numbered = (count: number, from = 0) =>
  Array.from({ length: count }, (_, n) => ({ value: `v${from + n}` }))

export const logFiles = (dir: string) =>
  readdirSync(dir)
    .filter((name) => name.endsWith('.log'))
    .map((name) => join(dir, name))

export const errorsOf = (dir: string) =>
  verified([dir], { deep: true }).findings.filter(({ severity }) => severity === 'error')

export function flipBit(path = '', position: number) {
  const fd = openSync(path, 'r+')
  const byte = Buffer.alloc(1)
  readSync(fd, byte, 0, 1, position)
  writeSync(fd, Buffer.of(byte.readUInt8() ^ 1), 0, 1, position)
  closeSync(fd)
}

/** The disk, with some methods of its `.log` files replaced. They get the original ones. */
export function diskWith(methods: (file: OpenFile) => Partial<OpenFile>): FileSystem {
  return {
    ...diskFileSystem,
    open(path, mode) {
      const file = diskFileSystem.open(path, mode)
      const own = path.endsWith('.log') ? methods(file) : {}
      return new Proxy(file, {
        get(_, name) {
          const value: unknown = Reflect.get(own, name) ?? Reflect.get(file, name)
          return typeof value === 'function' ? (value.bind(file) as unknown) : value
        },
      })
    },
  }
}

/** The files that a kill of the writer would leave now. */
export function killedCopy(dir: string) {
  const copy = newDir()
  cpSync(dir, copy, { recursive: true })
  rmSync(join(copy, '.lock'), { force: true })
  return copy
}

export const offsetsOf = async (records: AsyncIterable<StoredRecord>) =>
  (await all(records)).map(({ offset }) => Number(offset))

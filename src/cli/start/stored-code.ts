/**
 * The file in which a command keeps the code that V8 compiled for it. It lies beside the bundle and nowhere else, so it needs no
 * more trust than the bundle. It has a checksum, the length of a list in JSON, that list of the bundle's files, and their code.
 */
import {
  closeSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { zeroedBuffer } from '../../base/platform/allocation.ts'

export interface FileCode {
  readonly sourceChecksum: number
  readonly code: Buffer
}

/** The code of some files of the bundle, by their names. */
export type StoredCode = ReadonlyMap<string, FileCode>

type Listed = readonly [name: string, sourceChecksum: number, bytes: number]

export const CODE_SUFFIX = '.v8'
const CHECKSUM_BYTES = 4
const LIST_POSITION = 8

let crc: ((bytes: Buffer, initial: number) => number) | undefined

/** Loading `base/bytes/checksum.ts` or `node:zlib` would take longer than all the sums. */
export function checksum(bytes: Buffer, initial = 0): number {
  try {
    const file = `../../packages/crc32c/prebuilt/${process.platform}-${process.arch}.node`
    crc ??= createRequire(import.meta.filename)(file) as NonNullable<typeof crc>
  } catch {
    crc = process.getBuiltinModule('node:zlib').crc32
  }
  return crc(bytes, initial)
}

/** V8 would run damaged code, and that of another Node which has the same V8. */
function checksumOfFile(file: Buffer): number {
  const node = Buffer.from(`${process.version} ${process.platform} ${process.arch}`)
  return checksum(file.subarray(CHECKSUM_BYTES), checksum(node))
}

/** A file that is missing, damaged or of another Node has no code. */
export function readStoredCode(bundle: string, command: string): StoredCode {
  const stored = new Map<string, FileCode>()
  try {
    const file = readFileSync(join(bundle, command + CODE_SUFFIX))
    if (file.readUInt32BE() !== checksumOfFile(file)) return stored
    let at = LIST_POSITION + file.readUInt32BE(CHECKSUM_BYTES)
    const list = JSON.parse(file.toString('utf8', LIST_POSITION, at)) as Listed[]
    for (const [name, sourceChecksum, bytes] of list)
      stored.set(name, { sourceChecksum, code: file.subarray(at, (at += bytes)) })
  } catch {
    // The command then compiles its code.
  }
  return stored
}

/** Root must not leave its files in a user's installation. Windows has no such owner, and its permissions decide. */
export function ownsBundle(bundle: string): boolean {
  const uid = process.geteuid?.()
  return uid === undefined || statSync(bundle).uid === uid
}

/**
 * Replaces a command's file in one step, or leaves it as it is without a word.
 *
 * @param code is called only if the file can be created, because it takes some milliseconds
 */
export function storeCode(bundle: string, command: string, code: () => StoredCode): void {
  const path = join(bundle, command + CODE_SUFFIX)
  const partial = `${path}.${process.pid}`
  try {
    if (!ownsBundle(bundle)) return
    const descriptor = openSync(partial, 'w', 0o644)
    try {
      try {
        writeFileSync(descriptor, encode(code()))
      } finally {
        closeSync(descriptor)
      }
      renameSync(partial, path)
    } finally {
      rmSync(partial, { force: true })
    }
  } catch {
    // The next start is only as slow as this one.
  }
}

function encode(stored: StoredCode): Buffer {
  const listed = Array.from(stored, ([name, { sourceChecksum, code }]): Listed => [
    name,
    sourceChecksum,
    code.length,
  ])
  const json = JSON.stringify(listed)
  // V8 copies code that does not begin at a multiple of 8. Its own lengths are such multiples.
  const list = Buffer.from(json.padEnd(8 * Math.ceil(json.length / 8)))
  const codes = Array.from(stored.values(), ({ code }) => code)
  const file = Buffer.concat([zeroedBuffer(LIST_POSITION), list, ...codes])
  file.writeUInt32BE(list.length, CHECKSUM_BYTES)
  file.writeUInt32BE(checksumOfFile(file))
  return file
}

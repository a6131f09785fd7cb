/**
 * Reads and writes the code cache of a command, `COMMAND.v8`, which holds the code that V8 compiled
 * for it in an earlier run. The file lies beside the bundle and nowhere else, so it needs no more
 * trust than the bundle itself.
 *
 *    bytes 0-3   checksum of the Node version, the platform and the rest of the file
 *    bytes 4-7   length of the list
 *    then        the list of the bundle's files, in JSON (`Listed`), padded to a multiple of 8
 *    then        the code of each file, in the order of the list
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

/** The cached code of some files of the bundle, by file name. */
export type StoredCode = ReadonlyMap<string, FileCode>

type Listed = readonly [name: string, sourceChecksum: number, bytes: number]

export const CODE_SUFFIX = '.v8'
const CHECKSUM_BYTES = 4
const LIST_POSITION = 8

let crc: ((bytes: Buffer, initial: number) => number) | undefined

/**
 * Computes a CRC-32C with the native addon, or zlib's CRC-32 where that is missing.
 * base/bytes/checksum.ts is not used, because loading it or `node:zlib` takes longer than computing
 * all these checksums.
 */
export function checksum(bytes: Buffer, initial = 0): number {
  try {
    const file = `../../packages/crc32c/prebuilt/${process.platform}-${process.arch}.node`
    crc ??= createRequire(import.meta.filename)(file) as NonNullable<typeof crc>
  } catch {
    crc = process.getBuiltinModule('node:zlib').crc32
  }
  return crc(bytes, initial)
}

/**
 * Returns the checksum of a cache file, which also covers Node's version and platform. V8 itself
 * would run damaged code, and code from another Node that has the same V8.
 */
function checksumOfFile(file: Buffer): number {
  const node = Buffer.from(`${process.version} ${process.platform} ${process.arch}`)
  return checksum(file.subarray(CHECKSUM_BYTES), checksum(node))
}

/**
 * Reads the code cache of a command. The result is empty if the file is missing, is damaged or was
 * written by another Node.
 */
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
    // The command then compiles its code anew.
  }
  return stored
}

/**
 * Returns whether the current user owns the bundle's directory, and so may store a cache there. The
 * user root must not leave its files in another user's installation. On Windows this is always
 * true, and the permissions decide.
 */
export function ownsBundle(bundle: string): boolean {
  const uid = process.geteuid?.()
  return uid === undefined || statSync(bundle).uid === uid
}

/**
 * Replaces the code cache of a command atomically. On any failure it silently leaves the old file
 * as it is.
 *
 * @param code makes the cache. It is called only once the file has been created, because it takes
 * some milliseconds.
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
    // A failure is harmless: the next start is merely as slow as this one.
  }
}

function encode(stored: StoredCode): Buffer {
  const listed = Array.from(stored, ([name, { sourceChecksum, code }]): Listed => [
    name,
    sourceChecksum,
    code.length,
  ])
  const json = JSON.stringify(listed)
  // The list is padded, because V8 makes a copy of code that does not begin at a multiple of 8. The
  // lengths of its code are such multiples already.
  const list = Buffer.from(json.padEnd(8 * Math.ceil(json.length / 8)))
  const codes = Array.from(stored.values(), ({ code }) => code)
  const file = Buffer.concat([zeroedBuffer(LIST_POSITION), list, ...codes])
  file.writeUInt32BE(list.length, CHECKSUM_BYTES)
  file.writeUInt32BE(checksumOfFile(file))
  return file
}

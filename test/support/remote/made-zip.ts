import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { deflateRawSync } from 'node:zlib'
import { crc32 } from '../../../src/base/bytes/checksum.ts'

export interface ZipEntry {
  readonly name: string
  readonly bytes: Buffer
  /** The size that the archive states, if that is to be a wrong one. */
  readonly statedSize?: number
}

export function zipEntriesOf(dir: string): ZipEntry[] {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter((name) =>
    statSync(join(dir, name)).isFile(),
  )
  return names.map((name) => ({ name, bytes: readFileSync(join(dir, name)) }))
}

/** A zip file, as APPNOTE.TXT describes it. Not every machine has a program that writes one. */
export function zipOf(entries: readonly ZipEntry[], method: 'stored' | 'deflated'): Buffer {
  const int = (width: number, ...values: number[]): Buffer =>
    Buffer.concat(values.map((value) => Buffer.from(Uint32Array.of(value).buffer, 0, width)))
  const locals: Buffer[] = []
  const directory: Buffer[] = []
  let position = 0
  for (const { name, bytes, statedSize = bytes.length } of entries) {
    const stored = method === 'stored' ? bytes : deflateRawSync(bytes)
    const common = [
      int(2, 20, 0, method === 'stored' ? 0 : 8, 0, 33),
      int(4, crc32(bytes), stored.length, statedSize),
      int(2, name.length, 0),
    ]
    const local = Buffer.concat([int(4, 0x04034b50), ...common, Buffer.from(name), stored])
    locals.push(local)
    directory.push(
      Buffer.concat([
        int(4, 0x02014b50),
        int(2, 20),
        ...common,
        int(2, 0, 0, 0),
        int(4, 0, position),
        Buffer.from(name),
      ]),
    )
    position += local.length
  }
  const central = Buffer.concat(directory)
  const end = [
    int(4, 0x06054b50),
    int(2, 0, 0, entries.length, entries.length),
    int(4, central.length, position),
    int(2, 0),
  ]
  return Buffer.concat([...locals, central, ...end])
}

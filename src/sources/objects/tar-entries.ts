/**
 * Parses the headers of a tar file. A tar file is a sequence of 512-byte blocks: a header, the
 * entry's bytes rounded up to whole blocks, and so on, up to a block of zeros. An entry of type L
 * or K (GNU) or x (pax) describes the next entry. `tar -S` leaves out the holes of sparse files,
 * such as preallocated indexes, and stores a map of the remaining parts.
 *
 * GNU tar's manual, "Basic Tar Format" and "Sparse Formats"
 */
import { Header, Pax } from 'tar/core/raw'
import { CorruptObjectError } from '../../base/errors.ts'
import { isZeroBytes } from '../../storage/index.ts'

const BLOCK_BYTES = 512
const MAX_EXTENDED_HEADER_BYTES = 1024 * 1024
const MAX_EXTENTS = 100_000

/**
 * The position and the number of the sparse map's extents in a header of type S, and in each block
 * that continues it.
 */
const SPARSE_HEADER = { mapPosition: 386, extentCount: 4 }
const SPARSE_CONTINUATION = { mapPosition: 0, extentCount: 21 }
const REAL_SIZE_POSITION = 483
const NUMBER_BYTES = 12

/** A range of bytes, such as a part of a sparse file that is not a hole. */
export interface TarExtent {
  readonly position: number
  readonly length: number
}

export interface TarEntry {
  readonly type: Header['type']
  readonly path: string
  readonly linkPath: string
  readonly mtimeMs: number
  /** The size of the file in bytes, including its holes. */
  readonly size: number
  /** The range of the archive in which the entry's bytes are stored. */
  readonly stored: TarExtent
  /**
   * The ranges of a sparse file to which the stored bytes belong, in order. Undefined for any other
   * file.
   */
  readonly extents: readonly TarExtent[] | undefined
}

/**
 * Reads a range of the archive, and returns fewer bytes only at its end. Successive calls never go
 * back to an earlier position.
 */
export type ReadTar = (position: number, length: number) => Buffer

/**
 * Yields the entries of an archive, and reads only their headers. The caller may read an entry's
 * bytes before it asks for the next entry.
 *
 * @param name the name of the archive, for errors
 * @throws CorruptObjectError
 */
export function* tarEntries(read: ReadTar, name: string): Generator<TarEntry, void, void> {
  const blocks = new Blocks(read, name)
  let extended: { pax?: Buffer; path?: string; linkPath?: string } = {}
  for (let block; (block = blocks.header()) !== undefined;) {
    const header = parseHeader(block, extended.pax)
    if (header === undefined) throw blocks.damaged('has no valid header')
    const { type, size = 0 } = header
    if (type === 'ExtendedHeader') extended.pax = blocks.extension(size)
    else if (type === 'NextFileHasLongPath') extended.path = blocks.text(size)
    else if (type === 'NextFileHasLongLinkpath') extended.linkPath = blocks.text(size)
    else {
      const { pax, path = header.path ?? '', linkPath = header.linkpath ?? '' } = extended
      const sparse = type === 'SparseFile' ? gnuSparse(block, blocks) : undefined
      const end = blocks.position + size
      const file = {
        size,
        extents: undefined,
        path,
        ...(sparse ?? paxSparse(pax?.toString() ?? '', blocks)),
      }
      const stored = { position: blocks.position, length: end - blocks.position }
      if (file.extents !== undefined && !fits(file.extents, file.size, stored.length)) {
        throw blocks.damaged(`has a wrong map of the sparse file ${file.path}`)
      }
      // A time that no Date can hold is NaN.
      const mtimeMs = header.mtime?.getTime() || 0
      // The path is copied, because a substring would keep the whole extended header in memory.
      yield { type, linkPath, mtimeMs, stored, ...file, path: Buffer.from(file.path).toString() }
      blocks.position = Math.ceil(end / BLOCK_BYTES) * BLOCK_BYTES
      extended = {}
    }
  }
}

export function cutOffError(name: string, entry?: string): CorruptObjectError {
  return new CorruptObjectError(
    `${name} is truncated${entry === undefined ? '' : ` inside ${entry}`}`,
    {
      file: name,
      hint: 'copy the archive again',
    },
  )
}

class Blocks {
  position = 0
  readonly #read: ReadTar
  readonly #name: string

  constructor(read: ReadTar, name: string) {
    this.#read = read
    this.#name = name
  }

  /** Reads the next header. Returns undefined at the block of zeros that ends the archive. */
  header(): Buffer | undefined {
    const block = this.take()
    return isZeroBytes(block) ? undefined : block
  }

  take(length = BLOCK_BYTES): Buffer {
    const bytes = this.#read(this.position, length)
    if (bytes.length < length) throw this.position === 0 ? this.#notTar() : cutOffError(this.#name)
    this.position += Math.ceil(length / BLOCK_BYTES) * BLOCK_BYTES
    return bytes
  }

  /** Reads the body of an entry that describes the next entry. */
  extension(length: number): Buffer {
    if (length > MAX_EXTENDED_HEADER_BYTES) throw this.damaged(`has a header of ${length} bytes`)
    // The bytes are copied, because the next read may reuse their memory.
    return Buffer.from(this.take(length))
  }

  text(length: number): string {
    return this.extension(length)
      .toString()
      .replace(/\0[^]*/, '')
  }

  damaged(what: string): CorruptObjectError {
    const position = this.position - BLOCK_BYTES
    if (position === 0) return this.#notTar()
    return new CorruptObjectError(`${this.#name} ${what}`, { file: this.#name, position })
  }

  #notTar(): CorruptObjectError {
    return new CorruptObjectError(`${this.#name} is neither a tar file nor a zip file`, {
      file: this.#name,
      hint: 'only gzip is decompressed; unpack other formats first',
    })
  }
}

function parseHeader(block: Buffer, pax: Buffer | undefined): Header | undefined {
  try {
    // The pax header is parsed as bytes, because its lengths count bytes and an extended attribute
    // need not be text.
    const extended = pax && Pax.parseBytes(pax)
    const header = new Header(block, 0, extended)
    // The library prepends the header's prefix field to a pax path, which is already complete.
    if (extended?.path !== undefined) header.path = extended.path
    return header.cksumValid ? header : undefined
  } catch {
    // The header has a number or a pax record that cannot be decoded.
    return undefined
  }
}

interface Sparse {
  readonly size: number
  readonly extents: readonly TarExtent[]
  readonly path?: string
}

function gnuSparse(header: Buffer, blocks: Blocks): Sparse {
  const octal = (block: Buffer, at: number): number =>
    Number.parseInt(block.toString('latin1', at, at + NUMBER_BYTES), 8)
  const numbers: number[] = []
  for (let block = header; numbers.length <= 2 * MAX_EXTENTS; block = blocks.take()) {
    const { mapPosition, extentCount } = block === header ? SPARSE_HEADER : SPARSE_CONTINUATION
    const end = mapPosition + 2 * extentCount * NUMBER_BYTES
    for (let at = mapPosition; at < end && block[at] !== 0; at += NUMBER_BYTES) {
      numbers.push(octal(block, at))
    }
    // The byte after the map says whether another block continues it.
    if (block[end] === 0) break
  }
  return { size: octal(header, REAL_SIZE_POSITION), extents: extentsOf(numbers) }
}

/**
 * Parses the sparse map of a pax entry, or returns undefined if the file is not sparse. Versions
 * 0.0 and 0.1 have the map in the pax header. Version 1.0 has it before the entry's bytes, with one
 * number on each line.
 */
function paxSparse(pax: string, blocks: Blocks): Sparse | undefined {
  const all = (key: string): string[] =>
    Array.from(
      pax.matchAll(new RegExp(`^\\d+ GNU\\.sparse\\.(?:${key})=(.*)$`, 'gm')),
      ([, value = '']) => value,
    )
  const [size] = all('realsize|size')
  if (size === undefined) return undefined
  let numbers = all('map|offset|numbytes').flatMap((value) => value.split(','))
  if (all('major').includes('1')) {
    const lines = blocks.take().toString('latin1').split('\n')
    const count = 2 * Math.min(Number(lines[0]), MAX_EXTENTS)
    for (let taken = 1; lines.length < count + 2 && taken <= count; taken++) {
      lines.push(...`${lines.pop()}${blocks.take().toString('latin1')}`.split('\n'))
    }
    numbers = lines.slice(1, count + 1)
  }
  const [path] = all('name')
  return { size: Number(size), extents: extentsOf(numbers.map(Number)), ...(path && { path }) }
}

function extentsOf(numbers: readonly number[]): TarExtent[] {
  return Array.from({ length: numbers.length >> 1 }, (_, i) => ({
    position: numbers[2 * i] ?? 0,
    length: numbers[2 * i + 1] ?? 0,
  }))
}

function fits(extents: readonly TarExtent[], size: number, storedBytes: number): boolean {
  const isCount = (value: number): boolean => Number.isSafeInteger(value) && value >= 0
  return (
    isCount(size) &&
    extents.every(
      ({ position, length }) => isCount(position) && isCount(length) && position + length <= size,
    ) &&
    extents.reduce((sum, { length }) => sum + length, 0) === storedBytes
  )
}

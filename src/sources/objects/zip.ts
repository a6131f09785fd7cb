import yauzl from 'yauzl'
import { CorruptObjectError, KafkatsError, StoreError } from '../../base/errors.ts'
import { throwIfMachineFailure } from '../../base/machine-failure.ts'
import { messageOf } from '../../base/platform/system-errors.ts'
import type { ArchiveStore } from './archive-store.ts'
import { bufferOf, type Bytes } from './bytes.ts'
import { Inflater } from './inflater.ts'

const STORED = 0
const DEFLATED = 8

/**
 * The layout of a local file header: its size, its signature, and the positions of the lengths of
 * the two fields between it and the entry's bytes.
 */
const LOCAL_HEADER = { bytes: 30, signature: 0x04034b50, nameLength: 26, extraLength: 28 }
/**
 * The mask for the file type in a Unix mode, which is the upper half of an entry's external
 * attributes.
 */
const FILE_TYPE_BITS = 0o170000
const SYMBOLIC_LINK = 0o120000
/**
 * The number of deflated entries whose decompression state is kept. Any other entry is decompressed
 * from its beginning again when more of it is read.
 */
const MAX_OPEN_INFLATERS = 64

/**
 * Adds the entries of a zip file to a store, from its central directory. An uncompressed entry is
 * read as a range of the file. A deflated entry is decompressed from its beginning up to the bytes
 * that are read.
 */
export async function addZip(store: ArchiveStore, archive: Bytes): Promise<void> {
  const inflaters = new Map<ZipEntry, Inflater>()
  store.onClose(() => inflaters.forEach((inflater) => inflater.close()))
  try {
    const options = { decodeStrings: false, lazyEntries: true }
    const zip = await yauzl.fromRandomAccessReaderPromise(
      new Reader(archive),
      archive.size,
      options,
    )
    for await (const entry of zip.eachEntry()) {
      const { generalPurposeBitFlag, fileNameRaw, extraFields, uncompressedSize: size } = entry
      const path = yauzl.getFileNameLowLevel(generalPurposeBitFlag, fileNameRaw, extraFields, false)
      const type = (entry.externalFileAttributes >>> 16) & FILE_TYPE_BITS
      if (path.endsWith('/')) store.addDirectory(path)
      else if (type === SYMBOLIC_LINK) store.addSymbolicLink(path)
      else {
        const file = new ZipEntry(entry, store.nameOf(path), { archive, inflaters })
        const mtimeMs = entry.getLastModDate().getTime()
        store.addFile(
          path,
          { size, mtimeMs },
          (position, length) => () => file.read(position, length),
        )
      }
    }
  } catch (cause) {
    throwIfMachineFailure(cause)
    if (cause instanceof KafkatsError) throw cause
    const file = store.nameOf('')
    throw new CorruptObjectError(`${file} is a damaged zip file: ${messageOf(cause)}`, {
      file,
      hint: 'copy the archive again',
      cause,
    })
  }
}

class Reader extends yauzl.RandomAccessReader {
  readonly #archive: Bytes

  constructor(archive: Bytes) {
    super()
    this.#archive = archive
  }

  override read(
    buffer: Buffer,
    offset: number,
    length: number,
    position: number,
    callback: (error: Error | null, bytesRead?: number) => void,
  ): void {
    const count = Math.max(0, Math.min(length, this.#archive.size - position))
    try {
      this.#archive.copy(buffer.subarray(offset, offset + count), position)
      process.nextTick(callback, null, count)
    } catch (error) {
      process.nextTick(callback, error)
    }
  }
}

interface Shared {
  readonly archive: Bytes
  /** The open decompressors, with the least recently used one first. */
  readonly inflaters: Map<ZipEntry, Inflater>
}

class ZipEntry {
  readonly #entry: yauzl.Entry
  readonly #name: string
  readonly #shared: Shared
  #start: number | undefined

  constructor(entry: yauzl.Entry, name: string, shared: Shared) {
    this.#entry = entry
    this.#name = name
    this.#shared = shared
  }

  read(position: number, length: number): Buffer {
    const { compressionMethod: method, uncompressedSize, crc32 } = this.#entry
    if (this.#entry.isEncrypted()) throw this.#unsupported('is encrypted')
    const start = (this.#start ??= this.#findStart())
    if (method === STORED) return bufferOf(this.#shared.archive, start + position, length)
    if (method !== DEFLATED) throw this.#unsupported(`is compressed with method ${method} of zip`)
    const inflater = this.#inflaterAt(start, position)
    const bytes = inflater.read(position, length)
    const isAtEnd = position + length === uncompressedSize
    if (bytes.length < length || (isAtEnd && inflater.next(1) !== undefined)) {
      throw this.#damaged(
        `does not inflate to the ${uncompressedSize} bytes that the archive states`,
      )
    }
    if (isAtEnd && inflater.crc !== crc32) throw this.#damaged('does not match its checksum')
    return bytes
  }

  #findStart(): number {
    const { archive } = this.#shared
    const { relativeOffsetOfLocalHeader: position, compressedSize } = this.#entry
    if (position + LOCAL_HEADER.bytes <= archive.size) {
      const header = bufferOf(archive, position, LOCAL_HEADER.bytes)
      const start =
        position +
        LOCAL_HEADER.bytes +
        header.readUInt16LE(LOCAL_HEADER.nameLength) +
        header.readUInt16LE(LOCAL_HEADER.extraLength)
      const isThere = header.readUInt32LE(0) === LOCAL_HEADER.signature
      if (isThere && start + compressedSize <= archive.size) return start
    }
    throw this.#damaged(
      "is not at the position that the zip file's index names, so the archive is damaged",
    )
  }

  #inflaterAt(start: number, position: number): Inflater {
    const { archive, inflaters } = this.#shared
    let inflater = inflaters.get(this)
    inflaters.delete(this)
    if (inflater === undefined || inflater.position > position) {
      inflater?.close()
      const input: Bytes = {
        size: this.#entry.compressedSize,
        copy: (target, at) => archive.copy(target, start + at),
      }
      inflater = new Inflater('deflate', input, this.#name)
    }
    for (const [entry, oldest] of inflaters) {
      if (inflaters.size < MAX_OPEN_INFLATERS) break
      oldest.close()
      inflaters.delete(entry)
    }
    inflaters.set(this, inflater)
    return inflater
  }

  #damaged(what: string): CorruptObjectError {
    const hint = 'the archive is damaged; copy it again'
    return new CorruptObjectError(`${this.#name} ${what}`, { file: this.#name, hint })
  }

  #unsupported(what: string): StoreError {
    const hint = 'unpack the archive, and name its directory'
    return new StoreError(`${this.#name} ${what}`, { file: this.#name, hint })
  }
}

import { MAX_INT32 } from '../../base/bytes/limits.ts'
import { StoreError } from '../../base/errors.ts'
import { zeroedBuffer } from '../../base/platform/allocation.ts'
import { type ArchiveStore, keyOfEntry, type ReadEntry } from './archive-store.ts'
import { bufferOf, type Bytes } from './bytes.ts'
import { Inflater } from './inflater.ts'
import { cutOffError, tarEntries, type TarEntry } from './tar-entries.ts'
import { TemporaryFile } from './temporary-file.ts'

const FILE_TYPES: readonly TarEntry['type'][] = ['File', 'OldFile', 'ContiguousFile', 'SparseFile']
const EXTENT_HEAP_BYTES = 56

/**
 * Adds the entries of an uncompressed tar file to a store, as ranges of that file. Yields the
 * number of bytes processed so far.
 *
 * @param read reads the archive without its cache, because the entries are cached separately
 */
export function* addTar(
  store: ArchiveStore,
  archive: Bytes,
  read: ReadEntry,
): Generator<number, void, void> {
  const name = store.nameOf('')
  const readHeader = (position: number, length: number): Buffer =>
    bufferOf(archive, position, Math.max(0, Math.min(length, archive.size - position)))
  for (const entry of tarEntries(readHeader, name)) {
    const end = entry.stored.position + entry.stored.length
    if (end > archive.size) throw cutOffError(name, entry.path)
    add(store, entry, read)
    yield end
  }
}

/**
 * Adds the entries of a gzipped tar file to a store. Such a file can only be read from its
 * beginning, so the entries are copied to a temporary file, each at the position that it has in the
 * tar file. Yields the number of compressed bytes processed so far.
 *
 * @param isNeeded says by key whether a file is copied. A file that is not needed is listed, but
 * cannot be read.
 */
export function* addGzippedTar(
  store: ArchiveStore,
  archive: Bytes,
  isNeeded: (key: string) => boolean,
): Generator<number, void, void> {
  const name = store.nameOf('')
  const hint = 'name one partition in the archive, or set TMPDIR to a directory with more room'
  const copy = new TemporaryFile({ verb: 'decompress', file: name, hint })
  store.onClose(() => copy.close())
  const inflater = new Inflater('gzip', archive, name)
  store.onClose(() => inflater.close())
  for (const entry of tarEntries((position, length) => inflater.read(position, length), name)) {
    const key = keyOfEntry(entry.path)
    const isKept = key !== undefined && entry.size <= MAX_INT32 && isNeeded(key)
    const end = entry.stored.position + entry.stored.length
    const { path } = entry
    // This closure stays in memory for each file, so it captures neither the entry nor the key.
    add(store, entry, (position, length) => () => {
      if (inflater.position < end) throw cutOffError(name, path)
      if (isKept) return copy.read(position, length)
      const file = store.nameOf(keyOfEntry(path) ?? '')
      throw new StoreError(`${file} was not decompressed: no path names it`, { file })
    })
    while (inflater.position < end) {
      const piece = inflater.next(end - inflater.position)
      if (piece === undefined) throw cutOffError(name, path)
      if (isKept) copy.write(piece, inflater.position - piece.length)
      yield inflater.inputPosition
    }
  }
  // The rest is read too, because gzip's checksum is at the end.
  while (inflater.next(Infinity) !== undefined) yield inflater.inputPosition
}

function add(store: ArchiveStore, entry: TarEntry, read: ReadEntry): void {
  const { type, path, extents = [] } = entry
  store.reserve(EXTENT_HEAP_BYTES * extents.length)
  if (type === 'Directory' || type === 'GNUDumpDir') store.addDirectory(path)
  else if (type === 'Link') store.addHardLink(path, entry.linkPath)
  else if (type === 'SymbolicLink') store.addSymbolicLink(path)
  else if (FILE_TYPES.includes(type)) store.addFile(path, entry, readerOf(entry, read))
}

function readerOf({ stored, extents }: TarEntry, read: ReadEntry): ReadEntry {
  if (extents === undefined) return (position, length) => read(stored.position + position, length)
  return (position, length) => {
    let storedAt = stored.position
    const parts = extents.flatMap((extent) => {
      const from = Math.max(position, extent.position)
      const to = Math.min(position + length, extent.position + extent.length)
      const at = storedAt + from - extent.position
      storedAt += extent.length
      return from < to ? [{ from, pending: read(at, to - from) }] : []
    })
    return () => {
      const bytes = zeroedBuffer(length)
      for (const { from, pending } of parts) pending().copy(bytes, from - position)
      return bytes
    }
  }
}

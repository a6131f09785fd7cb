import { CorruptObjectError } from '../../base/errors.ts'
import { ArchiveStore, type ReadEntry } from './archive-store.ts'
import { bufferOf, type Bytes } from './bytes.ts'
import { addGzippedTar, addTar } from './tar.ts'
import { addZip } from './zip.ts'
import { ZIP_MAGICS } from './archive-magic.ts'

const GZIP_MAGIC = '1f8b'

/**
 * Runs a generator to its end and displays its progress. The generator yields how many of
 * `totalBytes` are done.
 */
export type RunWalk = (walk: Generator<number, void, void>, totalBytes: number) => Promise<void>

export interface ArchiveOptions {
  /**
   * Returns whether the file with this key may be read later. Only those files of a gzipped archive
   * are kept when it is decompressed.
   */
  readonly isNeeded: (key: string) => boolean
  readonly runWalk: RunWalk
  /**
   * Receives the damage at which the list of entries ends. The files before it can still be read.
   * Without this callback, the damage is thrown.
   */
  readonly onDamage?: ((error: CorruptObjectError) => void) | undefined
}

/** The bytes of an archive. */
export interface ArchiveFile {
  /** The archive's name for messages. */
  readonly name: string
  readonly bytes: Bytes
  /** Reads a range of the archive without any cache, because its entries are cached separately. */
  readonly read: ReadEntry
  readonly isOverNetwork: boolean
}

/**
 * Lists the entries of a tar, gzipped tar or zip archive, and returns them as a store, which the
 * caller must close. The format is recognized by the first bytes and not by the name.
 */
export async function openArchive(
  { name, bytes: archive, read, isOverNetwork }: ArchiveFile,
  options: ArchiveOptions,
): Promise<ArchiveStore> {
  const magic = bufferOf(archive, 0, Math.min(4, archive.size)).toString('hex')
  const isGzipped = magic.startsWith(GZIP_MAGIC)
  const store = new ArchiveStore(name, isOverNetwork && !isGzipped)
  try {
    if (ZIP_MAGICS.includes(magic)) await addZip(store, archive)
    else {
      const walk = isGzipped
        ? addGzippedTar(store, archive, options.isNeeded)
        : addTar(store, archive, read)
      await options.runWalk(walk, archive.size)
    }
  } catch (error) {
    const hasEntries = store.directories.length > 0
    if (error instanceof CorruptObjectError && options.onDamage !== undefined && hasEntries) {
      options.onDamage(error)
    } else {
      store.close()
      throw error
    }
  }
  return store
}

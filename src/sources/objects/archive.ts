import { CorruptObjectError } from '../../base/errors.ts'
import { ArchiveStore } from './archive-store.ts'
import { bufferOf } from './bytes.ts'
import type { CachedStore } from './cached-store.ts'
import type { StoredObject } from './store.ts'
import { addGzippedTar, addTar } from './tar.ts'
import { addZip } from './zip.ts'

const GZIP_MAGIC = '1f8b'
/** Those of a local file header, and of the end of an archive without entries. */
const ZIP_MAGICS = ['504b0304', '504b0506']

/** Runs a walk that yields how many of `totalBytes` are done, and shows that. */
export type RunWalk = (walk: Generator<number, void, void>, totalBytes: number) => Promise<void>

export interface ArchiveOptions {
  /** By key: whether a file of a gzipped archive may be read later. */
  readonly isNeeded: (key: string) => boolean
  readonly runWalk: RunWalk
  /** Takes the damage at which the listing ends; the files before it can be read. Without it the damage is thrown. */
  readonly onDamage?: ((error: CorruptObjectError) => void) | undefined
}

/** Lists an archive, which is an object of another store. Its first bytes tell the format, whatever its name says. Close it. */
export async function openArchive(
  parent: CachedStore,
  object: StoredObject,
  options: ArchiveOptions,
): Promise<ArchiveStore> {
  const { source } = parent
  const archive = parent.open(object)
  const magic = bufferOf(archive, 0, Math.min(4, archive.size)).toString('hex')
  const isGzipped = magic.startsWith(GZIP_MAGIC)
  const store = new ArchiveStore(parent.nameOf(object.key), source.isOverNetwork && !isGzipped)
  try {
    if (ZIP_MAGICS.includes(magic)) await addZip(store, archive)
    else {
      const walk = isGzipped
        ? addGzippedTar(store, archive, options.isNeeded)
        : addTar(store, archive, (position, length) => source.read(object, position, length))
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

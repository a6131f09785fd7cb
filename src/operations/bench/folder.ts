import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  diskFileSystem,
  diskTypeOf,
  isInEmptyFolder,
  isInMemory,
  type Origin,
  osErrorCode,
  Readers,
  storageIoError,
} from '../../storage/index.ts'
import { refuseNewStranger } from '../../sources/locate/foreign-folder.ts'
import type { BenchPlace } from './result.ts'

/** A run leaves as much free space as it takes, up to this size. */
const MAX_SPARE_BYTES = 64 * 1024 * 1024
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * The directory of a run: a temporary one, removed when it is closed and on Ctrl-C; or the caller's, whose files stay.
 */
export class BenchFolder {
  readonly path: string
  readonly isTemporary: boolean
  #partitions = 0
  #readers: Readers | undefined

  private constructor(path: string, isTemporary: boolean) {
    this.path = path
    this.isTemporary = isTemporary
    if (isTemporary) for (const signal of SIGNALS) process.on(signal, this.#onSignal)
  }

  /**
   * Throws InvalidArgumentError for a directory of the caller's that is not empty, StorageIoError.
   * @param needsDisk the run measures fsync, so a directory in memory is refused unless the caller has named it
   */
  static open(dir?: string, needsDisk = false): BenchFolder {
    if (dir === undefined) {
      const folder = new BenchFolder(mkdtempSync(join(tmpdir(), 'kafkats-bench-')), true)
      const { directory, fileSystem } = folder.place
      if (!needsDisk || !isInMemory(fileSystem)) return folder
      folder.close()
      throw new InvalidArgumentError(
        `--fsync would measure memory, because ${directory} is on a ${fileSystem}`,
        { file: directory, hint: 'give --dir with a new directory on the disk to measure' },
      )
    }
    const path = resolve(dir)
    refuseNewStranger(diskFileSystem, dir, '--dir')
    if (!namesIn(path).every(isInEmptyFolder)) {
      throw new InvalidArgumentError(`${dir} is not empty`, {
        file: path,
        hint: 'give a directory that is empty, or that does not exist yet',
      })
    }
    try {
      mkdirSync(path, { recursive: true })
    } catch (error) {
      throw storageIoError('create', path, error)
    }
    return new BenchFolder(path, false)
  }

  /** What a result says about the directory. A temporary one is gone by then, so its parent is named. */
  get place(): BenchPlace {
    const { path } = this
    return { directory: this.isTemporary ? dirname(path) : path, fileSystem: diskTypeOf(path) }
  }

  /** Makes the partitions no more readable than the logs whose records they get. */
  limitTo(origins: readonly Origin[]): void {
    if (origins.length > 0) this.#readers = new Readers(origins, join(this.path, 'bench-0'))
  }

  /** Path of a partition directory that has no files yet. Throws StorageIoError if `bytes` would fill the disk. */
  nextPartition(bytes: number): string {
    this.#ensureRoom(bytes)
    const partition = join(this.path, `bench-${this.#partitions++}`)
    this.#limit(partition)
    return partition
  }

  /** Removes the partitions that an earlier round wrote, for the next one. Throws as {@link nextPartition} does. */
  renew(partitions: readonly string[], bytes: number): void {
    for (const partition of partitions) rmSync(partition, { recursive: true, force: true })
    this.#ensureRoom(bytes)
    for (const partition of partitions) this.#limit(partition)
  }

  /** Removes a partition of a temporary directory, to make space for the next run. */
  discard(partition: string): void {
    if (this.isTemporary) rmSync(partition, { recursive: true, force: true })
  }

  close(): void {
    if (!this.isTemporary) return
    for (const signal of SIGNALS) process.off(signal, this.#onSignal)
    rmSync(this.path, { recursive: true, force: true })
  }

  #limit(partition: string): void {
    if (this.#readers === undefined) return
    diskFileSystem.makeDirectory(partition)
    this.#readers.limitDirectory(partition)
  }

  #ensureRoom(bytes: number): void {
    const { bavail, bsize } = statfsSync(this.path)
    const free = bavail * bsize
    const spare = Math.min(bytes, MAX_SPARE_BYTES)
    if (free >= bytes + spare) return
    throw new StorageIoError(
      `${bytes + spare} bytes are needed, ${free} are free on the disk of ${this.place.directory}; that includes a reserve of ${spare}`,
      { file: this.path, hint: 'give a smaller --size, or a directory on another disk with --dir' },
    )
  }

  readonly #onSignal = (signal: NodeJS.Signals): void => {
    this.close()
    process.kill(process.pid, signal) // now without our listener: the process ends as it would have
  }
}

function namesIn(path: string): readonly string[] {
  try {
    return readdirSync(path)
  } catch (error) {
    if (osErrorCode(error) === 'ENOENT') return []
    if (osErrorCode(error) === 'ENOTDIR') {
      throw new InvalidArgumentError(`${path} is a file, a directory is needed`, { file: path })
    }
    throw storageIoError('list', path, error)
  }
}

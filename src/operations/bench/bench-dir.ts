import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  diskFileSystem,
  diskTypeOf,
  isIgnoredInEmptyDir,
  isInMemory,
  type SourcePartition,
  osErrorCode,
  SourceReaders,
  storageIoError,
} from '../../storage/index.ts'
import { refuseNewForeignDir } from '../../sources/locate/destinations/foreign-dir.ts'
import type { BenchPlace } from './result.ts'

/**
 * A benchmark needs as much additional free space as it writes, as a reserve, but at most this
 * much.
 */
const MAX_SPARE_BYTES = 64 * 1024 * 1024
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * The directory in which a benchmark creates its partitions. By default it is temporary, and is
 * removed by `close` or at a stop signal such as Ctrl-C. With `--dir` it is the user's, and its
 * files stay.
 */
export class BenchDir {
  readonly path: string
  readonly isTemporary: boolean
  #partitions = 0
  #readers: SourceReaders | undefined

  private constructor(path: string, isTemporary: boolean) {
    this.path = path
    this.isTemporary = isTemporary
    if (isTemporary) for (const signal of SIGNALS) process.on(signal, this.#onSignal)
  }

  /**
   * Creates a temporary directory, or takes the user's `dir`, which must be empty or absent. Throws
   * InvalidArgumentError if it is not, and StorageIoError.
   * @param needsDisk whether the benchmark measures fsync. A temporary directory on a file system
   * in memory is then refused.
   */
  static open(dir?: string, needsDisk = false): BenchDir {
    if (dir === undefined) {
      const benchDir = new BenchDir(mkdtempSync(join(tmpdir(), 'kafkats-bench-')), true)
      const { directory, fileSystem } = benchDir.place
      if (!needsDisk || !isInMemory(fileSystem)) return benchDir
      benchDir.close()
      throw new InvalidArgumentError(
        `--fsync would measure memory, because ${directory} is on a ${fileSystem}`,
        { file: directory, hint: 'give --dir with a new directory on the disk to measure' },
      )
    }
    const path = resolve(dir)
    refuseNewForeignDir(diskFileSystem, dir, '--dir')
    if (!namesIn(path).every(isIgnoredInEmptyDir)) {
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
    return new BenchDir(path, false)
  }

  /**
   * The location that a result reports. A temporary directory is gone by the time the result is
   * read, so its parent is named.
   */
  get place(): BenchPlace {
    const { path } = this
    return { directory: this.isTemporary ? dirname(path) : path, fileSystem: diskTypeOf(path) }
  }

  /**
   * Restricts the permissions of later partitions, so that only those who can read the replayed
   * logs can read the copies of their records.
   */
  limitTo(origins: readonly SourcePartition[]): void {
    if (origins.length > 0) this.#readers = new SourceReaders(origins, join(this.path, 'bench-0'))
  }

  /**
   * Returns the path for a new partition directory, which has no files yet. Throws StorageIoError
   * if writing `bytes` would fill the disk.
   */
  nextPartition(bytes: number): string {
    this.#ensureRoom(bytes)
    const partition = join(this.path, `bench-${this.#partitions++}`)
    this.#limit(partition)
    return partition
  }

  /**
   * Removes the files that an earlier round wrote to the partitions, so that the next round starts
   * empty. Throws as {@link nextPartition} does.
   */
  renew(partitions: readonly string[], bytes: number): void {
    for (const partition of partitions) rmSync(partition, { recursive: true, force: true })
    this.#ensureRoom(bytes)
    for (const partition of partitions) this.#limit(partition)
  }

  /** Removes a partition to free its space, if the directory is temporary. */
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
    // `close` has removed this listener, so the signal ends the process in the default way.
    process.kill(process.pid, signal)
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

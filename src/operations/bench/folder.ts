import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { InvalidArgumentError, StorageIoError } from '../../base/errors.ts'
import {
  diskFileSystem,
  isInEmptyFolder,
  osErrorCode,
  storageIoError,
} from '../../storage/index.ts'
import { refuseNewStranger } from '../../sources/locate/foreign-folder.ts'

/** Free space that a run leaves over, beside its own data. */
const SPARE_BYTES = 64 * 1024 * 1024
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * The directory of a run: a temporary one, removed when it is closed and on Ctrl-C; or the caller's, whose files stay.
 */
export class BenchFolder {
  readonly path: string
  readonly isTemporary: boolean
  #partitions = 0

  private constructor(path: string, isTemporary: boolean) {
    this.path = path
    this.isTemporary = isTemporary
    if (isTemporary) for (const signal of SIGNALS) process.on(signal, this.#onSignal)
  }

  /** Throws InvalidArgumentError for a directory of the caller's that is not empty, StorageIoError. */
  static open(dir?: string): BenchFolder {
    if (dir === undefined) {
      return new BenchFolder(mkdtempSync(join(tmpdir(), 'kafkats-bench-')), true)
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

  /** Path of a partition directory that does not exist yet. Throws StorageIoError if `bytes` would fill the disk. */
  nextPartition(bytes: number): string {
    this.#ensureRoom(bytes)
    return join(this.path, `bench-${this.#partitions++}`)
  }

  /** Removes the partitions that an earlier round wrote, for the next one. Throws as {@link nextPartition} does. */
  renew(partitions: readonly string[], bytes: number): void {
    for (const partition of partitions) rmSync(partition, { recursive: true, force: true })
    this.#ensureRoom(bytes)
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

  #ensureRoom(bytes: number): void {
    const { bavail, bsize } = statfsSync(this.path)
    const free = bavail * bsize
    if (free >= bytes + SPARE_BYTES) return
    throw new StorageIoError(
      `${bytes} bytes are needed, ${free} are free on the disk of ${this.path}`,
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

import assert from 'node:assert/strict'
import { basename, dirname } from 'node:path'
import type { ByteRange } from '../../base/platform/file-holes.ts'
import { entriesOf } from './file-operations.ts'
import type { FileStat, FileSystem, FolderEntries, OpenFile, OpenMode } from './file-system.ts'
import { ForwardingFile, ForwardingFileSystem } from './forwarding.ts'

/** Further files of the directory are opened each time. */
const MAX_KEPT_FILES = 32

/**
 * One partition directory as it was first seen, for a plan that only reads. The disk is asked once
 * for its names, and for the status and the descriptor of each file. Whoever acts on the plan must
 * first make sure that the directory has not changed. The owner calls {@link close}.
 */
export class StillFileSystem extends ForwardingFileSystem {
  readonly #dir: string
  #entries: FolderEntries | undefined
  readonly #stats = new Map<string, FileStat | undefined>()
  readonly #files = new Map<string, OpenFile>()

  constructor(below: FileSystem, dir: string) {
    super(below)
    this.#dir = dir
  }

  get #listed(): FolderEntries {
    return (this.#entries ??= entriesOf(this.below, this.#dir))
  }

  versionOf(path: string): object | undefined {
    return path === this.#dir ? this : this.below.versionOf?.(path)
  }

  override entries(dir: string): FolderEntries | undefined {
    return dir === this.#dir ? this.#listed : super.entries(dir)
  }

  override list(dir: string, enough?: number): string[] {
    return dir === this.#dir ? [...this.#listed.keys()] : super.list(dir, enough)
  }

  override exists(path: string): boolean {
    return this.stat(path) !== undefined
  }

  override stat(path: string): FileStat | undefined {
    const known = this.#stats.get(path)
    if (known !== undefined || this.#stats.has(path)) return known
    const isAbsent = dirname(path) === this.#dir && !this.#listed.has(basename(path))
    const stat = isAbsent ? undefined : super.stat(path)
    this.#stats.set(path, stat)
    return stat
  }

  override open(path: string, mode: OpenMode): OpenFile {
    assert.equal(mode, 'read', `${path} may only be read`)
    let file = this.#files.get(path)
    if (file === undefined) {
      file = super.open(path, mode)
      if (dirname(path) !== this.#dir || this.#files.size >= MAX_KEPT_FILES) return file
      this.#files.set(path, file)
    }
    return new KeptFile(file)
  }

  close(): void {
    for (const file of this.#files.values()) file.close()
    this.#files.clear()
  }
}

class KeptFile extends ForwardingFile {
  dataRanges(range: ByteRange): readonly ByteRange[] {
    return this.file.dataRanges?.(range) ?? [range]
  }

  override size(): number {
    return this.file.openedSize ?? this.file.size()
  }

  override close(): void {}
}

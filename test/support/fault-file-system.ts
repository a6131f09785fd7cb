import { dirname } from 'node:path'
import type { StorageIoError } from '../../src/base/errors.ts'
import { storageIoError } from '../../src/storage/files/io-errors.ts'
import type {
  FileStat,
  FileSystem,
  OpenDisk,
  OpenFile,
  OpenMode,
} from '../../src/storage/files/file-system.ts'

/** What changes the disk, and so counts as an operation that may fail or be the last one before the power fails. */
export type FaultOperation =
  | 'create'
  | 'write'
  | 'writev'
  | 'truncate'
  | 'sync'
  | 'rename'
  | 'remove'
  | 'link'
  | 'copy'
  | 'make-directory'
  | 'remove-directory'
  | 'set-modified'
  | 'sync-directory'
  | 'sync-disk'

/**
 * What of everything that was not made durable is on the disk after the power went:
 *
 *   all      everything arrived
 *   none     nothing did
 *   prefix   what was done first, the last write of it perhaps torn
 *   subset   any of it (names: still a prefix, for journals keep the order of names)
 */
export type Survival = 'all' | 'none' | 'prefix' | 'subset'

export interface PowerLoss {
  /** Of bytes and sizes of files. */
  readonly data: Survival
  /**
   * Of the names in directories: files made, renamed, removed. With `removals`, the disk keeps no order: files are removed, but
   * no new name of a file or directory arrives.
   */
  readonly names: Survival | 'removals'
  readonly seed: number
}

/** The part of a write that reaches a disk whole. Smaller than real ones, so that small files tear, too. */
const SECTOR_BYTES = 64

type DataChange =
  | { readonly kind: 'write'; readonly bytes: Buffer; readonly position: number }
  | { readonly kind: 'truncate'; readonly length: number }

/** What a file holds: `data`, then zeros up to `size`, as in a new index. It is shared, and never changed. */
interface Content {
  readonly data: Buffer
  readonly size: number
}

const EMPTY: Content = { data: Buffer.alloc(0), size: 0 }

/** A file apart from its names. */
class Inode {
  /** Only then are its names counted. */
  wasLinked = false
  static #count = 0
  readonly number = ++Inode.#count
  /** What the running system sees. */
  content: Content
  /** What is certain to be on the disk. */
  durable: Content
  /** What was done since, in order. */
  pending: DataChange[] = []
  mtimeMs: number

  constructor(mtimeMs: number, content = EMPTY) {
    this.content = content
    this.durable = content
    this.mtimeMs = mtimeMs
  }

  change(change: DataChange): void {
    this.content = changed(this.content, change)
    this.pending.push(change)
  }

  sync(): void {
    this.durable = this.pending.reduce(changed, this.durable)
    this.pending = []
  }

  /**
   * As Linux does: the pages count as clean although they never arrived, and a later sync succeeds. A new size is in
   * the journal and not in a page, so it waits for that sync.
   */
  failSync(): void {
    this.pending = this.pending.filter(({ kind }) => kind === 'truncate')
  }
}

/** How many bytes of each buffer belong to a content. An append may use the rest, so that it need not copy the whole file. */
const usedBytes = new WeakMap<ArrayBufferLike, number>()

function changed({ data, size }: Content, change: DataChange): Content {
  if (change.kind === 'truncate')
    return { data: data.subarray(0, change.length), size: change.length }
  const end = change.position + change.bytes.length
  const length = Math.max(end, data.length)
  const isAppend = change.position >= data.length
  const isInPlace =
    isAppend && usedBytes.get(data.buffer) === data.length && length <= data.buffer.byteLength
  const memory = isInPlace ? data.buffer : new ArrayBuffer(isAppend ? 2 * length : length)
  const next = Buffer.from(memory, 0, length)
  if (!isInPlace) data.copy(next)
  change.bytes.copy(next, change.position)
  usedBytes.set(memory, length)
  return { data: next, size: Math.max(end, size) }
}

/** Up to `length` bytes from `position` on. */
function read({ data, size }: Content, position = 0, length = size): Buffer {
  const bytes = Buffer.alloc(Math.max(Math.min(length, size - position), 0))
  bytes.set(data.subarray(position, position + bytes.length))
  return bytes
}

interface NameChange {
  readonly dir: string
  readonly isRemoval: boolean
  readonly apply: (names: Map<string, Inode>) => void
}

/** Numbers from 0 up to 1 that depend on the seed alone. */
export function seededRandom(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let mixed = Math.imul(state ^ (state >>> 15), state | 1)
    mixed ^= mixed + Math.imul(mixed ^ (mixed >>> 7), mixed | 61)
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 4_294_967_296
  }
}

/**
 * A disk in memory that knows what is durable: of a file what was there at its last sync, of a directory the names that were
 * there at its last sync. Any single operation can be made to fail, and at any moment {@link powerLoss} returns the
 * disk as it might be found after the power went. Directories themselves are durable at once, except for `removals`.
 */
export class FaultFileSystem implements FileSystem {
  readonly #names = new Map<string, Inode>()
  #durableNames = new Map<string, Inode>()
  #pendingNames: NameChange[] = []
  readonly #directories = new Set<string>(['/'])
  /** Directories whose parent was not synced since they were made. */
  #pendingDirectories: string[] = []
  readonly #open = new Set<FaultFile>()
  #operations = 0
  #failing: ((operation: FaultOperation, n: number, path: string) => boolean) | undefined
  /** Called before each operation that changes the disk, with its number from 1 on. */
  onOperation: ((operation: FaultOperation, n: number, path: string) => void) | undefined
  /** Milliseconds since 1970; times of files come from it. */
  now = 1_767_225_600_000
  /** Whether {@link openDisk} gives a disk, as on Linux with a local file system. */
  syncsWholeDisk = false

  /** How many operations changed the disk, or tried to. */
  get operations(): number {
    return this.#operations
  }

  /** Files that were opened and not closed. */
  get openFiles(): readonly string[] {
    return [...this.#open].map(({ path }) => path)
  }

  /** Operations for which `isFailing` returns true are refused with EIO; a write that fails may have written its first half. */
  failWhen(
    isFailing: ((operation: FaultOperation, n: number, path: string) => boolean) | undefined,
  ): void {
    this.#failing = isFailing
  }

  /** Counts an operation; throws if it is to fail, having done `half` of it. */
  begin(operation: FaultOperation, path: string, half?: () => void): void {
    this.#operations++
    this.onOperation?.(operation, this.#operations, path)
    if (this.#failing?.(operation, this.#operations, path) !== true) return
    half?.()
    throw refused(operation, path, 'EIO')
  }

  /** The disk as it may be after a power failure. This one stays unchanged. */
  powerLoss(loss: PowerLoss): FaultFileSystem {
    const random = seededRandom(loss.seed)
    const after = new FaultFileSystem()
    after.now = this.now
    after.syncsWholeDisk = this.syncsWholeDisk
    const lost = loss.names === 'removals' ? this.#pendingDirectories : []
    const isLost = (path: string): boolean => lost.some((dir) => `${path}/`.startsWith(`${dir}/`))
    for (const dir of this.#directories) if (!isLost(dir)) after.#directories.add(dir)
    const names = new Map(this.#durableNames)
    const pending = this.#pendingNames
    const arrived =
      loss.names === 'removals'
        ? pending.filter(({ isRemoval }) => isRemoval)
        : pending.slice(0, survivingCount(pending.length, loss.names, random))
    for (const { apply } of arrived) apply(names)
    const copies = new Map<Inode, Inode>()
    for (const [path, inode] of names) {
      if (isLost(path)) continue
      let copy = copies.get(inode)
      if (copy === undefined) {
        copy = new Inode(inode.mtimeMs, surviving(inode, loss.data, random))
        copies.set(inode, copy)
      } else copy.wasLinked = true
      after.#names.set(path, copy)
    }
    after.#durableNames = new Map(after.#names)
    return after
  }

  /** The disk when only the process died: the system continues, and shows everything that was done. */
  processDeath(): FaultFileSystem {
    const after = this.powerLoss({ data: 'all', names: 'all', seed: 0 })
    for (const [path, { content }] of this.#names) {
      const inode = after.#inode('copy', path)
      inode.content = content
      inode.durable = content
    }
    return after
  }

  /** Every file with its bytes, by path. */
  contents(): Record<string, string> {
    return Object.fromEntries(
      [...this.#names]
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([path, { content }]) => [path, read(content).toString('hex')]),
    )
  }

  #inode(action: string, path: string): Inode {
    const inode = this.#names.get(path)
    if (inode !== undefined) return inode
    throw refused(action, path, this.#directories.has(path) ? 'EISDIR' : 'ENOENT')
  }

  #changeNames(dir: string, apply: NameChange['apply'], isRemoval = false): void {
    apply(this.#names)
    this.#pendingNames.push({ dir, apply, isRemoval })
  }

  open(path: string, mode: OpenMode): OpenFile {
    let inode = this.#names.get(path)
    if (inode === undefined && (mode === 'create' || mode === 'create-new')) {
      if (!this.#directories.has(dirname(path))) throw refused('open', path, 'ENOENT')
      this.begin('create', path)
      const made = (inode = new Inode(this.now))
      this.#changeNames(dirname(path), (names) => names.set(path, made))
    } else if (mode === 'create-new') throw refused('open', path, 'EEXIST')
    const file = new FaultFile(this, path, inode ?? this.#inode('open', path), mode === 'read')
    this.#open.add(file)
    return file
  }

  closed(file: FaultFile): void {
    this.#open.delete(file)
  }

  exists(path: string): boolean {
    return this.#names.has(path) || this.#directories.has(path)
  }

  stat(path: string): FileStat | undefined {
    const inode = this.#names.get(path)
    const isDirectory = this.#directories.has(path)
    if (inode === undefined && !isDirectory) return undefined
    return {
      size: inode?.content.size ?? 0,
      mtimeMs: inode?.mtimeMs ?? this.now,
      isDirectory,
      isFile: !isDirectory,
      isSymbolicLink: false,
      inode: inode?.number,
      linkCount:
        inode?.wasLinked === true
          ? [...this.#names.values()].filter((each) => each === inode).length
          : 1,
    }
  }

  readFile(path: string, maxBytes: number): Buffer {
    const { content } = this.#inode('read', path)
    if (content.size > maxBytes) throw refused('read', path, 'EFBIG')
    return read(content)
  }

  list(dir: string): string[] {
    if (!this.#directories.has(dir)) throw refused('list', dir, 'ENOENT')
    const start = dir === '/' ? dir : `${dir}/`
    const names: string[] = []
    for (const paths of [this.#names.keys(), this.#directories]) {
      for (const path of paths) {
        const isInside = path.length > start.length && path.startsWith(start)
        if (isInside && !path.includes('/', start.length)) names.push(path.slice(start.length))
      }
    }
    return names.sort()
  }

  makeDirectory(dir: string): void {
    if (this.#directories.has(dir)) return
    this.begin('make-directory', dir)
    for (let path = dir; !this.#directories.has(path); path = dirname(path)) {
      this.#directories.add(path)
      this.#pendingDirectories.push(path)
    }
  }

  rename(from: string, to: string): void {
    if (this.#directories.has(from)) return this.#renameDirectory(from, to)
    const inode = this.#inode('rename', from)
    this.begin('rename', from)
    this.#changeNames(dirname(to), (names) => {
      names.delete(from)
      names.set(to, inode)
    })
  }

  /** The new name is durable at once, which is the worst case for the files that are not. */
  #renameDirectory(from: string, to: string): void {
    this.begin('rename', from)
    const moved = (path: string): string => to + path.slice(from.length)
    for (const names of [this.#names, this.#durableNames]) {
      for (const [path, inode] of [...names].filter(([path]) => dirname(path) === from)) {
        names.delete(path)
        names.set(moved(path), inode)
      }
    }
    this.#pendingNames = this.#pendingNames.filter(({ dir }) => dir !== from)
    for (const [path, inode] of [...this.#names].filter(([path]) => dirname(path) === to))
      this.#changeNames(to, (names) => names.set(path, inode))
    this.#directories.delete(from)
    this.#directories.add(to)
  }

  remove(path: string): void {
    if (!this.#names.has(path)) return
    this.begin('remove', path)
    this.#changeNames(dirname(path), (names) => names.delete(path), true)
  }

  removeDirectory(dir: string): void {
    if (!this.#directories.has(dir)) return
    this.begin('remove-directory', dir)
    if (this.list(dir).length > 0) throw refused('remove', dir, 'ENOTEMPTY')
    this.#directories.delete(dir)
    // Its files cannot come back once its own removal is durable.
    this.#pendingNames = this.#pendingNames.map((change) =>
      change.dir === dir ? { ...change, dir: dirname(dir) } : change,
    )
  }

  link(from: string, to: string): void {
    const inode = this.#inode('link', from)
    if (this.exists(to)) throw refused('link', to, 'EEXIST')
    this.begin('link', from)
    inode.wasLinked = true
    this.#changeNames(dirname(to), (names) => names.set(to, inode))
  }

  copy(from: string, to: string): void {
    const { content } = this.#inode('copy', from)
    if (this.exists(to)) throw refused('copy', to, 'EEXIST')
    this.begin('copy', from)
    const made = new Inode(this.now)
    made.change({ kind: 'write', bytes: read(content), position: 0 })
    this.#changeNames(dirname(to), (names) => names.set(to, made))
  }

  setModified(path: string, mtimeMs: number): void {
    const inode = this.#inode('set the time of', path)
    this.begin('set-modified', path)
    inode.mtimeMs = mtimeMs
  }

  syncDirectory(dir: string): void {
    if (!this.#directories.has(dir)) throw refused('sync', dir, 'ENOENT')
    this.begin('sync-directory', dir)
    for (const change of this.#pendingNames) {
      if (change.dir === dir) change.apply(this.#durableNames)
    }
    this.#pendingNames = this.#pendingNames.filter((change) => change.dir !== dir)
    this.#pendingDirectories = this.#pendingDirectories.filter((path) => dirname(path) !== dir)
  }

  openDisk(path: string): OpenDisk | undefined {
    if (!this.syncsWholeDisk) return undefined
    const sync = (): void => {
      const inodes = [...this.#names.values()]
      this.begin('sync-disk', path, () => inodes.forEach((inode) => inode.failSync()))
      for (const inode of inodes) inode.sync()
      this.#durableNames = new Map(this.#names)
      this.#pendingNames = []
      this.#pendingDirectories = []
    }
    return { sync, close: () => undefined }
  }
}

class FaultFile implements OpenFile {
  readonly path: string
  readonly fd = -1
  readonly #fs: FaultFileSystem
  readonly #inode: Inode
  readonly #readOnly: boolean
  #isOpen = true

  constructor(fs: FaultFileSystem, path: string, inode: Inode, readOnly: boolean) {
    this.#fs = fs
    this.path = path
    this.#inode = inode
    this.#readOnly = readOnly
  }

  #ensureOpen(action: string): void {
    if (!this.#isOpen) throw refused(action, this.path, 'EBADF')
  }

  #ensureWritable(action: string): void {
    this.#ensureOpen(action)
    if (this.#readOnly) throw refused(action, this.path, 'EBADF')
  }

  read(target: Uint8Array, targetStart: number, length: number, position: number): number {
    this.#ensureOpen('read')
    const part = read(this.#inode.content, position, length)
    target.set(part, targetStart)
    return part.length
  }

  write(bytes: Uint8Array, position: number): void {
    this.#ensureWritable('write to')
    const copy = Buffer.from(bytes)
    this.#fs.begin('write', this.path, () =>
      this.#put(copy.subarray(0, copy.length >> 1), position),
    )
    this.#put(copy, position)
  }

  #put(bytes: Buffer, position: number): void {
    if (bytes.length > 0) this.#inode.change({ kind: 'write', bytes, position })
    this.#inode.mtimeMs = this.#fs.now
  }

  writev(buffers: readonly Uint8Array[], position: number): void {
    this.#ensureWritable('write to')
    const copy = Buffer.concat(buffers)
    this.#fs.begin('writev', this.path, () =>
      this.#put(copy.subarray(0, copy.length >> 1), position),
    )
    this.#put(copy, position)
  }

  truncate(length: number): void {
    this.#ensureWritable('resize')
    this.#fs.begin('truncate', this.path)
    this.#inode.change({ kind: 'truncate', length })
    this.#inode.mtimeMs = this.#fs.now
  }

  sync(): void {
    this.#ensureOpen('sync')
    this.#fs.begin('sync', this.path, () => this.#inode.failSync())
    this.#inode.sync()
  }

  size(): number {
    this.#ensureOpen('examine')
    return this.#inode.content.size
  }

  close(): void {
    this.#isOpen = false
    this.#fs.closed(this)
  }
}

function refused(action: string, path: string, code: string): StorageIoError {
  return storageIoError(action, path, Object.assign(new Error(code), { code }))
}

/** How many of the first `count` changes are present. */
function survivingCount(count: number, survival: Survival, random: () => number): number {
  switch (survival) {
    case 'all':
      return count
    case 'none':
      return 0
    case 'prefix':
    case 'subset':
      return Math.floor(random() * (count + 1))
  }
}

function surviving(inode: Inode, survival: Survival, random: () => number): Content {
  const { durable, pending } = inode
  if (survival === 'all') return pending.reduce(changed, durable)
  if (survival === 'none' || pending.length === 0) return durable
  if (survival === 'prefix') {
    const kept = survivingCount(pending.length, survival, random)
    const whole = pending.slice(0, kept).reduce(changed, durable)
    const torn = pending[kept]
    return torn?.kind === 'write' ? changed(whole, firstPart(torn, random)) : whole
  }
  return pending.reduce((content, change) => {
    if (change.kind === 'truncate') return random() < 0.5 ? content : changed(content, change)
    return sectors(change).reduce(
      (result, sector) => (random() < 0.5 ? result : changed(result, sector)),
      content,
    )
  }, durable)
}

function firstPart(
  write: Extract<DataChange, { kind: 'write' }>,
  random: () => number,
): DataChange {
  return { ...write, bytes: write.bytes.subarray(0, Math.floor(random() * write.bytes.length)) }
}

function sectors(write: Extract<DataChange, { kind: 'write' }>): DataChange[] {
  const parts: DataChange[] = []
  for (let at = 0; at < write.bytes.length; at += SECTOR_BYTES) {
    const bytes = write.bytes.subarray(at, at + SECTOR_BYTES)
    parts.push({ kind: 'write', bytes, position: write.position + at })
  }
  return parts
}

/**
 * The virtual directories in which standalone files appear. A standalone file is a stream or a file
 * that lacks Kafka's name (sources/mount/standalone-files.ts).
 */
import { basename, dirname, join, resolve, sep } from 'node:path'
import { type FileSystem, parsePartitionDir } from '../../storage/index.ts'
import type { Bytes } from '../objects/bytes.ts'
import { type Mounted, ReadOnlyMount } from '../objects/read-only-mount.ts'

/** A standalone file, or another file of the same segment. */
export interface StandaloneFile {
  /** The name that Kafka would give the file. */
  readonly kafkaName: string
  /** The file's real name. */
  readonly name: string
  /** The contents, or undefined if the file is absent. */
  readonly bytes: Bytes | undefined
  readonly mtimeMs: number
}

/** The contents of the virtual directory that stands for one file which the user named. */
export interface StandaloneEntry {
  readonly displayPath: string
  /** The files of the segment, with the named file first. */
  readonly files: readonly [StandaloneFile, ...StandaloneFile[]]
  /**
   * Whether the real offset is known. If false, the offset in the Kafka names is only a
   * placeholder.
   */
  readonly hasOffset: boolean
}

/**
 * The suffix of a virtual directory's name. It keeps the directory apart from the real file, which
 * other paths of the command may still list.
 */
const MARK = '!'

/**
 * Gives each standalone file a virtual partition directory of its own, in which it has Kafka's
 * name, so that no reader needs rules for other names. For example, `orders-0/a.bak` becomes
 * `orders-0/a.bak!/orders-0/00000000000000000450.log`. The directory has no other files that could
 * suggest lost records.
 */
export class StandaloneDirectories {
  readonly #mounted: Map<string, Mounted>
  /** The entries, keyed by the absolute path of their virtual partition directory. */
  readonly #entries = new Map<string, StandaloneEntry>()
  /**
   * An index for translating paths back, keyed by a file's real name. `inner` is the ending that
   * every spelling of its virtual directory has.
   */
  readonly #byName = new Map<
    string,
    { readonly inner: string; readonly files: StandaloneEntry['files'] }[]
  >()
  /**
   * The distinct lengths of the real names. A text does not show where a name begins, so each
   * length is tried, and even thousands of files have only a few.
   */
  readonly #nameLengths = new Set<number>()

  /**
   * @param mounted the map, keyed by absolute path, to which the virtual directories and files are
   * added
   */
  constructor(mounted: Map<string, Mounted>) {
    this.#mounted = mounted
  }

  get isEmpty(): boolean {
    return this.#mounted.size === 0
  }

  /**
   * Creates the virtual directory for an entry, and returns the path to use in place of the named
   * file's.
   */
  add(entry: StandaloneEntry): string {
    const { displayPath, files } = entry
    const parent = basename(dirname(resolve(displayPath)))
    const dirName = parsePartitionDir(parent) === undefined ? basename(displayPath) : parent
    const dir = resolve(displayPath + MARK, dirName)
    this.#mounted.set(dirname(dir), { kind: 'directory', names: () => [dirName] })
    mountFiles(this.#mounted, dir, files)
    this.#entries.set(dir, entry)
    const name = basename(displayPath)
    const namesakes = this.#byName.get(name) ?? []
    namesakes.push({ inner: join(name + MARK, dirName), files })
    this.#byName.set(name, namesakes)
    this.#nameLengths.add(name.length)
    return [displayPath + MARK, dirName, files[0].kafkaName].join(sep)
  }

  /**
   * Returns the entry of a virtual partition directory or of a file in it, or undefined for any
   * other path.
   */
  entryAt(path: string): StandaloneEntry | undefined {
    const absolute = resolve(path)
    return this.#entries.get(absolute) ?? this.#entries.get(dirname(absolute))
  }

  /**
   * Replaces the virtual paths in a text by the files' real paths. The result is only for messages,
   * because the real paths cannot be opened in place of the virtual ones.
   */
  toDisplayText(text: string): string {
    const entries = text
      .split(MARK + sep)
      .slice(0, -1)
      .flatMap((before) =>
        [...this.#nameLengths].flatMap((length) => this.#byName.get(before.slice(-length)) ?? []),
      )
      .filter(({ inner }) => text.includes(inner))
      .sort((a, b) => b.inner.length - a.inner.length)
    let result = text
    for (const { inner, files } of entries)
      for (const { kafkaName, name } of files)
        result = result.replaceAll(join(inner, kafkaName), () => name)
    for (const { inner, files } of entries) result = result.replaceAll(inner, () => files[0].name)
    return result
  }

  /** Returns a file system that adds the virtual directories to `below`. */
  over(below: FileSystem): FileSystem {
    return this.isEmpty ? below : new StandaloneMount(below, this.#mounted)
  }
}

/** Adds a virtual directory to `mounted`, in which the files have Kafka's names. */
export function mountFiles(
  mounted: Map<string, Mounted>,
  dir: string,
  files: readonly StandaloneFile[],
): void {
  const names: string[] = []
  mounted.set(dir, { kind: 'directory', names: () => names })
  for (const { kafkaName, bytes, mtimeMs } of files) {
    if (bytes === undefined) continue
    names.push(kafkaName)
    mounted.set(join(dir, kafkaName), {
      kind: 'file',
      size: () => bytes.size,
      mtimeMs,
      open: () => bytes,
    })
  }
}

class StandaloneMount extends ReadOnlyMount {
  readonly #mounted: ReadonlyMap<string, Mounted>

  constructor(below: FileSystem, mounted: ReadonlyMap<string, Mounted>) {
    super(below)
    this.#mounted = mounted
  }

  protected find(path: string): Mounted {
    return this.#mounted.get(path) ?? (this.#mounted.has(dirname(path)) ? 'absent' : 'below')
  }
}

import { basename, dirname, join, resolve, sep } from 'node:path'
import { type FileSystem, parsePartitionFolder } from '../../storage/index.ts'
import type { Bytes } from '../objects/bytes.ts'
import { type Mounted, ReadOnlyMount } from '../objects/read-only-mount.ts'

/** A renamed file, or one that belongs to the same segment. */
export interface LooseFile {
  /** The name that Kafka would give it. */
  readonly kafkaName: string
  /** The name that it has. */
  readonly name: string
  /** Undefined if it is absent. */
  readonly bytes: Bytes | undefined
  readonly mtimeMs: number
}

/** What stands for a file that the user named. */
export interface LooseEntry {
  readonly shown: string
  /** That file comes first. */
  readonly files: readonly [LooseFile, ...LooseFile[]]
  /** False if the offset in Kafka's names is only a placeholder. */
  readonly hasOffset: boolean
}

/** Keeps the directory apart from the file, which other paths of the command may still list. */
const MARK = '!'

/**
 * Gives each renamed file a partition directory of its own, in which it has Kafka's name, so that
 * no reader needs rules for other names. `orders-0/a.bak` becomes
 * `orders-0/a.bak!/orders-0/00000000000000000450.log`. Nothing else is in there that could prove a loss.
 */
export class LooseDirectories {
  readonly #mounted: Map<string, Mounted>
  /** By the absolute path of the partition directory. */
  readonly #entries = new Map<string, LooseEntry>()
  /** By the name of the file: how every spelling of its directory ends, and what is in there. */
  readonly #byName = new Map<
    string,
    { readonly inner: string; readonly files: LooseEntry['files'] }[]
  >()
  /** A text does not show where a name begins, and thousands of files have only a few lengths. */
  readonly #nameLengths = new Set<number>()

  /** @param mounted receives the directories and files */
  constructor(mounted: Map<string, Mounted>) {
    this.#mounted = mounted
  }

  get isEmpty(): boolean {
    return this.#mounted.size === 0
  }

  /** @returns the path to use in the place of the file's */
  add(entry: LooseEntry): string {
    const { shown, files } = entry
    const parent = basename(dirname(resolve(shown)))
    const folder = parsePartitionFolder(parent) === undefined ? basename(shown) : parent
    const dir = resolve(shown + MARK, folder)
    this.#mounted.set(dirname(dir), { kind: 'directory', names: () => [folder] })
    mountFiles(this.#mounted, dir, files)
    this.#entries.set(dir, entry)
    const name = basename(shown)
    const namesakes = this.#byName.get(name) ?? []
    namesakes.push({ inner: join(name + MARK, folder), files })
    this.#byName.set(name, namesakes)
    this.#nameLengths.add(name.length)
    return [shown + MARK, folder, files[0].kafkaName].join(sep)
  }

  /** The entry of one of the partition directories, or of a file in it. */
  entryAt(path: string): LooseEntry | undefined {
    const absolute = resolve(path)
    return this.#entries.get(absolute) ?? this.#entries.get(dirname(absolute))
  }

  /** Puts the files' own paths into a text. Those cannot be opened in the place of these. */
  shown(text: string): string {
    const entries = text
      .split(MARK + sep)
      .slice(0, -1)
      .flatMap((before) =>
        [...this.#nameLengths].flatMap((length) => this.#byName.get(before.slice(-length)) ?? []),
      )
      .filter(({ inner }) => text.includes(inner))
      .sort((a, b) => b.inner.length - a.inner.length)
    let shown = text
    for (const { inner, files } of entries)
      for (const { kafkaName, name } of files)
        shown = shown.replaceAll(join(inner, kafkaName), () => name)
    for (const { inner, files } of entries) shown = shown.replaceAll(inner, () => files[0].name)
    return shown
  }

  over(below: FileSystem): FileSystem {
    return this.isEmpty ? below : new LooseMount(below, this.#mounted)
  }
}

/** Adds a directory in which the files have Kafka's names. */
export function mountFiles(
  mounted: Map<string, Mounted>,
  dir: string,
  files: readonly LooseFile[],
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

class LooseMount extends ReadOnlyMount {
  readonly #mounted: ReadonlyMap<string, Mounted>

  constructor(below: FileSystem, mounted: ReadonlyMap<string, Mounted>) {
    super(below)
    this.#mounted = mounted
  }

  protected find(path: string): Mounted {
    return this.#mounted.get(path) ?? (this.#mounted.has(dirname(path)) ? 'absent' : 'below')
  }
}

/**
 * Builds virtual partition directories for renamed or gzipped files that together form one log, so
 * that readers find them under Kafka's names. It also translates the virtual paths back to the real
 * ones for messages.
 */
import { basename, dirname, join, resolve, sep } from 'node:path'
import type { Mounted } from '../objects/read-only-mount.ts'
import { type StandaloneFile, mountFiles } from './standalone-mount.ts'

/** The prefix of a virtual directory's name, which is followed by its number. */
const MARK = 'joined!'
/**
 * Matches a separator and one of Kafka's file names, as they follow a virtual partition directory
 * in a text.
 */
const KAFKA_NAME = /^[/\\](\d{20}(?:-\d+)?\.[a-z]+|[a-z]+(?:[-.][a-z]+)+)/

/** The files of each partition directory, keyed by the directory's name. */
type FilesByPartition = ReadonlyMap<string, readonly StandaloneFile[]>

interface Joined {
  /**
   * Whether the real directory contains the partition directories, and does not itself stand for a
   * single partition.
   */
  readonly isParent: boolean
  /**
   * The real name of each file, keyed by the name of its partition directory and then by its Kafka
   * name.
   */
  readonly names: ReadonlyMap<string, ReadonlyMap<string, string>>
}

/**
 * Presents the files of one log as a partition directory with Kafka's names. For example,
 * `ticket/a.gz` becomes `ticket/joined!0/ticket/00000000000000000450.log`.
 */
export class JoinedDirectories {
  readonly #mounted: Map<string, Mounted>
  readonly #all: Joined[] = []
  readonly #dirs = new Set<string>()

  /**
   * @param mounted the map, keyed by absolute path, to which the virtual directories and files are
   * added
   */
  constructor(mounted: Map<string, Mounted>) {
    this.#mounted = mounted
  }

  /**
   * Mounts the files of one log in `dir`, and returns the path of the virtual partition directory.
   */
  add(dir: string, files: readonly StandaloneFile[]): string {
    const dirName = basename(resolve(dir)) || 'log'
    return this.#add(dir, new Map([[dirName, files]]), false) + sep + dirName
  }

  /**
   * Mounts the logs of several partitions in `dir`, and returns the path of the virtual directory
   * that contains them.
   */
  addParent(dir: string, filesByPartition: FilesByPartition): string {
    return this.#add(dir, filesByPartition, true)
  }

  /** Whether a path is one of the virtual partition directories, or a file in one. */
  has(path: string): boolean {
    return this.#dirs.has(resolve(path)) || this.#dirs.has(dirname(resolve(path)))
  }

  /** Replaces the virtual paths in a text by the real ones. */
  toDisplayText(text: string): string {
    const [first = '', ...parts] = text.split(MARK)
    return parts.reduce((before, part) => {
      const found = this.#pathAtStart(part)
      if (found === undefined) return before + MARK + part
      const { path, rest } = found
      return (path === '.' && /[/\\]$/.test(before) ? before.slice(0, -1) : before + path) + rest
    }, first)
  }

  /**
   * Parses the virtual path at the start of the text that follows a `MARK`. Returns the real path
   * relative to the real directory and the rest of the text, or undefined if the text is no such
   * path.
   */
  #pathAtStart(text: string): { readonly path: string; readonly rest: string } | undefined {
    const [number = ''] = /^\d+/.exec(text) ?? []
    const joined = number === '' ? undefined : this.#all[Number(number)]
    if (joined === undefined) return undefined
    const inside = text.slice(number.length)
    const [dirName] = [...joined.names.keys()]
      .filter((each) => inside.startsWith(sep + each))
      .sort((a, b) => b.length - a.length)
    if (dirName === undefined) return { path: '.', rest: inside }
    const after = inside.slice(sep.length + dirName.length)
    const [found = '', kafkaName = ''] = KAFKA_NAME.exec(after) ?? []
    const name = joined.names.get(dirName)?.get(kafkaName) ?? kafkaName
    return { path: join(joined.isParent ? dirName : '', name), rest: after.slice(found.length) }
  }

  #add(dir: string, filesByPartition: FilesByPartition, isParent: boolean): string {
    const parent = `${dir.replace(/[/\\]+$/, '')}${sep}${MARK}${this.#all.length}`
    const names = new Map<string, ReadonlyMap<string, string>>()
    this.#mounted.set(resolve(parent), { kind: 'directory', names: () => filesByPartition.keys() })
    for (const [dirName, files] of filesByPartition) {
      mountFiles(this.#mounted, resolve(parent, dirName), files)
      this.#dirs.add(resolve(parent, dirName))
      names.set(dirName, new Map(files.map(({ kafkaName, name }) => [kafkaName, name])))
    }
    this.#all.push({ isParent, names })
    return parent
  }
}

/** Makes syncs of the real file system fail as they do on Linux, and shows what a power cut would then leave. */
import fs from 'node:fs'
import { join, relative } from 'node:path'
import { temporaryDir } from '../dirs/temporary.ts'
import { type Event, eventsOf, type Node } from './watch.ts'

export interface PowerCut {
  /** A copy of the directory with nothing but what is on the disk. */
  readonly dir: string
  /** The files whose bytes or names differ between the cache and the disk, relative to the directory, but for locks. */
  readonly unsynced: readonly string[]
}

/**
 * Runs `work`, and then cuts the power. What is in `dir` at the start is on the disk.
 *
 * A sync that fails loses the bytes that it should have written: they stay in the cache, and later syncs succeed
 * without them, unless they are written again. The names in a directory wait for its next sync, because a file system
 * that cannot write its journal takes no further change.
 * @param isFailing is asked before each sync, with its path
 */
export async function onFailingDisk(
  dir: string,
  isFailing: (path: string, isWholeDisk: boolean) => boolean,
  work: () => Promise<unknown> | void,
): Promise<PowerCut> {
  const logDir = fs.realpathSync(dir)
  const events = await eventsOf(logDir, { withBytes: true, isFailing }, work)
  const disk = diskAfter(events)
  const [cachedLogDir, ...cached] = events.at(-1)?.nodes ?? []
  const copy = temporaryDir()
  const stored = new Map(copyOut(disk, cachedLogDir?.inode ?? '', copy, ''))
  const unsynced = cached
    .filter(({ names }) => names === undefined)
    .map((node) => [relative(logDir, node.path), contentOf(node)] as const)
    .filter(([path, content]) => !isSame(content, stored.get(path)))
  const names = new Set(cached.map(({ path }) => relative(logDir, path)))
  const removed = [...stored.keys()].filter((path) => !names.has(path))
  const paths = [...unsynced.map(([path]) => path), ...removed]
  return { dir: copy, unsynced: paths.filter((path) => !path.includes('.lock')) }
}

/** The bytes of a file: `data`, and then zeros up to `size`. */
interface Content {
  readonly data: Buffer
  readonly size: number
}

/** What the disk has of each inode. One that was never synced is empty. */
type Disk = Map<string, Content | Required<Pick<Node, 'names'>>>

const EMPTY: Content = { data: Buffer.alloc(0), size: 0 }

function contentOf({ parts = [], size = 0 }: Node): Content {
  const decoded = parts.map(([at, text]) => [at, Buffer.from(text, 'base64')] as const)
  const data = Buffer.alloc(Math.max(0, ...decoded.map(([at, { length }]) => at + length)))
  for (const [at, bytes] of decoded) data.set(bytes, at)
  return { data, size }
}

function isSame(a: Content, b: Content | undefined): boolean {
  if (a.size !== b?.size) return false
  const length = Math.max(a.data.length, b.data.length)
  return Buffer.concat([a.data], length).equals(Buffer.concat([b.data], length))
}

function diskAfter(events: readonly Event[]): Disk {
  const disk: Disk = new Map()
  /** By inode, a 1 for each byte that counts as clean although the disk lacks it. */
  const lost = new Map<string, Uint8Array>()
  const storedAt = (inode: string): Buffer => ((disk.get(inode) ?? EMPTY) as Content).data
  for (const { inode, names } of events.flatMap(({ nodes }) => nodes))
    if (names !== undefined) disk.set(inode, { names: {} })
  const timed = events.filter((event) => 'begun' in event).sort((a, b) => a.begun - b.begun)
  for (const event of timed) {
    if (event.kind === 'write') {
      const { inode, start, count = Infinity } = event
      lost.get(inode)?.fill(0, start, start + count)
    }
    for (const node of event.nodes) {
      const { inode, names } = node
      if (names !== undefined) {
        if (event.kind === 'sync') disk.set(inode, { names })
        continue
      }
      const { data, size } = contentOf(node)
      const stored = storedAt(inode)
      if (event.kind === 'failure') {
        const differs = new Uint8Array(data.length).fill(1)
        // Plain loops take a fraction of the time of callbacks, and files have megabytes.
        for (let at = 0; at < data.length; at++)
          if (data[at] === (at < stored.length ? stored[at] : 0)) differs[at] = 0
        lost.set(inode, differs)
        continue
      }
      const marks = lost.get(inode) ?? EMPTY.data
      for (let at = marks.indexOf(1); at !== -1; at = marks.indexOf(1, at + 1))
        data[at] = stored[at] ?? 0
      disk.set(inode, { data, size })
    }
  }
  return disk
}

/** Writes an inode and all that is in it to a path below `root`, and yields each file. */
function* copyOut(
  disk: Disk,
  inode: string,
  logDir: string,
  path: string,
): Generator<[string, Content]> {
  const stored = disk.get(inode) ?? EMPTY
  if ('names' in stored) {
    fs.mkdirSync(join(logDir, path), { recursive: true })
    for (const [name, its] of Object.entries(stored.names))
      yield* copyOut(disk, its, logDir, join(path, name))
    return
  }
  fs.writeFileSync(join(logDir, path), stored.data)
  fs.truncateSync(join(logDir, path), stored.size)
  yield [path, stored]
}

/** Says yes to the first `count` syncs of paths that match. */
export function failing(pattern: RegExp, count = 1): (path: string) => boolean {
  return (path) => pattern.test(path) && count-- > 0
}

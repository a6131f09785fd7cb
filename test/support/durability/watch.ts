/** Checks on the real file system that a writer syncs what a power loss must not take. */
import { readFileSync, realpathSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, dirname, join, relative } from 'node:path'
import { packagedFile } from '../../../src/base/platform/packaged-files.ts'
import {
  CLEAN_SHUTDOWN_NAME,
  MIRROR_STATE_NAME,
  OWN_CHECKPOINT_NAME,
  RECOVERY_POINT_CHECKPOINT_NAME,
} from '../../../src/storage/index.ts'
import { temporaryDir } from '../dirs/temporary.ts'

/** A file with its content, or a directory with the inode of each name. */
export interface Node {
  readonly path: string
  readonly inode: string
  readonly content?: string
  /** With `withBytes`, a file has its size, and its parts that are not zero: a position and Base64. */
  readonly size?: number
  readonly parts?: readonly (readonly [number, string])[]
  readonly names?: Readonly<Record<string, string>>
}

export type Event = { readonly nodes: readonly Node[] } & (
  | { readonly kind: 'sync' | 'failure'; readonly begun: number }
  | {
      readonly kind: 'write'
      readonly begun: number
      readonly inode: string
      readonly start: number
      readonly count?: number
    }
  | { readonly kind: 'rename'; readonly to: string; readonly all?: Node[] }
  | { readonly kind: 'change'; readonly path: string }
  | { readonly kind: 'report'; readonly moment: string }
)

const { record } = createRequire(import.meta.url)('./recorder.cjs') as {
  record: (order: object) => { note: (event: object) => void; stop: () => void }
}

/** Files that say that others in or below their directory are durable, and which ones. */
const CLAIMS: Readonly<Record<string, RegExp>> = {
  [CLEAN_SHUTDOWN_NAME]: /(?<!\.tmp)$/,
  [MIRROR_STATE_NAME]: /\.log$/,
  [OWN_CHECKPOINT_NAME]: /\.log$/,
  [RECOVERY_POINT_CHECKPOINT_NAME]: /\.log$/,
}

/** A backup, a writer's lock, and the removal of the marker of a clean shutdown. */
const SAFEGUARDS = /kafkats-cut-|^name .*\d\/\.lock$|^removal .*\.kafka_cleanshutdown$/

/** Something that a power loss could take, although it must not. */
export interface Unsynced {
  /** When it had to be durable. */
  readonly moment: string
  /** A file's content, a new name in a directory, or the removal of a name. */
  readonly what: 'content' | 'name' | 'removal'
  /** Relative to the watched directory. */
  readonly path: string
}

/**
 * Runs a writer, and returns what it has left unsynced below `root`, against one of these rules:
 *
 * 1. A file is synced before it is renamed, and so is a directory with all that is in it.
 * 2. When work is reported as durable, each changed file and each changed directory is synced.
 *    The end of `work` is such a report, and so is each call of `report`.
 * 3. Each of the {@link CLAIMS} is such a report too, when it gets its name.
 * 4. The {@link SAFEGUARDS} are synced before a segment is changed.
 * 5. A truncated segment is synced before it is written again, so that the versions cannot mix.
 *
 * What is in `root` at the start counts as durable. A syncfs counts as a sync of everything.
 */
export async function unsyncedBy(
  dir: string,
  work: (report: (moment: string) => void) => Promise<unknown> | void,
): Promise<{ unsynced: Unsynced[]; hasChanged: boolean }> {
  const logDir = realpathSync(dir)
  const events = await eventsOf(logDir, { claims: Object.keys(CLAIMS) }, work)
  return {
    unsynced: judged(events, logDir),
    hasChanged: JSON.stringify(events[0]?.nodes) !== JSON.stringify(events.at(-1)?.nodes),
  }
}

/**
 * Runs a writer under the recorder. The first event and the last have all that is in `root`.
 * @param order see `record`
 */
export async function eventsOf(
  logDir: string,
  order: object,
  work: (report: (moment: string) => void) => Promise<unknown> | void,
): Promise<Event[]> {
  const journal = join(temporaryDir(), 'journal')
  const native = packagedFile(`packages/linux/prebuilt/linux-${process.arch}.node`)
  const recorder = record({ root: logDir, journal, native, claims: [], ...order })
  const report = (moment: string): void => recorder.note({ kind: 'report', moment })
  try {
    recorder.note({ kind: 'sync', begun: 0 })
    await work(report)
    report('at the end')
  } finally {
    recorder.stop()
  }
  const lines = readFileSync(journal, 'utf8').trimEnd().split('\n')
  return lines.map((line) => JSON.parse(line) as Event)
}

function judged(events: readonly Event[], logDir: string): Unsynced[] {
  const durable = new Map<string, Node & { begun: number }>()
  const found: Unsynced[] = []
  const check = (moment: string, nodes: readonly Node[], paths = /./): void => {
    for (const node of nodes) {
      for (const [what, path] of differences(node, durable.get(node.inode)))
        if (paths.test(`${what} ${path}`))
          found.push({ moment, what, path: relative(logDir, path) })
    }
  }
  for (const event of events) {
    if (event.kind === 'report') check(event.moment, event.nodes)
    else if (event.kind === 'change')
      check(`before a change of ${basename(event.path)}`, event.nodes, SAFEGUARDS)
    else if (event.kind === 'rename') {
      const moment = `before the rename to ${basename(event.to)}`
      const isBeside = ({ path }: Node): boolean => `${path}/`.startsWith(`${dirname(event.to)}/`)
      check(moment, event.nodes)
      check(moment, event.all?.filter(isBeside) ?? [], CLAIMS[basename(event.to)])
    } else if (event.kind === 'sync') {
      const { begun, nodes } = event
      for (const node of nodes) {
        if (begun >= (durable.get(node.inode)?.begun ?? 0))
          durable.set(node.inode, { ...node, begun })
      }
    }
  }
  return found
}

/** A node that was never synced is empty after a power loss. */
function* differences(
  { path, content = '', names = {} }: Node,
  synced: Node | undefined,
): Generator<[Unsynced['what'], string]> {
  if (content !== (synced?.content ?? '')) yield ['content', path]
  for (const [name, inode] of Object.entries(names))
    if (inode !== synced?.names?.[name]) yield ['name', join(path, name)]
  for (const name of Object.keys(synced?.names ?? {}))
    if (!(name in names)) yield ['removal', join(path, name)]
}

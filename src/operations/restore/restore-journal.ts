import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { InvalidInputError, StorageIoError } from '../../base/errors.ts'
import { diskFileSystem as fs, makeDurableDirectory, replaceFile } from '../../storage/index.ts'
import { findHomeDirectory } from '../../base/platform/user.ts'

/** A config that a restore has set temporarily, with the value that it replaced. */
export interface ReplacedConfig {
  readonly value: string
  /** The value to go back to; null for the brokers' default, and undefined if it is unknown. */
  readonly was?: string | null | undefined
}

/**
 * Where a restore put the records of one partition. Offsets are decimal strings, because they are
 * stored as JSON.
 */
export interface RestoredRange {
  readonly partition: number
  /**
   * The offset of the first restored record in the cluster. `endOffset` is the offset after the
   * last one.
   */
  readonly baseOffset: string
  readonly endOffset: string
  /** The log end offset of the source at that restore. */
  readonly sourceEndOffset: string
}

/** The contents of the restore journal of one topic. */
export interface RestoreJournalEntry {
  /** The id of the topic in the cluster; null until the topic has been created. */
  readonly topicId: string | null
  readonly isFinished: boolean
  readonly replaced: Readonly<Record<string, ReplacedConfig>>
  /** The id of the topic in the source, or else its path. */
  readonly source: string
  readonly partitions: readonly RestoredRange[]
}

const VERSION = 1
const MAX_BYTES = 64 * 1024 * 1024

/**
 * The restore journal of one topic. It records what the last restore into the topic did and the
 * cluster cannot show: the configs that it replaced, and where it put the records. It is a JSON
 * file in the user's state directory, because the source may be read-only. It is unrelated to the
 * rollback journal of storage.
 *
 * An import of schemas uses one too, with the registry's URLs for the cluster id. Its `replaced` has
 * the mode of the subject that is being imported.
 */
export class RestoreJournal {
  readonly path: string
  readonly #names: { readonly clusterId: string; readonly topic: string }

  constructor(clusterId: string, topic: string) {
    // The file name has a hash, because the name of a topic may be too long for a file, or differ
    // from another only in case.
    const hash = createHash('sha256').update(`${clusterId}/${topic}`).digest('hex').slice(0, 16)
    this.path = join(stateDirectory(), 'kafkats', 'restore', `${topic.slice(0, 100)}-${hash}.json`)
    this.#names = { clusterId, topic }
  }

  /**
   * Returns the entry for the topic with this id, or undefined if there is none. Throws
   * InvalidInputError, StorageIoError.
   */
  read(topicId: string): RestoreJournalEntry | undefined {
    if (!existsSync(this.path)) return undefined
    const entry = parsed(fs.readFile(this.path, MAX_BYTES).toString())
    if (entry !== undefined) return (entry.topicId ?? topicId) === topicId ? entry : undefined
    throw new InvalidInputError(
      `the journal ${this.path} is damaged, or is that of a later release`,
      {
        hint: `remove it, and check the configs of ${this.#names.topic} after the restore`,
      },
    )
  }

  /**
   * Replaces the entry.
   * @returns the error if it could not be written. A restore goes on without its journal, because a
   * container may have no writable directory.
   */
  write(entry: RestoreJournalEntry): StorageIoError | undefined {
    try {
      makeDurableDirectory(fs, dirname(this.path))
      const text = JSON.stringify({ version: VERSION, ...this.#names, ...entry })
      replaceFile(fs, this.path, Buffer.from(`${text}\n`))
      return undefined
    } catch (error) {
      if (error instanceof StorageIoError) return error
      throw error
    }
  }
}

function stateDirectory(): string {
  const given = process.env['XDG_STATE_HOME'] ?? ''
  if (isAbsolute(given)) return given
  const home = findHomeDirectory()
  return home === undefined ? '/var/lib' : join(home, '.local', 'state')
}

function parsed(text: string): RestoreJournalEntry | undefined {
  try {
    const entry = JSON.parse(text) as RestoreJournalEntry & { readonly version: unknown }
    const isValid =
      entry.version === VERSION &&
      Object.values(entry.replaced).every(
        ({ value, was }) => typeof value === 'string' && typeof (was ?? '') === 'string',
      ) &&
      entry.partitions.every((each) =>
        [each.baseOffset, each.endOffset, each.sourceEndOffset].every((offset) =>
          /^\d+$/.test(offset),
        ),
      )
    return isValid ? entry : undefined
  } catch {
    return undefined
  }
}

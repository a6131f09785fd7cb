import { InvalidArgumentError } from '../../../base/errors.ts'
import {
  guidOf,
  readChange,
  type SchemasRecord,
  type Setting,
  type SettingType,
  type StoredSchema,
} from './records.ts'
import { contextOf, qualified, withoutContext } from './registered-schemas.ts'

/** Reads the state of a running registry, for the mirror, which may not import the toolkit's client. */
export interface RegistryReader {
  readonly readVersions: () => Promise<SchemaState>
  readonly readConfigs: (
    subjects: readonly string[],
  ) => Promise<ReadonlyMap<string, Setting | undefined>>
}

/**
 * The state of a schema registry, built from the records of `_schemas`. It also keeps the versions
 * that were deleted permanently, because records that were written with them may still exist.
 * {@link isPresent} tells them apart.
 */
export class SchemaState {
  /** The configs and modes by subject. The global ones have the empty subject. */
  readonly settings: Readonly<Record<SettingType, Map<string, Setting>>> = {
    CONFIG: new Map(),
    MODE: new Map(),
  }
  /** The prefixes of the contexts. That of the default context is empty. */
  readonly contexts = new Set([''])
  /** The highest id that each context has ever assigned. */
  readonly highestIds = new Map<string, number>()
  /** The versions that were not deleted permanently, by subject and version number. */
  readonly #present = new Map<string, Map<number, StoredSchema>>()
  /** The last record of each subject and version, which stays after a tombstone. */
  readonly #lastWritten = new Map<string, StoredSchema>()
  readonly #byId = new VersionIndex()
  readonly #byGuid = new VersionIndex()
  readonly #byReference = new VersionIndex()

  /** Applies one record. Records must come in the order of the log. */
  apply(record: SchemasRecord): void {
    const change = readChange(record)
    switch (change?.type) {
      case 'SCHEMA':
        this.#add(change.schema)
        break
      case 'TOMBSTONE': {
        const versions = this.#present.get(change.subject)
        versions?.delete(change.version)
        if (versions?.size === 0) this.#present.delete(change.subject)
        break
      }
      case 'DELETE_SUBJECT':
        for (const each of this.versionsOf(change.subject))
          if (each.version <= change.version)
            Object.assign(each, { deleted: true, reset: change.reset })
        break
      case 'CONFIG':
      case 'MODE':
        if (change.setting === undefined) this.settings[change.type].delete(change.subject)
        else this.settings[change.type].set(change.subject, change.setting)
        break
      case 'CONTEXT':
        if (change.exists) this.contexts.add(change.context)
        else this.contexts.delete(change.context)
        break
      case 'NOOP':
        for (const [context, id] of Object.entries(change.highestIds)) this.#noteId(context, id)
        break
      // The record changes nothing that kafkats keeps.
      case undefined:
    }
  }

  #add(stored: StoredSchema): void {
    const { subject, version, id } = stored
    const context = contextOf(subject)
    const versions = this.#present.get(subject) ?? new Map<number, StoredSchema>()
    this.#present.set(subject, versions.set(version, stored))
    this.#lastWritten.set(keyOf(subject, version), stored)
    this.#byId.add(`#${id}`, stored)
    this.#byGuid.add(guidOf(stored), stored)
    for (const each of stored.references ?? [])
      this.#byReference.add(keyOf(qualified(each.subject, context), each.version), stored)
    this.contexts.add(context)
    this.#noteId(context, id)
  }

  #noteId(context: string, id: unknown): void {
    if (typeof id === 'number' && id > (this.highestIds.get(context) ?? 0))
      this.highestIds.set(context, id)
  }

  /** The subjects of all contexts, sorted, including the soft-deleted ones. */
  get subjects(): string[] {
    return [...this.#present.keys()].sort()
  }

  /** The versions of all subjects, including the soft-deleted ones. */
  get versions(): StoredSchema[] {
    return this.subjects.flatMap((subject) => this.versionsOf(subject, true))
  }

  /**
   * Returns the versions of a subject in ascending order. `withDeleted` includes the soft-deleted
   * ones.
   */
  versionsOf(subject: string, withDeleted = false): StoredSchema[] {
    return [...(this.#present.get(qualified(subject))?.values() ?? [])]
      .filter(({ deleted }) => withDeleted || !deleted)
      .sort((a, b) => a.version - b.version)
  }

  /**
   * Returns false for a version that was deleted permanently. The lookups below return such
   * versions too.
   */
  readonly isPresent = (stored: StoredSchema): boolean =>
    this.#present.get(stored.subject)?.get(stored.version) === stored

  findVersion(subject: string, version: number): StoredSchema | undefined {
    return this.#lastWritten.get(keyOf(qualified(subject), version))
  }

  /** Returns the versions that have this id in any context, the newest last. */
  withId(id: number): StoredSchema[] {
    return this.#byId.get(`#${id}`)
  }

  withGuid(guid: string): StoredSchema[] {
    return this.#byGuid.get(guid)
  }

  referringTo({ subject, version }: StoredSchema): StoredSchema[] {
    return this.#byReference.get(keyOf(subject, version))
  }
}

/**
 * Chooses among the versions that have the same id, since each context has its own ids. A subject
 * with a context matches only versions in that context. Otherwise the subject's own versions are
 * preferred, and then the default context. Throws InvalidArgumentError if that leaves different
 * schemas.
 */
export function chooseById(
  versions: readonly StoredSchema[],
  subject: string,
): StoredSchema | undefined {
  const context = contextOf(subject)
  const isInContext = (each: StoredSchema): boolean => contextOf(each.subject) === context
  const all = subject === withoutContext(subject) ? versions : versions.filter(isInContext)
  const ofSubject = all.filter((each) => withoutContext(each.subject) === withoutContext(subject))
  const likely = ofSubject.length > 0 ? ofSubject : all
  const found = likely.findLast(isInContext)
  if (found !== undefined || new Set(likely.map(({ schema }) => schema)).size <= 1)
    return found ?? likely[0]
  const contexts = [...new Set(likely.map((each) => contextOf(each.subject)))].join(', ')
  throw new InvalidArgumentError(
    `the id ${likely[0]?.id} names different schemas in the contexts ${contexts}`,
  )
}

function keyOf(subject: string, version: number): string {
  return `${version} ${subject}`
}

/** Lists of versions by a key. A version that is written again moves to the end of its list. */
class VersionIndex {
  readonly #lists = new Map<string, Map<string, StoredSchema>>()

  add(name: string, stored: StoredSchema): void {
    const list = this.#lists.get(name) ?? new Map<string, StoredSchema>()
    const key = keyOf(stored.subject, stored.version)
    list.delete(key)
    this.#lists.set(name, list.set(key, stored))
  }

  get(name: string): StoredSchema[] {
    return [...(this.#lists.get(name)?.values() ?? [])]
  }
}

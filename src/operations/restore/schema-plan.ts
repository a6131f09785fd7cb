/**
 * Plans the part of a restore that brings the schemas in the source's `_schemas-0` into a running
 * schema registry. The plan has only what the registry lacks, so a repeated restore continues.
 */
import { isDeepStrictEqual } from 'node:util'
import { mapInChunks } from '../../base/concurrency/map-in-chunks.ts'
import { InvalidArgumentError, LossNotAcceptedError } from '../../base/errors.ts'
import {
  pathOf,
  readConfigs,
  readVersions,
} from '../../formats/decode/schemas/registry-contents.ts'
import type { Registry } from '../../formats/decode/schemas/registry.ts'
import { schemasBeside, SchemasTopicReader } from '../../formats/decode/schemas/topic.ts'
import { SCHEMAS_PARTITION, SCHEMAS_TOPIC } from '../../kafka/internal-topics/internal-topics.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { findIdConflict, versionText } from '../../kafka/internal-topics/schemas/id-conflicts.ts'
import type { Setting, StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import { contextOf, qualified } from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import type { SchemaState } from '../../kafka/internal-topics/schemas/state.ts'
import { toDisplayText } from '../../sources/locate/resolve-path.ts'
import { partitionsAt, type Source } from '../../sources/locate/source.ts'
import { RestoreJournal } from './restore-journal.ts'
import type { RestoredSchemas } from './result.ts'

export interface SchemaPlan {
  readonly registry: Registry
  readonly summary: RestoredSchemas
  /** The configs to set, by subject or context. */
  readonly configs: ReadonlyMap<string, Setting>
  /** The versions to import, each after those that it refers to. */
  readonly imports: readonly StoredSchema[]
  /** The versions to delete softly, each before those that it refers to. */
  readonly deletions: readonly StoredSchema[]
  /** The mode that each subject has of its own in the registry, if any, or had before a killed restore. */
  readonly modes: ReadonlyMap<string, string | undefined>
  readonly journal: RestoreJournal
  /** The subject that a killed restore has left in the mode IMPORT. */
  readonly leftImporting: string | undefined
}

/**
 * Compares the source with the registry, and changes neither. Throws InvalidArgumentError if the
 * registry cannot take the schemas with their ids, and SchemaRegistryError.
 */
export async function planSchemas(
  registry: Registry,
  source: Source,
  skipDamaged: boolean,
): Promise<SchemaPlan> {
  const backup = await readBackup(source, skipDamaged)
  const target = await readVersions(registry)
  const inTarget = (each: StoredSchema): StoredSchema | undefined =>
    target.findVersion(each.subject, each.version)
  const versions = referencesFirst(backup)
  const taken = versions.find((each) => (inTarget(each) ?? each).id !== each.id)
  const conflict =
    (await findIdConflict(backup, target)) ??
    (taken &&
      `${versionText(taken)} has the id ${taken.id} in the backup, and ${inTarget(taken)?.id} in the registry`)
  if (conflict !== undefined) {
    throw new InvalidArgumentError(`nothing was changed, because ${conflict}`, {
      hint: 'restore into an empty registry, before any producer registers its schemas there',
    })
  }
  const imports = versions.filter((each) => inTarget(each) === undefined)
  // A registry refuses to delete a version to which a live one refers.
  const deleted = new Set<StoredSchema>()
  for (const each of versions.toReversed()) {
    const isReferred = [
      ...backup.referringTo(each).filter(backup.isPresent),
      ...target.referringTo(each),
    ].some(
      (other) =>
        !inTarget(other)?.deleted &&
        !deleted.has(backup.findVersion(other.subject, other.version) ?? other),
    )
    if (each.deleted && !inTarget(each)?.deleted && !isReferred) deleted.add(each)
  }
  const gone = versions.filter((each) => !each.deleted && inTarget(each)?.deleted)
  if (gone.length > 0)
    source.note(
      `the registry has softly deleted ${namesText(gone.map(versionText))}, and the restore leaves that as it is`,
    )
  const modes = await readModes(registry, backup.subjects, [...imports, ...deleted])
  const journal = new RestoreJournal(registry.urls, SCHEMAS_TOPIC)
  const [leftImporting, replaced] =
    Object.entries(journal.read('')?.replaced ?? {}).find(
      ([name]) => modes.get(name) === 'IMPORT',
    ) ?? []
  if (leftImporting !== undefined) modes.set(leftImporting, replaced?.was ?? undefined)
  const importing = backup.subjects.filter((each) => modes.get(each) === 'IMPORT')
  if (importing.length > 0)
    source.note(
      `the mode of ${namesText(importing)} is IMPORT, and stays so; if a restore has left it, remove it with DELETE /mode/SUBJECT`,
    )
  const configs = await configsToSet(registry, backup, target, source)
  const summary = {
    versions: versions.length,
    versionsBefore: versions.length - imports.length,
    deletions: deleted.size,
    configs: configs.size,
  }
  const deletions = [...deleted]
  return { registry, summary, configs, imports, deletions, modes, journal, leftImporting }
}

async function readBackup(source: Source, skipDamaged: boolean): Promise<SchemaState> {
  const partitions = [...source.partitions(), ...source.named.flatMap(partitionsAt)]
  const beside = partitions.find((each) => schemasBeside(each) !== undefined)
  if (beside === undefined) {
    throw new InvalidArgumentError(`the source has no ${SCHEMAS_PARTITION}, and so no schemas`, {
      hint: 'name the directory that has it too, or leave out --schema-registry',
    })
  }
  const dir = toDisplayText(beside.fs, schemasBeside(beside) ?? '')
  const { state, omissions } = await new SchemasTopicReader(beside.fs, dir).readState()
  if (omissions[0] !== undefined && !skipDamaged) {
    throw new LossNotAcceptedError(
      `nothing was changed, because schemas may be missing: ${omissions[0].text}`,
      { hint: '--skip-damaged restores those that can be read' },
    )
  }
  for (const each of omissions) source.omissions.add(each)
  return state
}

function referencesFirst(backup: SchemaState): StoredSchema[] {
  const seen = new Set<StoredSchema>()
  const withReferred = (stored: StoredSchema | undefined): StoredSchema[] => {
    if (stored === undefined || seen.has(stored)) return []
    seen.add(stored)
    const referred = (stored.references ?? []).flatMap(({ subject, version }) =>
      withReferred(backup.findVersion(qualified(subject, contextOf(stored.subject)), version)),
    )
    return [...referred, stored]
  }
  return backup.versions.flatMap(withReferred)
}

/** Reads the subjects' own modes, and refuses if a mode forbids one of the writes. */
async function readModes(
  registry: Registry,
  subjects: readonly string[],
  writes: readonly StoredSchema[],
): Promise<Map<string, string | undefined>> {
  const names = [...new Set([...subjects.map(contextOf), ...subjects])]
  const read = (name: string) => registry.find<{ mode: string }>(pathOf('mode', name))
  const modes = new Map(await mapInChunks(names, async (name) => [name, (await read(name))?.mode]))
  for (const { subject } of writes) {
    const mode = modes.get(subject) ?? modes.get(contextOf(subject))
    if (mode?.startsWith('READONLY') !== true) continue
    throw new InvalidArgumentError(
      `nothing was changed, because the registry has the mode ${mode} for ${subject}`,
      { hint: 'set its mode to READWRITE or IMPORT' },
    )
  }
  return modes
}

/** Returns the configs that differ, except for the subjects and contexts that the registry uses already. */
async function configsToSet(
  registry: Registry,
  backup: SchemaState,
  target: SchemaState,
  source: Source,
): Promise<SchemaPlan['configs']> {
  const present = await readConfigs(registry, [...backup.settings.CONFIG.keys()])
  const differing = [...backup.settings.CONFIG].filter(([name, config]) =>
    Object.entries(config).some(
      ([member, value]) => !isDeepStrictEqual(value, present.get(name)?.[member]),
    ),
  )
  const used = new Set(target.subjects.flatMap((each) => [each, contextOf(each)]))
  const kept = differing
    .filter(([name]) => used.has(name))
    .map(([name]) => name || 'the default context')
  if (kept.length > 0)
    source.note(
      `the registry keeps its own config for ${namesText(kept)}, which differs from the backup's`,
    )
  return new Map(differing.filter(([name]) => !used.has(name)))
}

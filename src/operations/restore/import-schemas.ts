/**
 * Writes the planned schemas into a schema registry. Only one subject at a time is in the mode
 * IMPORT, so that the registry's other clients can go on, and a kill leaves at most one in it. A
 * restore journal names that subject, so that the next run puts its mode back.
 */
import { KafkatsError } from '../../base/errors.ts'
import { SchemaRegistryError } from '../../formats/decode/schemas/errors.ts'
import { pathOf } from '../../formats/decode/schemas/registry-contents.ts'
import type { Registry } from '../../formats/decode/schemas/registry.ts'
import { namesText } from '../../kafka/internal-topics/placement/notes.ts'
import { versionText } from '../../kafka/internal-topics/schemas/id-conflicts.ts'
import { guidOf, type StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import type { SchemaPlan } from './schema-plan.ts'

/** Throws SchemaRegistryError, or the reason of `signal`, after it has put the modes back. */
export async function importSchemas(
  { registry, configs, imports, deletions, modes, journal, leftImporting }: SchemaPlan,
  signal: AbortSignal,
  onNote: (text: string) => void,
): Promise<void> {
  const renamed: string[] = []
  let importing = leftImporting
  // Without `force`, Confluent's registry would permanently delete the softly deleted versions.
  const setMode = (subject: string, mode: string | undefined): Promise<unknown> =>
    mode === undefined
      ? registry.find(pathOf('mode', subject), 'DELETE')
      : registry.request('PUT', `${pathOf('mode', subject)}?force=true`, { mode })
  const switchTo = async (subject?: string): Promise<void> => {
    if (subject === importing) return
    if (importing !== undefined) await setMode(importing, modes.get(importing))
    importing = subject
    const replaced = subject ? { [subject]: { value: 'IMPORT', was: modes.get(subject) } } : {}
    journal.write({ topicId: null, isFinished: !subject, replaced, source: '', partitions: [] })
    if (subject !== undefined) await setMode(subject, 'IMPORT')
  }
  try {
    // The configs come first, because a repeated restore sets none for a subject that has versions.
    for (const [name, { compatibilityLevel: compatibility, ...others }] of configs) {
      signal.throwIfAborted()
      await registry.request('PUT', pathOf('config', name), { compatibility, ...others })
    }
    for (const each of imports) {
      signal.throwIfAborted()
      await switchTo(each.subject)
      const guid = await importVersion(registry, each)
      if (guid && each.md5 && guid !== guidOf(each)) renamed.push(versionText(each))
    }
    await switchTo()
    for (const { subject, version } of deletions) {
      signal.throwIfAborted()
      await registry.find(`${pathOf('subjects', subject)}/versions/${version}`, 'DELETE')
    }
  } catch (error) {
    await switchTo().catch(() =>
      onNote(`the mode of ${importing} may still be IMPORT; the same command puts it back`),
    )
    if (signal.aborted || !(error instanceof KafkatsError)) throw error
    throw new SchemaRegistryError(
      `no records were sent, because the schemas could not be restored: ${error.message}`,
      {
        hint: error.hint ?? 'when the registry accepts this request, the same command continues',
        cause: error,
      },
    )
  } finally {
    if (renamed.length > 0)
      onNote(
        `the registry has given ${namesText(renamed)} another GUID, so consumers cannot decode records that name the old one`,
      )
  }
}

/** Imports a version, and returns its GUID if the registry has GUIDs. */
async function importVersion(
  registry: Registry,
  stored: StoredSchema,
): Promise<string | undefined> {
  const { subject, version, id, schemaType, references, metadata, ruleSet, schema } = stored
  const body = { version, id, schemaType, references, metadata, ruleSet, schema }
  const path = `${pathOf('subjects', subject)}/versions`
  const result = await registry.request<{ id: number; guid?: string }>('POST', path, body)
  if (result.id === id) return result.guid
  throw new SchemaRegistryError(
    `the registry has given ${versionText(stored)} the id ${result.id} instead of ${id}`,
  )
}

/**
 * Keeps the backup of a schema registry in a mirror, as the partition `_schemas-0` with the records
 * that Confluent's registry would write. The registry is read while the records are copied, and
 * again after the last of them, so that the backup has the schema of each copied record.
 */
import { isDeepStrictEqual } from 'node:util'
import { Condition } from '../base/concurrency/condition.ts'
import { InvalidArgumentError, KafkatsError } from '../base/errors.ts'
import { SCHEMAS_TOPIC } from '../kafka/internal-topics/internal-topics.ts'
import { findIdConflict } from '../kafka/internal-topics/schemas/id-conflicts.ts'
import { type SchemasChange, writeChange } from '../kafka/internal-topics/schemas/records.ts'
import { type RegistryReader, SchemaState } from '../kafka/internal-topics/schemas/state.ts'
import { BatchBuilder } from '../records/batch-builder.ts'
import type { MirrorDir } from './mirror-dir.ts'
import { versionChanges } from './schema-changes.ts'

/** The configs take a request for each subject, so a mirror that keeps running reads them rarely. */
const CONFIGS_REFRESH_MS = 3_600_000

export class SchemaCopier {
  readonly #mirrorDir: MirrorDir
  readonly #registry: RegistryReader
  readonly #stopped = new Condition()
  #isStopped = false
  #loop: Promise<void> | undefined
  #backup: SchemaState | undefined
  #configsReadMs = -Infinity
  /** Why the last read of the registry has failed; undefined if it has not. */
  failure: Error | undefined
  /** Whether the registry has been read, and the last read has succeeded. */
  isCurrent = false

  constructor(mirrorDir: MirrorDir, registry: RegistryReader) {
    this.#mirrorDir = mirrorDir
    this.#registry = registry
    mirrorDir.beginRegistryBackup()
  }

  /** The number of versions in the backup. */
  get versionCount(): number | undefined {
    return this.#backup?.versions.length
  }

  /** Reads the registry after `delayMs`, and then every `periodMs`. */
  start(delayMs: number, periodMs: number): void {
    this.#loop = (async () => {
      for (await this.#stopped.wait(delayMs); !this.#isStopped;) {
        await this.#copy()
        if (!this.#isStopped) await this.#stopped.wait(periodMs)
      }
    })()
  }

  /** Reads the registry a last time. Call it when no more records arrive. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#stopped.notifyAll()
    await this.#loop
    await this.#copy()
  }

  async #copy(): Promise<void> {
    try {
      await this.#update(Date.now() - this.#configsReadMs >= CONFIGS_REFRESH_MS)
      this.failure = undefined
    } catch (error) {
      this.failure = error as Error
    }
    this.isCurrent = this.failure === undefined
  }

  async #update(readsAllConfigs: boolean): Promise<void> {
    const { logDir, image, hasRegistryBackup } = this.#mirrorDir
    if (image.topics.has(SCHEMAS_TOPIC) && !hasRegistryBackup) {
      throw new InvalidArgumentError(
        `the schema registry is not backed up, because ${logDir} has a copy of the cluster's topic ${SCHEMAS_TOPIC}`,
        {
          hint: 'if the registry keeps its schemas in that topic, leave out --schema-registry; otherwise begin a new mirror in another directory',
        },
      )
    }
    const backup = (this.#backup ??= this.#readBackup())
    const registry = await this.#registry.readVersions()
    const conflict = await findIdConflict(backup, registry)
    if (conflict !== undefined) {
      throw new KafkatsError('KAFKATS_SCHEMA_REGISTRY', conflict, {
        hint: `check the URL; if the registry was rebuilt, begin a new mirror in another directory, because ${logDir} decodes new records by the old schemas`,
      })
    }
    const isNew = (subject: string): boolean => backup.versionsOf(subject, true).length === 0
    const subjects = registry.subjects.filter((each) => readsAllConfigs || isNew(each))
    this.#append(backup, versionChanges(backup, registry))
    const configs = [...(await this.#registry.readConfigs(subjects))]
    this.#append(
      backup,
      configs
        .filter(
          ([subject, setting]) => !isDeepStrictEqual(setting, backup.settings.CONFIG.get(subject)),
        )
        .map(([subject, setting]) => ({ type: 'CONFIG', subject, setting })),
    )
    if (readsAllConfigs) this.#configsReadMs = Date.now()
  }

  #readBackup(): SchemaState {
    const state = new SchemaState()
    const failure = this.#mirrorDir.failures.get(SCHEMAS_TOPIC)
    if (failure !== undefined) throw failure
    for (const batch of this.#mirrorDir.log(SCHEMAS_TOPIC, 0).uncheckedBatches()) {
      batch.ensureValid()
      for (const { key, value } of batch.records())
        state.apply({ key: key && String(key), value: value && String(value) })
    }
    return state
  }

  #append(backup: SchemaState, changes: readonly SchemasChange[]): void {
    const log = this.#mirrorDir.log(SCHEMAS_TOPIC, 0)
    for (const record of changes.map(writeChange)) {
      const [key, value] = [record.key, record.value].map((text) =>
        text === null ? null : Buffer.from(text),
      )
      const builder = new BatchBuilder({})
      builder.append(BigInt(Date.now()), { key, value })
      log.appendAsLeader(builder.build() as Buffer, { origin: 'coordinator' })
      backup.apply(record)
    }
    if (changes.length > 0) log.flush()
  }
}

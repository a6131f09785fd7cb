/**
 * Keeps the backup of a schema registry in a mirror, as the partition `_schemas-0` with the records
 * that Confluent's registry would write. The registry is read while the records are copied, and
 * again after the last of them, so that the backup has the schema of each copied record.
 *
 * If the mirror's `_schemas-0` is a copy of the cluster's topic, nothing is written, and the copy is
 * only checked against the registry.
 */
import { isDeepStrictEqual } from 'node:util'
import { Condition } from '../base/concurrency/condition.ts'
import { InvalidArgumentError, KafkatsError } from '../base/errors.ts'
import { SCHEMAS_TOPIC } from '../kafka/internal-topics/internal-topics.ts'
import { findIdConflict, versionText } from '../kafka/internal-topics/schemas/id-conflicts.ts'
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
  readonly #hasGrown: (endOffset: bigint) => Promise<boolean>
  readonly #stopped = new Condition()
  #isStopped = false
  #loop: Promise<void> | undefined
  #backup: SchemaState | undefined
  #configsReadMs = -Infinity
  /** Why the last read of the registry has failed; undefined if it has not. */
  failure: Error | undefined
  /** Whether the registry has been read, and the last read has succeeded. */
  isCurrent = false

  /** @param hasGrown whether the cluster's `_schemas` has records from this offset on that are still to be copied */
  constructor(
    mirrorDir: MirrorDir,
    registry: RegistryReader,
    hasGrown: (endOffset: bigint) => Promise<boolean>,
  ) {
    this.#hasGrown = hasGrown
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
      const registry = await this.#registry.readVersions()
      await (this.#mirrorDir.hasRegistryBackup ? this.#update(registry) : this.#checkCopy(registry))
      this.failure = undefined
    } catch (error) {
      this.failure = error as Error
      this.#configsReadMs = -Infinity
    }
    this.isCurrent = this.failure === undefined
  }

  async #checkCopy(registry: SchemaState): Promise<void> {
    const copy = (this.#backup = this.#readBackup())
    const { logEndOffset } = this.#mirrorDir.log(SCHEMAS_TOPIC, 0)
    const lacked = registry.versions.find(
      ({ subject, version, id }) => copy.findVersion(subject, version)?.id !== id,
    )
    const proof = lacked ? `it lacks ${versionText(lacked)}` : await findIdConflict(copy, registry)
    if (proof === undefined || (await this.#hasGrown(logEndOffset))) return
    throw new InvalidArgumentError(
      `the schema registry is not backed up, because ${this.#mirrorDir.logDir} has a copy of the cluster's topic ${SCHEMAS_TOPIC}, and ${proof}`,
      { hint: 'check the URL; to back up this registry, begin a new mirror in another directory' },
    )
  }

  async #update(registry: SchemaState): Promise<void> {
    const backup = (this.#backup ??= this.#readBackup())
    const conflict = await findIdConflict(backup, registry)
    if (conflict !== undefined) {
      throw new KafkatsError('KAFKATS_SCHEMA_REGISTRY', conflict, {
        hint: `check the URL; if the registry was rebuilt, begin a new mirror in another directory, because ${this.#mirrorDir.logDir} decodes new records by the old schemas`,
      })
    }
    const readsAllConfigs = Date.now() - this.#configsReadMs >= CONFIGS_REFRESH_MS
    const isNew = (subject: string): boolean => backup.versionsOf(subject, true).length === 0
    const subjects = registry.subjects.filter((each) => readsAllConfigs || isNew(each))
    this.#append(backup, versionChanges(backup, registry))
    for (const [subject, setting] of await this.#registry.readConfigs(subjects))
      if (!isDeepStrictEqual(setting, backup.settings.CONFIG.get(subject)))
        this.#append(backup, [{ type: 'CONFIG', subject, setting }])
    this.#mirrorDir.log(SCHEMAS_TOPIC, 0).flush()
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
      const builder = new BatchBuilder({})
      const bytesOf = (text: string | null) => (text === null ? null : Buffer.from(text))
      builder.append(BigInt(Date.now()), { key: bytesOf(record.key), value: bytesOf(record.value) })
      log.appendAsLeader(builder.build() as Buffer, { origin: 'coordinator' })
      backup.apply(record)
    }
  }
}

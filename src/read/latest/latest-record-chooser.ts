/**
 * Chooses the latest record of each key for `--latest-per-key`, which reads a partition as a table
 * with one row for each key. A first pass over the partition finds the offsets of the rows
 * (read/latest/latest-keys.ts). This file runs those passes for the partitions of one topic, and
 * refuses a table that would be wrong, because a key occurs in several partitions or with several
 * schemas.
 */
import { shellQuoted } from '../../base/text/shell-quoted.ts'
import { yieldToEventLoop } from '../../sources/operation.ts'
import type { Decoding, TableCheck } from '../decoding.ts'
import type { RecordFilter } from '../filter/record-filter.ts'
import { KeySchemas } from './key-schemas.ts'
import type { KeyComparison, LatestJob, LatestKeys } from './latest-keys.ts'
import { type OffsetList, offsetListOf } from '../../base/collections/offset-list.ts'
import type { PartitionSource, SourceSelection } from '../partition-source.ts'
import { SharedKeys } from './shared-keys.ts'
import { WrongRecordsError } from '../wrong-records-error.ts'
import { REPORTED_ELSEWHERE, type Reporting } from '../../sources/omission.ts'

export interface LatestOptions extends Reporting {
  /**
   * The command's selection. Its range decides which record of a key is the latest, even if a
   * source is later opened with a smaller range.
   */
  readonly selection: SourceSelection
  readonly decoding: Decoding
  readonly skipDamaged: boolean
  readonly signal?: AbortSignal | undefined
}

/**
 * The result of the first pass over a partition. It is kept until the command ends, because a
 * reader may open the partition several times.
 */
export interface LatestChoice {
  readonly offsets: OffsetList
  /** Whether the first pass has reported damage, which later passes then do not report again. */
  readonly hasNotedDamage: boolean
}

/** A partition whose latest records are asked for. */
interface ChoiceRequest {
  readonly source: PartitionSource
  /** The same partition as `source`, wrapped so that a worker thread may make its first pass. */
  readonly forFirstPass: PartitionSource
  readonly filter: RecordFilter | undefined
  readonly onStop: SourceSelection['onStop']
  /** Returns false once the reader has closed its pass, which stops the first pass. */
  readonly isWanted: () => boolean
}

/**
 * Makes the first passes over the partitions of one topic. They compare the stored bytes of the
 * keys, which is fast. Only if the keys have several schemas does a second pass compare the decoded
 * keys or, without a decoder, the bytes after the schema prefix.
 */
export class LatestRecordChooser {
  readonly #topic: string
  readonly #options: LatestOptions
  readonly #job: LatestJob
  readonly #keySchemas: KeySchemas
  readonly #sharedKeys = { stored: new SharedKeys(), decoded: new SharedKeys() }
  readonly #checkTable: TableCheck | undefined
  /** The partitions whose keys were so far compared only by their stored bytes. */
  readonly #undecoded: ChoiceRequest[] = []

  constructor(topic: string, job: LatestJob, options: LatestOptions) {
    this.#topic = topic
    this.#options = options
    this.#job = job
    this.#keySchemas = new KeySchemas(topic, job.keyDecoder)
    this.#checkTable = options.decoding.newTableCheck?.()
  }

  /**
   * Returns the offsets of a partition's latest records. Throws WrongRecordsError if the partitions
   * so far do not form a correct table.
   */
  async choose(request: ChoiceRequest): Promise<LatestChoice> {
    const { source, forFirstPass } = request
    const { onNote, onOmission, signal } = this.#options
    let hasNotedDamage = false
    const stored = await this.#read(forFirstPass, request, {
      onNote,
      onOmission: (omission) => {
        // The cause `overtaken` means that a broker has removed records during the read, which is
        // no damage.
        hasNotedDamage ||= omission.cause !== 'overtaken'
        onOmission(omission)
      },
    })
    const keys = stored && (await this.#compared(stored, request))
    if (keys === undefined) return { offsets: offsetListOf(), hasNotedDamage }
    const { offsets, keyless, keylessCount } = keys
    const selection = this.#selectionOf(request)
    await this.#checkTable?.({ source, selection, signal, offsets, keyless })
    if (keylessCount > 0) {
      const records = keylessCount === 1 ? 'a record' : `${keylessCount} records`
      onNote(`--latest-per-key left out ${records} without a key in ${source.name}`)
    }
    return { offsets, hasNotedDamage }
  }

  /**
   * Compares a partition's keys with those of the earlier partitions. Returns the result to use,
   * which is that of a second pass if the keys have several schemas; undefined if that pass was
   * stopped.
   */
  async #compared(stored: LatestKeys, request: ChoiceRequest): Promise<LatestKeys | undefined> {
    this.#refuseShared('stored', request, stored)
    for (const key of stored.significantKeys) this.#keySchemas.see(Buffer.from(key))
    if (!this.#keySchemas.areSeveral) {
      this.#undecoded.push(request)
      return stored
    }
    // The earlier partitions are read again too. Their tables are right by themselves, but another
    // partition may have their keys under another schema.
    for (const earlier of this.#undecoded.splice(0))
      await this.#readAgain({ ...earlier, isWanted: request.isWanted })
    return this.#readAgain(request)
  }

  /** Makes a pass that compares the keys without their schemas. */
  async #readAgain(request: ChoiceRequest): Promise<LatestKeys | undefined> {
    const { source } = request
    const { decoding, onOmission } = this.#options
    const { decodedKeys } = decoding
    // The first pass has reported everything already, except for records that a broker removes
    // during this one.
    const reporting: Reporting = {
      ...REPORTED_ELSEWHERE,
      onOmission: (omission) => (omission.cause === 'overtaken' ? onOmission(omission) : undefined),
    }
    if (decodedKeys !== undefined) {
      const { decoded, identityOf } = decodedKeys
      const found = await this.#read(decoded(source), request, {
        ...reporting,
        identityOf,
      })
      if (found !== undefined) this.#refuseShared('decoded', request, found)
      return found
    }
    const { schemaBytesOf } = this.#keySchemas
    const found = await this.#read(source, request, { ...reporting, schemaBytesOf })
    if (found?.bare === undefined) return found
    const { offsets, hashes } = found.bare
    const other = hashes && this.#sharedKeys.decoded.add(source.partition, hashes)
    // Without a decoder the keys cannot be merged safely. The table is refused if ignoring the
    // schemas removes a row, or finds a key in two partitions.
    if (other !== undefined || offsets.to < found.offsets.to)
      throw this.#schemaError(other !== undefined)
    return found
  }

  /** Throws WrongRecordsError if one of a partition's keys occurs in an earlier partition too. */
  #refuseShared(
    kind: 'stored' | 'decoded',
    { source }: ChoiceRequest,
    { hashes }: LatestKeys,
  ): void {
    const other = hashes && this.#sharedKeys[kind].add(source.partition, hashes)
    if (other === undefined) return
    throw new WrongRecordsError(
      `a key of ${this.#topic} occurs in both the partitions ${other} and ${source.partition}, as keys do after partitions were added, so --latest-per-key would give outdated or deleted records`,
      {
        hint: `--partition N gives the table of one partition; ${this.#mergeCommand} merges them by time`,
      },
    )
  }

  #schemaError(isAcrossPartitions: boolean): WrongRecordsError {
    const { ids } = this.#keySchemas
    const which = ids.length < 2 ? '' : ` (the ids ${ids.join(', ')})`
    const merge = isAcrossPartitions
      ? `${this.#mergeCommand} merges their partitions by time, and then `
      : ''
    return new WrongRecordsError(
      `two keys of ${this.#topic} differ only in their schema${which}, so --latest-per-key would give outdated or deleted records`,
      {
        hint: `${merge}--key-decoder avro, protobuf, json-schema or connect compares the decoded keys; --key-decoder hex compares the stored bytes, as compaction does`,
      },
    )
  }

  get #mergeCommand(): string {
    return `"kafkats copy SOURCE NEW_DIR --topic ${shellQuoted(this.#topic)} --partitions 1"`
  }

  async #read(
    source: PartitionSource,
    request: ChoiceRequest,
    options: Reporting & KeyComparison,
  ): Promise<LatestKeys | undefined> {
    const { readLatestKeys } = await import('./latest-keys.ts')
    const { skipDamaged, signal } = this.#options
    const pass = await source.open({ ...this.#selectionOf(request), findsLatest: true })
    const found = await readLatestKeys(pass, source, this.#job, {
      skipDamaged,
      signal,
      yieldToEventLoop,
      ...options,
      isWanted: request.isWanted,
    })
    signal?.throwIfAborted()
    return found
  }

  /**
   * Returns the selection for a first pass. It filters by key only if the records without a key are
   * not needed, because such a filter would skip them.
   */
  #selectionOf({ filter, onStop }: ChoiceRequest): SourceSelection {
    const ofKeys = this.#job.listsKeyless ? undefined : filter?.ofKeys()
    return { ...this.#options.selection, last: undefined, filter: ofKeys, onStop }
  }
}

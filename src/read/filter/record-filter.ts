/**
 * Selects records by their content, for flags such as `--key`, `--header`, `--value-regex` and
 * `--where`.
 *
 * A record comes either as a `LogRecord` object or, which is faster, as a row of a `RecordTable`,
 * which has its positions in the batch's bytes. Besides selecting, a filter collects findings:
 * facts about the records that it has seen, such as a field that none of them has. They become
 * notes for the user after the search.
 */
import { isUtf8 } from 'node:buffer'
import type { Batch } from '../../records/batch.ts'
import type { RecordTable } from '../../records/record-table.ts'
import type { LogRecord, RecordHeader } from '../../records/record.ts'
import { ConditionTest } from '../where/condition.ts'
import type { ConditionFindings } from '../where/condition-findings.ts'
import type { WhereCondition } from '../where/condition-syntax.ts'
import { keyFormHint } from './key-form.ts'
import type { FieldType } from '../where/field-type.ts'
import { literalsOf } from './pattern.ts'

/**
 * A key, header name or header value to match: exact bytes, or a string in lower case that matches
 * in any letter case.
 */
export type WantedBytes = Uint8Array | string

export function wantedText(text: string, ignoreCase: boolean | undefined): WantedBytes {
  return ignoreCase === true ? text.toLowerCase() : Buffer.from(text)
}

/** A header that a record must have. */
export interface WantedHeader {
  readonly name: WantedBytes
  /** The value that the header must have. Undefined matches any value, including null. */
  readonly value: WantedBytes | undefined
}

/**
 * The criteria that a record must all meet, as plain data. An absent criterion matches every
 * record.
 */
export interface FilterOptions {
  /** The keys, of which the record must have one. */
  readonly keys?: readonly WantedBytes[] | undefined
  readonly keyPattern?: RegExp | undefined
  readonly valuePattern?: RegExp | undefined
  readonly headers: readonly WantedHeader[]
  readonly producerId?: bigint | undefined
  readonly transactional: boolean
  /** Whether the value must be null. */
  readonly tombstones: boolean
  /** The conditions of `--where`, which the value must meet as JSON. */
  readonly conditions: readonly WhereCondition[]
}

export const NO_FILTER: FilterOptions = {
  headers: [],
  transactional: false,
  tombstones: false,
  conditions: [],
}
const ANY_KEY = { keys: undefined, keyPattern: undefined }
const ANY_VALUE = { valuePattern: undefined, conditions: [] }

/**
 * A filter with its findings, as plain data that can be sent to a worker thread. `known` is
 * `ConditionFindings.known`.
 */
export interface FilterMessage extends FilterOptions {
  readonly known: Uint8Array | undefined
  readonly outcome: FilterOutcome
}

/** A record of an internal topic as `read` prints it. A key or a pattern may match any of these forms, or the stored bytes. */
export interface PrintedRecord {
  readonly keys: readonly Buffer[]
  readonly values: readonly Buffer[]
  /** The value as the JSON that conditions are tested on; null for a tombstone. */
  readonly json: Buffer | null
}

/**
 * The partition that a filter is applied to. `printed` is present if the records are of an internal
 * topic and are tested in their decoded form.
 */
export interface FilteredPartition {
  readonly name: string
  readonly printed?: ((record: LogRecord) => PrintedRecord | undefined) | undefined
}

/**
 * The state that the filters of all partitions of one search share, from which the final hint is
 * made.
 */
interface FilterOutcome {
  hasSelected: boolean
  /**
   * The note to print if the search selects nothing. It names a decoder that the records seem to
   * need.
   */
  hint?: string | undefined
  /**
   * The note to print in place of an absent `hint`, if the decoded keys have another form than the
   * wanted ones.
   */
  keyHint?: string | undefined
  /** Whether the hint has been printed. */
  isNoted?: true
}

/**
 * The maximum number of literals of a pattern that are searched for in a batch's bytes. Each takes
 * a scan of the batch, so with more it costs less to test the records.
 */
const MAX_LITERALS = 8

/**
 * Selects records by their content. It makes the cheapest tests first: the header of a batch, then
 * whether the batch's bytes contain the wanted texts at all, and then each record in place. Only
 * the records that pass are decoded.
 */
export class RecordFilter {
  readonly options: FilterOptions
  readonly outcome: FilterOutcome
  readonly #test: ConditionTest | undefined
  readonly #partition: FilteredPartition | undefined
  /** The part of the options that can be tested on the stored bytes. */
  readonly #stored: FilterOptions
  /**
   * The texts that the patterns require. A selected record contains at least one text of each list.
   */
  readonly #literals: readonly (readonly Buffer[])[]
  #hasSampledKey = false

  /**
   * @param test the compiled test of the same conditions, whose findings this filter then shares
   * @internal
   */
  constructor(
    options: FilterOptions,
    test?: ConditionTest,
    partition?: FilteredPartition,
    outcome: FilterOutcome = { hasSelected: false },
  ) {
    this.outcome = outcome
    const { conditions } = (this.options = options)
    this.#test = conditions.length === 0 ? undefined : (test ?? new ConditionTest(conditions))
    this.#partition = partition
    this.#stored = partition?.printed ? { ...options, ...ANY_KEY, ...ANY_VALUE } : options
    this.#literals = [this.#stored.keyPattern, this.#stored.valuePattern]
      .map((pattern) => (pattern && literalsOf(pattern)) ?? [])
      .filter(({ length }) => length > 0 && length <= MAX_LITERALS)
      .map((texts) => texts.map((text) => Buffer.from(text)))
  }

  /** Returns a filter for the options; undefined if they select all records. */
  static from(options: FilterOptions): RecordFilter | undefined {
    return selectsAll(options) ? undefined : new RecordFilter(options)
  }

  /** Rebuilds a filter in a worker thread. */
  static fromMessage({ known, outcome, ...options }: FilterMessage): RecordFilter {
    return new RecordFilter(
      options,
      new ConditionTest(options.conditions, known),
      undefined,
      outcome,
    )
  }

  get message(): FilterMessage {
    return { ...this.options, known: this.#test?.findings.known, outcome: this.outcome }
  }

  /**
   * A string that changes whenever a record adds a finding that the notes depend on. A worker
   * compares it before and after its work.
   */
  get version(): string {
    const { hasSelected, keyHint } = this.outcome
    return `${hasSelected || keyHint} ${this.#test?.findings.known.join('')}`
  }

  /** Returns the filter for one partition, which shares its findings with this one. */
  inPartition(partition: FilteredPartition): RecordFilter {
    return new RecordFilter(this.options, this.#test, partition, this.outcome)
  }

  /**
   * Returns the same filter with findings of its own, for testing records that are not part of the
   * result.
   */
  quiet(): RecordFilter {
    return new RecordFilter(this.options, undefined, this.#partition)
  }

  /** Returns the same filter without its restriction to tombstones. */
  withAnyValue(): RecordFilter {
    const options = { ...this.options, tombstones: false }
    return new RecordFilter(options, this.#test, this.#partition, this.outcome)
  }

  /**
   * Returns the filter without its criteria on the keys, values or headers that are decoded later;
   * undefined if no criterion is left.
   */
  without({
    key,
    value,
    headers,
  }: {
    readonly key: boolean
    readonly value: boolean
    readonly headers?: boolean
  }): RecordFilter | undefined {
    return this.#part({
      ...this.options,
      ...(key && ANY_KEY),
      ...(value && ANY_VALUE),
      ...(headers && { headers: [] }),
    })
  }

  /**
   * Returns the part of the filter that tests only the key, and so takes all records of a key or
   * none; undefined if there is no such part.
   */
  ofKeys(): RecordFilter | undefined {
    const { keys, keyPattern } = this.#stored
    return this.#part({ ...NO_FILTER, keys, keyPattern })
  }

  /** Returns a filter with some of this one's criteria; undefined if they select all records. */
  #part(options: FilterOptions): RecordFilter | undefined {
    return selectsAll(options) ? undefined : new RecordFilter(options, this.#test, this.#partition)
  }

  /** Whether the conditions were tested on a value that is not JSON. */
  get hasUnparsed(): boolean {
    return this.#test?.findings.hasUnparsed === true
  }

  /**
   * Reports the values that were not JSON, and the fields that no record had. Call it after the
   * search. It reports each finding only once.
   */
  noteFindings(onNote: (text: string) => void): void {
    this.#test?.findings.note(onNote)
    this.noteHint(onNote)
  }

  /**
   * What the conditions of `--where` have seen of the records; undefined without conditions.
   * @internal
   */
  get findings(): ConditionFindings | undefined {
    return this.#test?.findings
  }

  /** Suggests a decoder if no record was selected. {@link noteFindings} calls this too. */
  noteHint(onNote: (text: string) => void): void {
    const { hasSelected, keyHint, hint = keyHint, isNoted } = this.outcome
    if (hasSelected || isNoted || hint === undefined) return
    this.outcome.isNoted = true
    onNote(hint)
  }

  /** Whether a batch may have selected records, judged by its header. */
  acceptsHeader(batch: Batch): boolean {
    const { producerId, transactional } = this.options
    if (transactional && !batch.isTransactional) return false
    return producerId === undefined || batch.producerId === producerId
  }

  /**
   * Whether a batch may have selected records, judged by its decompressed bytes from `start` to
   * `end`.
   */
  mayBeIn(bytes: Buffer, start: number, end: number): boolean {
    if (this.#literals.length === 0) return true
    const payload = bytes.subarray(start, end)
    return this.#literals.every((texts) => texts.some((text) => payload.includes(text)))
  }

  /**
   * The first test of a row: whether it may be selected or add a finding, so that {@link confirms}
   * has to see it. It decodes nothing, and adds no findings.
   */
  mayAccept(table: RecordTable, row: number, valueType?: FieldType): boolean {
    const { keys, keyPattern, valuePattern, headers, tombstones, conditions } = this.#stored
    const payload = table.bytes
    const valueStart = table.valueStart(row)
    const valueLength = table.valueLength(row)
    if (tombstones && valueLength >= 0) return false
    if (keys !== undefined && !rowHasKey(table, row, keys)) return false
    if (headers.length > 0 && !rowHasHeaders(table, row, headers)) return false
    if (keyPattern && !matchesAt(payload, table.keyStart(row), table.keyLength(row), keyPattern))
      return false
    if (valuePattern && !matchesAt(payload, valueStart, valueLength, valuePattern)) return false
    if (conditions.length === 0) return true
    return (
      valueLength >= 0 &&
      this.#test?.matters(table, valueStart, valueStart + valueLength, valueType) === true
    )
  }

  /**
   * The second test of a row, right after {@link mayAccept} has let it through: whether it is
   * selected, provided that its batch is.
   */
  confirms(table: RecordTable, row: number, valueType?: FieldType): boolean {
    // `mayAccept` has not tested the key and the value of an internal topic's record, which have to
    // be decoded first.
    if (this.#partition?.printed !== undefined) return this.accepts(table.record(row))
    if (this.#test === undefined || this.#test.isPlainMatch) return this.#select()
    const json = table.value(row)
    const place = { offset: BigInt(table.offset(row)), partition: this.#partition?.name }
    return json !== null && this.#test.evaluate(json, place, valueType) && this.#select()
  }

  /** Whether a record is selected, provided that its batch is. */
  accepts(record: LogRecord, valueType?: FieldType): boolean {
    const { keys, headers, tombstones } = this.options
    if (keys !== undefined && !this.#hasSampledKey) this.#sampleKey(record)
    if ((tombstones && record.value !== null) || !hasHeaders(record.headers, headers)) return false
    const printed = this.#partition?.printed?.(record)
    if (
      !this.#matchesKey(record.key, record.innerKey) &&
      !printed?.keys.some((it) => this.#matchesKey(it))
    )
      return false
    if (!this.#matchesValue(record.value) && !printed?.values.some((it) => this.#matchesValue(it)))
      return false
    if (this.#test === undefined) return this.#select()
    const json = printed?.json ?? record.value
    const place = { offset: record.offset, partition: this.#partition?.name }
    return json !== null && this.#test.evaluate(json, place, valueType) && this.#select()
  }

  /**
   * Compares the form of a partition's first decoded key with the wanted keys, for `keyHint`. That
   * key always comes as an object, and never as a row.
   */
  #sampleKey(record: LogRecord): void {
    const key = record.keyJson === undefined ? null : (record.innerKey ?? record.key)
    if (key === null) return
    this.#hasSampledKey = true
    const hint = keyFormHint(key, this.options.keys)
    this.outcome.keyHint ??=
      hint && `no record matches, but ${this.#partition?.name ?? 'the log'} ${hint}`
  }

  /** Records that the search has selected something, and returns true. */
  #select(): true {
    return (this.outcome.hasSelected = true)
  }

  /**
   * Whether a key matches. For a windowed key of Kafka Streams, `inner` is the key without the
   * window. A pattern is tested only on that, or else `a` would match the word `start` in every
   * window.
   */
  #matchesKey(key: Buffer | null, inner = key): boolean {
    const { keys, keyPattern } = this.options
    const isKey = (wanted: WantedBytes): boolean =>
      isWanted(inner, wanted) || (inner !== key && isWanted(key, wanted))
    return keys?.some(isKey) !== false && matches(inner, keyPattern)
  }

  #matchesValue(value: Buffer | null): boolean {
    return matches(value, this.options.valuePattern)
  }
}

function selectsAll(options: FilterOptions): boolean {
  const { keys, keyPattern, valuePattern, producerId, headers, conditions } = options
  return (
    !options.tombstones &&
    !options.transactional &&
    headers.length + conditions.length === 0 &&
    (keys ?? keyPattern ?? valuePattern ?? producerId) === undefined
  )
}

export function isWanted(bytes: Buffer | null, wanted: WantedBytes): boolean {
  if (bytes === null) return false
  if (typeof wanted !== 'string') return bytes.equals(wanted)
  return bytes.toString().toLowerCase() === wanted && isUtf8(bytes)
}

function isWantedAt(bytes: Buffer, start: number, length: number, wanted: WantedBytes): boolean {
  if (typeof wanted === 'string')
    return length >= 0 && isWanted(bytes.subarray(start, start + length), wanted)
  if (length !== wanted.length) return false
  // The comparison begins at the end, because many keys begin alike.
  for (let at = length - 1; at >= 0; at--) if (bytes[start + at] !== wanted[at]) return false
  return true
}

function rowHasKey(table: RecordTable, row: number, keys: readonly WantedBytes[]): boolean {
  return keys.some((key) => isWantedAt(table.bytes, table.keyStart(row), table.keyLength(row), key))
}

function rowHasHeaders(table: RecordTable, row: number, wanted: readonly WantedHeader[]): boolean {
  return wanted.every(({ name, value }) => {
    let isFound = false
    table.visitHeaders(row, (bytes, keyStart, keyLength, valueStart, valueLength) => {
      isFound ||=
        isWantedAt(bytes, keyStart, keyLength, name) &&
        (value === undefined || isWantedAt(bytes, valueStart, valueLength, value))
    })
    return isFound
  })
}

function hasHeaders(headers: readonly RecordHeader[], wanted: readonly WantedHeader[]): boolean {
  return wanted.every(({ name, value }) =>
    headers.some(
      (it) => isWanted(it.key, name) && (value === undefined || isWanted(it.value, value)),
    ),
  )
}

function matches(bytes: Buffer | null, pattern: RegExp | undefined): boolean {
  return pattern === undefined || (bytes !== null && pattern.test(bytes.toString()))
}

function matchesAt(bytes: Buffer, start: number, length: number, pattern: RegExp): boolean {
  return length >= 0 && pattern.test(bytes.toString('utf8', start, start + length))
}

/**
 * Collects facts about the values that the conditions of `--where` were tested on, so that the user
 * can be told why a search has found less than expected.
 */
import type { JsonField } from '../../base/text/json-fields.ts'
import { quoteNonFinite } from '../../base/text/non-finite.ts'
import { KIND_CHECK_BYTES, type KindCheck, type KindMismatch } from './condition-kinds.ts'
import { mismatchCause, mismatchRemedy } from './condition-mismatch.ts'
import type { FieldComparison } from './condition-syntax.ts'

export interface RecordPlace {
  readonly offset: bigint
  readonly partition: string | undefined
}

/**
 * The indexes in {@link ConditionFindings.known}. From `FIELDS` on there is one byte for each
 * field, and then the bytes of each `KindCheck`.
 */
const UNPARSED = 0
const BINARY = 1
const PARSED = 2
const FIELDS = 3
/** The highest magic byte with which a value begins that names a schema. */
const MAX_MAGIC = 3

const MAX_EXAMPLE_BYTES = 64 * 1024
const MAX_EXAMPLE_NAMES = 8
const MAX_NAME_LENGTH = 40

/**
 * The reasons why conditions may not select what was meant: values that are not JSON, fields that
 * no value has, and fields of another kind than their operand.
 *
 * A worker thread has a copy of {@link known}. If a record changes it, the worker leaves its piece
 * of the log to the command (read/pieces/pieces.ts), so the notes do not depend on the
 * number of threads.
 */
export class ConditionFindings {
  /** One byte for each fact, which is 1 once the fact was seen. */
  readonly known: Uint8Array
  readonly #fields: readonly JsonField[]
  readonly #paths: readonly string[]
  /**
   * The checks of kinds that are still open, because their field has not yet had a fitting value.
   */
  #checks: readonly KindCheck[]
  readonly #noted = new Set<string>()
  #hasAllFields = false
  #hasAllKinds = false
  #firstUnparsed: RecordPlace | undefined
  #example = 'null'

  constructor(
    fields: ReadonlyMap<JsonField, string>,
    checks: readonly KindCheck[],
    known?: Uint8Array,
  ) {
    this.#fields = [...fields.keys()]
    this.#paths = [...fields.values()]
    let size = FIELDS + fields.size
    this.known = known ?? new Uint8Array(new ArrayBuffer(size + checks.length * KIND_CHECK_BYTES))
    this.#checks = checks
    for (const check of checks) check.seen = this.known.subarray(size, (size += KIND_CHECK_BYTES))
  }

  get hasUnparsed(): boolean {
    return this.known[UNPARSED] === 1
  }

  /** Whether a value was seen that is not JSON, and begins like the id of a schema. */
  get hasBinary(): boolean {
    return this.known[BINARY] === 1
  }

  get hasParsed(): boolean {
    return this.known[PARSED] === 1
  }

  /**
   * Whether a value that is not JSON, and begins with the byte `first`, would change the findings.
   */
  isNewUnparsed(first = Infinity): boolean {
    return !this.hasUnparsed || (first <= MAX_MAGIC && !this.hasBinary)
  }

  hasAllFields(): boolean {
    if (this.#hasAllFields) return true
    const unseen = this.known.indexOf(0, PARSED)
    return (this.#hasAllFields = unseen === -1 || unseen >= FIELDS + this.#fields.length)
  }

  /**
   * Whether each field was seen with the kind that it is compared with. Until then, no value may be
   * skipped unread.
   */
  hasAllKinds(): boolean {
    return (this.#hasAllKinds ||= this.hasAllFields() && this.#checks.every((it) => it.hasFitted))
  }

  mismatches(): KindMismatch[] {
    return this.#checks.flatMap((it) => it.findMismatch() ?? [])
  }

  /** Whether the field of a comparison has not yet had the kind of each of its operands. */
  lacksKind(comparison: FieldComparison): boolean {
    return this.#checks.some((it) => it.comparison === comparison && !it.hasFitted)
  }

  /**
   * Returns the end of a sentence that lists field names from one of the values, or an empty
   * string.
   */
  exampleNames(): string {
    return namesText(JSON.parse(this.#example))
  }

  /** Whether the value that was just read would change the findings. */
  isNew(): boolean {
    return this.#hasNewField() || (this.#checks.length > 0 && this.#hasNewKind())
  }

  #hasNewKind(): boolean {
    const checks = this.#checks
    // This can run for each record, and an index costs less than an iterator.
    for (let i = 0; i < checks.length; i++) {
      const each = checks[i] as KindCheck
      if (each.isDone) this.#checks = this.#checks.filter((it) => !it.isDone)
      else if (each.isNew()) return true
    }
    return false
  }

  #hasNewField(): boolean {
    if (this.hasAllFields()) return false
    const { known } = this
    return (
      known[PARSED] === 0 ||
      this.#fields.some(({ kind }, index) => kind !== 'missing' && known[FIELDS + index] === 0)
    )
  }

  /** Takes in the value that was just read. */
  add(value: Buffer): void {
    if (!this.isNew()) return
    if (value.length <= MAX_EXAMPLE_BYTES) this.#example = quoteNonFinite(value).toString()
    this.known[PARSED] = 1
    for (const [index, { kind }] of this.#fields.entries()) {
      if (kind !== 'missing') this.known[FIELDS + index] = 1
    }
    for (const check of this.#checks) check.add()
  }

  addUnparsed(place: RecordPlace, first = Infinity): void {
    if (first <= MAX_MAGIC) this.known[BINARY] = 1
    this.#firstUnparsed ??= place
    this.known[UNPARSED] = 1
  }

  /**
   * Returns the paths of the fields that no value has had. The list is empty if no value was JSON.
   */
  missingPaths(): string[] {
    if (this.known[PARSED] === 0) return []
    return this.#paths.filter((_, index) => this.known[FIELDS + index] === 0)
  }

  /**
   * Suppresses the note on missing fields, because records outside the search have shown that the
   * conditions are right.
   */
  excuseMissing(): void {
    this.#noted.add('missing')
  }

  /** Reports each kind of finding once, however often it is called. */
  note(onNote: (text: string) => void): void {
    for (const kind of ['unparsed', 'missing'] as const) {
      if (this.#noted.has(kind)) continue
      const text = kind === 'unparsed' ? this.#unparsedText() : this.#missingText()
      if (text === undefined) continue
      this.#noted.add(kind)
      onNote(text)
    }
    for (const mismatch of this.mismatches()) {
      const text = [mismatchCause(mismatch), mismatchRemedy(mismatch) ?? []].flat().join('; ')
      if (!this.#noted.has(text)) onNote(text)
      this.#noted.add(text)
    }
  }

  #unparsedText(): string | undefined {
    if (this.#firstUnparsed === undefined) return undefined
    if (this.known[PARSED] === 0) {
      return '--where selects nothing, because no searched value is JSON; --value-decoder reads Avro, Protobuf and other formats, and --value-regex searches text'
    }
    const { offset, partition = 'the log' } = this.#firstUnparsed
    return `--where left out values that are not JSON, such as the one at offset ${offset} of ${partition}`
  }

  #missingText(): string | undefined {
    const missing = this.missingPaths()
    if (missing.length === 0) return undefined
    return `no searched record has the field ${missing.join(' or ')}; a path of --where begins inside the value${this.exampleNames()}`
  }
}

function namesText(example: unknown): string {
  if (typeof example !== 'object' || example === null || Array.isArray(example)) return ''
  const names = Object.keys(example)
    .filter(({ length }) => length <= MAX_NAME_LENGTH)
    .slice(0, MAX_EXAMPLE_NAMES)
    .map((name) => JSON.stringify(name))
  return names.length === 0 ? '' : `, with a name such as ${names.join(', ')}`
}

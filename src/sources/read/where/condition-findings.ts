import type { JsonField } from '../../../base/text/json-fields.ts'
import { KIND_CHECK_BYTES, type KindCheck, type Mismatch } from './condition-kinds.ts'
import { mismatchText } from './condition-mismatch.ts'
import type { LateSuspicion, Suspicion } from './condition-suspicions.ts'

export interface RecordPlace {
  readonly offset: bigint
  readonly partition: string | undefined
}

/** Places in {@link ConditionFindings.known}. One for each field follows them, then two for each suspicion, and then those of the checks of kinds. */
const UNPARSED = 0
const SELECTED = 1
const PARSED = 2
const FIELDS = 3

interface PlacedSuspicion extends Suspicion {
  readonly raisedAt: number
  readonly clearedAt: number
}

const MAX_EXAMPLE_BYTES = 64 * 1024
const MAX_EXAMPLE_NAMES = 8
const MAX_NAME_LENGTH = 40

/**
 * Why conditions may not select what was meant: values that are not JSON, fields that no value has, mismatched kinds, and suspicions.
 *
 * A worker has a copy of {@link known}, and gives up a piece that changes it. So the notes do not depend on the number of threads.
 */
export class ConditionFindings {
  /** A 1 for each thing that was seen. */
  readonly known: Uint8Array
  readonly #fields: readonly JsonField[]
  readonly #paths: readonly string[]
  /** The checks that no value has ended yet. */
  #checks: readonly KindCheck[]
  /** The suspicions that no value has cleared yet. */
  #open: readonly PlacedSuspicion[]
  readonly #late: readonly LateSuspicion[]
  readonly #noted = new Set<string>()
  #hasAllFields = false
  #hasAllKinds = false
  #firstUnparsed: RecordPlace | undefined
  #example = 'null'

  constructor(
    fields: ReadonlyMap<JsonField, string>,
    checks: readonly KindCheck[],
    suspicions: readonly (Suspicion | LateSuspicion)[],
    known?: Uint8Array,
  ) {
    this.#fields = [...fields.keys()]
    this.#paths = [...fields.values()]
    let size = FIELDS + fields.size
    this.#open = suspicions
      .filter((it) => 'isRaised' in it)
      .map((it) => ({ ...it, raisedAt: size++, clearedAt: size++ }))
    this.#late = suspicions.filter((it) => 'isRaisedBy' in it)
    this.known = known ?? new Uint8Array(size + checks.length * KIND_CHECK_BYTES)
    this.#checks = checks
    for (const check of checks) check.seen = this.known.subarray(size, (size += KIND_CHECK_BYTES))
  }

  get hasUnparsed(): boolean {
    return this.known[UNPARSED] === 1
  }

  get hasSelected(): boolean {
    return this.known[SELECTED] === 1
  }

  hasAllFields(): boolean {
    if (this.#hasAllFields) return true
    const unseen = this.known.indexOf(0, PARSED)
    return (this.#hasAllFields = unseen === -1 || unseen >= FIELDS + this.#fields.length)
  }

  /** Whether each field was seen, and with the kind that it is compared with. Until then, no value may be passed over unread. */
  hasAllKinds(): boolean {
    return (this.#hasAllKinds ||= this.hasAllFields() && this.#checks.every((it) => it.hasFitted))
  }

  mismatches(): Mismatch[] {
    return this.#checks.flatMap((it) => it.findMismatch() ?? [])
  }

  /** Whether the value that was just read would change the findings. */
  isNew(): boolean {
    return (
      this.#hasNewField() ||
      (this.#checks.length > 0 && this.#hasNewKind()) ||
      (this.#open.length > 0 && this.#changesSuspicion())
    )
  }

  #hasNewKind(): boolean {
    const checks = this.#checks
    // This can run for each record, where an index costs less than an iterator.
    for (let i = 0; i < checks.length; i++) {
      const each = checks[i] as KindCheck
      if (each.isDone) this.#checks = this.#checks.filter((it) => !it.isDone)
      else if (each.isNew()) return true
    }
    return false
  }

  #changesSuspicion(): boolean {
    const { known } = this
    for (const each of this.#open) {
      if (known[each.clearedAt] === 1) this.#open = this.#open.filter((it) => it !== each)
      else if (each.isCleared() || (known[each.raisedAt] === 0 && each.isRaised())) return true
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
  add(value: Buffer, isSelected: boolean): void {
    if (isSelected && !this.hasSelected) this.known[SELECTED] = 1
    if (!this.isNew()) return
    if (value.length <= MAX_EXAMPLE_BYTES) this.#example = value.toString()
    this.known[PARSED] = 1
    for (const [index, { kind }] of this.#fields.entries()) {
      if (kind !== 'missing') this.known[FIELDS + index] = 1
    }
    for (const check of this.#checks) check.add()
    for (const { isRaised, isCleared, raisedAt, clearedAt } of this.#open) {
      if (isRaised()) this.known[raisedAt] = 1
      if (isCleared()) this.known[clearedAt] = 1
    }
  }

  addUnparsed(place: RecordPlace): void {
    this.#firstUnparsed ??= place
    this.known[UNPARSED] = 1
  }

  /** Tells each kind of finding once, however often it is called. */
  note(onNote: (text: string) => void): void {
    for (const kind of ['unparsed', 'missing'] as const) {
      if (this.#noted.has(kind)) continue
      const text = kind === 'unparsed' ? this.#unparsedText() : this.#missingText()
      if (text === undefined) continue
      this.#noted.add(kind)
      onNote(text)
    }
    const suspicions = this.#standingSuspicions()
    // In `price < cost`, the mismatch only follows from taking a field's name for a text.
    const mismatches = this.mismatches().filter(
      ({ comparison, kind }) =>
        kind !== 'text' || !suspicions.some((it) => it.comparison === comparison),
    )
    for (const text of [...mismatches.map(mismatchText), ...suspicions.map((it) => it.text)]) {
      if (!this.#noted.has(text)) onNote(text)
      this.#noted.add(text)
    }
  }

  #standingSuspicions(): (Suspicion | LateSuspicion)[] {
    const { known } = this
    return [
      ...this.#open.filter((it) => known[it.raisedAt] === 1 && known[it.clearedAt] === 0),
      ...this.#late.filter((it) => !this.hasSelected && it.isRaisedBy(Buffer.from(this.#example))),
    ]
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
    if (this.known[PARSED] === 0 || this.hasAllFields()) return undefined
    const missing = this.#paths.filter((_, index) => this.known[FIELDS + index] === 0)
    return `no searched record has the field ${missing.join(' or ')}; a path of --where begins inside the value${namesText(JSON.parse(this.#example))}`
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

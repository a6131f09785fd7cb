/**
 * Detects that a comparison of `--where` has an operand of another kind than its field, such as a
 * date for a field of numbers, so that the user can be warned. It only observes the values, and
 * does not change which records are selected.
 */
import { parseComparableDecimal } from '../../base/text/decimal-order.ts'
import type { JsonField } from '../../base/text/json-fields.ts'
import { JsonTimestamp } from '../../base/text/json-timestamp.ts'
import {
  BOOLEAN_TEXT,
  DATE_OR_VERSION,
  INFINITE,
  isNumberOperand,
  isOnlyText,
  isTime,
  NUMERIC_ID,
  operandsOf,
} from './comparison.ts'
import type { FieldComparison, Operand } from './condition-syntax.ts'
import { readingsOf } from './formatted-number.ts'
import type { CurrentType } from './field-type.ts'
import { parseNanos } from './time-type.ts'

/** The kind of an operand. A `date` may include a time, whereas `time` is a time of day alone. */
export type OperandKind = 'boolean' | 'number' | 'text' | 'date' | 'time' | 'pattern'

/**
 * The kinds that a field can have, each with its index in {@link KindCheck.seen}. The first four
 * come from a schema. The last three are dates and times in strings that are compared letter by
 * letter, because the operand has another layout.
 */
const FIELD_KIND_INDEXES = {
  date: 2,
  time: 3,
  timestamp: 4,
  decimal: 5,
  boolean: 6,
  number: 7,
  text: 8,
  base64: 9,
  nested: 10,
  dateText: 11,
  timestampText: 12,
  timeText: 13,
} as const
export type FieldKind = keyof typeof FIELD_KIND_INDEXES

/**
 * The index in {@link KindCheck.seen} for a field that had the kind of the operand, which ends the
 * check.
 */
const FITS = 0
/**
 * The index for a field that fitted, although a later record can still call for a note: 1234 may be
 * base64, and a time may lose its schema.
 */
const FITS_SO_FAR = 1
const NOTHING_NEW = -1
export const KIND_CHECK_BYTES = Math.max(...Object.values(FIELD_KIND_INDEXES)) + 1

const BASE64 = /^[A-Za-z\d+/]+={0,2}$/
const EQUALS_SIGN = 0x3d
const VERSION = /^\d+\.\d+[.-]/
const YEAR_FIRST = /^(?:[+-]\d{4,}-|\d{4}(?!\d)|\d{8}T|-?infinity$)/i
const INFINITY = /infinity$/i
const HOUR_FIRST = /^\d\d?:/
/** Matches the texts that files write for a null, which say nothing about the kind of a field. */
const NO_VALUE = /^\s*(?:#?n\/?a|null|none|nan|\\N|-)?\s*$/i
const MAX_EXAMPLE_LENGTH = 200

/** A report that a field was compared with operands of another kind than it has. */
export interface KindMismatch {
  readonly comparison: FieldComparison
  /** The kind of the operands. */
  readonly kind: OperandKind
  /** The operands of the comparison that have the kind `kind`. */
  readonly operands: readonly Operand[]
  /** The kinds that the field had instead. */
  readonly fieldKinds: readonly FieldKind[]
  /** The beginning of one value of the field for each kind in `fieldKinds`. */
  readonly examples: Readonly<Partial<Record<FieldKind, string>>>
  /** Whether other records did have the kind of the operands. */
  readonly isPartial: boolean
}

/** Returns the kind of an operand; undefined for null, which any field can be. */
export function kindOfOperand(operand: Operand): OperandKind | undefined {
  if (isNumberOperand(operand)) return 'number'
  if (!isOnlyText(operand)) return operand.text.toLowerCase() === 'null' ? undefined : 'boolean'
  if (!isTime(operand)) return 'text'
  return parseNanos(operand.text, 'time') === undefined ? 'date' : 'time'
}

/** Whether a comparison uses `<`, `<=`, `>` or `>=`. */
export function isOrder({ kind }: FieldComparison): boolean {
  return /[<>]/.test(kind)
}

export function isOtherLayout(fieldKind: FieldKind): boolean {
  return fieldKind === 'dateText' || fieldKind === 'timestampText' || fieldKind === 'timeText'
}

export function isBase64(text: string): boolean {
  return text.length % 4 === 0 && BASE64.test(text)
}

/**
 * A comparison, with the field of the current value that it tests, and that field's type in the
 * schema.
 */
interface ComparedField {
  readonly comparison: FieldComparison
  readonly field: JsonField
  readonly type: CurrentType
}

/** Returns one check for each kind of operand in a comparison. */
export function kindChecksOf(compared: ComparedField): KindCheck[] {
  if (compared.comparison.kind === '~') return [new KindCheck(compared, 'pattern', [])]
  return [...Map.groupBy(operandsOf(compared.comparison), kindOfOperand)].flatMap(
    ([kind, operands]) => (kind === undefined ? [] : new KindCheck(compared, kind, operands)),
  )
}

/**
 * Watches whether a field ever has the kind of the operands that it is compared with. Null and
 * "n/a" count as no kind, and each kind in a list of `IN` has a check of its own. These fields fit
 * an operand:
 *
 * - A number: numbers, and strings with a number, however formatted, or a version. For `<` and `>`,
 *   also dates that begin with as many digits, as in `day > 2025`.
 * - A boolean: booleans, and strings with the same words in any letter case. Booleans have no
 *   order, so nothing fits `<` and `>`.
 * - A text: all strings. {@link layoutTest} still finds dates that are written unlike the text.
 * - A date or a time: fields that have that type in a schema, and strings. For `<` and `>`, a
 *   string must begin with the year, or with the hour for a time of day.
 * - A regular expression: everything but lists and objects.
 */
export class KindCheck {
  /**
   * One byte for each of `FITS`, `FITS_SO_FAR` and the kinds of fields, which is 1 once that was
   * seen. `ConditionFindings` replaces the array by a part of its own.
   */
  seen: Uint8Array = new Uint8Array(KIND_CHECK_BYTES)
  readonly #subject: Pick<KindMismatch, 'comparison' | 'kind' | 'operands'>
  readonly #kind: OperandKind
  readonly #field: JsonField
  readonly #type: CurrentType
  readonly #isOrder: boolean
  readonly #fitsString: () => boolean
  readonly #findOtherLayout: () => number | undefined
  readonly #examples: Partial<Record<FieldKind, string>> = {}

  constructor(compared: ComparedField, kind: OperandKind, operands: readonly Operand[]) {
    const { comparison } = compared
    this.#subject = { comparison, kind, operands }
    this.#kind = kind
    this.#field = compared.field
    this.#type = compared.type
    this.#isOrder = isOrder(comparison)
    this.#fitsString = stringTest(compared, kind, operands)
    this.#findOtherLayout = layoutTest(compared, kind, operands)
  }

  get comparison(): FieldComparison {
    return this.#subject.comparison
  }

  get isDone(): boolean {
    return this.seen[FITS] === 1
  }

  get hasFitted(): boolean {
    return this.isDone || this.seen[FITS_SO_FAR] === 1
  }

  /** Whether {@link add} would change {@link seen}. */
  isNew(): boolean {
    const index = this.#seenIndex()
    return index !== NOTHING_NEW && this.seen[index] === 0
  }

  /** Takes in the value that was just read. */
  add(): void {
    if (!this.isNew()) return
    const index = this.#seenIndex()
    this.seen[index] = 1
    const fieldKind = allFieldKinds().find((it) => FIELD_KIND_INDEXES[it] === index)
    if (fieldKind !== undefined)
      this.#examples[fieldKind] = this.#field.text().slice(0, MAX_EXAMPLE_LENGTH)
  }

  findMismatch(): KindMismatch | undefined {
    // After the field has fitted, only one kind is still reported: base64 for a number, and a plain
    // number for any other operand.
    const kindReportedAfterFit = this.#kind === 'number' ? 'base64' : 'number'
    const fieldKinds = allFieldKinds().filter(
      (it) =>
        this.seen[FIELD_KIND_INDEXES[it]] === 1 && (!this.hasFitted || it === kindReportedAfterFit),
    )
    if (this.isDone || fieldKinds.length === 0) return undefined
    const isPartial = this.hasFitted && kindReportedAfterFit === 'number'
    return { ...this.#subject, fieldKinds, examples: this.#examples, isPartial }
  }

  /**
   * Returns the index in {@link seen} for the value that was just read, or `NOTHING_NEW` if the
   * value shows nothing.
   */
  #seenIndex(): number {
    const kind = this.#kind
    const fieldKind = this.#field.kind
    if (fieldKind === 'string') {
      const index = this.#seenIndexOfString()
      const isFirstText = index === FIELD_KIND_INDEXES.text && this.seen[index] === 0
      return isFirstText && NO_VALUE.test(this.#field.text()) ? NOTHING_NEW : index
    }
    if (fieldKind === 'missing' || fieldKind === 'null') return NOTHING_NEW
    if (fieldKind === 'true' || fieldKind === 'false')
      return kind === 'pattern' || (kind === 'boolean' && !this.#isOrder)
        ? FITS
        : FIELD_KIND_INDEXES.boolean
    if (fieldKind === 'number' && (kind === 'number' || kind === 'pattern')) return FITS
    const type = this.#type()
    const time = type?.time?.kind
    if (time !== undefined)
      return kind === (time === 'time' ? 'time' : 'date') ? FITS_SO_FAR : FIELD_KIND_INDEXES[time]
    if (fieldKind === 'number') return FIELD_KIND_INDEXES.number
    return type?.needsDebezium ? FIELD_KIND_INDEXES.decimal : FIELD_KIND_INDEXES.nested
  }

  #seenIndexOfString(): number {
    const { seen } = this
    const kind = this.#kind
    if (kind === 'date' || kind === 'time') {
      if (seen[FITS_SO_FAR] === 1) return FITS_SO_FAR
      if (!this.#fitsString()) return FIELD_KIND_INDEXES.text
      // With a schema, the string is compared as a time.
      return this.#type()?.time === undefined
        ? (this.#findOtherLayout() ?? FITS_SO_FAR)
        : FITS_SO_FAR
    }
    if (kind === 'text' && this.#isOrder) return this.#findOtherLayout() ?? FITS
    if (kind !== 'number') return this.#fitsString() ? FITS : FIELD_KIND_INDEXES.text
    const field = this.#field
    // The byte before the closing quote is an equals sign, so the string is no number, and may be
    // padded base64.
    if (field.byteAt(-2) === EQUALS_SIGN)
      return seen[FIELD_KIND_INDEXES.base64] === 1 || isBase64(field.text())
        ? FIELD_KIND_INDEXES.base64
        : FIELD_KIND_INDEXES.text
    // Ids of eight digits all look like base64, and a closer look at each would slow their search.
    if (seen[FITS_SO_FAR] === 1 && seen[FIELD_KIND_INDEXES.base64] === 0) return NOTHING_NEW
    if (!this.#fitsString()) return FIELD_KIND_INDEXES.text
    return isBase64(field.text()) ? FITS_SO_FAR : FITS
  }
}

function allFieldKinds(): FieldKind[] {
  return Object.keys(FIELD_KIND_INDEXES) as FieldKind[]
}

/** Returns a test of whether the string in the field stands for a value of this kind. */
function stringTest(
  { comparison, field }: ComparedField,
  kind: OperandKind,
  operands: readonly Operand[],
): () => boolean {
  const texts = operands.map(({ text }) => text)
  const [first = ''] = texts
  const isOrdered = isOrder(comparison)
  if (kind === 'boolean') return () => BOOLEAN_TEXT.test(field.text())
  if (kind === 'number' && (isOrdered || !texts.some((it) => NUMERIC_ID.test(it)))) {
    return () => {
      const text = field.text()
      return (
        parseComparableDecimal(text) !== undefined ||
        INFINITE.test(text) ||
        VERSION.test(text) ||
        readingsOf(text).length > 0 ||
        (isOrdered && beginsLike(text, first))
      )
    }
  }
  // Any text can be tested for equality with a time, but "01/02/2026" has no order among dates.
  if (isOrdered && kind === 'date') return () => YEAR_FIRST.test(field.text())
  if (isOrdered && kind === 'time') return () => HOUR_FIRST.test(field.text())
  return () => true
}

/**
 * Returns a function that detects a date or a time which is compared as a text with operands of
 * another layout. It gives the index from {@link FIELD_KIND_INDEXES}, or undefined if the layouts
 * agree. A date sorts correctly with "2026-01", which is written like its beginning, but not with
 * "2026-1" or "31.12.2025".
 */
function layoutTest(
  { comparison, field }: ComparedField,
  kind: OperandKind,
  operands: readonly Operand[],
): () => number | undefined {
  const wanted = [...new Set(operands.map(({ text }) => layoutOf(text)))]
  const times = operands.flatMap(({ text }) => JsonTimestamp.find(text) ?? [])
  const time = new JsonTimestamp(kind === 'time')
  // For `<` and `>`, `stringTest` has already found that the string begins with the year or the
  // hour.
  const ofKind = kind === 'date' ? FIELD_KIND_INDEXES.dateText : FIELD_KIND_INDEXES.timeText
  const otherwise = kind !== 'text' && isOrder(comparison) ? ofKind : undefined
  return () => {
    if (times.length > 0 && field.readTimestamp(time)) return undefined
    const text = field.text()
    const layout = layoutOf(text)
    const fits = (it: string): boolean => layout.startsWith(it) || it.startsWith(layout)
    // Infinity sorts correctly with every date.
    if (wanted.some(fits) || [layout, ...wanted].some((it) => INFINITY.test(it))) return undefined
    if (parseNanos(text, 'time') !== undefined) return FIELD_KIND_INDEXES.timeText
    if (parseNanos(text, 'timestamp') === undefined) return otherwise
    return /[:T]/i.test(text) ? FIELD_KIND_INDEXES.timestampText : FIELD_KIND_INDEXES.dateText
  }
}

/**
 * Returns the layout of a text, with each digit replaced. A single digit becomes 1 and the digits
 * of longer numbers 0, so that one is not taken for the beginning of the other. A second's fraction
 * is dropped, because its length does not change the order.
 */
function layoutOf(text: string): string {
  return text
    .toLowerCase()
    .replace(/(?<=:\d\d[.,])\d+/, '')
    .replaceAll(/\d+/g, ({ length }) => (length === 1 ? '1' : '0'.repeat(length)))
}

/**
 * Whether a date begins with as many digits as a number has. As a text, a date sorts correctly with
 * a number such as its year, but not with the milliseconds since 1970.
 */
function beginsLike(text: string, number: string): boolean {
  return (
    DATE_OR_VERSION.test(text) &&
    text.search(/\D/) === number.length &&
    (YEAR_FIRST.test(text) || !isBase64(text))
  )
}

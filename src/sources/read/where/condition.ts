import { JsonField } from '../../../base/text/json-fields.ts'
import type { ByteWindow } from '../../../base/text/json-loop.ts'
import { BACKSLASH, CLOSE_OBJECT, OPEN_OBJECT } from '../../../base/text/json-scan.ts'
import { comparisonTest, isOnlyText, isTime } from './comparison.ts'
import { ConditionFindings, type RecordPlace } from './condition-findings.ts'
import { type KindCheck, kindChecksOf } from './condition-kinds.ts'
import type { Condition, Expression } from './condition-syntax.ts'
import { type CurrentType, type FieldType, typeAt } from '../field-type.ts'

/** From this size on, a search for a text costs less than reading the JSON. */
const TEXT_SEARCH_FROM_BYTES = 256
/** From this size on, it pays to copy a single value into WebAssembly's memory. */
const LOOP_FROM_BYTES = 256
const ANY_TEXT = (): boolean => true

/** The conditions of `--where`, compiled to run on the bytes of JSON values. `condition-syntax.ts` has the grammar. */
export class ConditionTest {
  readonly findings: ConditionFindings
  readonly #root = new JsonField()
  /** The fields that some record should have, with their paths as they were written. */
  readonly #fields = new Map<JsonField, string>()
  readonly #checks: KindCheck[] = []
  readonly #holds: () => boolean
  readonly #hasTexts: (value: Buffer) => boolean
  #hasMatch = false
  /** What its schema says about the value that was just read. */
  #type: FieldType | undefined
  readonly #currentType: CurrentType = () => this.#type

  /** @param known the {@link ConditionFindings.known} of the same conditions in another thread */
  constructor(conditions: readonly Condition[], known?: Uint8Array) {
    this.#holds = allOf(conditions.map((it) => this.#compile(it.expression, it.ignoreCase)))
    const parts = conditions.filter((it) => !it.ignoreCase).map((it) => it.expression)
    this.#hasTexts = textSearch({ kind: 'and', parts })
    this.findings = new ConditionFindings(this.#fields, this.#checks, known)
  }

  /** False if {@link holds} would be false for the value in this range, and would find nothing new in it. */
  matters(window: ByteWindow, start: number, end: number, type?: FieldType): boolean {
    this.#type = type
    this.#hasMatch = false
    if (this.#lacksTexts(window.bytes, start, end)) return false
    if (!this.#root.readIn(window, start, end))
      return this.findings.isNewUnparsed(start < end ? window.bytes[start] : undefined)
    return (this.#hasMatch = this.#holds()) || this.findings.isNew()
  }

  /** Whether the last value of {@link matters} is selected and would add no finding, so that {@link holds} need not read it again. */
  get isPlainMatch(): boolean {
    return this.#hasMatch && !this.findings.isNew()
  }

  /** Whether a value meets all conditions. The value counts for the findings. */
  holds(value: Buffer, place: RecordPlace, type?: FieldType): boolean {
    this.#type = type
    if (this.#lacksTexts(value, 0, value.length)) return false
    if (!this.#read(value)) {
      this.findings.addUnparsed(place, value[0])
      return false
    }
    this.findings.add(value)
    return this.#holds()
  }

  #read(bytes: Buffer): boolean {
    const end = bytes.length
    if (end < LOOP_FROM_BYTES) return this.#root.read(bytes, 0, end)
    return this.#root.readIn({ bytes, end, generation: 0 }, 0, end)
  }

  /** An object that lacks a wanted text cannot match, whether it is valid or not. */
  #lacksTexts(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < TEXT_SEARCH_FROM_BYTES || this.#hasTexts === ANY_TEXT) return false
    if (!this.findings.hasAllKinds()) return false
    if (bytes[start] !== OPEN_OBJECT || bytes[end - 1] !== CLOSE_OBJECT) return false
    const value = bytes.subarray(start, end)
    // JSON can write any character of a text as an escape, which a search for the text would miss.
    return !this.#hasTexts(value) && !value.includes(BACKSLASH)
  }

  #compile(expression: Expression, ignoreCase: boolean): () => boolean {
    if ('path' in expression) {
      const field = this.#root.fieldAt(expression.path.names)
      if (!expression.path.isOptional) this.#fields.set(field, expression.path.text)
      const type = typeAt(this.#currentType, expression.path.names)
      this.#checks.push(...kindChecksOf({ comparison: expression, field, type, ignoreCase }))
      return comparisonTest(expression, field, ignoreCase, type)
    }
    if (expression.kind === 'not') {
      const test = this.#compile(expression.part, ignoreCase)
      return () => !test()
    }
    const tests = expression.parts.map((part) => this.#compile(part, ignoreCase))
    return expression.kind === 'and' ? allOf(tests) : () => tests.some((test) => test())
  }
}

function allOf(tests: readonly (() => boolean)[]): () => boolean {
  const [only] = tests
  return only !== undefined && tests.length === 1 ? only : () => tests.every((test) => test())
}

/** A field can equal a text only if the JSON contains that text. A number or a time has many spellings, and so has no such test. */
function textSearch(expression: Expression): (value: Buffer) => boolean {
  if ('parts' in expression) {
    const tests = expression.parts.map(textSearch)
    if (tests.every((test) => test === ANY_TEXT)) return ANY_TEXT
    return expression.kind === 'and'
      ? (value) => tests.every((test) => test(value))
      : (value) => tests.some((test) => test(value))
  }
  if (expression.kind !== '=' || !isOnlyText(expression.operand) || isTime(expression.operand))
    return ANY_TEXT
  const wanted = Buffer.from(expression.operand.text)
  // Bytes that are not UTF-8 are read as the replacement character.
  return wanted.includes('\ufffd') ? ANY_TEXT : (value) => value.includes(wanted)
}

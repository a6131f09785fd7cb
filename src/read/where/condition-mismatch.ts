/**
 * Words the messages for a comparison of `--where` whose operand is of another kind than its field
 * (read/where/condition-kinds.ts): the cause, and the remedy.
 */
import { parseComparableDecimal } from '../../base/text/decimal-order.ts'
import {
  type FieldKind,
  isBase64,
  isOrder,
  isOtherLayout,
  kindOfOperand,
  type KindMismatch,
  type OperandKind,
} from './condition-kinds.ts'
import { nestedRemedy } from './condition-terms.ts'
import type { Operand } from './condition-syntax.ts'

const KIND_NAMES: Readonly<Record<FieldKind | OperandKind, string>> = {
  boolean: 'true or false',
  number: 'a number',
  text: 'a text',
  base64: 'a text',
  pattern: 'a regular expression',
  nested: 'a list or an object',
  date: 'a date',
  time: 'a time of day',
  timestamp: 'a timestamp',
  decimal: 'a decimal of Debezium',
  dateText: 'a date',
  timestampText: 'a timestamp',
  timeText: 'a time of day',
}
const TIME_EXAMPLES: Readonly<Partial<Record<FieldKind, string>>> = {
  date: '2026-01-31',
  time: '13:05:00',
  timestamp: '2026-01-31 13:05:00',
}
/**
 * Matches a plain word, which is not taken for base64 although "paid" is valid as that. A capital A
 * is excluded: it encodes a byte near zero, with which many decimals begin.
 */
const WORD = /^[B-Za-z][a-z]+$/
/** Matches Debezium's decimal with a variable scale. */
const VARIABLE_DECIMAL = /^\{\s*"scale"\s*:\s*-?\d+\s*,\s*"value"\s*:\s*"/
const MAX_EXCERPT_LENGTH = 40
/** Each boolean with the number that may stand for it. */
const BOOLEAN_NUMBERS = [
  ['true', '1'],
  ['false', '0'],
]

/** Returns the sentence that says what the field is compared with, and what it contains instead. */
export function mismatchCause(mismatch: KindMismatch): string {
  const { comparison, kind, fieldKinds, isPartial } = mismatch
  const path = comparison.path.text
  if (kind === 'boolean' && fieldKinds.includes('boolean'))
    return `${path} is true or false, and those have no order`
  const names = new Set(fieldKinds.map((it) => KIND_NAMES[it] + exampleText(it, mismatch)))
  const where = isPartial ? 'some' : 'the'
  // The field and the operand may both be dates, so the message has to mention the layout.
  const isLayout = kind !== 'text' && fieldKinds.some(isOtherLayout)
  const value = isLayout
    ? `${KIND_NAMES[kind]} of another layout, letter by letter`
    : KIND_NAMES[kind]
  return `${path} is compared with ${value}, but in ${where} searched records ${path} is ${[...names].join(' or ')}`
}

function exampleText(fieldKind: FieldKind, { examples }: KindMismatch): string {
  const isText = fieldKind === 'text' || fieldKind === 'base64'
  const example = isText ? (examples.base64 ?? examples.text) : examples[fieldKind]
  if (example === undefined || !(isText || fieldKind === 'number')) return ''
  const excerpt =
    example.length > MAX_EXCERPT_LENGTH ? `${example.slice(0, MAX_EXCERPT_LENGTH)}…` : example
  return ` such as ${isText ? JSON.stringify(excerpt) : excerpt}`
}

/** Returns the advice on what to write instead; undefined if that is not known. */
export function mismatchRemedy(mismatch: KindMismatch): string | undefined {
  const { comparison, kind, fieldKinds, operands } = mismatch
  if (kind === 'boolean' && fieldKinds.includes('boolean')) return 'compare it with = or !='
  if (fieldKinds.includes('decimal'))
    return '--value-decoder debezium reads its scale and bytes as a number'
  if (kind === 'number' && mayBeDecimal(mismatch))
    return "if that is a decimal of Kafka Connect, it needs its schema and --value-decoder debezium, or the connector's decimal.handling.mode=string"
  if (fieldKinds.includes('nested')) return nestedRemedy(comparison.path.text)
  const [time] = fieldKinds.flatMap(
    (it) => (isOtherLayout(it) ? mismatch.examples[it] : TIME_EXAMPLES[it]) ?? [],
  )
  if (time !== undefined) return `write one such as '${time}'`
  if (fieldKinds.includes('number') && (kind === 'date' || kind === 'time'))
    return 'no schema gives its unit, so compare it with a number'
  const [meant] = operands.flatMap((it) => findCounterpart(it, mismatch) ?? [])
  return meant && `compare it with ${meant}${kind === 'text' ? ', without quotes' : ''}`
}

/** Whether the field looks like a decimal of Kafka Connect, which is base64 without its schema. */
function mayBeDecimal({ fieldKinds, examples: { text = '', nested = '' } }: KindMismatch): boolean {
  return (
    fieldKinds.includes('base64') ||
    (isBase64(text) && !WORD.test(text)) ||
    VARIABLE_DECIMAL.test(nested)
  )
}

/**
 * Returns the operand written in a kind that the field has, such as 1 for true, or 5 for '5';
 * undefined if there is no such form.
 */
export function findCounterpart(
  { text }: Operand,
  { comparison, kind, fieldKinds, examples }: KindMismatch,
): string | undefined {
  const kindOf = (it: string): OperandKind | undefined =>
    kindOfOperand({ text: it, isQuoted: false })
  // A string also counts as the kind that it spells, such as a number for "5".
  const kinds = [...fieldKinds, kindOf(examples.text ?? '')].filter(
    (it) => it === 'number' || it === 'boolean',
  )
  const pair = isOrder(comparison)
    ? undefined
    : BOOLEAN_NUMBERS.find((it) => it.includes(text.toLowerCase()))
  return (pair ?? (parseComparableDecimal(text) ? [text.trim()] : [])).find(
    (it) => kindOf(it) !== kind && kinds.some((each) => each === kindOf(it)),
  )
}

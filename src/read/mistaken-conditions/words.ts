/**
 * Finds the unquoted values in `--where` that were probably not meant as texts. The grammar takes
 * such a value for a text, although the user may have meant a second field, a number, a list or a
 * pattern. Each function returns a `Suspect` or undefined, and
 * read/mistaken-conditions/check.ts decides whether to refuse the condition.
 */
import { JsonField } from '../../base/text/json-fields.ts'
import { patternInSlashes } from '../filter/pattern.ts'
import { isOnlyText, operandsOf } from '../where/comparison.ts'
import { isOrder } from '../where/condition-kinds.ts'
import { type FieldComparison, parseCondition } from '../where/condition-syntax.ts'
import { equalityOf, presence } from '../where/condition-terms.ts'
import { readingsOf } from '../where/formatted-number.ts'
import { conditionFilterOf, type ProofSearches } from './proof-searches.ts'
import type { Suspect } from './suspect.ts'

/**
 * The maximum number of a comparison's values that are checked. Each takes a search, and a list may
 * have thousands.
 */
const MAX_WORDS = 8
/** Matches a text that looks like a list, such as `paid|sent` or `[a, b]`. */
const LIST = /^[([{]|;$|\s(?:and|or|&&?|\|\|?)\s|[\p{L}\d][|,][\p{L}\d]/iu
const LIST_SEPARATOR = /\s+(?:and|or)\s+|\s*[,|&]+\s*/i
/** Matches a text with a wildcard of a shell or of SQL at one end, such as `pa*` or `%id`. */
const WILDCARD = /^[*%]\p{L}{2}|\p{L}{2}[*%]$/u

/**
 * Finds an unquoted text that its field has in no record, whereas another meaning of it does match
 * a selected record.
 */
export async function findOtherMeaning(
  comparison: FieldComparison,
  ignoreCase: boolean,
  { all, selected }: ProofSearches,
): Promise<Suspect | undefined> {
  const { kind, path } = comparison
  const written =
    'operand' in comparison ? comparison.operand.written : kind === '~' && comparison.written
  if (!written || isOrder(comparison) || /^["']/.test(written.text)) return undefined
  const meanings = kind === '~' ? patternsOf(written.text) : meaningsOf(written.text)
  if (meanings.length === 0) return undefined
  // If the field has slashes in some record, as a URL does, the slashes of `/admin/` may well be
  // meant literally.
  const proof: FieldComparison =
    kind === '~' ? { kind, path, pattern: /\// } : equalityOf(comparison)
  if (await all(conditionFilterOf([proof], ignoreCase))) return undefined
  for (const meaning of meanings) {
    const meant = `${path.text} ${meaning}`
    const { expression } = parseCondition(meant, { ignoreCase })
    if (!(await selected(conditionFilterOf([expression], ignoreCase)))) continue
    return {
      comparison,
      cause:
        kind === '~'
          ? `the slashes of ${written.text} are searched for too, and ${path.text} has none in any record`
          : `--where takes "${written.text}" for one text, which ${path.text} has in no record`,
      remedy: [
        { start: path.start, end: written.end, meant: kind === '!=' ? `NOT ${meant}` : meant },
      ],
      isRespelled: true,
    }
  }
  return undefined
}

function patternsOf(text: string): string[] {
  const pattern = patternInSlashes(text)
  return pattern === undefined ? [] : [`~ ${JSON.stringify(pattern)}`]
}

/**
 * Returns the other comparisons that `= text` may stand for, without the path: with a number, a
 * list or a pattern.
 */
function meaningsOf(text: string): string[] {
  const meanings = readingsOf(text).map((number) => `= ${number}`)
  const items = text
    .replaceAll(/^[([{]|[)\]}]?;?$/g, '')
    .split(LIST_SEPARATOR)
    .map((item) => item.trim())
    .map((item) =>
      /^[\p{L}\d._-]+$/u.test(item) ? item : JSON.stringify(item.replace(/^(["'])(.*)\1$/, '$2')),
    )
  if (LIST.test(text)) meanings.push(`IN (${items.join(', ')})`)
  if (WILDCARD.test(text)) {
    const pattern = `^${text.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&').replaceAll(/[*%]+/g, '.*')}$`
    meanings.push(`~ ${JSON.stringify(pattern.replaceAll(/^\^\.\*|\.\*\$$/g, ''))}`)
  }
  return meanings
}

/**
 * Finds an unquoted word that its field has in no record, and that names another field of the same
 * kind, as in `shipped < ordered`.
 */
export async function findSecondField(
  comparison: FieldComparison,
  ignoreCase: boolean,
  { all, early }: ProofSearches,
): Promise<Suspect | undefined> {
  for (const operand of operandsOf(comparison).slice(0, MAX_WORDS)) {
    const { text, asPath } = operand
    if (asPath === undefined || !isOnlyText(operand)) continue
    // The second path may begin at the top of the value, or in the object that has the first field.
    const paths = [asPath, [...comparison.path.names.slice(0, -1), ...asPath]]
    const root = new JsonField()
    const field = root.fieldAt(comparison.path.names)
    const others = paths.map((names) => root.fieldAt(names)).filter((it) => it !== field)
    // If the two fields are never equal, then `status != paid` selects the same records with either meaning.
    const isComparable = (other: JsonField): boolean =>
      other.kind === field.kind && (isOrder(comparison) || other.text() === field.text())
    const found = await early(conditionFilterOf([presence(paths)]), {
      accepts: ({ record: { value } }) =>
        value !== null &&
        root.read(value, 0, value.length) &&
        (field.kind === 'string' || field.kind === 'number') &&
        others.some(isComparable),
    })
    if (found === undefined || (await all(conditionFilterOf([equalityOf(comparison)], ignoreCase))))
      continue
    return {
      comparison,
      cause: `--where takes ${text} for a text and not for a field, because it cannot compare two fields`,
      remedy: 'export the records, and compare the fields with a tool such as jq or DuckDB',
    }
  }
  return undefined
}

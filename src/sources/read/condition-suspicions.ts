import { JsonField } from '../../base/text/json-fields.ts'
import { comparisonTest, isNumber } from './comparison.ts'
import {
  bareWordsOf,
  bareWordText,
  equalityOf,
  isAboutNull,
  isEquality,
  nestedRemedy,
  nestedText,
  type Term,
} from './condition-slips.ts'
import { slashesText } from './pattern.ts'

/** A sign that a term was meant differently. It gets a note if a value raises it and none clears it. */
export interface Suspicion {
  readonly text: string
  /** This and {@link isCleared} test the value that was just read. */
  readonly isRaised: () => boolean
  readonly isCleared: () => boolean
}

/** A sign that is looked for only after a search that selected nothing, in one of its values. */
export interface LateSuspicion {
  readonly text: string
  readonly isRaisedBy: (example: Buffer) => boolean
}

/** @param root the value that the search reads */
export function suspicionsOf(
  term: Term,
  root: JsonField,
  ignoreCase: boolean,
): (Suspicion | LateSuspicion)[] {
  const { comparison } = term
  if (isAboutNull(comparison)) return []
  const field = root.fieldAt(comparison.path.names)
  const hasValue = (): (() => boolean) => comparisonTest(equalityOf(comparison), field, ignoreCase)
  const path = comparison.path.text
  const all: (Suspicion | LateSuspicion)[] = [
    {
      text: `${nestedText(path)}; ${nestedRemedy(path)}`,
      isRaised: () => field.kind === 'nested',
      isCleared: () => field.kind !== 'nested' && field.kind !== 'missing' && field.kind !== 'null',
    },
  ]
  if (comparison.kind === '~' && comparison.inSlashes !== undefined) {
    all.push({
      text: slashesText(comparison.inSlashes),
      isRaised: () => true,
      isCleared: hasValue(),
    })
  }
  if ('operand' in comparison && /[<>]/.test(comparison.kind) && isNumber(comparison.operand)) {
    const isLess = comparisonTest({ ...comparison, kind: '<' }, field, ignoreCase)
    const isNotLess = comparisonTest({ ...comparison, kind: '>=' }, field, ignoreCase)
    all.push({
      text: `${path} is compared with a number, but it is a number in no searched record`,
      isRaised: () => field.kind === 'string',
      isCleared: () => isLess() || isNotLess(),
    })
  }
  for (const word of bareWordsOf(comparison)) {
    const text = `${bareWordText(word)}; put it in quotes if the text is meant`
    // The search for one id is the most common, and looking for a second field would slow it.
    if (isEquality(term) && word.paths.some(({ length }) => length > 0)) {
      const other = new JsonField()
      const hasField = presenceTest(other, word.paths)
      all.push({ text, isRaisedBy: (json) => other.read(json, 0, json.length) && hasField() })
    } else all.push({ text, isRaised: presenceTest(root, word.paths), isCleared: hasValue() })
  }
  return all
}

function presenceTest(root: JsonField, paths: readonly (readonly string[])[]): () => boolean {
  const fields = paths.map((names) => root.fieldAt(names))
  return () => fields.some(({ kind }) => kind !== 'missing')
}

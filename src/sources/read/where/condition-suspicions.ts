import { JsonField } from '../../../base/text/json-fields.ts'
import { comparisonTest } from './comparison.ts'
import { bareWordsOf, bareWordText, equalityOf, isEquality, type Term } from './condition-slips.ts'
import type { Comparison } from './condition-syntax.ts'
import { type CurrentType, typeAt } from '../field-type.ts'
import { slashesText } from '../pattern.ts'

/** A sign that a term was meant differently. It gets a note if a value raises it and none clears it. */
export interface Suspicion {
  readonly comparison: Comparison
  readonly text: string
  /** This and {@link isCleared} test the value that was just read. */
  readonly isRaised: () => boolean
  readonly isCleared: () => boolean
}

/** A sign that is looked for only after a search that selected nothing, in one of its values. */
export interface LateSuspicion {
  readonly comparison: Comparison
  readonly text: string
  readonly isRaisedBy: (example: Buffer) => boolean
}

/** @param root the value that the search reads */
export function suspicionsOf(
  term: Term,
  root: JsonField,
  rootType: CurrentType,
  ignoreCase: boolean,
): (Suspicion | LateSuspicion)[] {
  const { comparison } = term
  const field = root.fieldAt(comparison.path.names)
  const type = typeAt(rootType, comparison.path.names)
  const hasValue = (): (() => boolean) =>
    comparisonTest(equalityOf(comparison), field, ignoreCase, type)
  const all: (Suspicion | LateSuspicion)[] = []
  if (comparison.kind === '~' && comparison.inSlashes !== undefined) {
    all.push({
      comparison,
      text: slashesText(comparison.inSlashes),
      isRaised: () => true,
      isCleared: hasValue(),
    })
  }
  for (const word of bareWordsOf(comparison)) {
    const text = `${bareWordText(word)}; put it in quotes if the text is meant`
    // The search for one id is the most common, and looking for a second field would slow it.
    if (isEquality(term) && word.paths.some(({ length }) => length > 0)) {
      const other = new JsonField()
      const hasField = presenceTest(other, word.paths)
      all.push({
        comparison,
        text,
        isRaisedBy: (json) => other.read(json, 0, json.length) && hasField(),
      })
    } else
      all.push({
        comparison,
        text,
        isRaised: presenceTest(root, word.paths),
        isCleared: hasValue(),
      })
  }
  return all
}

function presenceTest(root: JsonField, paths: readonly (readonly string[])[]): () => boolean {
  const fields = paths.map((names) => root.fieldAt(names))
  return () => fields.some(({ kind }) => kind !== 'missing')
}

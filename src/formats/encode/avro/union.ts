/**
 * Chooses the branch of an Avro union for a JSON value, which usually does not name it. Where the
 * choice is doubtful, it records a guess, which becomes a note to the user
 * (formats/encode/given-value.ts).
 *
 * A value is wrapped if it is written as `{"branch": value}`, as in Avro's own ("native") JSON
 * encoding. A conversion is a value that `read` would print differently than it was given. Nodes
 * are numbered in the order of the text, so an object's first name is `node + 1`, its first value
 * is `node + 2`, and `json.after(node)` is the first node outside it.
 */
import { memoized } from '../../../base/collections/memoized.ts'
import { quotedList } from '../../input/record-groups.ts'
import { typesNamedInRecord, typesNamed } from '../given-value.ts'
import type { JsonNodeKind } from '../json-nodes.ts'
import { Mismatch } from '../mismatch.ts'
import type { AvroEncoder, AvroWriter, UnionChoice } from './writer.ts'

/**
 * Returns the order in which a branch is tried. Serializers use `double`, `float` and `bytes` for a
 * number or text only if no other branch can hold it.
 */
function rankOf({ type: { name, kinds } }: UnionChoice): number {
  return name === 'float' ? 2 : name === 'double' || kinds.includes('bytes') ? 1 : 0
}

function nameOf({ type }: UnionChoice): string {
  return type.name
}

/**
 * Returns the encoder of a union. A value takes the branch that the input record's `valueType` or
 * `keyType` names. Otherwise it takes the first branch from which `read` would print it as it was
 * given, or else the one that needs the fewest conversions. `{"branch": value}` names its branch,
 * unless another branch can hold that object as it is.
 */
export function unionEncoder(types: readonly AvroEncoder[]): AvroEncoder {
  const branches = types
    .map((type, index) => ({ type, index, isWrapped: false }))
    .sort((a, b) => rankOf(a) - rankOf(b))
  const wrapped = branches.map((branch) => ({ ...branch, isWrapped: true }))
  const branchesFor = memoized((kind: JsonNodeKind) =>
    branches.filter(({ type }) => type.jsonKinds.includes(kind)),
  )
  const names = quotedList(types.map(({ name }) => name))
  const candidatesOf = (node: number, { json, given }: AvroWriter): readonly UnionChoice[] => {
    const kind = json.kindOf(node)
    const end = json.after(node)
    const hasOneMember = kind === 'object' && end > node + 1 && json.after(node + 2) === end
    const named = hasOneMember ? typesNamed(json.textOf(node + 1), wrapped, nameOf) : undefined
    const { isNative } = given.notation
    if (named?.length) return isNative ? named : [...branchesFor(kind), ...named]
    // Avro's JSON encoding wraps every value but null. The JSON that was made from a text cell is
    // never wrapped.
    if (!isNative || kind === 'null' || given.author === 'cells') return branchesFor(kind)
    throw json.mismatch(
      node,
      `does not name one of the types ${names}`,
      `Avro's JSON encoding writes a union as {"TYPE": value}; leave out --native-json for values as "kafkats read" prints them`,
    )
  }
  const noBranchText = `fits none of the types ${names}`
  // The branch that the input record names is tried first. If it does not fit, all candidates are.
  const decide = (
    candidates: readonly UnionChoice[],
    node: number,
    to: AvroWriter,
  ): UnionChoice | Mismatch => {
    const name = to.given.typeAt(node)
    const named =
      name === undefined
        ? undefined
        : choose(typesNamedInRecord(name, candidates, nameOf), node, to, noBranchText)
    return named === undefined || named instanceof Mismatch
      ? choose(candidates, node, to, noBranchText)
      : named
  }
  const nonNullTypes = types.filter(({ name }) => name !== 'null')
  const union: AvroEncoder = {
    name: 'union',
    jsonKinds: types.flatMap(({ jsonKinds }) => jsonKinds),
    kinds: types.flatMap(({ kinds }) => kinds),
    fields: nonNullTypes.length === 1 ? nonNullTypes[0]?.fields : undefined,
    write(node, to) {
      const candidates = candidatesOf(node, to)
      const first = candidates[0]
      if (first === undefined) throw to.json.mismatch(node, noBranchText)
      if (candidates.length === 1) return writeBranch(first, node, to)
      // The choice for an object or list is cached, because an enclosing union writes it once for
      // each candidate that it tries, and then again.
      const choicesByUnion = (to.choices ??= new Map<
        AvroEncoder,
        Map<number, UnionChoice | Mismatch>
      >())
      const choices = choicesByUnion.get(union) ?? new Map<number, UnionChoice | Mismatch>()
      choicesByUnion.set(union, choices)
      const choice = choices.get(node) ?? decide(candidates, node, to)
      if (to.json.after(node) > node + 1) choices.set(node, choice)
      if (choice instanceof Mismatch) throw choice
      noteAlternative(choice, node, to)
      writeBranch(choice, node, to)
    },
  }
  return union
}

function writeBranch({ index, type, isWrapped }: UnionChoice, node: number, to: AvroWriter): void {
  if (isWrapped) to.conversions++
  to.given.writesAs(node, type.name)
  to.long(index)
  to.unwrappedNode = isWrapped ? node + 2 : undefined
  type.write(to.unwrappedNode ?? node, to)
}

/** Records a guess if the value also fits another branch. */
function noteAlternative(
  { type, isWrapped, alternative }: UnionChoice,
  node: number,
  to: AvroWriter,
): void {
  if (alternative === undefined) return
  const { name } = alternative.type
  if (alternative.isWrapped && !isWrapped)
    return to.given.guessNotation(
      node,
      `the type ${type.name}`,
      `the branch ${name} in Avro's JSON encoding`,
    )
  to.given.guess(
    type,
    node,
    () => `is written as ${type.name}, but fits ${name} too; {"${name}": …} chooses that type`,
  )
}

/** Whether the preference for `chosen` deserves a note, if `other` can hold the value too. */
function areAmbiguous(chosen: UnionChoice, other: UnionChoice): boolean {
  if (chosen.isWrapped || other.isWrapped) return other.isWrapped
  return (
    chosen.type.ambiguityGroup !== undefined &&
    chosen.type.ambiguityGroup === other.type.ambiguityGroup
  )
}

/**
 * Writes the value with each candidate, undoes the output, and returns the best candidate. If all
 * fail, it returns the error of the one that wrote the most bytes.
 */
function choose(
  candidates: readonly UnionChoice[],
  node: number,
  to: AvroWriter,
  noBranchText: string,
): UnionChoice | Mismatch {
  const { out, conversions, given, json, isChoosing } = to
  to.isChoosing = true
  const start = out.length
  const guesses = given.guesses.length
  const fitting: UnionChoice[] = []
  let best: { readonly choice: UnionChoice; readonly conversions: number } | undefined
  let nearestMiss: { readonly error: Mismatch; readonly length: number } | undefined
  for (const choice of candidates) {
    // No later branch can beat one that needs no conversion, so it is tried only if it could lead
    // to a note.
    if (best?.conversions === conversions) {
      const mayNeedNote = given.wantsGuess(best.choice.type) && areAmbiguous(best.choice, choice)
      const fields = choice.isWrapped ? undefined : choice.type.fields
      if (!mayNeedNote || (fields !== undefined && !json.hasOnly(node, fields))) continue
    }
    try {
      writeBranch(choice, node, to)
      fitting.push(choice)
      if (to.conversions < (best?.conversions ?? Infinity))
        best = { choice, conversions: to.conversions }
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error
      // An unknown field suggests that another record is meant, so this error ranks last.
      const isUnknown = choice.type.fields?.has(String(error.path[0])) === false
      const length = isUnknown ? 0 : out.length
      // The error of a branch that the value names always wins. Otherwise only an error inside the
      // value says more than `noBranchText`.
      if (choice.isWrapped || (error.path.length > 0 && length > (nearestMiss?.length ?? -1)))
        nearestMiss = { error, length }
    }
    out.length = start
    given.guesses.length = guesses
    to.conversions = conversions
  }
  to.isChoosing = isChoosing
  if (best === undefined) return nearestMiss?.error ?? json.mismatch(node, noBranchText)
  const { choice } = best
  const alternative = fitting.find((other) => other !== choice && areAmbiguous(choice, other))
  return alternative === undefined ? choice : { ...choice, alternative }
}

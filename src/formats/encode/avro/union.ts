import { memoized } from '../../../base/collections/memoized.ts'
import { listed } from '../../input/record.ts'
import type { JsonKind } from '../json-nodes.ts'
import { Mismatch } from '../mismatch.ts'
import type { AvroEncoder, AvroWriter, UnionChoice } from './writer.ts'

/** Serializers take these for a number or a text only if no other branch holds it. */
function rankOf({ type: { name, kinds } }: UnionChoice): number {
  return name === 'float' ? 2 : name === 'double' || kinds.includes('bytes') ? 1 : 0
}

/**
 * A value takes the first branch from which `read` prints it as it was given, and otherwise the one that converts the least.
 * `{"branch": value}` names its branch, unless another one holds that object as it is.
 */
export function unionType(types: readonly AvroEncoder[]): AvroEncoder {
  const branches = types
    .map((type, index) => ({ type, index, isWrapped: false }))
    .sort((a, b) => rankOf(a) - rankOf(b))
  const branchesFor = memoized((kind: JsonKind) =>
    branches.filter(({ type }) => type.takes.includes(kind)),
  )
  const candidatesOf = (node: number, { json }: AvroWriter): readonly UnionChoice[] => {
    const kind = json.kindOf(node)
    const end = json.after(node)
    const hasOneMember = kind === 'object' && end > node + 1 && json.after(node + 2) === end
    if (!hasOneMember) return branchesFor(kind)
    const name = json.textOf(node + 1)
    const named = branches.filter(({ type }) => `.${type.name}`.endsWith(`.${name}`))
    return [...branchesFor(kind), ...named.map((branch) => ({ ...branch, isWrapped: true }))]
  }
  const noBranch = `fits none of the types ${listed(types.map(({ name }) => name))}`
  const values = types.filter(({ name }) => name !== 'null')
  const union: AvroEncoder = {
    name: 'union',
    takes: types.flatMap(({ takes }) => takes),
    kinds: types.flatMap(({ kinds }) => kinds),
    fields: values.length === 1 ? values[0]?.fields : undefined,
    write(node, to) {
      const candidates = candidatesOf(node, to)
      const first = candidates[0]
      if (first === undefined) throw to.json.mismatch(node, noBranch)
      if (candidates.length === 1) return writeBranch(first, node, to)
      const all = (to.choices ??= new Map<AvroEncoder, Map<number, UnionChoice | Mismatch>>())
      const choices = all.get(union) ?? new Map<number, UnionChoice | Mismatch>()
      all.set(union, choices)
      const choice = choices.get(node) ?? choose(candidates, node, to, noBranch)
      if (to.json.after(node) > node + 1) choices.set(node, choice)
      if (choice instanceof Mismatch) throw choice
      writeBranch(choice, node, to)
    },
  }
  return union
}

function writeBranch({ index, type, isWrapped }: UnionChoice, node: number, to: AvroWriter): void {
  if (isWrapped) to.conversions++
  to.long(index)
  type.write(isWrapped ? node + 2 : node, to)
}

/** Tries the candidates, and takes back what they write. If all fail, the one that came furthest tells why. */
function choose(
  candidates: readonly UnionChoice[],
  node: number,
  to: AvroWriter,
  noBranch: string,
): UnionChoice | Mismatch {
  const { out, conversions } = to
  const start = out.length
  let best: { readonly choice: UnionChoice; readonly conversions: number } | undefined
  let nearest: { readonly error: Mismatch; readonly length: number } | undefined
  for (const choice of candidates) {
    try {
      writeBranch(choice, node, to)
      if (to.conversions < (best?.conversions ?? Infinity))
        best = { choice, conversions: to.conversions }
    } catch (error) {
      if (!(error instanceof Mismatch)) throw error
      // An unknown field suggests that another record is meant.
      const isUnknown = choice.type.fields?.has(String(error.path[0])) === false
      const length = isUnknown ? 0 : out.length
      if (choice.isWrapped || (error.path.length > 0 && length > (nearest?.length ?? -1)))
        nearest = { error, length }
    }
    out.length = start
    to.conversions = conversions
    if (best?.conversions === conversions) break
  }
  return best?.choice ?? nearest?.error ?? to.json.mismatch(node, noBranch)
}

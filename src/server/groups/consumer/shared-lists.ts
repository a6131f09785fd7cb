import { secretHash } from '../../../base/collections/safe-key.ts'
import { isSameSet } from './member.ts'

type Names = readonly string[]

const hashes = new WeakMap<Names, number>()

/** Members that name the same topics have one list. That does not depend on the order of their records, which compaction changes. */
export class SharedLists {
  /** By hash. A second list with that hash is not shared. */
  #held: Map<number, { readonly names: Names; holders: number }> | undefined

  /** The equal list that a member has. */
  find(names: Names): Names | undefined {
    const known = this.#held?.get(hashOf(names))?.names
    const isSame = known?.length === names.length && known.every((name, i) => name === names[i])
    return isSame ? known : undefined
  }

  /** Whether there may be one more list after a member has changed its own. */
  growsWith(before: Names, after: Names): boolean {
    if (before === after || after.length === 0) return false
    return (this.#held?.get(hashOf(before))?.holders ?? 0) > 1 && !isSameSet(before, after)
  }

  /** @param by 1 for who takes the list, −1 for who gives it up */
  count(names: Names, by: 1 | -1): void {
    if (names.length === 0) return
    const hash = hashOf(names)
    const entry = this.#held?.get(hash) ?? { names, holders: 0 }
    if (entry.names !== names) return
    entry.holders += by
    if (entry.holders > 0) (this.#held ??= new Map()).set(hash, entry)
    else this.#held?.delete(hash)
    if (this.#held?.size === 0) this.#held = undefined
  }
}

function hashOf(names: Names): number {
  const hash = hashes.get(names) ?? names.reduce((before, name) => secretHash(name, before), 0)
  hashes.set(names, hash)
  return hash
}

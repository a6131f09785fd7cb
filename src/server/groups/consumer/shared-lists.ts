import { secretHash } from '../../../base/collections/safe-key.ts'
import { isSameSet } from './member.ts'

type Names = readonly string[]

const hashes = new WeakMap<Names, number>()

/**
 * Interns the lists of topic names in a consumer group, so that members with the same subscription
 * share one array. The sharing does not depend on the order of the members' records, which
 * compaction changes.
 */
export class SharedLists {
  /**
   * The shared lists and the number of members that use each, by hash. A second list with the same
   * hash is not shared. The map is undefined while it would be empty.
   */
  #entries: Map<number, { readonly names: Names; memberCount: number }> | undefined

  /** Returns the shared list that equals `names`, or undefined if no member has one. */
  find(names: Names): Names | undefined {
    const known = this.#entries?.get(hashOf(names))?.names
    const isSame = known?.length === names.length && known.every((name, i) => name === names[i])
    return isSame ? known : undefined
  }

  /**
   * Whether the group may keep one more list after a member changes from `before` to `after`,
   * because other members still use `before`.
   */
  growsWith(before: Names, after: Names): boolean {
    if (before === after || after.length === 0) return false
    return (this.#entries?.get(hashOf(before))?.memberCount ?? 0) > 1 && !isSameSet(before, after)
  }

  /**
   * Updates the number of members that use a list.
   * @param by 1 if a member starts using the list, −1 if it stops
   */
  count(names: Names, by: 1 | -1): void {
    if (names.length === 0) return
    const hash = hashOf(names)
    const entry = this.#entries?.get(hash) ?? { names, memberCount: 0 }
    if (entry.names !== names) return
    entry.memberCount += by
    if (entry.memberCount > 0) (this.#entries ??= new Map()).set(hash, entry)
    else this.#entries?.delete(hash)
    if (this.#entries?.size === 0) this.#entries = undefined
  }
}

function hashOf(names: Names): number {
  const hash = hashes.get(names) ?? names.reduce((before, name) => secretHash(name, before), 0)
  hashes.set(names, hash)
  return hash
}
